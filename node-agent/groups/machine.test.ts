import { test } from 'node:test';
import { StateFile } from '../state/index.ts';
import { Addresses, run, silent, systemClock } from '../system/index.ts';
import { noCgroups, testCgroups, until } from '../system/testing/system.ts';
import { groupMachine } from './machine.ts';

test('a starting agent kills the probe scripts of a killed agent', { skip: noCgroups() }, async () => {
  const cgroups = testCgroups();
  const probes = cgroups.group('.looks');
  const hangs = probes.operation();
  const left = run(['/bin/sleep', '600'], { env: {}, cgroup: hangs.path, timeoutMs: 600_000 });
  await until('it runs', () => probes.populated());
  const guard = { announce: async () => undefined, probe: async () => ({ taken: false }) as const };
  groupMachine({
    stateDir: '/nowhere',
    clock: systemClock,
    files: new StateFile('/nowhere'),
    guard,
    cgroups,
    addresses: new Addresses(silent),
    keeper: '/nowhere',
    log: silent,
  });
  await left;
});
