import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { bad, ended, gone, healthy, monitored, up } from '../testing/failing.ts';
import { Track } from '../testing/track.ts';
import { readinessOf } from './readiness.ts';

test('a group is ready only after its last start, optional resources included', () => {
  const track = new Track('ip', { id: 'web', critical: false });
  track.discover();
  track.want('up');
  track.start('ip');
  equal(readinessOf(track.state), 'not-started');
  track.start('web');
  equal(readinessOf(track.state), 'running');
});

test('readiness ends in the step that orders the first stop or repair', () => {
  const [stopped, restarted, failed, repaired] = [up({}), up({}), up({}), up({ repairable: true })];
  deepEqual([stopped.want('down'), readinessOf(stopped.state)], [['stop log'], 'stopping']);
  deepEqual([restarted.restart(), readinessOf(restarted.state)], [['stop log'], 'not-started']);
  deepEqual([monitored(failed, ended).at(-1), readinessOf(failed.state)], ['stop log', 'not-started']);
  deepEqual([monitored(repaired, gone).at(-1), readinessOf(repaired.state)], ['repair web', 'not-started']);
});

test('a tolerated failure leaves the group ready', () => {
  for (const [policy, expected] of [
    [{ critical: false }, 'degraded'],
    [{ onFail: 'ignore' }, 'degraded'],
    [{ fall: 3 }, 'running'],
    [{ onFail: 'hold' }, 'not-started'],
  ] as const) {
    const track = up(policy);
    monitored(track, bad);
    equal(readinessOf(track.state), expected, JSON.stringify(policy));
  }
});

test('a paused group is ready while its resources are healthy', () => {
  const track = up({});
  track.pause();
  equal(readinessOf(track.state), 'running');
  monitored(track, gone);
  equal(readinessOf(track.state), 'not-started');
  monitored(track, healthy);
  equal(readinessOf(track.state), 'running');
});

test('the readiness of an adopted group is unknown until it is probed', () => {
  const track = new Track('ip');
  track.apply({ type: 'want', want: 'up', epoch: 1, paused: true });
  equal(readinessOf(track.state), 'probing');
  track.probed('ip', healthy);
  equal(readinessOf(track.state), 'running');
});
