/**
 * The coordinator is lost with its disk, and another one takes its place at another address, while everything runs.
 * Covers: worker/cluster/recovery-snapshots worker/decide/operations/adoption node-agent/agent/coordinator-switch node-agent/agent/ended-leases node-agent/link/relocation cli/commands/coordinator
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { labUnavailable, until } from '../../index.ts';
import { releasedBinary, releaseUnavailable } from '../../product/released.ts';
import {
  adopt,
  document,
  freshCoordinator,
  lose,
  replaced,
  tokenFile,
  unnoticed,
  urlOf,
  useCoordinator,
  waitForRecoverySnapshots,
} from '../adopt-steps.ts';
import { goesOnWithout, guardState, localStatus, runsAbove, safe } from '../outage-steps.ts';
import { clusterTest, names, nothingLeft, pidsOf, runningOnAlice } from '../steps.ts';

clusterTest(
  'the coordinator is lost with its disk: one command on one node, all follow another one, no client notices, and then a failover works',
  replaced,
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    await cluster.settled('running', { group: 'mail' });
    await safe(cluster);
    await waitForRecoverySnapshots(cluster);
    const early = await adopt(cluster, alice, 'http://198.51.100.250:8443', '1s');
    equal(early.code, 78, 'no token is there yet');
    const epoch = (await cluster.status()).groups.web?.epoch ?? 0;
    await unnoticed(cluster, t, async () => {
      await lose(cluster);
      const url = await freshCoordinator(cluster);
      const done = await adopt(cluster, alice, url);
      t.diagnostic(done.stderr);
      equal(done.code, 0, done.stderr);
      match(done.stdout, /every node follows it/);
      for (const name of names) equal(await urlOf(cluster.host(name)), url);
      await useCoordinator(cluster, url);
      await until(async () => (await cluster.status()).restored === undefined, {
        deadlineMs: 40_000,
        what: 'the new coordinator to grant again',
      });
      await cluster.healthy();
      const { web, mail } = (await cluster.status()).groups;
      deepEqual([web?.owner, web?.epoch, mail?.state], ['alice', epoch, 'running']);
    });
    await cluster.host('alice').powerCut();
    const owner = await runsAbove(cluster, epoch);
    ok(owner !== 'alice');
    await cluster.host('alice').boot();
    await cluster.healthy();
  },
);

clusterTest(
  'a node that was off while the coordinator was replaced follows when it boots, although the old one is back',
  replaced,
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    await waitForRecoverySnapshots(cluster);
    await safe(cluster);
    await unnoticed(cluster, t, async () => {
      await cluster.product.stopCoordinator('SIGKILL');
      await goesOnWithout(alice, ['carol']);
      await cluster.host('carol').powerCut();
      const url = await freshCoordinator(cluster);
      const done = await adopt(cluster, alice, url, '20s');
      equal(done.code, 75, done.stderr);
      match(done.stderr, /carol does not follow yet/);
      const old = cluster.product.url;
      await useCoordinator(cluster, url);
      await cluster.product.mustCli(['cluster', 'confirm-history']);
      await until(async () => (await cluster.status()).restored === undefined, {
        deadlineMs: 40_000,
        what: 'the new coordinator to grant again',
      });
      // the old coordinator has missed the changes, and considers the groups unowned
      await cluster.product.startCoordinator();
      ok(old !== url);
      await cluster.host('carol').boot();
      await until(async () => (await urlOf(cluster.host('carol'))) === url, {
        deadlineMs: 40_000,
        what: 'carol to follow the others',
      });
      await cluster.healthy();
    });
  },
);

clusterTest(
  'the coordinator returns empty at its own address; a node with an agent of the first release follows when it is upgraded',
  { ...replaced, skip: labUnavailable() ?? releaseUnavailable() },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const carol = cluster.product.agent(cluster.host('carol'));
    await cluster.product.upgrade(carol, await releasedBinary());
    await cluster.healthy();
    await safe(cluster);
    await unnoticed(cluster, t, async () => {
      await lose(cluster);
      await cluster.product.startCoordinator();
      const token = await cluster.lab.arbiter.readFile(`${cluster.product.dataDir}/admin.token`);
      await alice.writeFile(tokenFile, token, 0o600);
      const done = await adopt(cluster, alice, cluster.product.url, '20s');
      equal(done.code, 75, done.stderr);
      match(done.stderr, /carol does not follow yet/);
      await cluster.product.upgrade(carol, cluster.product.binary);
      await until(async () => (await cluster.status()).restored === undefined, {
        deadlineMs: 60_000,
        what: 'the new coordinator to grant again',
      });
      await cluster.healthy();
    });
  },
);

clusterTest(
  'a group that its owner gave up while the coordinator was lost starts again under the new one, also after a restart of that agent',
  { ...replaced, document: document.replace(':server" }', ':server" }\n        onFail: move') },
  async (cluster) => {
    const alice = await runningOnAlice(cluster);
    await safe(cluster);
    await waitForRecoverySnapshots(cluster);
    await lose(cluster);
    await goesOnWithout(alice, ['bob', 'carol']);
    for (const pid of pidsOf(alice, 'nginx')) process.kill(pid, 'SIGKILL');
    await nothingLeft(cluster, alice);
    await until(async () => !/^group web /m.test(await guardState(alice)), {
      deadlineMs: 20_000,
      what: 'the guard to forget the lease',
    });
    // the undelivered release is lost with the agent
    await cluster.product.agent(alice).stop('SIGKILL');
    await cluster.product.agent(alice).start();
    await until(() => localStatus(alice), { deadlineMs: 20_000, what: 'the agent to answer' });
    const url = await freshCoordinator(cluster);
    const done = await adopt(cluster, alice, url);
    equal(done.code, 0, done.stderr);
    await useCoordinator(cluster, url);
    await runsAbove(cluster, 1, 40_000);
  },
);
