import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { LEASE_PROFILES, RENEWAL_BATCH_MS, RETRY_BATCH_MS } from '../../schemas/lease-timing.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { decide } from '../decide/index.ts';
import { TestCluster } from '../decide/testing/cluster.ts';
import { CommitBatching } from './batching.ts';

const { renewMs } = LEASE_PROFILES.default;

/** alice, bob and carol, who have all reported. @returns how long the commit of a report of one of them may wait. */
function gathered(): { reports: (node: string, fields?: Partial<Report>) => number; cluster: TestCluster } {
  const cluster = new TestCluster();
  const gathering = new CommitBatching();
  const reports = (node: string, fields: Partial<Report> = {}) => {
    const report: Report = {
      type: 'report',
      version: [1, 0],
      id: `${node} at ${cluster.now}`,
      node,
      incarnation: `${node}-1`,

      agentVersion: '0.1.0',
      history: 'h1',
      revision: 1,
      quarantineMs: 0,
      leaseMs: LEASE_PROFILES.default.leaseMs,
      leases: [],
      claims: [],
      releases: [],
      epochs: {},
      ...fields,
    };
    const outcome = decide(cluster.state, { type: 'report', report }, cluster.now);
    cluster.state = outcome.state;
    return gathering.maxWaitMs(report, outcome, cluster.now);
  };
  return { reports, cluster };
}

test('the first reports of a tick wait for the others and the last does not, so that all share one row', () => {
  const { reports, cluster } = gathered();
  for (let tick = 0; tick < 3; tick++) {
    equal(reports('alice'), RENEWAL_BATCH_MS);
    cluster.now += 5;
    equal(reports('carol'), RENEWAL_BATCH_MS);
    equal(reports('bob'), 0);
    cluster.now += renewMs - 5;
  }
});

test('a node’s second report within a tick waits only for simultaneous reports', () => {
  const { reports } = gathered();
  reports('alice');
  equal(reports('alice'), RETRY_BATCH_MS);
});

test('a node that has fallen silent is not waited for', () => {
  const { reports, cluster } = gathered();
  for (let tick = 0; tick < 2; tick++) {
    cluster.now += renewMs;
    reports('alice');
    reports('bob');
  }
  cluster.now += renewMs;
  reports('alice');
  equal(reports('bob'), 0, 'carol has not reported for three ticks');
});

test('a granted claim commits at once', () => {
  const { reports } = gathered();
  equal(reports('alice', { claims: [{ group: 'db', renewal: null, seenForMs: 0 }] }), 0);
});
