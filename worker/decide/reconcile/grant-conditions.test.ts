import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { Random } from '../../../test/sim/random.ts';
import { inDoubt } from '../leases/history.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { ClusterWithAgents, ruled } from '../testing/cluster-with-agents.ts';

const nodes = ['alice', 'bob', 'carol'];
const groups = {
  db: {},
  web: { after: ['db'] },
  app: { with: ['db'] },
  cache: { apart: ['db'] },
  batch: { failover: 'manual' },
  solo: { on: ['alice'] },
} as const;

/** Events that may happen to the cluster. */
function happens(cluster: ClusterWithAgents, random: Random): void {
  const node = random.pick(nodes);
  const group = random.pick(Object.keys(groups));
  const agent = cluster.agent(node);
  const operation = `at ${cluster.now}`;
  const pass = () => cluster.runFor(random.pick([100, 500, 3_000, 6_000]));
  random.pick([
    pass,
    pass,
    pass,
    () => cluster.restart(`i${cluster.now}`),
    () => cluster.cutOff(node, random.chance(0.5)),
    () => cluster.kill(node),
    () => cluster.reboot(node),
    () => void cluster.handle({ type: 'group-stop', group, operation }),
    () => void cluster.handle({ type: 'group-start', group, operation }),
    () => void cluster.handle({ type: 'move', group, to: null, operation }),
    () => void cluster.handle({ type: 'pause', group, forMs: 3_000, reason: 'test' }),
    () => cluster.standby(node),
    () => void cluster.handle({ type: 'node-ready', node }),
    () => void cluster.handle({ type: 'confirm-dead', node }),
    () => (agent.reportFields = random.chance(0.5) ? {} : { leftovers: [{ group, resource: 'ip', reason: 'test' }] }),
  ])();
}

test('a node with the advice `now` is granted the group, and a node with `never` is not', () => {
  const answers = { granted: 0, refused: 0 };
  for (let seed = 1; seed <= 10; seed++) {
    const random = new Random(seed);
    const cluster = new ClusterWithAgents(ruled(groups));
    for (let step = 0; step < 40; step++) {
      happens(cluster, random);
      for (const [node, agent] of cluster.agents) {
        if (!agent.alive) continue;
        const incarnation = `${node}-${agent.incarnation}`;
        const leases = [...agent.groups].map(([group, { epoch }]) => ({ group, epoch }));
        const report = { ...agent.reportFields, incarnation, leases };
        const { observed } = cluster.report(node, report);
        const { state } = cluster;
        for (const { group, renewal, claim, waitMs } of observed) {
          const lease = state.durable.groups[group]?.lease;
          // a node’s own grant is repeated regardless of later decisions, so that it can release cleanly
          const isOwn = lease?.incarnation === incarnation && !lease.released;
          if (claim === 'after' || inDoubt(state, cluster.now) || (claim === 'never' && isOwn)) continue;
          const { grants } = cluster.report(node, { ...report, claims: [{ group, renewal, seenForMs: waitMs }] });
          equal(grants.length, claim === 'now' ? 1 : 0, `seed ${seed}, step ${step}: ${node}, ${group}`);
          answers[claim === 'now' ? 'granted' : 'refused'] += 1;
          cluster.state = state;
        }
      }
    }
  }
  equal(answers.granted > 20 && answers.refused > 500, true, JSON.stringify(answers));
});

test('C7: an owner with a superseded epoch may regain the group if no other node is eligible', () => {
  const cluster = TestCluster.running('alice', config({ db: ['alice'] }));
  cluster.restart();
  for (const node of nodes) cluster.report(node, { epochs: { db: 3 } });
  cluster.wait(2 * TAKEOVER_MS, nodes);
  cluster.askForEpochs();
  deepEqual(
    cluster.claim('alice').grants.map(({ epoch }) => epoch),
    [4],
  );
});
