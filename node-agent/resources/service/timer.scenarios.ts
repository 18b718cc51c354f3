/** Scenarios of timers and drop-ins that need no cluster; service.scenarios.ts runs them. */
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { declare } from '../../../schemas/resources/index.ts';
import { Cgroup } from '../../system/index.ts';
import type { Resource } from '../resource.ts';
import { CountingSystemd, context, install, property, SLEEP, service, signal, systemctl } from '../testing/service.ts';
import { sentinelOf, sharedSystemd, unmanageUnits, writeDropIn } from './drop-in.ts';
import { TimerResource } from './timer.ts';
import { UnitControl } from './unit-control.ts';

async function createTimer(body: string, schedule = 'OnActiveSec=0') {
  const job = install(body);
  const unit = job.replace('.service', '.timer');
  writeFileSync(`/etc/systemd/system/${unit}`, `[Timer]\nAccuracySec=1ms\n${schedule}\n`);
  return { unit, job, timer: await TimerResource.create(declare({ type: 'service', unit, triggers: job }), context) };
}

async function startTimer(body: string, schedule?: string) {
  const { timer, ...names } = await createTimer(body, schedule);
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

async function warningOf(timer: Resource): Promise<string> {
  const probe = await timer.probe({ recurring: true, signal: signal() });
  assert.ok(probe.state === 'running', JSON.stringify(probe));
  return probe.warning ?? '';
}

async function eventually(condition: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = signal(20_000);
  while (!(await condition())) await sleep(100, undefined, { signal: deadline });
}

export const timerScenarios: Record<string, () => Promise<void>> = {
  async 'a timer that returns to a node does not repeat a run that was due meanwhile'() {
    const due = Math.ceil(Date.now() / 1_000) + 8;
    const { timer, unit, job } = await startTimer(SLEEP, `OnCalendar=@${due}\nOnCalendar=2100-01-01`);
    // a reference keeps the stopped timer loaded, with its timestamps
    systemctl('start', install(`${SLEEP}\n[Unit]\nAfter=${unit}`));
    assert.deepEqual(await timer.stop(signal()), { ok: true });
    await eventually(() => Date.now() > due * 1_000);
    assert.deepEqual(await timer.start(signal()), { ok: true });
    await eventually(() => property(job, 'MainPID') !== '0' || /2100/.test(property(unit, 'NextElapseUSecRealtime')));
    assert.equal(property(job, 'ExecMainPID'), '0');
    systemctl('start', job);
    await reaches(job, 'active');
    assert.deepEqual(await timer.stop(signal()), { ok: true });
  },

  async 'a failed run is reported although the timer begins the next at once'() {
    const { timer } = await startTimer(
      `Type=oneshot\nExecStart=/bin/sh -c 'sleep 2; test -e /run/job-succeeds'`,
      'OnCalendar=*:*:*',
    );
    const unwatch = timer.watch(() => undefined);
    await eventually(async () => /failed/.test(await warningOf(timer)));
    writeFileSync('/run/job-succeeds', '');
    await eventually(async () => (await warningOf(timer)) === '');
    unwatch();
    await timer.stop(signal());
  },

  async 'a timer that will never trigger its job is reported, unlike one that has done so once'() {
    assert.match(await warningOf((await startTimer(SLEEP, 'OnUnitActiveSec=1h')).timer), /OnCalendar=/);
    const { timer, unit } = await startTimer('Type=oneshot\nExecStart=/bin/true');
    await eventually(() => property(unit, 'SubState') === 'elapsed');
    systemctl('daemon-reload');
    assert.equal(await warningOf(timer), '');
  },

  async 'a package upgrade may restart a timer or its sentinel while the job runs'() {
    const { timer, unit, job } = await startTimer(SLEEP);
    await reaches(job, 'active');
    const pid = property(job, 'MainPID');
    for (const command of [['try-restart', unit], ['restart', sentinelOf(unit)], ['daemon-reload']]) {
      systemctl(...command);
      assert.deepEqual([await warningOf(timer), property(job, 'MainPID')], ['', pid]);
    }
    await timer.stop(signal());
  },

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
