import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { isUp } from '../placement/relations.ts';
import { groupState } from '../status/group-state.ts';
import type { TestCluster } from '../testing/cluster.ts';
import { clusterRunning, documentOf, recordOf, renewals, runs, unitsOf } from '../testing/exclusive-keys.ts';

const BEFORE = { db: 'alice: disk mysql', web: 'bob carol: nginx', log: 'bob: syslog' } as const;
/** mysql goes from alice to bob. */
const AFTER = { ...BEFORE, db: 'alice: disk', web: 'bob carol: nginx mysql' } as const;

/** db runs on alice, the others on bob. */
const begun = () => clusterRunning(BEFORE, { alice: ['db'], bob: ['web', 'log'] });

function ruled(groups: Parameters<typeof documentOf>[0], rules: Record<string, Partial<GroupConfig>>): Config {
  const document = documentOf(groups);
  const entries = Object.entries(document.groups).map(([name, group]) => [name, { ...group, ...rules[name] }] as const);
  return { ...document, groups: Object.fromEntries(entries) };
}

/** Alice keeps renewing, and does not release mysql. @returns bob's order for web. */
function orderAfter(cluster: TestCluster, seconds: number): string | undefined {
  for (let second = 0; second < seconds; second++) {
    cluster.wait(1_000);
    cluster.report('carol');
    cluster.report('alice', { leases: renewals(['db']) });
    const [web] = cluster.report('bob', { leases: renewals(['web', 'log']) }).leases;
    cluster.handle({ type: 'tick' });
    if (web?.verdict !== 'renewed' || web.order !== 'run') return web?.verdict === 'renewed' ? web.order : web?.verdict;
  }
  return 'run';
}

const shown = (cluster: TestCluster, name: string) => groupState(cluster.state, recordOf(cluster, name), cluster.now);

describe('C8: a running group with a resource that another lease still covers could start nowhere else', () => {
  test('it stays when a better node could have it', () => {
    const cluster = begun();
    cluster.handle({ type: 'apply', config: ruled(AFTER, { web: { prefer: ['carol'], failbackMs: 5_000 } }) });
    equal(orderAfter(cluster, 20), 'run');
  });

  test('it stays beside a group from which it is to be kept apart', () => {
    const cluster = begun();
    cluster.handle({ type: 'apply', config: ruled(AFTER, { web: { apart: ['log'] } }) });
    equal(orderAfter(cluster, 3), 'run');
  });

  test('an earlier move waits, and names the blocker', () => {
    const cluster = begun();
    cluster.handle({ type: 'move', group: 'web', to: 'carol', operation: 'm' });
    cluster.handle({ type: 'apply', config: documentOf(AFTER) });
    equal(orderAfter(cluster, 3), 'run');
    match(
      cluster.state.durable.operations.m?.progress ?? '',
      /^bob keeps it: it waits for db.*has not released its unit/,
    );
    cluster.reportWithoutEpochs('alice', { leases: renewals(['db']), groups: [runs(cluster, 'alice', 'db')] });
    equal(orderAfter(cluster, 3), 'release');
  });

  test('a group that is `after` it waits until it has all resources', () => {
    const cluster = begun();
    cluster.handle({ type: 'apply', config: documentOf(AFTER) });
    equal(isUp(cluster.state, 'web', cluster.now), false);
    cluster.reportWithoutEpochs('alice', { leases: renewals(['db']), groups: [runs(cluster, 'alice', 'db')] });
    equal(isUp(cluster.state, 'web', cluster.now), false, 'bob has yet to start it');
    cluster.reportWithoutEpochs('bob', { leases: renewals(['web']), groups: [runs(cluster, 'bob', 'web')] });
    equal(isUp(cluster.state, 'web', cluster.now), true);
  });
});

describe('a group that gains a resource', () => {
  const more = documentOf({ ...BEFORE, web: 'bob carol: nginx ftp' });

  test('is starting until its owner lists it, and runs again when the document takes it back', () => {
    const cluster = begun();
    cluster.handle({ type: 'apply', config: more });
    equal(shown(cluster, 'web').state, 'starting');
    cluster.handle({ type: 'apply', config: documentOf(BEFORE) });
    equal(shown(cluster, 'web').state, 'running', 'its owner may have nothing new to report');
  });

  test('is unchanged while it is paused', () => {
    const cluster = begun();
    cluster.handle({ type: 'pause', group: 'web', forMs: 60_000, reason: 'work' });
    cluster.handle({ type: 'apply', config: more });
    equal(shown(cluster, 'web').state, 'running');
    cluster.handle({ type: 'resume', group: 'web' });
    equal(shown(cluster, 'web').state, 'starting');
  });

  test('gets no new key while its owner is lost', () => {
    const cluster = begun();
    for (let second = 0; second < 20; second++) {
      cluster.wait(1_000);
      cluster.report('alice', { leases: renewals(['db']) });
      cluster.report('carol', { promised: [{ group: 'web', epoch: 1 }] });
      cluster.handle({ type: 'tick' });
    }
    equal(shown(cluster, 'web').state, 'degraded');
    cluster.handle({ type: 'apply', config: more });
    equal(shown(cluster, 'web').reasonCode, 'lives-on-promises');
    match(shown(cluster, 'web').reason ?? '', /^bob /);
    // another node may have it at once
    cluster.handle({ type: 'apply', config: documentOf({ ...BEFORE, db: 'alice: disk mysql ftp' }) });
    deepEqual(unitsOf(cluster.report('alice', { leases: renewals(['db']), revision: 1 }), 'db'), [
      'disk',
      'mysql',
      'ftp',
    ]);
    cluster.handle({ type: 'apply', config: more });
    deepEqual(unitsOf(cluster.report('bob', { leases: renewals(['web']), revision: 1 }), 'web'), ['nginx']);
  });
});
