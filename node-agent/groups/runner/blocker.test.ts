/** A link that is down: services run on during the grace period, then the group is released with no failure counted. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import type { Outcome, Probe } from '../../resources/index.ts';
import { type Described, Track } from '../testing/track.ts';

const AWAY = 'the link of eth0 is down';
const noLink: Outcome & Probe = { ok: false, state: 'failed', severity: 'soft', reason: AWAY };

function running(policy: Partial<Described> = {}): Track {
  const track = new Track({ id: 'vip', repairable: true, blockerGraceMs: 2_000, ...policy }, 'web');
  track.discover();
  track.want('up');
  track.start('vip', 'web');
  return track;
}

const changed = (track: Track, what: string) => track.apply({ type: 'changed', key: 'vip', what });

/** The link goes down, and restoring the address fails. */
function without(track: Track): string[] {
  deepEqual(changed(track, 'link of eth0 is down'), ['repair vip']);
  return track.repaired('vip', noLink, AWAY);
}

test('a link that returns within the grace period stops nothing, however often it flaps', () => {
  const track = running();
  for (let times = 0; times < 8; times++) {
    deepEqual(without(track), []);
    equal(track.shown, 'running');
    track.now += 1_500;
    deepEqual(changed(track, 'link of eth0 is up'), ['repair vip']);
    deepEqual(track.repaired('vip'), ['resource.repaired vip']);
    track.now += 10_000;
    track.tick();
    track.probed('vip', { state: 'running' });
  }
  equal(track.shown, 'running');
});

test('a link that stays down releases the group, reported as a blocker and not as a failure', () => {
  const track = running();
  without(track);
  equal(track.due(), track.now + 2_000);
  track.now += 2_000;
  deepEqual(track.tick(), ['probe vip']);
  deepEqual(track.probed('vip', noLink, AWAY), ['resource.failed vip', 'stop web']);
  track.stopAll();
  deepEqual(track.failure, { resource: 'vip', severity: 'soft', reason: AWAY, obstacle: true });
});

test('the group is released at once without a grace period, or if its start is blocked', () => {
  deepEqual(without(running({ blockerGraceMs: 0 })), ['resource.failed vip', 'stop web']);
  const track = new Track({ id: 'vip', blockerGraceMs: 2_000 }, 'web');
  track.discover();
  track.want('up');
  track.started('vip', noLink, AWAY);
  track.stopAll();
  equal(track.failure?.obstacle, true);
});

test('a resource that fails without a blocker is restarted in place', () => {
  const track = running();
  changed(track, 'address deleted');
  deepEqual(track.repaired('vip', noLink), ['resource.failed vip', 'resource.restarting vip', 'stop web']);
});

test('an event during a repair causes a probe', () => {
  const track = running();
  changed(track, 'address deleted');
  deepEqual(changed(track, 'link of eth0 is down'), []);
  deepEqual(track.repaired('vip'), ['resource.repaired vip', 'probe vip']);
});
