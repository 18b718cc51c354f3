/** Units during a daemon-reload that outlasts the time-out of a call. */
import assert from 'node:assert/strict';
import { execFile, execSync, spawnSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { Systemd } from '../../system/index.ts';
import { until } from '../../system/testing/system.ts';
import { cgroupOf, install, log, probe, property, refusedWith, SLEEP, service, signal } from '../testing/service.ts';
import { SLOW_GENERATOR, slowGeneratorCommand } from '../testing/slow-generator.ts';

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

/** Run by service.scenarios.ts. */
export const slowReloadScenarios: Readonly<Record<string, () => Promise<string | undefined>>> = {
  'a slow daemon-reload: a monitor fails only for a unit that has lost its processes': async () => {
    const [alive, killed] = [await started(SLEEP), await started(SLEEP)];
    const oneshot = await started('Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true');
    const monitor = ({ resource }: typeof alive) => resource.probe({ recurring: true, signal: signal() });
    const before = await Promise.all([alive, oneshot].map(monitor));
    const pid = Number(property(killed.unit, 'MainPID'));
    await whileReloading(15, async () => {
      process.kill(pid, 'SIGKILL');
      const failed = refusedWith(probe(killed.resource), /not answered/);
      assert.deepEqual(await Promise.all([alive, oneshot].map(monitor)), before);
      await failed;
    });
    for (const { resource } of [alive, killed, oneshot]) assert.deepEqual(await resource.stop(signal()), { ok: true });
    return undefined;
  },

  'a slow daemon-reload: a start and a stop wait for it, and the stop is graceful': async () => {
    const mark = `/run/stopped-${process.pid}`;
    const running = await started(`${SLEEP}\nExecStop=/bin/touch ${mark}`);
    const unit = install(SLEEP);
    const next = await service(unit);
    await whileReloading(25, async () => {
      const start = async () => {
        const held = await cgroupOf(next);
        assert.deepEqual(await next.start(signal()), { ok: true });
        assert.equal(held, `/sys/fs/cgroup${property(unit, 'ControlGroup')}`);
      };
      const [stopped] = await Promise.all([running.resource.stop(signal()), start()]);
      assert.deepEqual(stopped, { ok: true });
    });
    assert.ok(existsSync(mark));
    assert.deepEqual(await next.stop(signal()), { ok: true });
    return undefined;
  },

  'a slow daemon-reload: a stop that is called off ends, and past the limit a monitor and a stop fail': async () => {
    const patient = await started(SLEEP);
    const { resource } = await started(SLEEP, new Systemd({ log, reloadMs: 5_000 }));
    await whileReloading(15, async () => {
      await Promise.all([
        refusedWith(patient.resource.stop(signal(100)), /systemd did not answer in time/),
        refusedWith(probe(resource), /not answered/),
        refusedWith(resource.stop(signal()), /not answered/),
      ]);
    });
    for (const one of [patient.resource, resource]) assert.deepEqual(await one.stop(signal()), { ok: true });
    return undefined;
  },
};
