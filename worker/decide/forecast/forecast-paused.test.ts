/** O6: forecasts of a paused group, which keeps running on an isolated owner. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { EXTENDS_PAUSED_LEASES } from '../../../schemas/wire/capabilities.ts';
import { statusOf } from '../cluster-status.ts';
import { TAKEOVER_MS } from '../testing/cluster.ts';
import { db, running, simulate } from '../testing/forecast.ts';

const HOUR = 3_600_000;

/** Its owner has confirmed that it leaves the group alone. */
function paused(forMs = HOUR) {
  const cluster = running();
  const { epoch, voters } = cluster.lease();
  cluster.handle({ type: 'pause', group: 'db', forMs, reason: 'new switch' });
  const leases = [{ group: 'db', epoch, voters: voters.version, rest: { forMs, isKept: true } }];
  cluster.report('alice', { abilities: [EXTENDS_PAUSED_LEASES], leases });
  return cluster;
}

test('without the coordinator it keeps running, whatever happens to its voters', () => {
  const cluster = paused();
  equal(statusOf(cluster.state, cluster.now).groups.db?.outage?.survives, true);
  for (const down of [[], ['bob']]) {
    const { how, after } = db(simulate(cluster, { coordinatorDown: true, down }));
    deepEqual([how, after?.owner], ['stays', 'alice']);
  }
});

test('whose owner dies is taken over when the pause has ended', () => {
  const { after, interruptedMs } = db(simulate(paused(30_000), { down: ['alice'] }));
  equal(after?.owner, 'bob');
  equal((interruptedMs ?? 0) > 30_000, true);
});

test('whose isolated owner has missed the end of the pause is not waited for beyond the horizon', () => {
  const cluster = paused();
  cluster.wait(TAKEOVER_MS + 1, ['bob', 'carol']);
  cluster.handle({ type: 'resume', group: 'db' });
  const { how, after } = db(simulate(cluster, {}));
  equal(how, 'down');
  match(after?.reason ?? '', /its lease expires at .*`holdfast confirm-dead alice`/);
});
