import { deepEqual, match, ok, partialDeepStrictEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { needDeclaration } from '../../../schemas/resources/conditions.ts';
import { REPORTS_NEEDS } from '../../../schemas/wire/capabilities.ts';
import type { NeedsStatus } from '../../../schemas/wire/report.ts';
import { TestCluster } from '../testing/cluster.ts';
import { ruled } from '../testing/cluster-with-agents.ts';
import { db, measured, running, simulate } from '../testing/forecast.ts';

const pace = { everyMs: 1_000, timeoutMs: 1_000, fall: 1, rise: 2 };
const needs = [needDeclaration.parse({ kind: 'service', unit: 'haproxy.service', ...pace })];
const unmet = [{ need: 'service haproxy', reason: 'haproxy.service is inactive' }];
const wanted = ruled({ db: { needs } });

/** db runs on alice, and bob does not meet its needs. */
function withNeeds(): TestCluster {
  const cluster = new TestCluster(wanted);
  const needsReport = (of: NeedsStatus['unmet'] = []) => ({
    abilities: [REPORTS_NEEDS],
    standings: [{ group: 'db', revision: 1, sinceMs: 0, unmet: of }],
  });
  cluster.report('bob', needsReport(unmet));
  cluster.report('carol', needsReport());
  const epoch = cluster.claim('alice', {}, needsReport()).grants[0]?.epoch ?? 0;
  const groups = [{ group: 'db', epoch, state: 'running', forMs: 0, resources: measured } as const];
  cluster.renew('alice', epoch, { ...needsReport(), groups });
  return cluster;
}

test('a takeover goes to a node that meets the needs', () => {
  const { after, candidates } = db(simulate(withNeeds(), { down: ['alice'] }));
  deepEqual(after, { state: 'running', owner: 'carol' });
  const bob = candidates.find(({ node }) => node === 'bob');
  const unmet = { code: 'need-unmet', resource: 'service haproxy', detail: 'haproxy.service is inactive' };
  partialDeepStrictEqual(bob?.reasons[0], unmet);
  ok('since' in (bob?.reasons[0] ?? {}));
});

test('without such a node the group would be down, with the reasons', () => {
  const { how, after } = db(simulate(withNeeds(), { down: ['alice', 'carol'] }));
  deepEqual(how, 'down');
  match(after?.reason ?? '', /bob does not meet `service haproxy`/);
});

test('a document that adds needs is forecast from the nodes’ preflight results', () => {
  const cluster = running();
  for (const node of ['alice', 'bob', 'carol'])
    cluster.reportWithoutEpochs(node, {
      abilities: [REPORTS_NEEDS],
      leases: node === 'alice' ? [{ group: 'db', epoch: 1, voters: cluster.lease().voters.version }] : [],
    });
  const judged = (of: NeedsStatus['unmet']) => new Map([['db', { refusals: [], lacks: [], unmet: of }]]);
  const preflight = new Map([
    ['alice', judged(unmet)],
    ['bob', judged(unmet)],
    ['carol', judged([])],
  ]);
  deepEqual(db(simulate(cluster, { config: wanted, preflight })).after, {
    state: 'running',
    owner: 'carol',
  });
});
