/** Scenarios of timers and drop-ins that need no cluster; service.scenarios.ts runs them. */
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { declare } from '../../../schemas/resources/index.ts';
import { Cgroup } from '../../system/index.ts';
import { CountingSystemd, context, install, property, SLEEP, service, signal, systemctl } from '../testing/service.ts';
import { sentinelOf, sharedSystemd, unmanageUnits, writeDropIn } from './drop-in.ts';
import { TimerResource } from './timer.ts';
import { UnitControl } from './unit-control.ts';

async function createTimer(body: string) {
  const job = install(body);
  const unit = job.replace('.service', '.timer');
  writeFileSync(`/etc/systemd/system/${unit}`, '[Timer]\nOnActiveSec=0\nAccuracySec=1ms\n');
  return { unit, job, timer: await TimerResource.create(declare({ type: 'service', unit, triggers: job }), context) };
}

async function startTimer(body: string) {
  const { timer, ...names } = await createTimer(body);
  assert.ok(!('problem' in timer));
  const holdings = await timer.holdings();
  assert.deepEqual(await timer.start(signal()), { ok: true });
  return { timer, holdings, ...names };
}

async function reaches(unit: string, active: string, job = false): Promise<void> {
  const control = new UnitControl(sharedSystemd, unit);
  assert.ok(
    await control.until((now) => now.active === active && now.job === job, signal(20_000)),
    `${unit}: ${active}`,
  );
}

export const timerScenarios: Record<string, () => Promise<void>> = {
  async 'a run that was queued before the fencing is skipped'() {
    const slow = install(`Type=oneshot\n${SLEEP}`);
    const { unit, job, holdings } = await startTimer(
      `Type=oneshot\nExecStart=/bin/touch /run/queued-run\n[Unit]\nWants=${slow}\nAfter=${slow}`,
    );
    await reaches(slow, 'activating', true);
    for (const holding of holdings) if (holding.kind === 'cgroup') await new Cgroup(holding.path).kill();
    await reaches(unit, 'inactive');
    systemctl('stop', slow);
    await reaches(job, 'inactive');
    assert.equal(existsSync('/run/queued-run'), false);
  },

  async 'a forced stop of a timer kills a job that ignores SIGTERM'() {
    const { timer, job } = await startTimer(`Type=oneshot\n${SLEEP}\nKillSignal=SIGCONT`);
    await reaches(job, 'activating', true);
    assert.deepEqual(await timer.forceStop(signal(20_000)), { ok: true });
    assert.deepEqual(await timer.probe({ recurring: false, signal: signal() }), { state: 'stopped' });
  },

  async 'a timer whose job has RemainAfterExit= is refused'() {
    const { timer } = await createTimer('Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true');
    assert.match('problem' in timer ? timer.problem : '', /RemainAfterExit/);
  },

  async 'a timer and its job keep running when the node leaves its cluster'() {
    const { unit, job } = await startTimer(SLEEP);
    await reaches(job, 'active');
    await unmanageUnits(new Set([unit, job]), sharedSystemd);
    await reaches(sentinelOf(unit), 'inactive');
    assert.deepEqual([property(unit, 'ActiveState'), property(job, 'ActiveState')], ['active', 'active']);
    systemctl('stop', unit, job);
  },

  async 'the drop-in of an older agent is replaced without a reload before the adoption of leases'() {
    const unit = install(SLEEP);
    writeDropIn(unit, '[Service]\nRestart=no\n');
    systemctl('start', unit);
    const systemd = new CountingSystemd();
    const resource = await service(unit, {}, systemd);
    assert.equal(systemd.reloads, 0);
    await resource.stop(signal());
    assert.deepEqual(await resource.start(signal()), { ok: true });
    assert.match(property(unit, 'EnvironmentFiles'), /holdfast\.env/);
    await resource.stop(signal());
  },
};
