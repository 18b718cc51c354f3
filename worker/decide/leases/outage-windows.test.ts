/** A1, C3: `outage.abstainAfter` from the document to the agents and to `status`, also in a cluster of several versions. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { outageWindowsText } from '../../../messages/outage.ts';
import { parseDocument } from '../../../schemas/document/document.ts';
import { customTiming } from '../../../schemas/lease-timing.ts';
import { ABSTAINS, DELAYS_ABSTENTION, DRILLS } from '../../../schemas/wire/capabilities.ts';
import { statusOf } from '../cluster-status.ts';
import { drillFor } from '../operations/drill.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { voterTimeoutMs } from './outage-windows.ts';

const FIRST = undefined;
const SECOND = [ABSTAINS, DRILLS];
const NEW = [...SECOND, DELAYS_ABSTENTION];

const parsed = (outage) => parseDocument(`cluster: shop\nnodes: [alice]\n${outage}\n`);

/** alice runs db. */
function clusterWith(agents, abstainAfter) {
  const { abstainAfterMs } = parsed(abstainAfter ? `outage: { abstainAfter: ${abstainAfter} }` : '').config;
  const cluster = TestCluster.running('alice', { ...config({ db: Object.keys(agents) }), abstainAfterMs });
  const leases = (node) => (node === 'alice' ? [{ group: 'db', epoch: 1, voters: 1, backed: true }] : []);
  const replies = Object.entries(agents).map(([node, capabilities]) => [
    node,
    cluster.report(node, { abilities: capabilities, leases: leases(node) }),
  ]);
  return { cluster, replies: Object.fromEntries(replies), ...statusOf(cluster.state, cluster.now).groups.db.outage };
}

test('the delay is sent only to agents that support it', () => {
  const { replies } = clusterWith({ alice: NEW, bob: SECOND, carol: FIRST });
  deepEqual(
    Object.values(replies).map(({ frees, config: sentConfig }) => [frees, sentConfig.abstainAfterMs]),
    [
      [true, 30_000],
      [true, undefined],
      [undefined, undefined],
    ],
  );
  equal(clusterWith({ alice: NEW }, '0s').replies.alice.config.abstainAfterMs, 0);
});

test('with `never` no agent may abstain, also one of the second release', () => {
  const { replies, alone, windows } = clusterWith({ alice: NEW, bob: SECOND }, 'never');
  deepEqual([replies.alice.frees, replies.bob.frees, alone], [undefined, undefined, undefined]);
  deepEqual(outageWindowsText(windows, 'alice'), [
    'a voter that is lost in the 30s before the outage, or during it, stops the group until the coordinator is back',
    'if alice is lost during the outage, failover works as usual when the coordinator is back',
  ]);
});

test('status names both windows', () => {
  const { alone, windows } = clusterWith({ alice: NEW, bob: NEW });
  // released clients take `alone` to hold from the third second on
  deepEqual([alone, clusterWith({ alice: NEW, bob: NEW }, '0s').alone], [undefined, true]);
  deepEqual(outageWindowsText(windows, 'alice'), [
    'a voter that is lost in the 30s before the outage, or in its first 34s, stops the group until the coordinator is back',
    'if alice is lost in the first 30s, failover works as usual when the coordinator is back; if later, or after its voters have shut down, it has to boot, or `holdfast confirm-dead alice`',
  ]);
});

for (const [name, agents, abstainAfter, expected] of [
  [
    '0s is as soon as the outage is noticed',
    { alice: NEW, bob: NEW },
    '0s',
    { abstainAfterMs: 6_000, failoverWithinMs: 500 },
  ],
  [
    'an older owner changes nothing',
    { alice: SECOND, bob: NEW },
    '5m',
    { abstainAfterMs: 304_000, failoverWithinMs: 300_000 },
  ],
  [
    'an older voter abstains at once',
    { alice: NEW, bob: SECOND },
    undefined,
    { abstainAfterMs: 6_000, failoverWithinMs: 500, early: ['bob'] },
  ],
  [
    'the last voter counts',
    { alice: NEW, bob: SECOND, carol: NEW },
    undefined,
    { abstainAfterMs: 34_000, failoverWithinMs: 500, early: ['bob'] },
  ],
  [
    'the first release asks nobody',
    { alice: FIRST, bob: SECOND },
    undefined,
    { abstainAfterMs: null, failoverWithinMs: null, unable: ['alice'] },
  ],
  [
    'a voter of the first release does not keep the others from abstaining',
    { alice: NEW, bob: FIRST, carol: NEW },
    undefined,
    { abstainAfterMs: null, failoverWithinMs: 30_000, unable: ['bob'] },
  ],
])
  test(`the windows: ${name}`, () => {
    deepEqual(clusterWith(agents, abstainAfter).windows, { voterTimeoutMs: 30_000, ...expected });
  });

test('a drill order lists the abstention delays in the form that each owner supports', () => {
  const { cluster } = clusterWith({ alice: NEW, bob: SECOND, carol: NEW });
  cluster.handle({ type: 'drill', forMs: 60_000, operation: 'op-1' });
  const order = { id: 'op-1', leftMs: 60_000, abstainers: ['bob'] };
  deepEqual(drillFor(cluster.state, 'bob', cluster.now), order);
  deepEqual(drillFor(cluster.state, 'alice', cluster.now), {
    ...order,
    delayed: { nodes: ['alice', 'carol'], afterMs: 30_000 },
  });
});

test('a node that renews less often than every 30 s is not dropped between two reports', () => {
  equal(voterTimeoutMs(new TestCluster(config({}, customTiming(120_000, 35_000))).state), 120_000);
});

test('an invalid or too long delay is refused with its path', () => {
  for (const written of ['30', 'soon', 'false', '2d', '-1s'])
    deepEqual(
      parsed(`outage: { abstainAfter: ${written} }`).errors.map(({ path, line }) => [path, line]),
      [['outage.abstainAfter', 3]],
      written,
    );
});
