/**
 * `holdfast owns` as an unprivileged user, and its endpoint behind HAProxy, on packaged nodes. alice has the strict sandbox.
 * Covers: node-agent/agent/own node-agent/groups/runner/readiness cli/commands/owns packaging/holdfast
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { type Cluster, type Host, signalAll, until, VIP } from '../../index.ts';
import { agentLog, freezeAgent, installNode, quickPackage, startAgentAgain } from '../../product/packaged-node.ts';
import { repoRoot } from '../../tools/paths.ts';
import { SETTLED_MS } from '../outage-steps.ts';
import { clusterTest, guardPid, lasting, step } from '../steps.ts';

const OWNS = 'setpriv --reuid=nobody --regid=nogroup --clear-groups env -i /usr/bin/holdfast owns';
const ANSWERS = '/srv/answers';
/** Records the answer at the end of its start and at the beginning of its stop. */
const UNIT = `[Service]
ExecStart=/bin/sleep infinity
ExecStartPost=/bin/sh -c '${OWNS} -q web; echo start $$? >>${ANSWERS}'
ExecStop=/bin/sh -c '${OWNS} -q web; echo stop $$? >>${ANSWERS}'
`;
const documentWith = (name: string) => `cluster: lab
nodes: [alice, bob]
groups:
  web: { resources: [{ vip: ${VIP}/24 }, { service: app }] }
  ${name}: { on: [bob], resources: [{ vip: 192.0.2.99/24 }] }
`;
/** The endpoint is also the backend, so that each response names its node. */
const haproxyConfig = (hosts: readonly Host[]) => `listen web
  bind 127.0.0.1:8080
  timeout connect 1s
  timeout client 5s
  timeout server 5s
  option httpchk /owns/web
${hosts.map((host) => `  server ${host.name} ${host.address('lan')}:8008 check port 8008\n`).join('')}`;

const owns = (host: Host, args = 'web') => host.exec(['sh', '-c', `${OWNS} ${args}`]);
const exitOf = async (host: Host, args?: string) => (await owns(host, args)).code;
const exits = (host: Host, code: number, group = 'web') =>
  until(async () => (await exitOf(host, group)) === code, {
    deadlineMs: 60_000,
    everyMs: 300,
    what: `owns ${group} to exit with ${code} on ${host.name}`,
  });

async function balancedTo({ lab }: Cluster, { name }: Host): Promise<void> {
  const requests = Array.from({ length: 4 }, () => 'http://127.0.0.1:8080/owns/web');
  const isOnlyBackend = async () => {
    const { stdout } = await lab.client.exec(['curl', '-sf', '--noproxy', '*', '--max-time', '2', ...requests]);
    return stdout.split('\n').filter((line) => line.includes(`"node":"${name}"`)).length === requests.length;
  };
  await until(isOnlyBackend, { deadlineMs: 40_000, everyMs: 300, what: `HAProxy to use only ${name}` });
}

async function install({ lab, product }: Cluster): Promise<void> {
  const deb = await quickPackage(lab.dir);
  const strict = [`${repoRoot}/packaging/holdfast/strict.conf`, '/etc/systemd/system/holdfast.service.d/strict.conf'];
  for (const host of lab.hosts.values()) {
    await host.writeFile('/etc/systemd/system/app.service', UNIT);
    await installNode(host, deb, product, ['vip=192.0.2.0/24', 'service=app.service']);
    await host.writeFile('/etc/default/holdfast', 'HOLDFAST_AGENT_OPTIONS="--owns-listen 0.0.0.0:8008"\n');
    // the repository may be hidden from the sandbox and from other users
    await host.mustExec(['install', product.binary, '/usr/lib/holdfast/holdfast']);
    if (host.name === 'alice') await host.mustExec(['cp', ...strict]);
    await host.mustExec(['systemctl', 'daemon-reload']);
    equal((await host.exec(['systemctl', 'restart', 'holdfast'])).code, 0, await agentLog(host));
  }
  await lab.client.writeFile('/srv/haproxy.cfg', haproxyConfig([...lab.hosts.values()]));
  await lab.client.spawn(['haproxy', '-f', '/srv/haproxy.cfg']);
  await product.apply(documentWith('batch'));
}

clusterTest(
  'holdfast owns and its endpoint follow the owner',
  {
    hosts: [],
    spare: ['alice', 'bob'],
    init: 'systemd',
    packages: ['haproxy'],
    document: null,
    pollMs: 300,
    timeoutMs: 480_000,
  },
  async (cluster, t) => {
    const { product } = cluster;
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    const both = async () => [await exitOf(alice), await exitOf(bob)];
    const epochOn = async (host: Host) => JSON.parse((await owns(host, 'web --json')).stdout).epoch;
    const healthy = () => cluster.healthy('web', 60_000, 2);
    await install(cluster);
    await healthy();

    await step(t, 'only the owner says yes, and errors are neither yes nor no', async () => {
      deepEqual(await both(), [0, 1]);
      equal(await epochOn(alice), (await cluster.status()).groups.web?.epoch);
      equal((await owns(alice, '-q web')).stdout, '');
      deepEqual([await exitOf(alice, 'batch'), await exitOf(alice, 'wbe')], [1, 64]);
      equal(await exitOf(alice, 'web >/dev/full'), 74);
      await balancedTo(cluster, alice);
    });

    await step(t, 'the answer is no during each start and stop, in a restart and in a move', async () => {
      await product.mustCli(['group', 'restart', 'web']);
      equal(await exitOf(alice), 0);
      await product.mustCli(['move', 'web', '--to', 'bob']);
      deepEqual(await both(), [1, 0]);
      equal(await alice.readFile(ANSWERS), 'start 1\nstop 1\n'.repeat(2));
      await balancedTo(cluster, bob);
    });

    await step(t, 'a renamed group answers to its new name', async () => {
      await product.apply(documentWith('jobs'));
      await exits(bob, 0, 'jobs');
      await exits(alice, 1, 'jobs');
      await exits(bob, 64, 'batch');
    });

    await step(t, 'the yes needs no coordinator', async () => {
      await healthy();
      await product.stopCoordinator();
      await lasting(SETTLED_MS, 'the lease to depend on promises');
      deepEqual(await both(), [1, 0]);
      await product.startCoordinator();
      await healthy();
    });

    await step(
      t,
      'a paused group says yes after the loss of agent or guard, but not while the agent is dead',
      async () => {
        await product.mustCli(['group', 'pause', 'web', '--reason', 'test', '--for', '1h']);
        await freezeAgent(bob, 'SIGKILL');
        equal(await exitOf(bob, 'web --timeout 300ms'), 69);
        const waiting = exitOf(bob, 'web --timeout 20s');
        await startAgentAgain(bob);
        equal(await waiting, 0);
        await healthy();
        signalAll([guardPid(bob)], 'SIGKILL');
        equal(await exitOf(bob, 'web --timeout 20s'), 0);
        await product.mustCli(['group', 'resume', 'web']);
        await healthy();
      },
    );

    await step(t, 'a frozen agent gives no answer, and its successor has a higher epoch', async () => {
      const epoch = await epochOn(bob);
      await freezeAgent(bob);
      equal(await exitOf(bob, 'web --timeout 1s'), 69);
      await exits(alice, 0);
      ok((await epochOn(alice)) > epoch);
      await balancedTo(cluster, alice);
      await startAgentAgain(bob);
      equal(await exitOf(bob), 1);
      await healthy();
    });

    await step(t, 'a former owner says no after a power cut', async () => {
      await alice.powerCut();
      await exits(bob, 0);
      await alice.boot();
      await alice.mustExec(['systemctl', 'start', 'holdfast'], { deadlineMs: 60_000 });
      equal(await exitOf(alice, 'web'), 1);
    });

    await step(t, 'the strict sandbox has caused no repair, which would withdraw the yes', async () => {
      deepEqual(
        (await cluster.events()).filter(({ kind }) => kind === 'resource.repaired'),
        [],
      );
    });

    await step(t, 'a full /run does not delay the withdrawal', async () => {
      await bob.mustExec(['mount', '-t', 'tmpfs', '-o', 'size=4k', 'tmpfs', '/run/holdfast']);
      await bob.writeFile('/run/holdfast/filler', 'x'.repeat(4_096));
      await bob.mustExec(['systemctl', 'restart', 'holdfast']);
      await healthy();
      await product.mustCli(['move', 'web', '--to', 'alice']);
      deepEqual(await both(), [0, 1]);
    });
  },
);
