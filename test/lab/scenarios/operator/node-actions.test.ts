/**
 * Operator actions on a running group: a move, a drain of its node, and confirm-dead.
 * Covers: worker/decide/operations/node-actions worker/decide/operations cli/client/operation
 */
import { deepEqual, equal, notEqual, ok } from 'node:assert/strict';
import { documentOf, monotonicMs, resources, until, VIP } from '../../index.ts';
import { clusterTest, runningOnAlice, webClient } from '../steps.ts';

clusterTest(
  'planned move: the group stops in order, is released, and starts on the node that was named; nothing is left behind',
  { timeoutMs: 90_000 },
  async (cluster, t) => {
    await cluster.settled('running');
    await cluster.healthy();
    const web = await webClient(cluster);
    const movedMs = monotonicMs();
    await cluster.product.mustCli(['move', 'web', '--to', 'carol', '--wait', '30s']);
    equal((await cluster.status()).groups.web?.owner, 'carol');
    await until(() => web.lastAnswer?.text === 'carol', { deadlineMs: 10_000, what: 'the web server on carol' });
    t.diagnostic(`outage ${Math.round(web.longestGap(movedMs))} ms`);
    deepEqual(await cluster.observer.overlaps({ sinceMs: 0 }), []);
    equal((await cluster.why()).lastGrant?.cause, 'released');

    // stay put: the node it came from gets no fail-back
    await cluster.healthy();
    equal((await cluster.status()).groups.web?.owner, 'carol');
    await web.stop();
  },
);

clusterTest(
  'standby drains a node, ready moves nothing back; a group that is stopped and started stays on its node',
  { timeoutMs: 90_000 },
  async (cluster) => {
    await runningOnAlice(cluster);
    await cluster.product.mustCli(['node', 'standby', 'alice', '--wait', '30s']);
    equal(await cluster.settled('running', { on: 'bob' }), 'bob');
    await cluster.product.mustCli(['node', 'ready', 'alice']);
    await cluster.healthy();
    equal((await cluster.status()).groups.web?.owner, 'bob');
    await cluster.product.mustCli(['group', 'stop', 'web', '--wait', '30s']);
    await cluster.settled('stopped');
    deepEqual(cluster.observer.holders(VIP), []);
    await cluster.product.mustCli(['group', 'start', 'web', '--wait', '30s']);
    equal(await cluster.settled('running'), 'bob');
  },
);

clusterTest(
  'confirm-dead is refused for a live node; for a node that is off, it frees the groups once all promises to it have expired',
  {
    hosts: ['alice', 'bob'],
    document: documentOf(['alice', 'bob'], [resources.vip, resources.nginx], { lease: 'wan' }),
    timeoutMs: 90_000,
  },
  async (cluster) => {
    await runningOnAlice(cluster);
    const refused = await cluster.product.cli(['confirm-dead', 'alice', '--accept-risk=not-really-off']);
    notEqual(refused.code, 0);
    ok(/alice reported \d+ ms ago/.test(refused.stderr), refused.stderr);
    const unaccepted = await cluster.product.cli(['confirm-dead', 'alice']);
    equal(unaccepted.code, 107);

    await cluster.host('alice').powerCut();
    await until(
      async () => (await cluster.product.cli(['confirm-dead', 'alice', '--accept-risk=not-really-off'])).code === 0,
      {
        deadlineMs: 12_000,
        what: 'the node to be silent long enough to be believed dead',
      },
    );
    await cluster.settled('running', { on: 'bob', deadlineMs: 25_000 });
    const { lastGrant } = await cluster.why();
    equal(lastGrant?.cause, 'declared-dead');
    // the confirmation may be wrong, so bob keeps its promise to alice
    const afterMs = Date.parse(lastGrant?.at ?? '') - Date.parse(lastGrant?.lastRenewalAt ?? '');
    ok(afterMs > 0, `granted ${afterMs} ms after confirm-dead`);
    equal((await cluster.why()).epoch, 2);
  },
);
