/**
 * The document's failure policy: fall and rise, ignore, hold, move, and resources that are not critical.
 * Covers: schemas/document/policy worker/decide/placement/failure
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { paramsOf } from '../../../../messages/events/index.ts';
import {
  Client,
  type Cluster,
  documentOf,
  type Host,
  monotonicMs,
  ocf,
  resources,
  setFault,
  signalAll,
  type TestAgent,
  until,
  VIP,
} from '../../index.ts';
import { safe } from '../outage-steps.ts';
import {
  assertStatusOk,
  clusterTest,
  lasting,
  names,
  nothingLeft,
  pidsOf,
  restartAgent,
  statusCheck,
} from '../steps.ts';

/** The address, a test agent under test, and nginx after it. */
function optionsWith(agent: TestAgent, policy: string, options: { requires?: 'uplink' } = {}) {
  const line = `      - { ocf: { agent: "holdfast-test:${agent}" }, interval: 500ms, ${policy} }`;
  return {
    services: ['test-agents', 'nginx'] as const,
    allow: [`ocf=holdfast-test:${agent}`],
    document: documentOf(names, [resources.vip, line, resources.nginx], options),
  };
}

async function seen(cluster: Cluster, id: string): Promise<{ state: string; reason?: string | undefined }> {
  const found = (await cluster.status()).groups.web?.resources.find((resource) => resource.id === id);
  return found ?? { state: 'none' };
}

const kindsOf = async (cluster: Cluster, resource: string) =>
  (await cluster.events()).filter((event) => event.resource === resource).map(({ kind }) => kind);

/** The processes of the daemon itself: agents sleep as well. */
const daemonsOf = (host: Host) =>
  pidsOf(host, 'sleep').filter((pid) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('2147483647'));

function untouched(alice: Host, nginx: readonly number[]): void {
  deepEqual(pidsOf(alice, 'nginx'), nginx, 'the later resource was not touched');
}

async function started(cluster: Cluster): Promise<{ alice: Host; nginx: number[] }> {
  equal(await cluster.settled('running'), 'alice');
  await cluster.healthy();
  const alice = cluster.host('alice');
  return { alice, nginx: pidsOf(alice, 'nginx') };
}

clusterTest(
  '`fall`: failed monitors below the threshold are shown and cleared; at the threshold they are a failure',
  optionsWith('liar', 'fall: 6, rise: 2'),
  async (cluster) => {
    const { alice, nginx } = await started(cluster);
    await setFault(alice, 'liar', 'liar', 'failed');
    await until(async () => /of 6 that count as a failure/.test((await seen(cluster, 'liar')).reason ?? ''), {
      deadlineMs: 10_000,
      what: 'the failed monitor to be shown',
    });
    await setFault(alice, 'liar', 'liar', undefined);
    equal((await seen(cluster, 'liar')).state, 'running');
    await until(async () => (await seen(cluster, 'liar')).reason === undefined, {
      deadlineMs: 10_000,
      what: 'the resource to be healthy again',
    });
    deepEqual(
      (await kindsOf(cluster, 'liar')).filter((kind) => kind === 'resource.failed'),
      [],
    );
    untouched(alice, nginx);

    // the flag links to the state file, so the stop clears the fault before the agent probes again
    const files = '/run/resource-agents/liar-liar';
    await alice.writeFile(`${files}.state`, 'failed');
    await alice.mustExec(['ln', '-s', `${files}.state`, `${files}.flag`]);
    const failed = await cluster.event('resource.failed', { resource: 'liar' });
    match(failed.detail, /told to fail by/);
    await cluster.event('resource.restarting', { resource: 'liar' });
    await cluster.settled('running', { on: 'alice', deadlineMs: 30_000 });
    equal((await cluster.status()).groups.web?.epoch, 1);
  },
);

clusterTest(
  '`onFail: ignore`: the resource stays down and the group runs degraded, until somebody starts the resource by hand',
  optionsWith('daemon', 'onFail: ignore, rise: 4'),
  async (cluster) => {
    const { alice, nginx } = await started(cluster);
    const [daemon] = pidsOf(alice, 'sleep');
    ok(daemon !== undefined);
    process.kill(daemon, 'SIGKILL');
    await cluster.event('resource.ignored', { node: 'alice', resource: 'daemon' });
    await cluster.settled('degraded', { on: 'alice' });
    equal((await seen(cluster, 'daemon')).state, 'failed');
    await lasting(2_000, 'several monitors');
    deepEqual(pidsOf(alice, 'sleep'), []);
    untouched(alice, nginx);
    deepEqual(cluster.observer.holders(VIP), ['alice']);
    const warned = await statusCheck(cluster);
    equal(warned.code, 1, warned.line);
    match(warned.line, /WARNING.*degraded/);

    const startedMs = monotonicMs();
    equal((await ocf(alice, { agent: 'holdfast-test:daemon', params: {} }, 'start', 'daemon')).code, 0);
    await cluster.event('resource.recovered', { node: 'alice', resource: 'daemon' });
    ok(monotonicMs() - startedMs > 1_500, 'not before four good monitors in a row');
    await cluster.settled('running', { on: 'alice' });
    await assertStatusOk(cluster);
    deepEqual(await kindsOf(cluster, 'daemon'), ['resource.failed', 'resource.ignored', 'resource.recovered']);
    untouched(alice, nginx);
  },
);

clusterTest(
  '`onFail: hold`: the agent changes nothing of the group any more, also after further failures and a restart, and cleanup repairs it',
  optionsWith('daemon', 'onFail: hold'),
  async (cluster) => {
    const { alice, nginx } = await started(cluster);
    const [daemon] = pidsOf(alice, 'sleep');
    ok(daemon !== undefined);
    process.kill(daemon, 'SIGKILL');
    const held = await cluster.event('resource.held', { node: 'alice', resource: 'daemon' });
    match(held.detail, /group cleanup web/);
    untouched(alice, nginx);
    signalAll(nginx, 'SIGKILL');
    const left = await cluster.event('resource.failed', { node: 'alice', resource: 'nginx' });
    match(left.detail, /the group is on hold/);
    const leftAlone = async () => {
      await lasting(6_000, 'the lease to be renewed several times');
      deepEqual([pidsOf(alice, 'nginx'), pidsOf(alice, 'sleep')], [[], []]);
      deepEqual(cluster.observer.holders(VIP), ['alice']);
      const { web } = (await cluster.status()).groups;
      deepEqual([web?.owner, web?.epoch, web?.halted?.kind], ['alice', 1, 'hold']);
      const [address, ...down] = web?.resources.map(({ state }) => state) ?? [];
      equal(address, 'running');
      ok(
        down.every((state) => state === 'failed' || state === 'stopped'),
        down.join(),
      );
      const critical = await statusCheck(cluster);
      equal(critical.code, 2, critical.line);
      match(critical.line, /CRITICAL.*on hold/);
    };
    await leftAlone();
    await restartAgent(cluster, alice);
    await leftAlone();
    await cluster.product.restartCoordinator('SIGKILL');
    await leftAlone();

    await cluster.product.mustCli(['group', 'cleanup', 'web', '--wait', '20s']);
    await cluster.settled('running', { on: 'alice' });
    ok(pidsOf(alice, 'nginx').length > 0 && pidsOf(alice, 'sleep').length === 1);
    equal((await cluster.status()).groups.web?.epoch, 1, 'in place, under the lease that it had all the time');
    await cluster.healthy();
    await assertStatusOk(cluster);
  },
);

clusterTest(
  '`onFail: stop`: the group stops in order, and stays down everywhere until cleanup, also after restarts',
  { ...optionsWith('daemon', 'onFail: stop'), timeoutMs: 150_000 },
  async (cluster) => {
    const { alice } = await started(cluster);
    const [daemon] = pidsOf(alice, 'sleep');
    ok(daemon !== undefined);
    process.kill(daemon, 'SIGKILL');
    await cluster.settled('failed');
    await nothingLeft(cluster, alice);
    const staysDown = async () => {
      await lasting(6_000, 'more than a takeover');
      deepEqual(cluster.observer.holders(VIP), []);
      const { web } = (await cluster.status()).groups;
      deepEqual([web?.state, web?.owner, web?.epoch, web?.halted?.kind], ['failed', null, 1, 'stop']);
      const critical = await statusCheck(cluster);
      equal(critical.code, 2, critical.line);
      match(
        await cluster.product.mustCli(['status']),
        /it starts nowhere until an operator decides -> holdfast group cleanup web/,
      );
    };
    await staysDown();
    await restartAgent(cluster, alice);
    await cluster.product.restartCoordinator('SIGKILL');
    await staysDown();
    const refused = await cluster.product.cli(['move', 'web', '--to', 'bob']);
    ok(refused.code !== 0);
    match(refused.stderr, /holdfast group cleanup web/);
    await cluster.product.mustCli(['group', 'cleanup', 'web', '--wait', '20s']);
    await cluster.settled('running');
    equal((await cluster.status()).groups.web?.epoch, 2);
  },
);

clusterTest(
  '`failures`: reaching the count within the window moves the group; older failures do not count',
  { ...optionsWith('daemon', 'failures: { count: 2, window: 4s }'), timeoutMs: 120_000 },
  async (cluster) => {
    const { alice } = await started(cluster);
    const fails = async () => {
      const [daemon] = daemonsOf(alice);
      ok(daemon !== undefined);
      process.kill(daemon, 'SIGKILL');
      await until(() => daemonsOf(alice).every((pid) => pid !== daemon), {
        deadlineMs: 20_000,
        what: 'the daemon to exit',
      });
    };
    const runsAgain = async () => {
      await until(() => daemonsOf(alice).length === 1, { deadlineMs: 10_000, what: 'the daemon to restart in place' });
    };
    for (let round = 1; round <= 3; round += 1) {
      await fails();
      await runsAgain();
      await lasting(4_500, 'the window to be over');
      await cluster.settled('running', { on: 'alice' });
    }
    equal((await kindsOf(cluster, 'daemon')).filter((kind) => kind === 'resource.restarting').length, 3);
    equal((await cluster.status()).groups.web?.epoch, 1);
    await fails();
    await runsAgain();
    await fails();
    await cluster.settled('running', { on: 'bob', deadlineMs: 20_000 });
    match((await cluster.event('group.failed-on-node', { node: 'alice' })).detail, /failed 2 times within 4s/);
    equal((await cluster.why()).lastGrant?.cause, 'released');
  },
);

clusterTest(
  'a group that failed on all nodes is tried again after a while, and at once when the LAN is back, without a cleanup',
  {
    services: ['test-agents', 'nginx'],
    allow: ['ocf=holdfast-test:failstart'],
    document: null,
    timeoutMs: 180_000,
  },
  async (cluster, t) => {
    for (const node of names) await setFault(cluster.host(node), 'failstart', 'failstart', 'on');
    const db = `  db:
    on: [bob, carol]
    resources:
      - vip: 192.0.2.20/24
      - { ocf: { agent: "holdfast-test:failstart" } }
`;
    await cluster.product.apply(`${documentOf(names, [resources.vip, resources.nginx])}${db}`);
    await cluster.settled('running', { on: 'alice' });
    await cluster.settled('failed', { group: 'db', deadlineMs: 30_000 });
    const failedMs = monotonicMs();
    match((await cluster.status()).groups.db?.reason ?? '', /tries again/);

    const cutMs = monotonicMs();
    for (const node of names) await cluster.host(node).cut('lan');
    await cluster.settled('waiting', { group: 'web', deadlineMs: 30_000 });
    match(
      (await cluster.status()).groups.web?.reason ?? '',
      /alice refuses vip-192\.0\.2\.10: the link of eth0 is down/,
    );
    const critical = await statusCheck(cluster);
    equal(critical.code, 2, critical.line);
    match(critical.line, /2 of 2 groups not served/);
    for (const node of names) await setFault(cluster.host(node), 'failstart', 'failstart', undefined);
    for (const node of names) await cluster.host(node).mend('lan');
    const repairedMs = monotonicMs();
    await cluster.settled('running', { group: 'db', deadlineMs: 60_000 });
    t.diagnostic(`db runs ${Math.round(monotonicMs() - failedMs)} ms after it had failed everywhere`);
    await cluster.settled('running', { group: 'web', deadlineMs: 60_000 });
    t.diagnostic(
      `web runs ${Math.round(monotonicMs() - cutMs)} ms after the LAN was lost, ${Math.round(monotonicMs() - repairedMs)} ms after it was back`,
    );
    equal(paramsOf(await cluster.event('group.retried', { group: 'db' }), 'group.retried')?.failures, 1);
    equal((await cluster.events()).filter(({ kind, group }) => kind === 'group.retried' && group === 'web').length, 0);
    equal((await cluster.events()).filter(({ kind }) => kind === 'group.cleaned-up').length, 0);
  },
);

clusterTest(
  '`onFail: hold` does not keep the guard from fencing the group when its lease expires',
  optionsWith('daemon', 'onFail: hold'),
  async (cluster) => {
    const { alice } = await started(cluster);
    const [daemon] = pidsOf(alice, 'sleep');
    ok(daemon !== undefined);
    process.kill(daemon, 'SIGKILL');
    await cluster.event('resource.held', { node: 'alice', resource: 'daemon' });
    await alice.cut();
    await until(() => pidsOf(alice, 'nginx').length === 0 && !cluster.observer.holders(VIP).includes('alice'), {
      deadlineMs: 15_000,
      what: 'alice to stop all resources',
    });
    await alice.mend();
  },
);

clusterTest(
  '`onFail: move`: the first failure moves the group',
  optionsWith('daemon', 'onFail: move'),
  async (cluster) => {
    const { alice } = await started(cluster);
    const [daemon] = pidsOf(alice, 'sleep');
    ok(daemon !== undefined);
    process.kill(daemon, 'SIGKILL');
    await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
    deepEqual(
      (await kindsOf(cluster, 'daemon')).filter((kind) => kind === 'resource.restarting'),
      [],
    );
  },
);

clusterTest(
  '`critical: false`: the group runs without a resource that does not start, and keeps trying to start it',
  { ...optionsWith('failstart', 'critical: false'), document: null },
  async (cluster) => {
    for (const node of names) await setFault(cluster.host(node), 'failstart', 'failstart', 'on');
    const { document } = optionsWith('failstart', 'critical: false');
    await cluster.product.apply(document);
    equal(await cluster.settled('degraded'), 'alice');
    const alice = cluster.host('alice');
    const nginx = pidsOf(alice, 'nginx');
    ok(nginx.length > 0, 'the later resource does not wait for the failed one');
    match((await cluster.status()).groups.web?.reason ?? '', /^failstart: start: error/);
    match((await cluster.event('resource.failed', { resource: 'failstart' })).detail, /told to fail by/);
    const warned = await statusCheck(cluster);
    equal(warned.code, 1, warned.line);
    match(warned.line, /WARNING.*1 of 1 group degraded/);
    await lasting(7_000, 'two more tries');
    const tries = (await alice.readFile('/run/resource-agents/failstart-failstart.tries'))
      .trim()
      .split('\n')
      .map(Number);
    const pauses = tries.slice(1).map((at, index) => at - (tries[index] ?? 0));
    ok(pauses.length >= 2 && (pauses[0] ?? 0) >= 2_000 && (pauses[1] ?? 0) >= 4_000, `growing pauses: ${pauses}`);
    const reported = await kindsOf(cluster, 'failstart');
    deepEqual(reported, ['resource.failed', 'resource.restarting'], 'the same failure is reported once');
    await setFault(alice, 'failstart', 'failstart', undefined);
    await cluster.event('resource.recovered', { resource: 'failstart' }, 30_000);
    await cluster.settled('running', { on: 'alice' });
    untouched(alice, nginx);
    equal((await cluster.status()).groups.web?.epoch, 1);
  },
);

clusterTest(
  'a resource that died while no agent ran is restarted in place, once the coordinator has replied to the new agent',
  optionsWith('daemon', 'onFail: restart'),
  async (cluster, t) => {
    const { alice, nginx } = await started(cluster);
    const agent = cluster.product.agent(alice);
    await agent.stop('SIGTERM');
    signalAll(nginx, 'SIGKILL');
    const startedMs = monotonicMs();
    await agent.start();
    await until(() => pidsOf(alice, 'nginx').length > 0, { deadlineMs: 10_000, what: 'nginx to run again' });
    t.diagnostic(`nginx runs ${Math.round(monotonicMs() - startedMs)} ms after the start of the agent`);
    await cluster.settled('running', { on: 'alice' });
    equal((await cluster.status()).groups.web?.epoch, 1);
    await cluster.event('resource.adopted', { node: 'alice', resource: 'daemon' });
  },
);

clusterTest(
  'without a reply from the coordinator the next agent starts nothing, and a group that requires the uplink stops with its lease',
  optionsWith('daemon', 'onFail: restart', { requires: 'uplink' }),
  async (cluster) => {
    const { alice, nginx } = await started(cluster);
    const agent = cluster.product.agent(alice);
    const web = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
    await web.nextAnswer(10_000);
    await cluster.product.stopCoordinator();
    await agent.stop('SIGTERM');
    signalAll(nginx, 'SIGKILL');
    const killedMs = monotonicMs();
    await agent.start();
    await until(() => !cluster.observer.holders(VIP).includes('alice'), {
      deadlineMs: 15_000,
      what: 'the lease to end',
    });
    deepEqual(
      web.answers.filter(({ sentMs }) => sentMs > killedMs),
      [],
      'nginx was not started without a reply',
    );
    await cluster.product.startCoordinator();
    await cluster.settled('running', { deadlineMs: 30_000 });
    await web.stop();
  },
);

clusterTest(
  'during an outage the next agent starts nothing: the group keeps its lease by promises, and is repaired when the coordinator answers',
  optionsWith('daemon', 'onFail: restart'),
  async (cluster, t) => {
    const { alice, nginx } = await started(cluster);
    await safe(cluster);
    const agent = cluster.product.agent(alice);
    const web = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
    await web.nextAnswer(10_000);
    await cluster.product.stopCoordinator();
    // an agent that has run the group all along repairs it even during an outage
    signalAll(nginx, 'SIGKILL');
    await web.nextAnswer(10_000, monotonicMs() + 50);
    await agent.stop('SIGTERM');
    signalAll(pidsOf(alice, 'nginx'), 'SIGKILL');
    const killedMs = monotonicMs();
    await agent.start();
    await lasting(10_000, 'more than two leases');
    deepEqual(
      web.answers.filter(({ sentMs }) => sentMs > killedMs),
      [],
      'nginx was not started without a reply',
    );
    deepEqual(cluster.observer.holders(VIP), ['alice'], 'the lease continues');
    const backMs = monotonicMs();
    await cluster.product.startCoordinator();
    const { answeredMs, text } = await web.nextAnswer(20_000, backMs);
    equal(text, 'alice');
    t.diagnostic(`answered ${Math.round(answeredMs - backMs)} ms after the coordinator was started`);
    await cluster.settled('running', { on: 'alice' });
    equal((await cluster.status()).groups.web?.epoch, 1, 'in place');
    equal((await cluster.observer.history(VIP)).length, 1, 'the address never left');
    await web.stop();
  },
);
