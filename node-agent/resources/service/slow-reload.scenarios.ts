/** Units during a daemon-reload that outlasts the time-out of a call. */
import assert from 'node:assert/strict';
import { execFile, execSync, spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { Systemd } from '../../system/index.ts';
import { until } from '../../system/testing/system.ts';
import { install, log, probe, property, refusedWith, SLEEP, service, signal, systemctl } from '../testing/service.ts';
import { SLOW_GENERATOR, slowGeneratorCommand } from '../testing/slow-generator.ts';
import type { ServiceResource } from './service.ts';

/** Runs `during` while systemd reloads for so long. */
async function whileReloading(seconds: number, during: () => Promise<unknown>): Promise<void> {
  execSync(slowGeneratorCommand(seconds));
  const reloaded = promisify(execFile)('systemctl', ['daemon-reload']);
  try {
    await until('the generator to run', () => spawnSync('pgrep', ['-fx', `sleep ${seconds}`]).status === 0);
    await during();
  } finally {
    rmSync(SLOW_GENERATOR);
    await reloaded;
  }
}

async function started(body: string, systemd?: Systemd) {
  const unit = install(body);
  const resource = await service(unit, {}, systemd);
  assert.deepEqual(await resource.start(signal()), { ok: true });
  return { unit, resource };
}

const monitor = (resource: ServiceResource) => resource.probe({ recurring: true, signal: signal() });
const ONESHOT = 'Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true';

/** Run by service.scenarios.ts. */
export const slowReloadScenarios: Readonly<Record<string, () => Promise<string | undefined>>> = {
  'a slow daemon-reload: a probe repeats its last result unless the cgroup contradicts it, or the limit has passed':
    async () => {
      const [alive, oneshot, killed] = [await started(SLEEP), await started(ONESHOT), await started(SLEEP)];
      const limited = await started(SLEEP, new Systemd({ log, reloadMs: 5_000 }));
      const failed = await started(ONESHOT);
      systemctl('stop', failed.unit);
      assert.equal((await probe(failed.resource)).state, 'failed');
      const [idle, stray] = [await service(install(SLEEP)), await service(install(SLEEP))];
      for (const resource of [idle, stray]) assert.deepEqual(await probe(resource, false), { state: 'stopped' });
      systemctl('start', stray.id);
      const healthy = () => Promise.all([monitor(alive.resource), monitor(oneshot.resource), probe(idle, false)]);
      const before = await healthy();
      const unprobed = await started(SLEEP);
      const pid = Number(property(killed.unit, 'MainPID'));
      await whileReloading(15, async () => {
        process.kill(pid, 'SIGKILL');
        const failing = [...[killed, limited, failed].map(({ resource }) => probe(resource)), probe(stray, false)];
        assert.deepEqual(await Promise.all([healthy(), probe(unprobed.resource)]), [before, { state: 'running' }]);
        for (const one of failing) await refusedWith(one, /not answered/);
      });
      for (const resource of [stray, alive.resource, oneshot.resource, limited.resource, unprobed.resource])
        assert.deepEqual(await resource.stop(signal()), { ok: true });
      return undefined;
    },

  'a slow daemon-reload: a new configuration waits for it, and does not refuse the unit': async () => {
    const systemd = new Systemd({ log });
    const { unit, resource } = await started(SLEEP, systemd);
    await whileReloading(15, async () => {
      assert.deepEqual(await probe(await service(unit, {}, systemd)), { state: 'running' });
    });
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    return undefined;
  },
};
