/**
 * haproxy runs on both nodes as its own unit, and the group's `needs` keep the address on a node where it is healthy.
 * Covers: node-agent/groups/needs node-agent/conditions worker/decide/placement
 */
import { equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { reasonsText } from '../../../../messages/reasons.ts';
import { NEEDS_STEADY_MS } from '../../../../schemas/limits.ts';
import { packagesUnavailable } from '../../hosts/packages.ts';
import { systemdPackages } from '../../hosts/systemd.ts';
import { type Answer, Client, Cluster, labUnavailable, monotonicMs, until, VIP } from '../../index.ts';
import { step } from '../steps.ts';

const PACKAGES = ['haproxy'];

/** The site, behind one back end that each node has for itself. */
const site = `
frontend www
  bind :80
  default_backend app
backend app
  server here 127.0.0.1:8081 check inter 200ms fall 2 rise 1
frontend healthz
  bind 127.0.0.1:8404
  monitor-uri /healthz
  monitor fail if { nbsrv(app) lt 1 }
`;
const app =
  "require('node:http').createServer((_, answer) => answer.end(require('node:os').hostname())).listen(8081, '127.0.0.1')";

const startApp = `systemd-run --unit=app ${process.execPath} -e "${app}"`;

/** Of the machine `gateway`. */
const GATEWAY = '192.0.2.13';

const document = `cluster: lab
nodes: [alice, bob]
lease: fast
groups:
  entry:
    needs:
      - service: haproxy
      - http: http://127.0.0.1:8404/healthz
      - ping: ${GATEWAY}
      - interface: uplink0
    resources:
      - vip: ${VIP}/24
`;

/** The first reason that `why` gives against a node. */
async function against(cluster: Cluster, node: string): Promise<string> {
  const { candidates } = await cluster.why('entry');
  return reasonsText((candidates.find((one) => one.node === node)?.reasons ?? []).slice(0, 1), {
    group: 'entry',
    node,
  });
}

test('the address leaves a node where haproxy does not work', {
  skip: labUnavailable() ?? false,
  timeout: 400_000,
}, async (t) => {
  const missing = await packagesUnavailable([...PACKAGES, ...systemdPackages]);
  if (missing !== undefined) return t.skip(missing);
  await using cluster = await Cluster.start({
    hosts: ['alice', 'bob'],
    spare: ['gateway'],
    services: [],
    document: null,
    init: 'systemd',
    packages: PACKAGES,
  });
  const { product, lab } = cluster;
  const gateway = cluster.host('gateway');
  const other = (node: string) => (node === 'alice' ? 'bob' : 'alice');
  const on = (node: string, command: string) => cluster.host(node).mustExec(['bash', '-c', command]);
  for (const node of cluster.names) {
    const path = '/etc/haproxy/haproxy.cfg';
    const host = cluster.host(node);
    await host.writeFile(path, `${await host.readFile(path)}${site}`);
    await on(node, `install -d -o haproxy /run/haproxy; ${startApp}`);
    await on(node, 'systemctl start haproxy');
    await on(node, 'ip link add uplink0 type veth peer name switch0; ip link set uplink0 up; ip link set switch0 up');
  }
  await product.apply(document);
  await cluster.settled('running', { group: 'entry' });
  const client = await Client.start(lab.client, { kind: 'http', address: VIP });
  await client.nextAnswer(10_000);

  /** Waits until both nodes have met the needs for long enough, and nothing is left of earlier moves. @returns the owner. */
  const steady = async (): Promise<string> => {
    await product.restartCoordinator();
    await cluster.healthy('entry');
    const sinceMs = monotonicMs();
    await until(() => monotonicMs() > sinceMs + NEEDS_STEADY_MS, {
      deadlineMs: 10_000,
      what: 'the needs to be steady',
    });
    return await cluster.settled('running', { group: 'entry' });
  };

  /** Injects a fault on the owner, and waits until clients are served by the other node. */
  const leaves = async (t: TestContext, harm: (owner: string) => Promise<unknown>, reason: RegExp): Promise<string> => {
    const owner = await steady();
    const brokenMs = monotonicMs();
    await harm(owner);
    const isOther = ({ sentMs, text }: Answer) => sentMs > brokenMs && text === other(owner);
    const answer = await until(() => client.answers.find(isOther), {
      deadlineMs: 20_000,
      what: `an answer of ${other(owner)}`,
    });
    const { downtimeMs } = client.missed(brokenMs);
    t.diagnostic(
      `${Math.round(answer.answeredMs - brokenMs)} ms until ${other(owner)} answers, ${Math.round(downtimeMs)} ms not served`,
    );
    match(await against(cluster, owner), reason);
    return owner;
  };

  await step(t, 'haproxy is stopped', async (t) => {
    const reason = /does not meet `service haproxy` since .*: haproxy.service is inactive/;
    const owner = await leaves(t, (owner) => on(owner, 'systemctl stop haproxy'), reason);
    await on(owner, 'systemctl start haproxy');
  });
  await step(t, 'haproxy is killed, and systemd starts it again', async (t) => {
    await leaves(t, (owner) => on(owner, 'systemctl kill -s KILL haproxy'), /./);
  });
  await step(t, 'haproxy hangs', async (t) => {
    const reason = /healthz` since .*: no answer within 1s/;
    const owner = await leaves(t, (owner) => on(owner, 'systemctl kill -s STOP haproxy'), reason);
    await on(owner, 'systemctl kill -s CONT haproxy');
  });
  await step(t, 'haproxy has lost its back ends', async (t) => {
    const owner = await leaves(t, (owner) => on(owner, 'systemctl stop app'), /healthz` since .*503/);
    await on(owner, startApp);
  });
  await step(t, 'the gateway does not answer the owner', async (t) => {
    const route = (change: string, owner: string) =>
      gateway.mustExec(['ip', 'route', change, 'blackhole', `192.0.2.${owner === 'alice' ? 11 : 12}/32`]);
    const owner = await leaves(t, (owner) => route('add', owner), new RegExp(`does not meet \`ping ${GATEWAY}\``));
    await route('del', owner);
  });
  await step(t, 'another interface has no carrier', async (t) => {
    const reason = /does not meet `interface uplink0` since .*: interface uplink0 has no link/;
    const owner = await leaves(t, (owner) => on(owner, 'ip link set switch0 down'), reason);
    await on(owner, 'ip link set switch0 up');
  });
  await step(t, 'the gateway is away for both: the address stays', async () => {
    const owner = await steady();
    const brokenMs = monotonicMs();
    await gateway.mustExec(['ip', 'link', 'set', 'eth0', 'down']);
    await cluster.settled('degraded', { group: 'entry', on: owner });
    const { reason = '' } = await cluster.why('entry');
    match(
      reason,
      new RegExp(`${owner} does not meet \`ping ${GATEWAY}\`.*it stays there until another node can take it`),
    );
    equal(client.missed(brokenMs).unanswered, 0);
    await gateway.mustExec(['ip', 'link', 'set', 'eth0', 'up']);
  });
  await step(t, 'haproxy runs nowhere: the group does not start, and says why', async () => {
    await steady();
    await product.mustCli(['group', 'stop', 'entry', '--wait', '20s']);
    for (const node of cluster.names) await on(node, 'systemctl stop haproxy');
    await product.cli(['group', 'start', 'entry', '--wait', '0s']);
    await cluster.settled('waiting', { group: 'entry' });
    const { reason = '' } = await cluster.why('entry');
    for (const name of cluster.names) match(reason, new RegExp(`${name} does not meet \`service haproxy\``));
    await on('bob', 'systemctl start haproxy');
    await cluster.settled('running', { group: 'entry', on: 'bob' });
  });
  await client.stop();
});
