/**
 * The whole product with systemd units: two nodes whose PID 1 is systemd, a group of an address and nginx.service.
 * Covers: node-agent/resources/service node-agent/system/systemd node-agent/system/dbus node-agent/system/service-manager
 */
import { deepEqual, doesNotMatch, equal, match, notEqual, ok } from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { EXIT } from '../../../../cli/exit.ts';
import { slowGeneratorCommand } from '../../../../node-agent/resources/testing/slow-generator.ts';
import {
  Client,
  Cluster,
  documentOf,
  type Host,
  Lab,
  labUnavailable,
  monotonicMs,
  repoRoot,
  resources,
  until,
  VIP,
} from '../../index.ts';
import { runAgentByUnit, unitAgentLog } from '../../product/agent-unit.ts';
import { pidsOf, runningOnAlice } from '../steps.ts';

const skip = labUnavailable() ?? false;
const hosts = ['alice', 'bob'];
const document = documentOf(hosts, [resources.vip, '      - service: nginx']);
const start = () => Cluster.start({ hosts, init: 'systemd', document, allow: ['service=nginx.service'] });

const show = async (host: Host, name: string) =>
  (await host.mustExec(['systemctl', 'show', '--value', '-p', name, 'nginx.service'])).trim();

test('a killed unit is back behind its address, an agent that starts again adopts it, a power cut moves it', {
  skip,
  timeout: 180_000,
}, async (t) => {
  await using cluster = await start();
  await runningOnAlice(cluster);
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  const web = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
  equal((await web.nextAnswer(10_000)).text, 'alice');
  equal(await show(alice, 'Restart'), 'no');
  equal(await show(bob, 'Restart'), 'no', 'also where it waits, so that a takeover needs no daemon-reload');

  const before = await show(alice, 'MainPID');
  await cluster.product.agent(alice).process?.kill('SIGKILL');
  await cluster.event('resource.adopted', { resource: 'nginx' });
  equal(await cluster.settled('running'), 'alice');
  equal(await show(alice, 'MainPID'), before, 'it was not touched');
  await cluster.healthy();

  const killedMs = monotonicMs();
  const [main] = pidsOf(alice, 'nginx');
  if (main !== undefined) process.kill(main, 'SIGKILL');
  await until(async () => (await show(alice, 'MainPID')) !== before && (await show(alice, 'MainPID')) !== '0', {
    deadlineMs: 10_000,
    what: 'nginx to run again',
  });
  await web.nextAnswer(10_000, monotonicMs());
  const killed = Math.round(web.longestGap(killedMs));
  equal(await cluster.settled('running'), 'alice', 'in place');
  match((await cluster.event('resource.failed', { resource: 'nginx' })).detail, /SIGKILL|ended/);

  const cutMs = monotonicMs();
  await alice.powerCut();
  await cluster.settled('running', { deadlineMs: 30_000, on: 'bob' });
  await until(() => web.lastAnswer?.text === 'bob', { deadlineMs: 10_000, what: 'the web server on bob' });
  const cut = Math.round(web.longestGap(cutMs));

  await alice.boot();
  await cluster.healthy();
  equal(await show(alice, 'ActiveState'), 'inactive', 'nothing of it starts at boot');
  await cluster.product.mustCli(['move', 'web', '--to', 'alice', '--wait', '30s']);
  equal(await show(bob, 'ActiveState'), 'inactive');
  deepEqual(await cluster.observer.overlaps({ sinceMs: 0 }), []);
  deepEqual(await cluster.observer.processOverlaps('nginx', 0), [], 'nginx never ran on two hosts');
  const status = await cluster.status();
  t.diagnostic(
    `outage: killed ${killed} ms, power cut ${cut} ms; starts ${status.groups.web?.resources.map((resource) => `${resource.id} ${resource.startMs} ms`).join(', ')}`,
  );
  await web.stop();
});

test('a slow daemon-reload or daemon-reexec on the owner restarts nothing, and its lease is renewed meanwhile', {
  skip,
  timeout: 240_000,
}, async () => {
  await using cluster = await start();
  const alice = await runningOnAlice(cluster);
  const running = async () => ({
    pid: await show(alice, 'MainPID'),
    epoch: (await cluster.status()).groups.web?.epoch,
  });
  const before = await running();
  // longer than the monitor's interval and its time-out together
  await alice.mustExec(['sh', '-c', slowGeneratorCommand(35)]);
  for (const command of ['daemon-reload', 'daemon-reexec']) {
    await alice.mustExec(['systemctl', command], { deadlineMs: 90_000 });
    await until(() => running().catch(() => undefined), { deadlineMs: 90_000, what: 'systemd to answer' });
    await cluster.healthy();
    deepEqual(await running(), before, command);
  }
  doesNotMatch(await cluster.product.mustCli(['events']), /resource\.failed|node\.lost/);
  await cluster.product.mustCli(['move', 'web', '--to', 'bob', '--wait', '30s']);
  await cluster.product.mustCli(['move', 'web', '--to', 'alice', '--wait', '30s']);
});

test('the agent is frozen: the guard kills the unit’s processes before another node starts it, and systemd does not start it again', {
  skip,
  timeout: 120_000,
}, async (t) => {
  await using cluster = await start();
  const alice = await runningOnAlice(cluster);
  // only the guard acts; without Holdfast's drop-in systemd would restart the unit
  ok(pidsOf(alice, 'nginx').length > 0);
  const agent = cluster.product.agent(alice);
  agent.restart = 'no';
  agent.kill('SIGSTOP');
  const frozenMs = monotonicMs();
  await until(() => pidsOf(alice, 'nginx').length === 0, { deadlineMs: 15_000, what: 'the guard to kill nginx' });
  const killedMs = monotonicMs() - frozenMs;
  await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
  equal(await show(alice, 'ActiveState'), 'failed');
  equal(await show(alice, 'NRestarts'), '0');
  deepEqual(await cluster.observer.overlaps({ sinceMs: 0 }), []);
  deepEqual(await cluster.observer.processOverlaps('nginx', 0), []);
  await agent.process?.exited;
  await agent.start();
  await cluster.healthy();
  t.diagnostic(`killed ${Math.round(killedMs)} ms after the agent was frozen`);
});

test('a unit that is enabled, masked or runs without a lease is reported, and the group comes back when that is corrected', {
  skip,
  timeout: 180_000,
}, async () => {
  await using cluster = await start();
  await runningOnAlice(cluster);
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  const restart = async (host: Host, between: () => Promise<unknown>) => {
    await cluster.product.agent(host).stop('SIGTERM');
    await between();
    await cluster.product.agent(host).start();
  };
  const refused = async (reason: RegExp) => {
    let detail = '';
    await until(
      async () => {
        const found = (await cluster.why()).candidates.find(({ node }) => node === 'bob')?.reasons;
        const refusal = found?.find(({ rule }) => rule === 'refuses');
        detail = refusal?.rule === 'refuses' ? refusal.detail : '';
        return reason.test(detail);
      },
      { deadlineMs: 20_000, what: `bob to refuse with ${reason}` },
    );
  };
  await restart(bob, () => bob.mustExec(['systemctl', 'start', 'nginx.service']));
  await cluster.event('resource.stopped-without-lease', { node: 'bob', resource: 'nginx' });
  await until(async () => (await show(bob, 'MainPID')) === '0', { deadlineMs: 10_000, what: 'nginx to stop' });

  await restart(bob, () => bob.mustExec(['systemctl', 'enable', 'nginx.service']));
  await refused(/nginx\.service is enabled at boot.*; systemctl disable nginx\.service/);
  notEqual((await cluster.product.cli(['move', 'web', '--to', 'bob', '--wait', '5s'])).code, 0);
  await bob.mustExec(['systemctl', 'disable', 'nginx.service']);
  await cluster.healthy('web', 30_000);

  await restart(bob, () => bob.mustExec(['systemctl', 'mask', 'nginx.service']));
  await refused(/nginx\.service is masked on this node; systemctl unmask nginx\.service/);
  const withInterval = documentOf(hosts, [resources.vip, '      - { service: nginx, interval: 7s }']);
  const applied = await cluster.product.applyWaiting(withInterval, '30s');
  equal(applied.code, 0, `it is served by alice: ${applied.stderr}`);
  match(
    applied.stderr,
    /^! bob refuses web\/nginx: nginx\.service is masked on this node; systemctl unmask nginx\.service$/m,
  );
  const nowhere = documentOf(['bob'], [resources.vip, '      - { service: nginx, interval: 7s }']);
  const onBob = nowhere.replace('nodes: [bob]', 'nodes: [alice, bob]');
  const refusedWhole = await cluster.product.applyWaiting(onBob, '5s');
  equal(refusedWhole.code, EXIT.badConfiguration, refusedWhole.stderr);
  match(refusedWhole.stderr, /bob cannot run it: nginx\.service is masked on this node/);
  equal(await cluster.settled('running'), 'alice', 'it is not taken from alice for a node that could not run it');
  const failed = await cluster.product.applyWaiting(onBob, '5s', ['--accept-risk=may-not-start']);
  equal(failed.code, EXIT.timedOut, failed.stderr);
  match(failed.stderr, /after 5 s not served: web/);
  await cluster.product.apply(document);
  equal(await cluster.settled('running', { deadlineMs: 30_000 }), 'alice');
  await bob.mustExec(['systemctl', 'unmask', 'nginx.service']);
  await cluster.healthy('web', 30_000);

  // the unit is released when the configuration no longer names it
  await cluster.product.apply(documentOf(hosts, [resources.vip]));
  await until(async () => (await show(alice, 'DropInPaths')) === '' && (await show(bob, 'DropInPaths')) === '', {
    deadlineMs: 20_000,
    what: 'the drop-ins to be gone',
  });
  equal(await show(alice, 'ActiveState'), 'inactive');
});

test('a unit on hold ends: nobody starts it; started by hand it belongs to the group again, and ends with the lease', {
  skip,
  timeout: 120_000,
}, async () => {
  const held = documentOf(hosts, [resources.vip, '      - { service: nginx, onFail: hold, fall: 3, interval: 1s }']);
  await using cluster = await Cluster.start({
    hosts,
    init: 'systemd',
    document: held,
    allow: ['service=nginx.service'],
  });
  equal(await cluster.settled('running'), 'alice');
  const alice = cluster.host('alice');
  await alice.mustExec(['systemctl', 'stop', 'nginx.service']);
  const stoppedMs = monotonicMs();
  await cluster.event('resource.held', { resource: 'nginx' });
  await until(() => monotonicMs() - stoppedMs > 3_000, { deadlineMs: 20_000, what: 'several monitors' });
  equal(await show(alice, 'ActiveState'), 'inactive');
  await alice.mustExec(['systemctl', 'start', 'nginx.service']);
  await cluster.event('resource.recovered', { resource: 'nginx' });
  deepEqual(
    (await cluster.status()).groups.web?.resources.map(({ state }) => state),
    ['running', 'running'],
  );
  ok(pidsOf(alice, 'nginx').length > 0);
  await alice.cut();
  await until(() => pidsOf(alice, 'nginx').length === 0 && !cluster.observer.holders(VIP).includes('alice'), {
    deadlineMs: 15_000,
    what: 'nginx to stop with the lease',
  });
  await alice.mend();
});

test('units that do not start are reported with the reason, tried on every node, and tried again when their file is corrected', {
  skip,
  timeout: 300_000,
}, async () => {
  const bad: Readonly<Record<string, readonly [body: string, says: RegExp]>> = {
    never: ['Type=notify\nExecStart=/bin/sleep 1000', /did not become active within 1 s /],
    exits: ['Type=exec\nExecStart=/bin/sh -c "exit 3"', /exit code 3/],
    forks: ['Type=forking\nExecStart=/bin/sleep 1000', /put itself into the background/],
  };
  const units = Object.keys(bad);
  // systemd may report a Type=exec unit as active before it exits; each such failure takes a monitor interval
  const deadlineMs = 60_000;
  await using cluster = await Cluster.start({
    hosts,
    init: 'systemd',
    document: null,
    allow: [...units, 'good', 'extra'].map((unit) => `service=${unit}.service`),
  });
  const install = async (unit: string, body: string) => {
    for (const host of hosts.map((name) => cluster.host(name))) {
      await host.writeFile(`/etc/systemd/system/${unit}.service`, `[Service]\n${body}\n`);
      await host.mustExec(['systemctl', 'daemon-reload']);
    }
  };
  for (const [unit, [body]] of Object.entries(bad)) await install(unit, body);
  await install('good', 'ExecStart=/bin/sleep 1000');
  await install('extra', 'Type=exec\nExecStart=/bin/sh -c "exit 3"');
  const policy = 'timeouts: { start: 1s }, failures: { count: 2, window: 10m }';
  const groups = units.map((unit) => `  ${unit}: { resources: [{ service: ${unit}, ${policy} }] }\n`);
  groups.push('  half: { resources: [{ service: good }, { service: extra, critical: false }] }\n');
  await cluster.product.apply(`cluster: lab\nnodes: [alice, bob]\ngroups:\n${groups.join('')}`);
  for (const [unit, [, expected]] of Object.entries(bad)) {
    for (const node of hosts)
      match((await cluster.event('group.failed-on-node', { group: unit, node }, deadlineMs)).detail, expected);
    for (const host of hosts)
      match(
        await cluster
          .host(host)
          .mustExec(['systemctl', 'show', '-p', 'MainPID', '-p', 'ControlPID', `${unit}.service`]),
        /MainPID=0\nControlPID=0|ControlPID=0\nMainPID=0/,
        'nothing of it is left',
      );
  }
  // a repaired non-critical resource skips its backoff too
  await cluster.settled('degraded', { group: 'half' });
  await install('extra', 'ExecStart=/bin/sleep 1000');
  await cluster.settled('running', { group: 'half', deadlineMs: 20_000 });
  for (const unit of units) {
    await cluster.settled('failed', { group: unit, deadlineMs });
    // repairing the unit file is enough: no cleanup is needed
    await install(unit, 'ExecStart=/bin/sleep 1000');
    await cluster.settled('running', { group: unit, deadlineMs: 20_000 });
  }
});

/** A cluster whose alice runs its agent as a real host does. */
async function withAgentUnit(): Promise<Cluster> {
  const cluster = await Cluster.start({ hosts, init: 'systemd', document: null, allow: ['service=nginx.service'] });
  await runAgentByUnit(cluster, cluster.host('alice'));
  await cluster.product.apply(document);
  await runningOnAlice(cluster);
  return cluster;
}

async function poweredOff(alice: Host): Promise<string> {
  await until(() => alice.state.is === 'off', { deadlineMs: 60_000, what: 'the host to power off' });
  return await unitAgentLog(alice);
}

test('a host that is shut down hands its group over before it is gone, in order and under the lease', {
  skip,
  timeout: 180_000,
}, async (t) => {
  await using cluster = await withAgentUnit();
  const alice = cluster.host('alice');
  const web = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
  equal((await web.nextAnswer(10_000)).text, 'alice');
  const downMs = monotonicMs();
  await alice.exec(['systemctl', 'poweroff', '--no-block']);
  await until(() => web.lastAnswer?.text === 'bob', { deadlineMs: 40_000, what: 'bob to answer' });
  const answeredMs = monotonicMs() - downMs;
  const log = await poweredOff(alice);
  match(log, /the host is being shut down: handing over all groups/);
  match(log, /the agent ends: the host is being shut down, and this node holds no more leases/);
  equal((await cluster.why()).lastGrant?.cause, 'released', 'no lease had to expire');
  await cluster.settled('running', { on: 'bob' });
  deepEqual(await cluster.observer.overlaps({ sinceMs: 0 }), []);
  deepEqual(await cluster.observer.processOverlaps('nginx', 0), []);
  t.diagnostic(
    `bob answered ${Math.round(answeredMs)} ms after poweroff; no answers for ${Math.round(web.longestGap(downMs))} ms`,
  );
  await web.stop();
});

test('a host that is shut down while the coordinator is away stops its group by itself, while the lease lasts', {
  skip,
  timeout: 180_000,
}, async (t) => {
  await using cluster = await withAgentUnit();
  const alice = cluster.host('alice');
  await cluster.product.stopCoordinator();
  const downMs = monotonicMs();
  await alice.exec(['systemctl', 'poweroff', '--no-block']);
  await until(() => !cluster.observer.holders(VIP).includes('alice'), {
    deadlineMs: 15_000,
    what: 'alice to release the address',
  });
  t.diagnostic(`address gone ${Math.round(monotonicMs() - downMs)} ms after poweroff`);
  const log = await poweredOff(alice);
  match(log, /the agent ends: the host is being shut down, and this node holds no more leases/);
  doesNotMatch(log, /lease of epoch .* lost/, 'gracefully, not by force');
});

test('at shutdown the agent’s unit is stopped first, and can still stop the unit that waits for it', {
  skip,
  timeout: 90_000,
}, async () => {
  await using lab = await Lab.create({ hosts: ['alice'], init: 'systemd' });
  const alice = lab.host('alice');
  const source = (name: string) => JSON.stringify(join(repoRoot, 'node-agent', name));
  await alice.writeFile(
    '/srv/stop.ts',
    `import { writeFileSync } from 'node:fs';
import { Addresses, Cgroups, Systemd, silent } from ${source('system/index.ts')};
import { ServiceResource } from ${source('resources/service/service.ts')};
import { declare } from ${source('../schemas/resources/index.ts')};
setInterval(() => undefined, 60_000);
const context = { group: 'g', addresses: new Addresses(silent), cgroups: Cgroups.locate(), lifetimeSeconds: () => 9, log: silent };
const made = await ServiceResource.create(declare({ type: 'service', unit: 'nginx.service' }), context);
const resource = made.resource ?? made;
if (process.argv[2] === 'start') {
  console.log(JSON.stringify(await resource.start(AbortSignal.timeout(9_000))));
} else {
  const systemd = new Systemd();
  const { up: _since, ...before } = await systemd.activity('nginx.service');
  const stopping = await systemd.isStopping();
  const outcome = await resource.stop(AbortSignal.timeout(9_000));
  writeFileSync('/srv/stopped', JSON.stringify({ before, stopping, outcome }));
}
process.exit(0);
`,
  );
  // The host's own mounts go at shutdown too, and with them the script.
  const needs = `RequiresMountsFor=/srv ${repoRoot} ${process.execPath}`;
  const unit = `[Unit]\n${needs}\n[Service]\nExecStart=/bin/sleep 1000\nExecStop=/bin/sh -c '${process.execPath} /srv/stop.ts stop >/srv/said 2>&1'\n`;
  await alice.writeFile('/etc/systemd/system/holdfast.service', unit);
  await alice.mustExec(['systemctl', 'daemon-reload']);
  await alice.mustExec(['systemctl', 'start', 'holdfast.service']);
  equal((await alice.mustExec([process.execPath, '/srv/stop.ts', 'start'])).trim(), '{"ok":true}');
  await alice.exec(['systemctl', 'poweroff', '--no-block']);
  await until(() => alice.state.is === 'off', { deadlineMs: 40_000, what: 'the host to power off' });
  const stopped = await alice.readFile('/srv/stopped').catch(async () => alice.readFile('/srv/said'));
  ok(stopped.startsWith('{'), stopped);
  deepEqual(JSON.parse(stopped), {
    before: { active: 'active', sub: 'running', job: true },
    stopping: true,
    outcome: { ok: true },
  });
});
