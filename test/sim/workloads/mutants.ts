/** Mutants of the workload driver: each disables a part of its machine or runtime. */
import type { Permits } from '../../../node-agent/resources/workload/permits.ts';
import type { Mutant } from '../mutants.ts';
import { PRODUCT, type Product } from '../product.ts';

const withPermits = (changed: Partial<Permits>): Product => ({
  ...PRODUCT,
  workloadParts: ({ workload, machine }) => ({
    workload,
    machine: { ...machine, permits: { ...machine.permits, ...changed } },
  }),
});

export const WORKLOAD_MUTANTS: Readonly<Record<string, Mutant>> = {
  'workload-permit': {
    rule: 'O4',
    about: 'a container starts without a permit',
    only: ['late-starts'],
    product: withPermits({ grant: async () => undefined }),
  },
  'workload-revoke': {
    rule: 'O4',
    about: 'the permit of a cancelled start stays valid',
    only: ['late-starts'],
    product: withPermits({ revoke: () => undefined }),
  },
  'workload-pending': {
    rule: 'O4',
    about: 'a start stays pending for ever',
    only: ['late-starts'],
    product: withPermits({ clear: () => undefined }),
  },
  'workload-autostart': {
    rule: 'O4',
    about: 'restart policies and autostart stay on',
    only: ['autostart-enabled', 'agent-pause', 'reboot'],
    product: {
      ...PRODUCT,
      workloadParts: ({ workload, machine }) => ({
        workload: Object.assign(workload, { disableAutostart: async () => undefined }),
        machine,
      }),
    },
  },
};
