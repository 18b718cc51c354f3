import { silent, systemClock } from '../../system/index.ts';
import type { ProbeDeps } from '../index.ts';

const DOWN = { active: 'inactive', sub: 'dead', job: false };

/** A node with nothing but its loopback. */
export function probeDeps(overrides: Partial<ProbeDeps> = {}): ProbeDeps {
  return {
    clock: systemClock,
    addresses: { read: async () => [], watchHost: () => () => undefined },
    units: {
      activity: async () => DOWN,
      origin: async () => ({ ...DOWN, load: 'loaded', file: 'disabled', wantedBy: [], triggeredBy: [] }),
      watch: () => () => undefined,
    },
    script: async (name) => ({ problem: `the policy names no script ${name}` }),
    cgroup: undefined,
    log: silent,
    ...overrides,
  };
}
