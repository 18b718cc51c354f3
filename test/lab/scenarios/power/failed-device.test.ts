/**
 * A BMC that is dead, ignores commands or rejects the password: no proof, a loud notice, and no leaked secret.
 * Covers: node-agent/power worker/decide/power worker/decide/status/power messages/power
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { type Cluster, monotonicMs, run, until } from '../../index.ts';
import { PASSWORD, PASSWORD_FILE } from '../../power/device.ts';
import { redfish } from '../../power/redfish.ts';
import { SETTLED_MS } from '../outage-steps.ts';
import {
  bmcOf,
  FENCE_ALICE,
  fenceable,
  hang,
  ownedByAlice,
  servedByBob,
  setDevices,
  verifiedBmc,
  waitForDevice,
  waitForPower,
  webWith,
} from '../power-steps.ts';
import { clusterTest, lasting, names, statusCheck, step, webClient } from '../steps.ts';
import { receiverOf } from '../webhook-steps.ts';

const DB_VIP = '192.0.2.20';
const DB = `  db: { on: [alice, bob], fence: power, resources: [{ vip: ${DB_VIP}/24 }] }\n`;

clusterTest('the owner loses power together with its BMC', fenceable, async (cluster, t) => {
  const { product, observer } = cluster;
  const bmc = await verifiedBmc(cluster);
  const receiver = await receiverOf(cluster);
  await product.mustCli(['webhook', 'create', 'http://127.0.0.1:9000/', '--allow-private']);
  await product.apply(webWith() + DB);
  await ownedByAlice(cluster, 'db');
  const alice = await ownedByAlice(cluster);
  const client = await webClient(cluster);
  const failures = async () => (await cluster.events()).filter(({ kind }) => kind === 'node.fence-failed');

  await step(t, 'an ordinary group fails over without waiting for the device', async () => {
    await bmc.stop();
    await alice.powerCut();
    await servedByBob(client, monotonicMs());
    equal((await cluster.why()).lastGrant?.cause, 'lease-expired');
    const granted = await cluster.event('group.granted', { group: 'web', node: 'bob' });
    ok(granted.seq < (await cluster.event('node.fence-failed', {}, 90_000)).seq);
  });

  await step(t, 'a group with `fence: power` waits, and fencing ends after three attempts', async () => {
    await waitForPower(
      cluster,
      'the last attempt',
      ({ awaited }) => awaited?.blocker === 'attempts-exhausted',
      180_000,
    );
    await lasting(SETTLED_MS, 'more than the pause between attempts');
    equal((await failures()).length, 3);
    const { groups, nodes } = await cluster.status();
    equal(nodes.alice?.power?.attempt?.phase, 'failed');
    equal(groups.db?.reasonCode, 'awaits-fencing');
    deepEqual(observer.holders(DB_VIP), []);
    equal((await statusCheck(cluster)).code, 2);
  });

  await step(t, "a webhook has the fence agent's last line", async () => {
    const notice = () => receiver.calls.find(({ data }) => data.kind === 'node.fence-failed');
    const { data } = await until(notice, { deadlineMs: 30_000, what: 'the notice' });
    match(data.detail, /Connection timed out|Unable to obtain correct plug status/);
  });

  await step(t, 'the BMC recovers: the group starts', async (t) => {
    await bmc.start();
    const recoveredMs = monotonicMs();
    await cluster.settled('running', { group: 'db', on: 'bob', deadlineMs: 120_000 });
    t.diagnostic(`db runs ${(monotonicMs() - recoveredMs).toFixed(0)} ms after the BMC's recovery`);
    deepEqual(observer.holders(DB_VIP), ['bob']);
  });
});

clusterTest('a BMC that acknowledges `off` without executing it gives no proof', fenceable, async (cluster) => {
  const { power } = await verifiedBmc(cluster, redfish);
  await cluster.product.apply(webWith('fence: power'));
  power.stuck = true;
  await hang(await ownedByAlice(cluster));
  await waitForPower(cluster, 'a failed attempt', ({ attempt }) => attempt?.failure === 'device');
  deepEqual(cluster.observer.runners('nginx'), ['alice']);
  power.stuck = false;
  await cluster.settled('running', { on: 'bob', deadlineMs: 90_000 });
  deepEqual(power.commands, ['off', 'off']);
});

clusterTest(
  'a third node fences the owner if the successor cannot reach the BMC',
  { ...fenceable, hosts: names },
  async (cluster) => {
    const { entry, power } = await verifiedBmc(cluster);
    await setDevices(cluster.host('carol'), { alice: entry });
    await waitForPower(cluster, "carol's device", ({ devices }) => devices[1]?.verification === 'identity');
    await cluster.product.apply(webWith('fence: power').replace('nodes: [', 'nodes: [carol, '));
    const alice = await ownedByAlice(cluster);
    await cluster.host('bob').mustExec(['ip', 'route', 'add', 'unreachable', String(entry.params.ip)]);
    await hang(alice);
    await cluster.settled('running', { on: 'bob', deadlineMs: 90_000 });
    deepEqual(power.commands, ['off']);
    equal((await cluster.why()).lastGrant?.fenced?.via, 'carol');
  },
);

/** The part of the password that no quoting or escaping changes. */
const SECRET = PASSWORD.replace(/\W.*/, '');
const ARGUMENTS_LOG = '/srv/arguments.log';

/** Records the arguments of all processes whenever ipmitool starts. Polling would miss them: ipmitool erases `-P`. */
const IPMITOOL_WRAPPER = `#!/bin/sh
ps -eww -o args >>${ARGUMENTS_LOG}
exec /usr/bin/ipmitool.real "$@"
`;

/** The files of the nodes and the coordinator, logs included, that contain the password. */
async function filesWithPassword({ lab }: Cluster): Promise<string[]> {
  const hosts = [lab.arbiter, ...lab.hosts.values()];
  const volatile = await Promise.all(hosts.flatMap((host) => [host.path('/run'), host.path('/tmp')]));
  const dirs = [...hosts.map(({ name }) => `${lab.dir}/${name}`), ...volatile];
  const { stdout } = await run(['find', ...dirs, '-xdev', '-type', 'f', '-exec', 'grep', '-lF', SECRET, '{}', '+']);
  return stdout.trim().split('\n');
}

clusterTest('the password of a device', fenceable, async (cluster, t) => {
  const { product } = cluster;
  const bob = cluster.host('bob');
  const bmc = await bmcOf(cluster, 'alice');
  await bob.mustExec(['mv', '/usr/bin/ipmitool', '/usr/bin/ipmitool.real']);
  await bob.writeFile('/usr/bin/ipmitool', IPMITOOL_WRAPPER, 0o755);
  await product.apply(webWith());
  await ownedByAlice(cluster);
  const metrics = async () => String((await product.api('GET', '/v1/clusters/lab/metrics')).body);
  const outputs: unknown[] = [];

  await step(t, 'a wrong one shows in status, doctor and metrics, and fails `node fence`', async () => {
    await bob.writeFile(PASSWORD_FILE, `${SECRET}-wrong\n`, 0o600);
    await setDevices(bob, { alice: { ...bmc.entry, powerOn: true } });
    const detail = (await waitForDevice(cluster, 'failed', 'none')).devices[0]?.detail;
    ok(detail);
    for (const output of [
      await product.cli(['status']),
      await product.cli(['doctor']),
      await bob.exec([product.binary, 'doctor', '--node-only']),
    ]) {
      ok(output.stdout.replace(/\s+/g, ' ').includes(detail), `${detail} is missing from:\n${output.stdout}`);
      outputs.push(output);
    }
    match(await metrics(), /^holdfast_power_device_state\{.*node="alice".*state="failed"\} 1$/m);
    const fenced = await product.cli(FENCE_ALICE);
    equal(fenced.code, 1);
    outputs.push(fenced);
    deepEqual(bmc.power.commands, []);
  });

  await step(t, 'a corrected one takes effect without a restart', async () => {
    await bob.writeFile(PASSWORD_FILE, `${PASSWORD}\n`, 0o600);
    await waitForDevice(cluster, 'on', 'identity');
    match(await metrics(), /^holdfast_power_device_state\{.*node="alice".*state="on"\} 1$/m);
    outputs.push(await product.mustCli(FENCE_ALICE));
    await cluster.healthy('web', 90_000);
  });

  await step(t, 'neither appears in process arguments, output, logs, events or stored data', async () => {
    const processes = await bob.readFile(ARGUMENTS_LOG);
    match(processes, /ipmitool .*power off/);
    outputs.push(...processes.split('\n'), ...(await cluster.events()), await cluster.status(), await metrics());
    outputs.push(await bob.mustExec([product.binary, 'policy', 'show']));
    deepEqual(
      outputs.filter((output) => JSON.stringify(output).includes(SECRET)),
      [],
    );
    const files = await filesWithPassword(cluster);
    deepEqual(
      files.map((file) => file.replace(/.*\/etc\/upper/, '/etc')),
      [PASSWORD_FILE, PASSWORD_FILE],
    );
  });
});
