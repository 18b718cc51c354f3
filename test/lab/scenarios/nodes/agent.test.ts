/**
 * Faults of the agent, its guard and its machine: whatever dies, hangs or comes back, one node at most runs the group.
 * Covers: node-agent/guard node-agent/leases/guarded-leases node-agent/leases/initial-state node-agent/state/state-file
 */
import { deepEqual, doesNotMatch, equal, match, notDeepEqual, notEqual, ok } from 'node:assert/strict';
import { join } from 'node:path';
import { PROTOCOL_MAJOR, PROTOCOL_MINOR } from '../../../../schemas/limits.ts';
import { Client, documentOf, monotonicMs, repoRoot, resources, signalAll, until, VIP, within } from '../../index.ts';
import { agentOfVersion } from '../../product/variants.ts';
import {
  backAndReady,
  clusterTest,
  guardPid,
  lasting,
  names,
  nothingLeft,
  pidsOf,
  rememberedEpochs,
  runningOnAlice,
  stateDir,
} from '../steps.ts';

/** Its lease outlasts the restart of an agent on a busy machine. */
const longLease = documentOf(names, [resources.vip, resources.nginx], { lease: 'wan' });

/** Incarnation of the agent on a host, as the agent itself reports on its socket. */
async function incarnation(cluster: Parameters<typeof runningOnAlice>[0], node: string): Promise<string> {
  const script = `const s=require('net').connect('${stateDir}/agent.sock',()=>s.write('{"query":"status"}\\n'));s.pipe(process.stdout)`;
  let found = '';
  await until(
    async () => {
      const result = await cluster.host(node).exec([process.execPath, '-e', script]);
      if (result.code !== 0) return false;
      found = (JSON.parse(result.stdout) as { incarnation?: string }).incarnation ?? '';
      return found !== '';
    },
    { deadlineMs: 10_000, what: `the agent on ${node} to report its incarnation` },
  );
  return found;
}

clusterTest(
  'a second agent on the same state directory exits with 75 and a message; the first keeps running',
  {},
  async (cluster) => {
    const alice = await runningOnAlice(cluster);
    const nginx = pidsOf(alice, 'nginx');
    const second = await alice.exec([cluster.product.binary, 'agent', '--state-dir', stateDir], { deadlineMs: 20_000 });
    equal(second.code, 75, second.stderr);
    match(second.stderr, /an agent already runs on this state directory/);
    await cluster.settled('running', { on: 'alice' });
    deepEqual(pidsOf(alice, 'nginx'), nginx, 'nothing was touched');
    equal((await cluster.status()).groups.web?.epoch, 1);
  },
);

clusterTest(
  'a state directory cloned to another machine: the clone is held off, the owner keeps running, an event names the conflict',
  {},
  async (cluster) => {
    const alice = await runningOnAlice(cluster);
    const carol = cluster.host('carol');
    const nginx = pidsOf(alice, 'nginx');
    const cloned = '/var/lib/holdfast/clone-of-alice';
    for (const file of ['node.json', 'node.key', 'policy.yaml', 'config.json', 'epochs.json'])
      await carol.writeFile(`${cloned}/${file}`, await alice.readFile(`${stateDir}/${file}`), 0o600);
    const clone = carol.unit('clone', [cluster.product.binary, 'agent', '--state-dir', cloned]);
    const sinceMs = monotonicMs();
    await clone.start();
    await cluster.event('node.identity-conflict', { node: 'alice', code: 'node.identity-conflict' });
    // longer than the lease and the clone's own quarantine: it keeps asking and keeps being refused
    await lasting(10_000, 'the clone to have tried for longer than a lease');
    ok(clone.process !== undefined, 'the clone still tries');
    equal((await cluster.status()).nodes.alice?.state, 'ready');
    equal((await cluster.status()).groups.web?.owner, 'alice');
    equal((await cluster.status()).groups.web?.epoch, 1);
    deepEqual(pidsOf(alice, 'nginx'), nginx);
    equal((await cluster.observer.history(VIP)).length, 1, 'the address never left');
    equal(
      (await cluster.events()).filter(({ kind }) => kind === 'node.identity-conflict').length,
      1,
      'the event is emitted once, not with every report',
    );
    // the real owner loses power: exactly one node takes over, clone or not
    await clone.stop('SIGKILL');
    await alice.powerCut();
    await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
    ok(monotonicMs() > sinceMs);
  },
);

clusterTest(
  'the agent is killed and restarted within the lease, three times: same incarnation, services untouched, the address never gone',
  { document: longLease },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const nginx = pidsOf(alice, 'nginx');
    const before = await incarnation(cluster, 'alice');
    const web = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
    await web.nextAnswer(10_000);
    const unit = cluster.product.agent(alice);
    const sinceMs = monotonicMs();
    for (const round of [1, 2, 3]) {
      unit.kill('SIGKILL');
      await until(
        async () =>
          (await cluster.events()).filter(
            ({ kind, node, detail }) =>
              kind === 'agent.started' && node === 'alice' && /incarnation continues/.test(detail),
          ).length === round,
        { deadlineMs: 15_000, what: `the agent to be back for the ${round}. time` },
      );
    }
    await cluster.settled('running', { on: 'alice' });
    equal(await incarnation(cluster, 'alice'), before);
    deepEqual(pidsOf(alice, 'nginx'), nginx, 'the very same processes');
    equal((await cluster.observer.history(VIP)).length, 1, 'the address never left');
    equal((await cluster.status()).groups.web?.epoch, 1);
    t.diagnostic(`longest pause of the web server ${Math.round(web.longestGap(sinceMs))} ms`);
    await web.stop();
  },
);

clusterTest(
  'SIGTERM, as in an upgrade, leaves the services as they are; the next agent adopts them',
  { document: longLease },
  async (cluster) => {
    const alice = await runningOnAlice(cluster);
    const nginx = pidsOf(alice, 'nginx');
    const unit = cluster.product.agent(alice);
    unit.kill('SIGTERM');
    await until(() => unit.exits.length > 0, { deadlineMs: 20_000, what: 'the agent to end on SIGTERM' });
    deepEqual(unit.exits[0], { code: 0, signal: null });
    await cluster.event('resource.adopted', { node: 'alice', resource: 'nginx' });
    await cluster.settled('running', { on: 'alice' });
    deepEqual(pidsOf(alice, 'nginx'), nginx);
    equal((await cluster.observer.history(VIP)).length, 1, 'the address never left');
    doesNotMatch(
      await cluster.lab.logs(),
      /no reply on the WebSocket/,
      'startup events do not make the agent abandon its WebSocket',
    );
  },
);

clusterTest(
  'agents frozen for 30 s: the owner’s guard kills its agent and fences the group, an idle node’s agent resumes, and nothing runs twice',
  {},
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const unit = cluster.product.agent(alice);
    const carol = cluster.product.agent(cluster.host('carol'));
    const [before, bystander] = [await incarnation(cluster, 'alice'), await incarnation(cluster, 'carol')];
    unit.restart = 'no';
    const stoppedMs = monotonicMs();
    unit.kill('SIGSTOP');
    carol.kill('SIGSTOP');
    await nothingLeft(cluster, alice, 30_000);
    t.diagnostic(`everything gone ${(monotonicMs() - stoppedMs).toFixed(0)} ms after the stop`);
    await cluster.settled('running', { on: 'bob', deadlineMs: 20_000 });
    await until(() => monotonicMs() - stoppedMs > 30_000, { deadlineMs: 31_000, what: 'the 30 s to pass' });
    unit.kill('SIGCONT');
    carol.kill('SIGCONT');
    await until(() => unit.process === undefined, { deadlineMs: 20_000, what: 'the stopped agent to be dead' });
    equal(unit.exits.at(-1)?.signal, 'SIGKILL', 'its guard killed it, so that it can restart nothing');
    unit.restart = 'always';
    await unit.start();
    await cluster.event('agent.fuse-fired', { node: 'alice', group: 'web' });
    await cluster.event('node.returned', { node: 'carol' });
    await cluster.healthy();
    equal(await incarnation(cluster, 'alice'), before, 'to the protocol it was paused');
    equal(await incarnation(cluster, 'carol'), bystander);
    equal(carol.exits.length, 0, 'a guard with nothing armed kills nobody');
    equal((await cluster.status()).groups.web?.owner, 'bob');
  },
);

clusterTest(
  'the owner’s event loop is blocked: its guard acts, the group runs again in a new epoch, the agent returns',
  { document: longLease },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    // The executable has no inspector, so Node runs the same agent from a bundle, which starts within the lease too.
    const bundle = await agentOfVersion(PROTOCOL_MAJOR, PROTOCOL_MINOR);
    const argv = [process.execPath, bundle, 'agent', '--state-dir', '/var/lib/holdfast'];
    await cluster.product.agent(alice).stop();
    const unit = alice.unit('holdfast-from-source', argv, { restart: 'always' });
    await unit.start();
    await until(async () => (await cluster.status()).nodes.alice?.lastSeenMs !== null, {
      deadlineMs: 20_000,
      what: 'alice',
    });
    await cluster.event('agent.started', {
      node: 'alice',
      detail: 'the agent was restarted; its incarnation continues',
    });
    unit.kill('SIGUSR1');
    const script = join(repoRoot, 'test/lab/services/block-event-loop.ts');
    await until(async () => (await alice.exec([process.execPath, script, '60000'])).code === 0, {
      deadlineMs: 10_000,
      what: 'the inspector of the agent',
    });
    const blockedMs = monotonicMs();
    await nothingLeft(cluster, alice, 30_000);
    t.diagnostic(`everything gone ${(monotonicMs() - blockedMs).toFixed(0)} ms after the loop was blocked`);
    await until(() => unit.exits.length > 0, { deadlineMs: 20_000, what: 'the blocked agent to be killed' });
    equal(unit.exits[0]?.signal, 'SIGKILL');
    await cluster.event('agent.fuse-fired', { node: 'alice', group: 'web' });
    // granted to bob or to alice's restarted agent, whichever claims first after the release
    await until(async () => ((await cluster.status()).groups.web?.epoch ?? 0) > 1, {
      deadlineMs: 20_000,
      what: 'the next epoch',
    });
    await cluster.healthy();
  },
);

clusterTest('no signal opens a debugger in the agent', {}, async (cluster) => {
  const alice = await runningOnAlice(cluster);
  const unit = cluster.product.agent(alice);
  unit.kill('SIGUSR1');
  // after two more reports, any effect of the signal has happened
  for (let n = 0; n < 2; n++) await cluster.heard('alice', monotonicMs());
  deepEqual(unit.exits, []);
  notEqual((await alice.exec(['/bin/sh', '-c', 'ss -ltn | grep :9229'])).code, 0);
  await cluster.settled('running', { on: 'alice' });
});

clusterTest(
  'the guard hangs and the agent restarts: it kills that guard and stops the group, before another node starts it',
  // a long lease: the agent waits 3 s for the guard
  { services: ['server'], document: documentOf(names, [resources.vip, resources.server], { lease: 'wan' }) },
  async (cluster) => {
    const alice = await runningOnAlice(cluster);
    const agent = cluster.product.agent(alice);
    await agent.stop('SIGTERM');
    const hanging = guardPid(alice);
    signalAll([hanging], 'SIGSTOP');
    await agent.start();
    await nothingLeft(cluster, alice);
    await cluster.event('group.granted', { group: 'web', epoch: 2 }, 60_000);
    await cluster.settled('running');
    await backAndReady(cluster, 'alice');
    notEqual(guardPid(alice), hanging);
  },
);

clusterTest(
  'the guard is killed: the agent stops everything, releases, and comes back as a new incarnation',
  // a fast OCF agent: a forced stop of heartbeat:nginx may exceed its budget and keep the lease, a different case
  { services: ['server'], document: documentOf(names, [resources.vip, resources.server]) },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const before = await incarnation(cluster, 'alice');
    const unit = cluster.product.agent(alice);
    const killedMs = monotonicMs();
    process.kill(guardPid(alice), 'SIGKILL');
    await nothingLeft(cluster, alice);
    await cluster.settled('running', { on: 'bob', deadlineMs: 20_000 });
    const tookOverMs = monotonicMs() - killedMs;
    const lost = await cluster.event('agent.guard-lost', { node: 'alice' });
    match(lost.detail, /everything is stopped/);
    await cluster.event('group.released', { node: 'alice', group: 'web' });
    equal((await cluster.why()).lastGrant?.cause, 'released', 'nobody had to wait for the lease');
    await until(() => unit.exits.length > 0, { deadlineMs: 10_000, what: 'the agent to end' });
    deepEqual(unit.exits[0], { code: 70, signal: null });
    await cluster.healthy();
    notEqual(await incarnation(cluster, 'alice'), before);
    ok(((await rememberedEpochs(alice)).web ?? 0) >= 1, 'its own epoch, or that which it promised to bob');
    equal((await cluster.status()).groups.web?.owner, 'bob', 'no fail-back');
    t.diagnostic(`running on bob ${tookOverMs.toFixed(0)} ms after the kill`);
  },
);

clusterTest(
  'guard and agent killed together: orphans are stopped before the node may act again',
  {},
  async (cluster) => {
    const alice = await runningOnAlice(cluster);
    const before = await incarnation(cluster, 'alice');
    const unit = cluster.product.agent(alice);
    process.kill(guardPid(alice), 'SIGKILL');
    unit.kill('SIGKILL');
    // a new guard knows of no lease: the new incarnation finds address and nginx running, and stops them at once
    await cluster.event('resource.stopped-without-lease', { node: 'alice', resource: 'nginx' });
    await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
    await cluster.healthy();
    notEqual(await incarnation(cluster, 'alice'), before);
    deepEqual(pidsOf(alice, 'nginx'), []);
  },
);

clusterTest(
  'a machine that loses power and is back within the lease may not act until its old lease is over; no fail-back afterwards',
  {},
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const before = await incarnation(cluster, 'alice');
    const cutMs = monotonicMs();
    await alice.powerCut();
    await alice.boot();
    t.diagnostic(`booted again after ${(monotonicMs() - cutMs).toFixed(0)} ms`);
    await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
    await backAndReady(cluster, 'alice');
    await cluster.healthy();
    notEqual(await incarnation(cluster, 'alice'), before);
    await cluster.event('node.new-incarnation', { node: 'alice', code: 'node.new-incarnation' });
    equal((await cluster.status()).groups.web?.owner, 'bob', 'no fail-back');
    equal(
      (await cluster.events()).filter(({ kind }) => kind === 'node.identity-conflict').length,
      0,
      'a restart is no conflict of identities',
    );
    // the node can run the group again
    await cluster.product.mustCli(['move', 'web', '--to', 'alice', '--wait', '30s']);
    await cluster.settled('running', { on: 'alice' });
    deepEqual(await rememberedEpochs(alice), { web: 3 });
  },
);

clusterTest('a machine is rebooted cleanly: the group runs elsewhere before it is back', {}, async (cluster) => {
  const alice = await runningOnAlice(cluster);
  await within(alice.reboot(), { deadlineMs: 40_000, what: 'the reboot' });
  await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
  await cluster.event('agent.started', { node: 'alice' });
  await cluster.healthy();
  notDeepEqual(pidsOf(cluster.host('bob'), 'nginx'), []);
});

clusterTest(
  'guard and agent killed for good: the kernel itself removes the address when its lifetime ends, before anybody else may have it',
  { document: documentOf(names, [resources.vip]) },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const killedMs = monotonicMs();
    cluster.product.agent(alice).hold();
    process.kill(guardPid(alice), 'SIGKILL');
    cluster.product.agent(alice).kill('SIGKILL');
    await nothingLeft(cluster, alice);
    t.diagnostic(`address gone ${(monotonicMs() - killedMs).toFixed(0)} ms after the kill, with nobody to delete it`);
    await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
    await cluster.event('group.lease-expired', { node: 'alice', group: 'web' });
  },
);
