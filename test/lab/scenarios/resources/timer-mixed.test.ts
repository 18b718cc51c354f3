/**
 * Timers and the epoch together with other features: a released agent, `doctor`, everywhere groups and promotion.
 * Covers: node-agent/resources/service node-agent/groups/planner schemas/resources/service cli/commands/owns
 */
import { deepEqual, equal, match, notEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, type Host, labUnavailable, until } from '../../index.ts';
import { releasedBinary, releaseUnavailable, SECOND_RELEASE } from '../../product/released.ts';

const hosts = ['alice', 'bob'];
const TIMER = '[Timer]\nOnCalendar=*:*:*\nAccuracySec=1ms\n[Install]\nWantedBy=timers.target\n';
const JOB = "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'echo $$HOLDFAST_GROUP $$HOLDFAST_EPOCH >/srv/%N'\n";
const OCF = `#!/bin/sh
echo $HOLDFAST_GROUP $HOLDFAST_EPOCH >/srv/$1
exec /usr/lib/ocf/resource.d/heartbeat/Stateful "$@"
`;
const LEASED = `cluster: lab
nodes: [alice, bob]
groups:
  jobs: { on: [alice, bob], resources: [{ service: report.timer, interval: 1s }] }
`;
const ALL = `${LEASED}  local: { everywhere: true, resources: [{ service: cleanup.timer, interval: 1s }] }
  copies: { everywhere: true, resources: [{ ocf: { agent: "lab:role", promotable: true }, interval: 1s }] }
  primary: { resources: [{ promote: copies }] }
`;
const waitFor = (what: string, condition: () => Promise<boolean>) =>
  until(condition, { what, deadlineMs: 30_000, everyMs: 300 });
const writes = (host: Host, name: string, text: string) =>
  waitFor(`${text} from ${name}`, async () => (await host.exec(['cat', `/srv/${name}`])).stdout === `${text}\n`);
const skip = labUnavailable() ?? releaseUnavailable(SECOND_RELEASE) ?? false;

test('timers in a mixed cluster', { skip, timeout: 400_000 }, async (t) => {
  const released = await releasedBinary(SECOND_RELEASE);
  await using cluster = await Cluster.start({
    hosts,
    init: 'systemd',
    document: null,
    allow: ['ocf=lab:role'],
    pollMs: 300,
  });
  const { product } = cluster;
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  const allowTimers = (host: Host) =>
    host.mustExec([product.binary, 'policy', 'allow', 'service=report.timer', 'service=cleanup.timer']);
  const epochOf = async (group: string) => (await cluster.status()).groups[group]?.epoch;
  for (const host of [alice, bob]) {
    for (const name of ['report', 'cleanup']) {
      await host.writeFile(`/etc/systemd/system/${name}.timer`, TIMER);
      await host.writeFile(`/etc/systemd/system/${name}.service`, JOB);
    }
    await host.writeFile('/usr/lib/ocf/resource.d/lab/role', OCF, 0o755);
    await host.mustExec(['systemctl', 'enable', '--now', 'cleanup.timer']);
  }
  await allowTimers(alice);
  await product.upgrade(product.agent(bob), released);

  await t.test('a released agent does not get the group, and `owns` cannot know there', async () => {
    await product.apply(LEASED);
    await cluster.settled('running', { group: 'jobs', on: 'alice', deadlineMs: 40_000 });
    await writes(alice, 'report', `jobs ${await epochOf('jobs')}`);
    const { code, stderr } = await product.cli(['move', 'jobs', '--to', 'bob']);
    notEqual(code, 0);
    match(stderr, /timers/);
    equal((await bob.exec([product.binary, 'owns', 'jobs', '--timeout=300ms'])).code, 69);
    match((await bob.exec([released, 'status'])).stdout, /jobs +running +alice/);
  });

  await product.upgrade(product.agent(bob), product.binary);
  await allowTimers(bob);
  await product.apply(ALL);

  await t.test('an enabled timer runs everywhere without an epoch, and stops with its group', async () => {
    for (const host of [alice, bob]) await writes(host, 'cleanup', 'local');
    await product.mustCli(['group', 'stop', 'local', '--wait', '30s']);
    for (const host of [alice, bob])
      equal((await host.exec(['systemctl', 'is-active', 'cleanup.timer'])).stdout, 'inactive\n');
  });

  await t.test('only the promoted instance gets an epoch, that of the group which promotes it', async () => {
    await cluster.healthy('primary', 40_000);
    const [from, to] =
      (await cluster.settled('running', { group: 'primary' })) === 'alice' ? [alice, bob] : [bob, alice];
    const before = await epochOf('primary');
    await product.mustCli(['move', 'primary', '--to', to.name, '--wait', '30s']);
    deepEqual(
      [await from.readFile('/srv/demote'), await to.readFile('/srv/promote')],
      [`copies ${before}\n`, `copies ${await epochOf('primary')}\n`],
    );
    await writes(from, 'monitor', 'copies');
  });

  await t.test('doctor accepts a running timer, and reports one that is enabled on a standby', async () => {
    const doctor = async (host: Host) => (await host.exec([product.binary, 'doctor', '--node-only'])).stdout;
    match(await doctor(alice), /report\.timer is there/);
    await bob.mustExec(['systemctl', 'enable', 'report.timer']);
    match(await doctor(bob), /systemctl disable report\.timer/);
  });
});
