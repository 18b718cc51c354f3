/**
 * The owner dies during a coordinator outage while the other nodes abstain. The group waits and reports why, until the
 * owner boots or an operator runs confirm-dead (A3, A5).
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
import { backAndReady, clusterTest, lasting, names, runningOnAlice, stateDir, statusCheck, step } from '../steps.ts';

/** Kills the coordinator of a healthy cluster, and waits until the voters abstain. @returns the owner and the epoch. */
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

/** The output of `holdfast status` on a node that reaches no coordinator. */
async function localStatusText(cluster: Cluster, host: Host): Promise<string> {
  const { binary, url } = cluster.product;
  const env = { HOLDFAST_URL: url, HOLDFAST_CLUSTER: 'lab', HOLDFAST_TOKEN: 'nobody-is-asked-for-it' };
  const result = await host.exec([binary, 'status', '--state-dir', stateDir], { env });
  equal(result.code, 69, result.stderr);
  return result.stdout;
}

/** Waits until the command's output matches. @returns the output. */
async function waitForOutput(cluster: Cluster, args: readonly string[], what: RegExp): Promise<string> {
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

/** Restarts the coordinator without the owner: no node takes over, and `status` and `why` name the remedy. */
async function waitsFor(cluster: Cluster, owner: string, others: readonly string[]): Promise<void> {
  await cluster.product.startCoordinator();
  for (const name of others) await backAndReady(cluster, name);
  await cluster.settled('waiting');
  await nobodyStarts(cluster);
  await waitForOutput(cluster, ['why', 'web'], new RegExp(`boot ${owner}.*\`?holdfast confirm-dead ${owner}`, 'is'));
  await waitForOutput(cluster, ['status'], new RegExp(`web .*${owner}`));
  equal((await statusCheck(cluster)).code, 2, '`status --check` is critical');
}

for (const hosts of [['alice', 'bob'], names])
  clusterTest(
    `${hosts.length} nodes: the owner dies while the coordinator is away; the group waits and reports why; its boot or confirm-dead brings it back`,
    { ...served(hosts, NO_DELAY), timeoutMs: 400_000 },
    async (cluster, t) => {
      await runningOnAlice(cluster);
      const watch = await Watch.start(cluster);
      const { product } = cluster;

      await step(t, 'the group waits during the outage and after it; then the owner boots', async (t) => {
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

      await step(t, 'an operator confirms that the owner is off: another node takes over', async (t) => {
        const { owner, others, epoch } = await aloneInOutage(cluster);
        await owner.powerCut();
        await waitsFor(cluster, owner.name, others);
        const confirmedMs = monotonicMs();
        await product.mustCli(['confirm-dead', owner.name, '--accept-risk=not-really-off']);
        const next = await runsAbove(cluster, epoch);
        ok(others.includes(next));
        t.diagnostic(`${next} runs it ${(monotonicMs() - confirmedMs).toFixed(0)} ms after confirm-dead`);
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
        'the whole site loses power during the outage, and returns in another order: the group runs again by itself',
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

      await step(t, 'during the outage, the other nodes report which node the group waits for', async () => {
        const { owner, others } = await aloneInOutage(cluster);
        await owner.powerCut();
        await lasting(takeoverMs, 'a takeover');
        for (const name of others)
          match(await localStatusText(cluster, cluster.host(name)), new RegExp(`web .*${owner.name}`));
        await owner.boot();
        await product.startCoordinator();
        await cluster.settled('running');
      });
      await watch.stop();
    },
  );
