import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, it } from 'node:test';
import { config } from '../testing/cluster.ts';
import { db, nothing, promised, running, simulate } from '../testing/forecast.ts';
import type { WhatIf } from './assume.ts';
import { beginForecast } from './forecast.ts';

function refused(cluster: ReturnType<typeof running>, whatIf: Partial<WhatIf>): string {
  const begun = beginForecast(cluster.state, { ...nothing, ...whatIf }, cluster.now);
  return 'refused' in begun ? `${begun.refused.code}: ${begun.refused.detail}` : 'it can be assumed';
}

describe('a group is moved', () => {
  it('to a named node or the best candidate, after its owner has released it', () => {
    const cluster = running();
    const { how, after } = db(simulate(cluster, { move: [{ group: 'db', to: 'carol' }] }));
    deepEqual([how, after?.owner], ['moves', 'carol']);
    equal(db(simulate(cluster, { move: [{ group: 'db' }] })).after?.owner, 'bob');
  });

  it('or refused with the same reason as by the command', () => {
    const cluster = running(config({ db: ['alice', 'bob'] }));
    const to = (node: string) => [{ group: 'db', to: node }];
    match(refused(cluster, { move: to('alice') }), /^not-possible: db already runs on alice/);
    match(refused(cluster, { move: to('carol') }), /^not-possible: carol cannot take db: it .*`on`/);
    match(refused(cluster, { move: to('bob'), standby: ['bob'] }), /^not-possible: bob cannot take db: it is drained/);
    match(refused(cluster, { move: to('bob'), stop: ['db'] }), /^not-possible: db is stopped/);
    match(refused(cluster, { move: [{ group: 'bd' }] }), /^group-unknown: .*db/);
  });

  it('while its target node fails', () => {
    const { how, after } = db(simulate(running(), { move: [{ group: 'db', to: 'bob' }], down: ['bob'] }));
    equal(after?.state, 'running', how);
  });
});

describe('a group is stopped', () => {
  it('and does not count as down', () => {
    const { groups, down } = simulate(running(), { stop: ['db'] });
    deepEqual([groups.db?.how, groups.db?.after?.state, down], ['stops', 'stopped', []]);
  });

  it('before the coordinator goes away', () => {
    const { groups, assumed } = simulate(promised(true), { stop: ['db'], coordinatorDown: true });
    equal(groups.db?.how, 'stops');
    deepEqual(assumed, { down: [], standby: [], move: [], stop: ['db'], coordinatorDown: true, document: false });
  });
});
