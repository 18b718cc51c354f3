/** Unit file scenarios: refused units, starts at boot, the drop-in, reloads and templates. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { declare } from '../../../schemas/resources/index.ts';
import { Systemd } from '../../system/index.ts';
import { until } from '../../system/testing/system.ts';
import {
  CountingSystemd,
  cgroupOf,
  context,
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
import { releaseUnits } from './drop-in.ts';
import { ServiceResource } from './service.ts';
import { serviceProblem, startersOf } from './state.ts';

/** Run by service.scenarios.ts. */
export const unitFileScenarios: Readonly<Record<string, () => Promise<string | undefined>>> = {
  'missing, masked, broken, enabled, wanted, aliased and socket-activated units are refused, with a fix': async () => {
    assert.match(await problemOf('holdfast-nowhere.service'), /does not exist on this node/);
    assert.match(await problemOf('systemd-journald.service'), /is masked on this node; systemctl unmask/);
    assert.match(await problemOf(install('Type=nonsense')), /cannot be loaded/);
    assert.match(await problemOf(install('Type=oneshot\nExecStart=/bin/true')), /oneshot without RemainAfterExit/);
    const enabled = install(`${SLEEP}\n[Install]\nWantedBy=multi-user.target`);
    systemctl('enable', enabled);
    assert.match(await problemOf(enabled), new RegExp(`enabled at boot.*; systemctl disable ${enabled}`));
    systemctl('disable', enabled);
    const fixed = await service(enabled);
    assert.equal(await fixed.blocker(), undefined);
    systemctl('enable', enabled);
    assert.match((await fixed.blocker())?.reason ?? '', /enabled at boot/);
    await refusedWith(fixed.start(signal()), /enabled at boot/, 'hard');
    systemctl('disable', enabled);
    assert.deepEqual(await fixed.start(signal()), { ok: true });
    await fixed.stop(signal());

    const wanted = install(SLEEP);
    mkdirSync('/etc/systemd/system/lab.target.d');
    writeFileSync('/etc/systemd/system/lab.target.d/wants.conf', `[Unit]\nWants=${wanted}\n`);
    systemctl('daemon-reload');
    assert.match(await problemOf(wanted), /is started by lab\.target/);

    const real = install(`${SLEEP}\n[Install]\nAlias=other-name.service`);
    execFileSync('ln', ['-sf', `/etc/systemd/system/${real}`, '/etc/systemd/system/second-name.service']);
    systemctl('daemon-reload');
    assert.match(await problemOf('second-name.service'), new RegExp(`another name of ${real}`));

    const bySocket = install(SLEEP, 'sock.service');
    writeFileSync('/etc/systemd/system/sock.socket', '[Socket]\nListenStream=/run/sock.test\n');
    systemctl('daemon-reload');
    const quiet = await service(bySocket);
    assert.deepEqual(await probe(quiet, false), { state: 'stopped' }, 'a socket that is not active does no harm');
    systemctl('start', 'sock.socket');
    assert.match(await problemOf(bySocket), /started by sock\.socket.*disable --now sock\.socket/);
    systemctl('stop', 'sock.socket');
    return undefined;
  },

  'the suggested fix disables each kind of start at boot': async () => {
    const boots = '[Install]\nWantedBy=lab.target';
    const applyFix = async (unit: string, reason: RegExp) => {
      const problem = await problemOf(unit);
      assert.match(problem, reason);
      execFileSync('sh', ['-c', problem.slice(problem.indexOf('; ') + 2)], { stdio: 'pipe' });
      await service(unit);
    };
    const enabled = install(`${SLEEP}\n${boots}`);
    systemctl('enable', enabled);
    await applyFix(enabled, /enabled at boot/);
    systemctl('enable', '--runtime', enabled);
    await applyFix(enabled, /started by lab\.target/);

    const header =
      '### BEGIN INIT INFO\n# Provides: olddb\n# Default-Start: 2 3 4 5\n# Default-Stop: 0 1 6\n### END INIT INFO\n';
    writeFileSync('/etc/init.d/olddb', `#!/bin/sh\n${header}exit 0\n`, { mode: 0o755 });
    systemctl('enable', 'olddb');
    await applyFix('olddb.service', /as a script in \/etc\/init\.d/);

    // as Debian's postgresql-common has it
    const conf = '/etc/postgresql/15/lab';
    mkdirSync(conf, { recursive: true });
    writeFileSync(`${conf}/start.conf`, 'auto\n');
    install(`Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n${boots}`, 'postgresql.service');
    install(`${SLEEP}\n[Unit]\nPartOf=postgresql.service`, 'postgresql@.service');
    const wants = '"$1/postgresql.service.wants"';
    mkdirSync('/etc/systemd/system-generators', { recursive: true });
    writeFileSync(
      '/etc/systemd/system-generators/postgresql-generator',
      `#!/bin/sh\ngrep -q auto ${conf}/start.conf || exit 0\nmkdir -p ${wants}\nln -s /etc/systemd/system/postgresql@.service ${wants}/postgresql@15-lab.service\n`,
      { mode: 0o755 },
    );
    systemctl('daemon-reload');
    await service('postgresql@15-lab.service');
    systemctl('enable', 'postgresql.service');
    await applyFix('postgresql@15-lab.service', /started by postgresql\.service/);

    const asked = install(SLEEP);
    const app = install(`${SLEEP}\n${boots}\n[Unit]\nWants=${asked}`);
    systemctl('enable', app);
    const systemd = new Systemd({ log });
    const currentProblem = async () => {
      const state = await systemd.unit(asked);
      return serviceProblem(asked, state, await startersOf(state, systemd));
    };
    systemctl('start', app);
    const found = await currentProblem();
    assert.equal(found?.fix, `take it out of Wants= or Requires= there: systemctl edit --full ${app}`);
    assert.equal(found.refused, false);
    const startedBy = async () => {
      const seen = await probe(await service(asked), false);
      return seen.state === 'running' ? seen.startedBy : assert.fail(seen.state);
    };
    assert.equal(await startedBy(), app);
    writeFileSync('/etc/cron.d/nightly', `# systemctl stop ${asked}\n5 0 * * * root systemctl restart ${asked}\n`);
    assert.equal(await startedBy(), '/etc/cron.d/nightly');
    rmSync('/etc/cron.d/nightly');
    install(`${SLEEP}\n${boots}`, app);
    assert.equal(await currentProblem(), undefined);
    assert.equal(await startedBy(), undefined);
    return undefined;
  },

  'a refused unit that runs without a lease can still be stopped': async () => {
    const unit = install(`${SLEEP}\n[Install]\nWantedBy=multi-user.target`);
    systemctl('enable', '--now', unit);
    const refused = await ServiceResource.create(declare({ type: 'service', unit }), context, {
      systemd: new Systemd({ log }),
    });
    const resource = 'problem' in refused ? refused.resource : undefined;
    assert.ok(resource !== undefined);
    assert.deepEqual(await probe(resource, false), { state: 'running' });
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.equal(property(unit, 'ActiveState'), 'inactive');
    systemctl('disable', unit);
    return undefined;
  },

  'the drop-in is written and loaded once, survives reloads, and is removed with the declaration': async () => {
    const unit = install(`${SLEEP}\nRestart=always\nTimeoutStopSec=7`);
    const path = `/run/systemd/system/${unit}.d/zz-holdfast.conf`;
    mkdirSync(`/etc/systemd/system/${unit}.d`);
    writeFileSync(`/etc/systemd/system/${unit}.d/override.conf`, '[Service]\nRestart=on-failure\n');
    await service(unit, { times: { startMs: 3_000 } });
    assert.match(readFileSync(path, 'utf8'), /Restart=no\nRestartForceExitStatus=\nTimeoutStartSec=8000ms\n$/);
    assert.equal(property(unit, 'Restart'), 'no', 'whatever systemctl edit has written');
    assert.equal(property(unit, 'NeedDaemonReload'), 'no');
    const counting = new CountingSystemd({ log });
    const second = await service(unit, { times: { startMs: 3_000 } }, counting);
    assert.deepEqual(await second.start(signal()), { ok: true });
    assert.deepEqual(await second.stop(signal()), { ok: true });
    assert.equal(counting.reloads, 0, 'what is in force needs no reload');
    await service(unit, { times: { startMs: 4_000 } }, counting);
    assert.equal(counting.reloads, 1);
    systemctl('daemon-reload');
    assert.equal(property(unit, 'Restart'), 'no');
    writeFileSync(`/etc/systemd/system/${unit}.d/zzz.conf`, '[Service]\nRestart=always\n');
    systemctl('daemon-reload');
    await refusedWith(second.start(signal()), /another drop-in overrules it/, 'hard');
    execFileSync('rm', [`/etc/systemd/system/${unit}.d/zzz.conf`]);
    systemctl('daemon-reload');
    await releaseUnits(new Set([unit]), counting);
    assert.ok(existsSync(path));
    await releaseUnits(new Set(), counting);
    assert.equal(existsSync(path), false);
    assert.equal(property(unit, 'Restart'), 'on-failure', 'released');
    return undefined;
  },

  'units, events and a running start survive daemon-reload and daemon-reexec': async () => {
    const systemd = new Systemd({ log });
    const unit = install('ExecStartPre=/bin/sleep 0.5\nExecStart=/bin/sleep 1000');
    const resource = await service(unit, {}, systemd);
    const starting = resource.start(signal());
    await until('it to begin', () => property(unit, 'ActiveState') === 'activating');
    systemctl('daemon-reload');
    systemctl('daemon-reexec');
    assert.deepEqual(await starting, { ok: true });
    const events: string[] = [];
    const unwatch = resource.watch((what) => events.push(what));
    const before = performance.now();
    systemctl('daemon-reexec');
    await until('the warning of missed events', () => events.length > 0);
    const awayMs = performance.now() - before;
    assert.match(events[0] ?? '', /connection to systemd was lost/);
    assert.deepEqual(await probe(resource), { state: 'running' });
    systemctl('daemon-reload');
    events.length = 0;
    process.kill(Number(property(unit, 'MainPID')), 'SIGKILL');
    await until('the exit event', () => events.length > 0);
    await refusedWith(probe(resource), /SIGKILL/);
    assert.deepEqual(await resource.start(signal()), { ok: true });
    const stopping = resource.stop(signal());
    systemctl('daemon-reexec');
    assert.deepEqual(await stopping, { ok: true });
    unwatch();
    return `connected again ${awayMs.toFixed(0)} ms after daemon-reexec was asked for`;
  },

  'a unit whose Slice= has changed does not start before the guard holds its new cgroup': async () => {
    const unit = install(SLEEP);
    const resource = await service(unit);
    await resource.holdings();
    install(`${SLEEP}\nSlice=moved.slice`, unit);
    await refusedWith(resource.start(signal()), /would run in \S+moved\.slice/);
    assert.equal(property(unit, 'ActiveState'), 'inactive');
    assert.match(JSON.stringify(await resource.holdings()), /moved\.slice/);
    assert.deepEqual(await resource.start(signal()), { ok: true });
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    return undefined;
  },

  'a template’s instance runs in its own slice, in the guarded cgroup': async () => {
    install('ExecStart=/bin/sleep %i', 'app@.service');
    const resource = await service('app@1000.service');
    const planned = await cgroupOf(resource);
    assert.deepEqual(await resource.start(signal()), { ok: true });
    assert.equal(planned, `/sys/fs/cgroup${property('app@1000.service', 'ControlGroup')}`);
    assert.match(planned, /system\.slice\/system-app\.slice\/app@1000\.service$/);
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    for (const [unit, slice] of [
      ['memory.service', ''],
      ['_under.service', 'a-b.slice'],
      ['dash-ed.service', '-.slice'],
    ] as const) {
      const odd = await service(install(`${SLEEP}${slice === '' ? '' : `\nSlice=${slice}`}`, unit));
      const expected = await cgroupOf(odd);
      assert.deepEqual(await odd.start(signal()), { ok: true }, unit);
      assert.equal(expected, `/sys/fs/cgroup${property(unit, 'ControlGroup')}`);
      assert.deepEqual(await odd.stop(signal()), { ok: true });
    }
    return undefined;
  },
};
