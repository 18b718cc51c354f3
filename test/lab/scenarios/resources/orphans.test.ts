/**
 * Orphans, which run on a node without a lease: started by hand, pulled in by another unit, or a manually added
 * address. Also resources that ran before their group had an owner, which are adopted.
 * Covers: node-agent/groups/runner/orphan node-agent/leases/keeper/orphans node-agent/groups/idle-probe worker/decide/placement/first-owner worker/decide/placement/already-running node-agent/resources/vip
 */
import { deepEqual, doesNotMatch, equal, match, notEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { paramsOf } from '../../../../messages/events/index.ts';
import { Cluster, documentOf, type Host, labUnavailable, monotonicMs, resources, until, VIP } from '../../index.ts';

const skip = labUnavailable() ?? false;
const hosts = ['alice', 'bob'];
const allow = ['service=site.service', 'service=nginx.service'];
const site = documentOf(hosts, ['      - service: site']);
const web = documentOf(hosts, [resources.vip, '      - service: nginx']);
/** A lease that outlasts the restart of an agent, however busy the machine is. */
const longLease = documentOf(hosts, [resources.vip, '      - service: nginx'], { lease: 'wan' });

/** A service that takes a moment to stop, and logs each graceful stop. */
const SITE = `[Service]
ExecStart=/bin/sh -c 'trap "sleep 0.3; echo in order >>/run/site.end; exit 0" TERM; while :; do sleep 1 & wait $!; done'
KillMode=mixed
`;

async function start(document: string | null, enabled: readonly string[] = []): Promise<Cluster> {
  const cluster = await Cluster.start({ hosts, init: 'systemd', document: null, allow });
  for (const name of hosts) {
    const host = cluster.host(name);
    await host.writeFile('/etc/systemd/system/site.service', `${SITE}[Install]\nWantedBy=multi-user.target\n`);
    await host.writeFile(
      '/etc/systemd/system/app.service',
      '[Unit]\nWants=site.service\n[Service]\nExecStart=/bin/sleep 1000\n',
    );
    await host.mustExec(['systemctl', 'daemon-reload']);
    if (enabled.includes(name)) await host.mustExec(['systemctl', 'enable', 'site.service']);
  }
  if (document !== null) await cluster.product.apply(document);
  return cluster;
}

const show = async (host: Host, unit: string, name: string) =>
  (await host.mustExec(['systemctl', 'show', '--value', '-p', name, unit])).trim();
const pid = (host: Host, unit: string) => show(host, unit, 'MainPID');
const isDown = async (host: Host, unit: string) => (await show(host, unit, 'ActiveState')) === 'inactive';
const addresses = async (host: Host) =>
  [...(await host.mustExec(['ip', '-o', 'address', 'show', 'to', VIP])).matchAll(/inet (\S+)/g)].map(([, one]) => one);

test('a unit that somebody starts on the wrong node is stopped there, but not while the group is paused', {
  skip,
  timeout: 180_000,
}, async () => {
  await using cluster = await start(site);
  await cluster.settled('running', { on: 'alice' });
  await cluster.healthy();
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  const owners = await pid(alice, 'site.service');
  const ends = async () => (await bob.exec(['cat', '/run/site.end'])).stdout.split('\n').length - 1;

  await bob.mustExec(['systemctl', 'start', 'site.service']);
  await until(() => isDown(bob, 'site.service'), { deadlineMs: 15_000, what: 'bob to stop the unit' });
  equal(await ends(), 1, 'the unit was stopped gracefully');
  const reported = await cluster.event('resource.stopped-without-lease', { node: 'bob', resource: 'site' });
  match(reported.detail, /runs here without a lease, started by something other than Holdfast/);

  await bob.mustExec(['systemctl', 'start', 'app.service']);
  await until(async () => (await ends()) === 2, { deadlineMs: 15_000, what: 'the unit to be stopped again' });
  await until(() => isDown(bob, 'site.service'), { deadlineMs: 15_000, what: 'the unit to be down' });
  equal(await show(bob, 'app.service', 'ActiveState'), 'active', 'nothing else is touched');

  await cluster.product.mustCli(['group', 'pause', 'web', '--for', '10m', '--reason', 'a test']);
  const paused = monotonicMs();
  await cluster.heard('bob', paused);
  await bob.mustExec(['systemctl', 'start', 'site.service']);
  await cluster.event('resource.ignored', { node: 'bob', resource: 'site' });
  await until(
    async () =>
      /^!.*bob refuses web\/site: runs here without a lease/m.test((await cluster.product.cli(['status'])).stdout),
    {
      deadlineMs: 15_000,
      what: 'the status to report the orphan',
    },
  );
  const doctor = await bob.exec([cluster.product.binary, 'doctor', '--node-only']);
  match(doctor.stdout, /WARNING +web\/site.*\n?.*runs here without a lease/);
  // a restarted agent has no reply yet, and must not mistake the unit for an orphan of an earlier lease
  const orphanPid = await pid(bob, 'site.service');
  await cluster.product.agent(bob).process?.kill('SIGTERM');
  await cluster.heard('bob', monotonicMs() + 1_000);
  equal(await pid(bob, 'site.service'), orphanPid, 'nothing is touched');
  await cluster.product.mustCli(['group', 'resume', 'web']);
  await until(() => isDown(bob, 'site.service'), { deadlineMs: 15_000, what: 'bob to stop the unit after the pause' });
  equal(await ends(), 3);
  equal(await pid(alice, 'site.service'), owners, 'the owner has not noticed');
  await cluster.healthy();
});

test('an address that is added by hand is deleted, on the wrong node and beside that of the lease', {
  skip,
  timeout: 180_000,
}, async () => {
  await using cluster = await start(longLease);
  await cluster.settled('running', { on: 'alice' });
  await cluster.healthy();
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  const owners = await pid(alice, 'nginx.service');
  const own = await addresses(alice);

  await bob.mustExec(['ip', 'address', 'add', `${VIP}/24`, 'dev', 'eth0']);
  await until(async () => (await addresses(bob)).length === 0, {
    deadlineMs: 10_000,
    what: 'bob to remove the address',
  });
  await cluster.event('resource.stopped-without-lease', { node: 'bob', resource: `vip-${VIP}` });

  await alice.mustExec(['ip', 'address', 'add', `${VIP}/24`, 'dev', 'eth0']);
  const restarted = monotonicMs();
  await cluster.product.agent(alice).process?.kill('SIGTERM');
  await cluster.heard('alice', restarted + 1_000);
  await until(async () => (await addresses(alice)).length === 1, { deadlineMs: 30_000, what: 'the duplicate to go' });
  deepEqual(await addresses(alice), own, 'the one of the lease stays');
  match(await alice.mustExec(['ip', 'route']), /192\.0\.2\.0\/24 dev eth0/);
  match(
    (await cluster.event('resource.repaired', { node: 'alice' })).detail,
    /was added on eth0 permanently.*: removed/,
  );
  equal(await pid(alice, 'nginx.service'), owners);
  equal(await cluster.settled('running'), 'alice');
  doesNotMatch(JSON.stringify(await cluster.events()), /node\.refuses|agent\.lease-lost/);
});

test('a service that runs before its group has an owner keeps running there, also where another node is preferred', {
  skip,
  timeout: 180_000,
}, async () => {
  await using cluster = await start(null);
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  await bob.mustExec(['systemctl', 'start', 'nginx.service']);
  const before = await pid(bob, 'nginx.service');
  // as Pacemaker leaves it: the address counts as the node's own until it is marked
  await bob.mustExec(['ip', 'address', 'add', `${VIP}/24`, 'dev', 'eth0']);
  const addedMs = monotonicMs();
  await cluster.product.apply(web);
  await until(async () => /nginx of it runs on bob already/.test((await cluster.status()).groups.web?.reason ?? ''), {
    deadlineMs: 15_000,
    what: 'the reason to be reported',
  });
  const end = ['metric', '7480', 'valid_lft', '3600', 'preferred_lft', '3600'];
  await bob.mustExec(['ip', 'address', 'change', `${VIP}/24`, 'dev', 'eth0', ...end]);
  await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
  const spans = (await cluster.observer.holdings(VIP)).filter(({ toMs }) => toMs > addedMs);
  equal(spans.length, 1, `the address was there all the time: ${JSON.stringify(spans)}`);
  equal(await pid(bob, 'nginx.service'), before);
  match(
    (await cluster.event('resource.adopted', { node: 'bob', resource: 'nginx' })).detail,
    /was already running here/,
  );
  const granted = paramsOf(await cluster.event('group.granted', { node: 'bob' }), 'group.granted');
  deepEqual([granted?.cause, granted?.adopted], ['first-start', ['vip-192.0.2.10', 'nginx']]);
  equal(await pid(alice, 'nginx.service'), '0');
  deepEqual(await cluster.observer.processOverlaps('nginx', 0), []);

  // the guard knows the adopted service, and stops it at lease expiry without the agent
  const agent = cluster.product.agent(bob);
  agent.restart = 'no';
  agent.kill('SIGSTOP');
  await cluster.settled('running', { on: 'alice', deadlineMs: 30_000 });
  equal(await pid(bob, 'nginx.service'), '0');
  deepEqual(await cluster.observer.processOverlaps('nginx', 0), []);
});

test('a service that runs on two nodes keeps running on the preferred one, and stops gracefully on the other once the first has the lease', {
  skip,
  timeout: 180_000,
}, async () => {
  await using cluster = await start(null);
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  for (const host of [alice, bob]) await host.mustExec(['systemctl', 'start', 'site.service']);
  const before = await pid(alice, 'site.service');
  notEqual(before, '0');
  await cluster.product.apply(site);
  await cluster.settled('running', { on: 'alice' });
  await until(() => isDown(bob, 'site.service'), { deadlineMs: 15_000, what: 'the second instance to stop' });
  equal((await bob.mustExec(['cat', '/run/site.end'])).trim(), 'in order');
  await cluster.event('resource.stopped-without-lease', { node: 'bob', resource: 'site' });
  equal(await pid(alice, 'site.service'), before);
  await cluster.healthy();
});

test('a running service whose node refuses the group keeps running, and nobody else starts it before that is corrected', {
  skip,
  timeout: 180_000,
}, async () => {
  await using cluster = await start(null, ['bob']);
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  await bob.mustExec(['systemctl', 'start', 'site.service']);
  const before = await pid(bob, 'site.service');
  await cluster.product.apply(site);
  await until(async () => /site of it runs on bob already/.test((await cluster.status()).groups.web?.reason ?? ''), {
    deadlineMs: 15_000,
    what: 'the reason to be reported',
  });
  equal(await pid(alice, 'site.service'), '0');
  await bob.mustExec(['systemctl', 'disable', 'site.service']);
  await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
  equal(await pid(bob, 'site.service'), before);
});
