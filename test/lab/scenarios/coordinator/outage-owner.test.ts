/**
 * The owner dies while the coordinator is away and the others keep out: the group waits, everybody says for what, and its boot or one word of an
 * operator brings it back (A3, A5).
 * Covers: node-agent/leases/keeper/abstentions worker/decide/leases/abstentions worker/decide/status node-agent/agent/local-status messages
 */
import { equal, match, ok } from 'node:assert/strict';
import { type Cluster, type Host, monotonicMs, until } from '../../index.ts';
import {
  goesOnWithout,
  livesOnPromises,
  NO_DELAY,
  nobodyStarts,
  runsAbove,
  runsOnlyOn,
  safe,
  served,
  takeoverMs,
  Watch,
} from '../outage-steps.ts';
import { backAndReady, checked, clusterTest, lasting, names, runningOnAlice, stateDir, step } from '../steps.ts';

/** Everybody is well; then the coordinator goes, and the others write down that they keep out. @returns the owner and the epoch. */
async function aloneInOutage(cluster: Cluster): Promise<{ owner: Host; others: readonly string[]; epoch: number }> {
  await cluster.healthy();
  await safe(cluster);
  const { owner: name, epoch = 0 } = (await cluster.status()).groups.web ?? {};
  const owner = cluster.host(name ?? '');
  const others = cluster.names.filter((other) => other !== name);
  await cluster.product.stopCoordinator('SIGKILL');
  await livesOnPromises(owner);
  await goesOnWithout(owner, others);
  return { owner, others, epoch };
}

/** What `holdfast status` says on a node that no coordinator answers. */
async function saidOn(cluster: Cluster, host: Host): Promise<string> {
  const { binary, url } = cluster.product;
  const env = { HOLDFAST_URL: url, HOLDFAST_CLUSTER: 'lab', HOLDFAST_TOKEN: 'nobody-is-asked-for-it' };
  const told = await host.exec([binary, 'status', '--state-dir', stateDir], { env });
  equal(told.code, 69, told.stderr);
  return told.stdout;
}

/** Waits until the command says this; @returns all that it said. */
async function says(cluster: Cluster, args: readonly string[], what: RegExp): Promise<string> {
  let text = '';
  const there = async () => {
    text = (await cluster.product.cli(args)).stdout;
    return what.test(text);
  };
  await until(there, { deadlineMs: 20_000, everyMs: 200, what: `${args.join(' ')} to say ${what}` }).catch(
    () => undefined,
  );
  match(text, what);
  return text;
}

/** The coordinator is back and the owner is not: nobody takes it, and `status` and `why` say what would help. */
async function waitsFor(cluster: Cluster, owner: string, others: readonly string[]): Promise<void> {
  await cluster.product.startCoordinator();
  for (const name of others) await backAndReady(cluster, name);
  await cluster.settled('waiting');
  await nobodyStarts(cluster);
  await says(cluster, ['why', 'web'], new RegExp(`boot ${owner}.*\`?holdfast confirm-dead ${owner}`, 'is'));
  await says(cluster, ['status'], new RegExp(`web .*${owner}`));
  equal((await checked(cluster)).code, 2, 'a monitor is told');
}

for (const hosts of [['alice', 'bob'], names])
  clusterTest(
    `${hosts.length} nodes: the owner dies while the coordinator is away; the group waits and says for what; its boot or confirm-dead brings it back`,
    { ...served(hosts, NO_DELAY), timeoutMs: 400_000 },
    async (cluster, t) => {
      await runningOnAlice(cluster);
      const watch = await Watch.start(cluster);
      const { product } = cluster;

      await step(t, 'it waits during the outage and after it; then the owner boots', async (t) => {
        const { owner, others, epoch } = await aloneInOutage(cluster);
        await owner.powerCut();
        await nobodyStarts(cluster);
        await waitsFor(cluster, owner.name, others);
        const bootMs = monotonicMs();
        await owner.boot();
        const next = await runsAbove(cluster, epoch);
        equal((await watch.client.nextAnswer(10_000)).text, next);
        t.diagnostic(`${next} runs it ${(monotonicMs() - bootMs).toFixed(0)} ms after the boot of ${owner.name} began`);
        await runsOnlyOn(cluster, next);
      });

      await step(t, 'an operator says that it is off: another node takes over', async (t) => {
        const { owner, others, epoch } = await aloneInOutage(cluster);
        await owner.powerCut();
        await waitsFor(cluster, owner.name, others);
        const saidMs = monotonicMs();
        await product.mustCli(['confirm-dead', owner.name, '--accept-risk=not-really-off']);
        const next = await runsAbove(cluster, epoch);
        ok(others.includes(next));
        t.diagnostic(`${next} runs it ${(monotonicMs() - saidMs).toFixed(0)} ms after the word`);
        equal((await cluster.why()).lastGrant?.cause, 'declared-dead');
        equal((await watch.client.nextAnswer(10_000)).text, next);
        await owner.boot();
        await backAndReady(cluster, owner.name);
        await lasting(takeoverMs, 'a takeover');
        await runsOnlyOn(cluster, next);
      });

      await step(
        t,
        'the owner is rebooted during the outage: everything stays down until the coordinator is back',
        async (t) => {
          const { owner, epoch } = await aloneInOutage(cluster);
          await owner.powerCut();
          await owner.boot();
          await nobodyStarts(cluster);
          const startedMs = monotonicMs();
          await product.startCoordinator();
          const next = await runsAbove(cluster, epoch);
          const { answeredMs, text } = await watch.client.nextAnswer(10_000);
          equal(text, next);
          t.diagnostic(
            `${next} answers ${(answeredMs - startedMs).toFixed(0)} ms after the start of the coordinator, or earlier`,
          );
          await runsOnlyOn(cluster, next);
        },
      );

      await step(
        t,
        'the whole site loses power during the outage, and returns in another order: it runs again by itself',
        async () => {
          const { owner, others, epoch } = await aloneInOutage(cluster);
          for (const name of cluster.names) await cluster.host(name).powerCut();
          for (const name of others) await cluster.host(name).boot();
          await product.startCoordinator();
          for (const name of others) await backAndReady(cluster, name);
          await nobodyStarts(cluster);
          await owner.boot();
          const next = await runsAbove(cluster, epoch);
          equal((await watch.client.nextAnswer(10_000)).text, next);
          await cluster.healthy();
        },
      );

      await step(t, 'the other nodes say for what it waits, while the coordinator is away', async () => {
        const { owner, others } = await aloneInOutage(cluster);
        await owner.powerCut();
        await lasting(takeoverMs, 'a takeover');
        for (const name of others) match(await saidOn(cluster, cluster.host(name)), new RegExp(`web .*${owner.name}`));
        await owner.boot();
        await product.startCoordinator();
        await cluster.settled('running');
      });
      await watch.stop();
    },
  );
