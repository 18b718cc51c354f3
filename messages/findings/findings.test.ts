import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { statusResponseSchema } from '../../schemas/api/status.ts';
import { clusterWith, db, healthy, troubled } from '../../schemas/testing/status.ts';
import { verdictOf } from '../verdict.ts';
import { findingsOf, together, withFindings } from './index.ts';

const degraded = (reason: string) => ({ ...db, state: 'degraded', reason }) as const;

test('groups with the same code and parameters share one message, and the others keep their own', () => {
  const groups = { db: degraded('A'), web: degraded('B'), 'web-2': degraded('A') };
  const merged = together(findingsOf({ ...healthy, groups }));
  deepEqual(
    merged.map(({ finding, subjects }) => finding.render(subjects).text),
    ['db, web-2 run degraded: A', 'web runs degraded: B'],
  );
});

test('findings of different nodes are never merged', () => {
  const status = clusterWith({}, { alice: { oldGuard: true }, bob: { oldGuard: true } });
  deepEqual(
    together(findingsOf(status)).map(({ subjects }) => subjects),
    [['alice'], ['bob']],
  );
});

test('the API lists findings worst first, with their parameters', () => {
  const { findings = [] } = statusResponseSchema.parse(JSON.parse(JSON.stringify(withFindings(troubled))));
  deepEqual(
    findings.map(({ severity, code, subject }) => `${severity} ${code} ${subject}`),
    [
      'critical down web',
      'error lost bob',
      'warning not-joined carol',
      'error refuses alice',
      'warning no-takeover db',
    ],
  );
  deepEqual(findings[1]?.params, { lastSeenMs: troubled.nodes.bob?.lastSeenMs });
  deepEqual(withFindings(healthy).findings, []);
});

test('a finding of severity info does not degrade the cluster', () => {
  const status = clusterWith({}, { bob: { listens: null } });
  deepEqual(
    findingsOf(status).map(({ code }) => code),
    ['not-listening'],
  );
  equal(verdictOf(status).level, 'OK');
});
