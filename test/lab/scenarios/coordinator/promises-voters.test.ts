/**
 * Voters that die, were absent, or are cut off in one direction: the cost of a coordinator outage, and which nodes may
 * take over afterwards (protocol.md O2, C3, C6, proof of death). In every case no node starts a group without a grant.
 * Covers: node-agent/leases/keeper/promises node-agent/peers worker/decide/leases/voters worker/decide/status/outage node-agent/peers/lan
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { VOTER_LOST_MS } from '../../../../schemas/limits.ts';
import { type Cluster, monotonicMs, until, VIP } from '../../index.ts';
import {
  anotherVoter,
  assertLossReason,
  backAsBefore,
  leaseMs,
  livesOnPromises,
  nobodyStarts,
  runsAbove,
  SETTLED_MS,
  safe,
  safeByAnother,
  served,
  stopsInTime,
  takeoverMs,
  Watch,
  waitForForecast,
} from '../outage-steps.ts';
import { backAndReady, clusterTest, lasting, names, pidsOf, runningOnAlice, statusCheck, step } from '../steps.ts';

const DROPPED_MS = VOTER_LOST_MS + 30_000;

/** Waits until these are the voters, and the group would survive an outage. */
async function safeWith(cluster: Cluster, voters: readonly string[], deadlineMs = 30_000) {
  const same = (found: readonly string[]) => found.toSorted().join() === voters.toSorted().join();
  const what = `${voters.join(', ')} to be the voters`;
  return await waitForForecast(cluster, (outage) => outage.survives && same(outage.voters), what, { deadlineMs });
}

const textOf = (cluster: Cluster) => cluster.product.mustCli(['status']);

/** Waits until the text of `status` matches. */
async function waitForStatus(cluster: Cluster, what: RegExp): Promise<void> {
  let text = '';
  const matches = async () => {
    text = await textOf(cluster);
    return what.test(text);
  };
  await until(matches, { deadlineMs: 15_000, everyMs: 200, what: `the status to say ${what}` }).catch(() => undefined);
  match(text, what);
}

clusterTest(
  'a voter dies a moment before the coordinator: the owner stops in time and nobody starts the group; if it was dropped before, nothing happens',
  { ...served(), timeoutMs: 300_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const carol = cluster.host('carol');
    await safeWith(cluster, names);
    const watch = await Watch.start(cluster);

    await step(t, 'a voter loses power, and the coordinator is gone before that voter is dropped', async (t) => {
      await carol.powerCut();
      const cutMs = monotonicMs();
      await cluster.product.stopCoordinator('SIGKILL');
      const goneMs = await stopsInTime(cluster, alice, cutMs);
      ok(goneMs > leaseMs / 4, `not at once either: ${goneMs} ms`);
      await nobodyStarts(cluster);
      const startedMs = monotonicMs();
      await cluster.product.startCoordinator();
      equal(await runsAbove(cluster, 1), (await watch.client.nextAnswer(10_000)).text);
      const { answeredMs, text } = await watch.client.nextAnswer(10_000, startedMs);
      t.diagnostic(
        `gone ${goneMs.toFixed(0)} ms after both were lost; ${text} answers ${(answeredMs - startedMs).toFixed(0)} ms after the coordinator was started`,
      );
      await assertLossReason(
        cluster,
        alice,
        /no renewal was answered for \d+ ms, and carol did not promise to keep out/,
      );
      equal((await cluster.status()).groups.web?.epoch, 2);
      const { incident } = JSON.parse(await cluster.product.mustCli(['incident', 'show', 'last', '--json']));
      const [reported, seen] = [incident.outageMs as number, watch.client.longestGap(cutMs)];
      t.diagnostic(`the incident reports ${reported} ms at most, a client saw ${seen.toFixed(0)} ms`);
      // both ends are taken from reports, which arrive with a delay
      ok(Math.abs(reported - seen) < 500, 'downtime that began during the coordinator outage is counted in full');
    });

    await step(t, 'until the voter is dropped the status warns; then an outage costs nothing', async (t) => {
      const lostMs = monotonicMs();
      await waitForForecast(cluster, ({ reason = '' }) => /carol is lost \(after 30s /.test(reason), 'the warning');
      await waitForStatus(cluster, /an outage of the coordinator would stop web: .*carol is lost/);
      equal((await statusCheck(cluster)).code, 1);
      await safeWith(cluster, ['alice', 'bob'], DROPPED_MS);
      t.diagnostic(`dropped ${((monotonicMs() - lostMs) / 1_000).toFixed(0)} s after the coordinator was back`);
      const { owner, epoch } = (await cluster.status()).groups.web ?? {};
      await watch.unnoticed(t, 'an outage without carol', owner ?? '', async () => {
        await cluster.product.stopCoordinator('SIGKILL');
        await livesOnPromises(cluster.host(owner ?? ''));
        await lasting(SETTLED_MS, 'two takeovers');
        await backAsBefore(cluster, owner ?? '', epoch ?? 0);
      });
    });

    await step(t, 'the voter returns and votes again', async () => {
      await carol.boot();
      await safeWith(cluster, names);
    });
    await watch.stop();
  },
);

const two = ['alice', 'bob'];

clusterTest(
  'of two nodes one dies: an outage right after that stops the owner, one after it was dropped does not; then only confirm-dead lets the other take over',
  { ...served(two), timeoutMs: 300_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const bob = cluster.host('bob');
    const { product } = cluster;
    await safeWith(cluster, two);
    const watch = await Watch.start(cluster);

    await step(t, 'the other node loses power, and the coordinator is gone at once: the owner stops', async (t) => {
      await bob.powerCut();
      const cutMs = monotonicMs();
      await product.stopCoordinator('SIGKILL');
      t.diagnostic(`gone ${(await stopsInTime(cluster, alice, cutMs)).toFixed(0)} ms after both were lost`);
      await nobodyStarts(cluster);
      await product.startCoordinator();
      equal(await runsAbove(cluster, 1), 'alice');
    });

    await step(
      t,
      'once the other is dropped, the owner is the only voter: the status says so, and an outage costs nothing',
      async (t) => {
        const outage = await safeWith(cluster, ['alice'], DROPPED_MS);
        equal(outage.takeover, false);
        match(outage.reason ?? '', /alice is its only voter, so no other node may take it over \(bob is lost\)/);
        match(await textOf(cluster), /no automatic takeover of web/);
        equal((await statusCheck(cluster)).code, 1);
        await watch.unnoticed(t, 'an outage for the one node', 'alice', async () => {
          await product.stopCoordinator('SIGKILL');
          await livesOnPromises(alice);
          await lasting(SETTLED_MS, 'two takeovers');
          await bob.boot();
          await lasting(takeoverMs, 'the other node to be back, with nobody to ask');
        });
        deepEqual(pidsOf(bob, 'nginx'), []);
      },
    );

    await step(
      t,
      'the owner dies during the outage: the other is back, and takes nothing over by itself',
      async (t) => {
        const cutMs = monotonicMs();
        await alice.powerCut();
        await product.startCoordinator();
        await backAndReady(cluster, 'bob');
        await cluster.settled('waiting');
        const rules = async () =>
          (await cluster.why()).candidates.find(({ node }) => node === 'bob')?.reasons.map(({ rule }) => rule) ?? [];
        await until(async () => (await rules()).includes('not-voter'), {
          deadlineMs: 15_000,
          what: '`why` to report not-voter',
        });
        await nobodyStarts(cluster);
        await lasting(takeoverMs, 'more than the wait since the start of the coordinator');
        match(await product.mustCli(['why', 'web']), /was not a voter .*`holdfast confirm-dead`/);
        match(await textOf(cluster), /web is waiting.*(confirm-dead|voter)/);
        equal((await statusCheck(cluster)).code, 2);
        t.diagnostic(`still nobody ${((monotonicMs() - cutMs) / 1_000).toFixed(0)} s after its power was cut`);
      },
    );

    await step(t, 'an operator confirms that the owner is dead: the other takes over', async (t) => {
      const confirmedMs = monotonicMs();
      await product.mustCli(['confirm-dead', 'alice', '--accept-risk=not-really-off']);
      await cluster.settled('running', { on: 'bob', deadlineMs: 15_000 });
      t.diagnostic(`bob runs it ${(monotonicMs() - confirmedMs).toFixed(0)} ms after confirm-dead`);
      equal((await cluster.why()).lastGrant?.cause, 'declared-dead');
      equal((await watch.client.nextAnswer(10_000)).text, 'bob');
      await alice.boot();
      await backAndReady(cluster, 'alice');
      await safeWith(cluster, two);
      equal((await cluster.status()).groups.web?.owner, 'bob', 'no fail-back');
      deepEqual(cluster.observer.holders(VIP), ['bob']);
    });
    await watch.stop();
  },
);

clusterTest(
  'all nodes lose their uplink: no client notices, in whatever order they come back; a node with a one-way link does not count as a voter',
  { ...served(), timeoutMs: 240_000 },
  async (cluster, t) => {
    await runningOnAlice(cluster);
    await safe(cluster);
    const watch = await Watch.start(cluster);
    await lasting(5_000, 'the client’s baseline');
    const cutAll = async () => {
      for (const name of names) await cluster.host(name).cut('uplink');
    };

    await step(t, 'the voters are back before the owner: they do not take over', async (t) => {
      await watch.unnoticed(t, 'all uplinks cut', 'alice', async () => {
        await cutAll();
        await livesOnPromises(cluster.host('alice'));
        await lasting(SETTLED_MS, 'two takeovers');
        for (const name of ['bob', 'carol']) await cluster.host(name).mend('uplink');
        for (const name of ['bob', 'carol']) await backAndReady(cluster, name);
        await cluster.settled('degraded', { on: 'alice' });
        await lasting(SETTLED_MS, 'two takeovers');
        await cluster.host('alice').mend('uplink');
        await cluster.settled('running', { on: 'alice' });
      });
      equal((await cluster.status()).groups.web?.epoch, 1);
    });

    await step(t, 'a voter loses its LAN during an outage: it promises by its other address', async (t) => {
      await safe(cluster);
      const carol = cluster.host('carol');
      await watch.unnoticed(t, 'the LAN of a voter cut', 'alice', async () => {
        await cluster.product.stopCoordinator('SIGKILL');
        await livesOnPromises(cluster.host('alice'));
        await carol.cut('lan');
        await lasting(SETTLED_MS, 'two takeovers');
        await carol.mend('lan');
        await lasting(leaseMs, 'a lease');
        await backAsBefore(cluster, 'alice', 1);
      });
      // a node polls its own addresses every ten seconds, and the coordinator passes them on
      await lasting(12_000, 'carol to report its LAN address again');
      await cluster.healthy();
    });

    for (const [title, direction] of [
      ['cannot receive', 'in'],
      ['cannot send', 'out'],
    ] as const)
      await step(t, `a voter ${title} from the first moment on: the owner stops in time, nobody starts`, async (t) => {
        const { owner } = await safeByAnother(cluster);
        const { epoch = 0 } = (await cluster.status()).groups.web ?? {};
        // query the owner itself: the voters may have changed since the status was read
        const voter = await anotherVoter(cluster.host(owner));
        await cluster.host(voter).cut('lan', direction);
        await cutAll();
        const cutMs = monotonicMs();
        const goneMs = await stopsInTime(cluster, cluster.host(owner), cutMs);
        await nobodyStarts(cluster);
        for (const name of names) await cluster.host(name).mend();
        await runsAbove(cluster, epoch);
        await watch.client.nextAnswer(10_000);
        t.diagnostic(`gone ${goneMs.toFixed(0)} ms after the cut`);
        await assertLossReason(cluster, cluster.host(owner), new RegExp(`and ${voter} did not promise to keep out`));
        for (const name of names) await backAndReady(cluster, name);
      });
    await watch.stop();
  },
);
