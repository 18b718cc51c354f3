/**
 * A release that was lost with its agent is sent again (O5), so a removed group does not stay in the state `stopping`.
 * Covers: node-agent/leases/keeper/releases node-agent/agent/ended-leases worker/decide/leases/abstentions
 */
import { deepEqual, doesNotMatch } from 'node:assert/strict';
import { until } from '../../index.ts';
import { guardState, localStatus, served } from '../outage-steps.ts';
import { clusterTest } from '../steps.ts';

const OLD = '192.0.2.40';
const options = served(['bob', 'alice']);

clusterTest(
  'a group is removed while its owner is cut off, and the owner’s agent restarts before it is back: the group leaves the status',
  {
    ...options,
    document: `${options.document}  old: { on: [alice], requires: uplink, resources: [{ vip: ${OLD}/24 }] }\n`,
  },
  async (cluster) => {
    const { product, observer } = cluster;
    const alice = cluster.host('alice');
    await cluster.settled('running', { group: 'old', on: 'alice' });
    await cluster.settled('running', { on: 'bob' });
    await alice.cut();
    const isStopped = async () => observer.holders(OLD).length === 0 && !/^group old /m.test(await guardState(alice));
    await until(isStopped, { deadlineMs: 20_000, everyMs: 100, what: 'alice to stop the group' });
    await cluster.event('group.lease-expired', { group: 'old' });
    await product.apply(options.document);
    await product.agent(alice).stop();
    await product.agent(alice).start();
    await until(() => localStatus(alice), { deadlineMs: 20_000, what: 'the next agent to answer' });
    await alice.mend();

    await until(async () => (await cluster.status()).groups.old === undefined, {
      deadlineMs: 40_000,
      everyMs: 200,
      what: 'the group to leave the status',
    });
    await cluster.healthy();
    doesNotMatch(await product.mustCli(['status']), /stopping|lost/);
    deepEqual(observer.holders(OLD), []);
  },
);
