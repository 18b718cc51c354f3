import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import type { DrbdReplica } from '../../schemas/wire/replicas.ts';
import type { GroupReport } from '../../schemas/wire/report.ts';
import { replicaFacts } from '../groups/testing/track.ts';
import { Journal } from '../link/journal.ts';
import { Reporting } from './reporting.ts';

const groupReport = (state: GroupReport['state']): GroupReport => ({
  group: 'db',
  epoch: 1,
  state,
  forMs: 0,
  resources: [],
});

test('a group report is repeated until it is acknowledged, and sent again to a restarted coordinator', () => {
  const reporting = new Reporting(new Journal(() => 0));
  deepEqual(reporting.next('r1', [groupReport('running')], {}).groups, [groupReport('running')]);
  deepEqual(reporting.next('r2', [groupReport('running')], {}).groups, [groupReport('running')]);
  reporting.answered('r2', false);
  equal(reporting.next('r3', [groupReport('running')], {}).groups, undefined);
  reporting.answered('r3', true);
  deepEqual(reporting.next('r4', [groupReport('running')], {}).groups, [groupReport('running')]);
});

test('a group is reported again when a request without it may have overtaken the one that had it', () => {
  const reporting = new Reporting(new Journal(() => 0));
  reporting.next('r1', [groupReport('running')], {});
  reporting.next('r2', [], {});
  reporting.answered('r1', false);
  deepEqual(reporting.next('r3', [groupReport('running')], {}).groups, [groupReport('running')]);
});

test('a late answer confirms no value that a later report has replaced', () => {
  const reporting = new Reporting(new Journal(() => 0));
  const copies: DrbdReplica[] = [{ group: 'db', resource: 'drbd-r0', ...replicaFacts('UpToDate') }];
  reporting.next('r1', [groupReport('running')], { copies });
  reporting.next('r2', [groupReport('starting')], { copies: [] });
  reporting.answered('r2', false);
  reporting.answered('r1', false);
  deepEqual(reporting.next('r3', [groupReport('running')], { copies }), { groups: [groupReport('running')], copies });
});

test('a duplicate of an old report that reaches a new instance first is corrected', () => {
  const reporting = new Reporting(new Journal(() => 0));
  reporting.next('r1', [groupReport('starting')], {});
  reporting.answered('r1', false);
  reporting.next('r2', [groupReport('running')], {});
  reporting.answered('r2', false);
  // the copy of r1 was delayed, and its answer is the first of the new instance
  reporting.answered('r1', true);
  deepEqual(reporting.next('r3', [groupReport('running')], {}).groups, [groupReport('running')]);
});

test('replicas are reported until acknowledged, on a change, and on request', () => {
  const reporting = new Reporting(new Journal(() => 0));
  const copy = (disk: string): DrbdReplica => ({ group: 'db', resource: 'drbd-r0', ...replicaFacts(disk) });
  const next = (id: string, ...disks: string[]) => reporting.next(id, [], { copies: disks.map(copy) }).copies;
  equal(next('r0'), undefined, 'a node without replicas reports none');
  deepEqual(next('r1', 'UpToDate'), [copy('UpToDate')]);
  deepEqual(next('r2', 'UpToDate'), [copy('UpToDate')]);
  reporting.answered('r2', false);
  equal(next('r3', 'UpToDate'), undefined);
  deepEqual(next('r4', 'Outdated'), [copy('Outdated')]);
  reporting.answered('r1', false);
  deepEqual(next('r5', 'Outdated'), [copy('Outdated')], 'an answer to an older report does not acknowledge the newer');
  reporting.answered('r5', false);
  reporting.resendReplicas();
  deepEqual(next('r6', 'Outdated'), [copy('Outdated')]);
  reporting.answered('r6', false);
  deepEqual(next('r7'), [], 'none any more');
  reporting.answered('r7', true);
});

test('fencing is reported until acknowledged, on a change, and to a restarted coordinator', () => {
  const reporting = new Reporting(new Journal(() => 0));
  const watchdog = { kind: 'watchdog', timeoutMs: 1_000 } as const;
  deepEqual(reporting.next('r1', [], { fuse: watchdog }).fuse, watchdog);
  equal(reporting.isKnown('fuse', watchdog), false);
  reporting.answered('r1', false);
  equal(reporting.next('r2', [], { fuse: watchdog }).fuse, undefined);
  deepEqual(reporting.next('r3', [], { fuse: { kind: 'guard' } }).fuse, { kind: 'guard' });
  reporting.answered('r2', true);
  deepEqual(reporting.next('r4', [], { fuse: watchdog }).fuse, watchdog);
});

test('a return to the acknowledged value is reported if the reply to the change was lost', () => {
  const reporting = new Reporting(new Journal(() => 0));
  const noLink = [{ group: 'web', resource: 'ip', reason: 'the link of eth0 is down' }];
  const healthy = { groups: [groupReport('running')], refusals: [] };
  const next = (id: string) => reporting.next(id, healthy.groups, { refusals: [] });
  next('r1');
  reporting.answered('r1', false);
  reporting.next('r2', [groupReport('starting')], { refusals: noLink });
  deepEqual([next('r3'), next('r4')], [healthy, healthy]);
  reporting.answered('r3', false);
  deepEqual(next('r5'), {});
});
