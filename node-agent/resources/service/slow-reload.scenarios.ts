/** Units during a daemon-reload that outlasts the time-out of a call. */
import assert from 'node:assert/strict';
import { execFile, execSync, spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { cgroupAt, Systemd } from '../../system/index.ts';
import { until } from '../../system/testing/system.ts';
import type { Probe } from '../resource.ts';
import {
  install,
  log,
  probe,
  problemOf,
  property,
  refusedWith,
  SLEEP,
  service,
  signal,
  systemctl,
} from '../testing/service.ts';
import { SLOW_GENERATOR, slowGeneratorCommand } from '../testing/slow-generator.ts';
import { releaseUnits } from './drop-in.ts';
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
  'a slow daemon-reload: a running unit counts as running, unless its cgroup is empty or the limit has passed':
    async () => {
      const [alive, oneshot, killed] = [await started(SLEEP), await started(ONESHOT), await started(SLEEP)];
      const limited = await started(SLEEP, new Systemd({ log, reloadMs: 5_000 }));
      const failed = await started(ONESHOT);
      systemctl('stop', failed.unit);
      assert.equal((await probe(failed.resource)).state, 'failed');
      const probed = await monitor(alive.resource);
      const pid = Number(property(killed.unit, 'MainPID'));
      let during: Probe[] = [];
      await whileReloading(15, async () => {
        process.kill(pid, 'SIGKILL');
        const failing = [killed, limited, failed].map(({ resource }) => probe(resource));
        during = await Promise.all([monitor(alive.resource), monitor(oneshot.resource)]);
        for (const one of failing) await refusedWith(one, /not answered/);
      });
      assert.deepEqual(during, [probed, await monitor(oneshot.resource)]);
      for (const { resource } of [alive, oneshot, limited])
        assert.deepEqual(await resource.stop(signal()), { ok: true });
      return undefined;
    },

  'a slow daemon-reload: a new configuration refuses only a unit that is new, or was released': async () => {
    const [{ unit, resource }, added] = [await started(SLEEP), install(SLEEP)];
    const released = install(SLEEP);
    await service(released);
    await releaseUnits(new Set([unit]));
    await whileReloading(15, async () => {
      const [, ...problems] = await Promise.all([service(unit), problemOf(added), problemOf(released)]);
      for (const problem of problems) assert.match(problem, /not answered|does not answer/);
    });
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    return undefined;
  },

  'a slow daemon-reload: a forced stop fails where empty cgroups do not prove a stop': async () => {
    const slow = install('Type=oneshot\nExecStart=/bin/sleep 1000');
    const unit = install(`${SLEEP}\n[Unit]\nWants=${slow}\nAfter=${slow}`);
    const resource = await service(unit);
    const cancelled = new AbortController();
    const starting = resource.start(cancelled.signal);
    await until('the start job to be queued', () => property(unit, 'Job') !== '');
    cancelled.abort();
    await refusedWith(starting, /cancelled/);
    const remaining = await started('RemainAfterExit=yes\nExecStart=/bin/true\nExecStop=/bin/true');
    await until('its process to end', () => property(remaining.unit, 'SubState') === 'exited');
    const moved = await started(SLEEP);
    const foreign = cgroupAt('/foreign')?.path ?? assert.fail('no cgroup v2');
    mkdirSync(foreign);
    writeFileSync(`${foreign}/cgroup.procs`, property(moved.unit, 'MainPID'));
    assert.equal((await monitor(moved.resource)).state, 'running');
    const successor = await service(moved.unit);
    successor.inherit(moved.resource);
    copyFileSync('/bin/sleep', '/run/docker-compose');
    const container = install('Type=exec\nExecStart=/run/docker-compose 1000');
    const neverProbed = await service(container);
    systemctl('start', container);
    const all = [resource, remaining.resource, moved.resource, successor, neverProbed];
    await whileReloading(15, () => Promise.all(all.map((one) => refusedWith(one.forceStop(signal()), /not answered/))));
    for (const one of all) assert.deepEqual(await one.forceStop(signal()), { ok: true });
    assert.equal(property(unit, 'Job'), '');
    systemctl('stop', slow);
    return undefined;
  },
};
