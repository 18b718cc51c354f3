/** An agent dies and is not restarted. Its guard fences the group before another node may start it. */
import { equal, match } from 'node:assert/strict';
import { addressGaps, clusterTest, nothingLeft, runningOnAlice } from '../scenarios/steps.ts';
import { monotonicMs } from '../tools/until.ts';

clusterTest(
  'the agent is killed: its guard fences the group before the next node takes over, and a later agent reports the fencing',
  { pollMs: 500 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const killedMs = monotonicMs();
    await cluster.product.agent(alice).stop('SIGKILL');
    await nothingLeft(cluster, alice);
    t.diagnostic(`everything gone ${(monotonicMs() - killedMs).toFixed(0)} ms after the kill`);
    await cluster.settled('running', { on: 'bob', deadlineMs: 20_000 });
    t.diagnostic(`address ${(await addressGaps(cluster)).join(', ')}`);
    await cluster.event('node.lost', { node: 'alice' });
    await cluster.event('group.lease-expired', { node: 'alice', group: 'web' });
    await cluster.product.agent(alice).start();
    const fired = await cluster.event('agent.fuse-fired', { node: 'alice', group: 'web' });
    match(fired.detail, /nothing is held any more/);
    await cluster.healthy();
    equal((await cluster.status()).groups.web?.owner, 'bob', 'no fail-back');
  },
);
