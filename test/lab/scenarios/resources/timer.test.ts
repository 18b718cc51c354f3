/**
 * A systemd timer as a resource, on two nodes whose PID 1 is systemd.
 * Covers: node-agent/resources/service schemas/resources/service
 */
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, type Host, labUnavailable, monotonicMs, until } from '../../index.ts';
import { runAgentByUnit } from '../../product/agent-unit.ts';

const hosts = ['alice', 'bob'];
const [TIMER, JOB] = ['tick@a\\x2db.timer', 'job@a\\x2db.service'];
const DECLARED = `{ unit: '${TIMER}', triggers: '${JOB}' }`;
const documentWith = (service: string) =>
  `cluster: lab\nnodes: [alice, bob]\ngroups:\n  jobs: { on: [alice, bob], resources: [{ id: tick, interval: 1s, service: ${service} }] }\n`;
const FILES = {
  '/etc/systemd/system/tick@.timer':
    '[Timer]\nOnCalendar=*:*:*\nAccuracySec=1ms\nPersistent=yes\nUnit=job@%i.service\n[Install]\nWantedBy=timers.target\n',
  '/etc/systemd/system/job@.service': '[Service]\nType=oneshot\nRestart=on-failure\nExecStart=/bin/sh /srv/job\n',
  '/etc/systemd/system/other.service': '[Service]\nExecStart=/bin/sleep 1000\n',
  '/srv/job':
    'echo $HOLDFAST_GROUP $HOLDFAST_EPOCH >>/srv/runs\nwhile [ -e /srv/slow ]; do touch /srv/waiting; sleep 0.2; done\n[ ! -e /srv/fail ]\n',
  '/srv/runs': '',
};

const show = async (host: Host, unit: string, name = 'ActiveState') =>
  (await host.mustExec(['systemctl', 'show', '--value', '-p', name, unit])).trim();
const runs = async (host: Host) => (await host.readFile('/srv/runs')).split('\n').slice(0, -1);
const waitFor = (what: string, condition: () => Promise<boolean>) =>
  until(condition, { what, deadlineMs: 30_000, everyMs: 200 });

async function beginSlowRun(host: Host): Promise<string> {
  await host.mustExec(['sh', '-c', 'rm -f /srv/waiting; touch /srv/slow']);
  await waitFor('a slow run', async () => (await host.exec(['test', '-e', '/srv/waiting'])).code === 0);
  return show(host, JOB, 'MainPID');
}

test('a timer', { skip: labUnavailable() ?? false, timeout: 400_000 }, async (t) => {
  const allow = ['service=tick@*.timer'];
  await using cluster = await Cluster.start({ hosts, init: 'systemd', document: null, allow, pollMs: 300 });
  const { product } = cluster;
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  for (const host of [alice, bob]) {
    for (const [path, text] of Object.entries(FILES)) await host.writeFile(path, text);
    await host.mustExec(['systemctl', 'daemon-reload']);
  }
  const group = async () => (await cluster.status()).groups.jobs;
  const warning = async () => (await group())?.resources[0]?.warning ?? '';

  async function runsOnlyOn(owner: Host, other: Host): Promise<void> {
    await cluster.settled('running', { group: 'jobs', on: owner.name, deadlineMs: 40_000 });
    deepEqual([await show(other, TIMER), await show(other, JOB, 'MainPID')], ['inactive', '0']);
    const [before, ofOther] = [await runs(owner), await runs(other)];
    for (const host of [owner, other]) await host.mustExec(['rm', '-f', '/srv/slow']);
    await waitFor('three more runs', async () => (await runs(owner)).length >= before.length + 3);
    equal((await runs(owner)).at(-1), `jobs ${(await group())?.epoch}`);
    deepEqual(await runs(other), ofOther);
  }

  await t.test('is refused if it triggers another service than the declared one', async () => {
    await bob.mustExec(['systemctl', 'start', 'other']);
    const { code, stdout, stderr } = await product.applyWaiting(
      documentWith(`{ unit: '${TIMER}', triggers: other }`),
      '5s',
    );
    notEqual(code, 0);
    ok(`${stdout}${stderr}`.includes(`triggers: ${JOB}`), stderr);
    deepEqual([await show(bob, 'other'), await show(bob, 'other', 'DropInPaths')], ['active', '']);
  });

  await t.test('is adopted with its running job', async () => {
    await alice.mustExec(['systemctl', 'start', TIMER]);
    const pid = await beginSlowRun(alice);
    await product.apply(documentWith(DECLARED));
    await cluster.event('resource.adopted', { resource: 'tick' });
    equal(await show(alice, JOB, 'MainPID'), pid);
    await runsOnlyOn(alice, bob);
    equal(await show(alice, TIMER, 'Persistent'), 'no');
  });

  await t.test('runs no job on a standby, and is stopped there', async () => {
    await bob.mustExec(['systemctl', 'start', JOB]);
    deepEqual(await runs(bob), []);
    await bob.mustExec(['systemctl', 'start', TIMER]);
    await cluster.event('resource.stopped-without-lease', { node: 'bob' });
    await waitFor('the stop', async () => (await show(bob, TIMER)) === 'inactive');
  });

  await t.test('reports a failed job until a run succeeds, and keeps running', async () => {
    await alice.writeFile('/srv/fail', '');
    await waitFor('the warning', async () => /exit code 1/.test(await warning()));
    await alice.mustExec(['rm', '/srv/fail']);
    await waitFor('no warning', async () => (await warning()) === '');
    deepEqual(
      (await cluster.events()).filter(({ kind }) => kind === 'resource.failed'),
      [],
    );
  });

  await t.test('is restarted after a manual stop', async () => {
    await alice.mustExec(['systemctl', 'stop', TIMER]);
    match((await cluster.event('resource.failed', { resource: 'tick' })).detail, /timer is inactive/);
    await runsOnlyOn(alice, bob);
  });

  await t.test('stops its running job in a move, which needs no daemon-reload', async () => {
    await cluster.healthy('jobs');
    await beginSlowRun(alice);
    // a reload empties the generators' directory
    await bob.mustExec(['mkdir', '-p', '/run/systemd/generator/not-reloaded']);
    await product.mustCli(['move', 'jobs', '--to', 'bob', '--wait', '30s']);
    await runsOnlyOn(bob, alice);
    await bob.mustExec(['rmdir', '/run/systemd/generator/not-reloaded']);
  });

  for (const [signal, owner, next] of [
    ['SIGSTOP', bob, alice],
    ['SIGKILL', alice, bob],
  ] as const)
    await t.test(`is fenced with its job after ${signal} of the agent`, async () => {
      await cluster.healthy('jobs');
      await beginSlowRun(owner);
      const agent = product.agent(owner);
      agent.hold();
      agent.kill(signal);
      await runsOnlyOn(next, owner);
      await agent.start();
    });

  await t.test('does not delay a restart of the agent while its job runs', async () => {
    await cluster.healthy('jobs');
    await runAgentByUnit(cluster, alice);
    await cluster.healthy('jobs');
    await product.mustCli(['move', 'jobs', '--to', 'alice', '--wait', '30s']);
    const pid = await beginSlowRun(alice);
    await alice.mustExec(['systemctl', 'restart', 'holdfast']);
    await cluster.heard('alice', monotonicMs());
    await cluster.settled('running', { group: 'jobs', on: 'alice' });
    equal(await show(alice, JOB, 'MainPID'), pid);
  });

  await t.test('is stopped and released when the document drops it', async () => {
    await product.apply('cluster: lab\nnodes: [alice, bob]\ngroups: {}\n');
    for (const unit of [TIMER, JOB])
      await waitFor('the release', async () => (await show(alice, unit, 'DropInPaths')) === '');
    deepEqual([await show(alice, TIMER), await show(alice, JOB, 'MainPID')], ['inactive', '0']);
    equal(await alice.mustExec(['systemctl', 'list-units', '--no-legend', 'holdfast-timer@*']), '');
  });
});
