/** Stop durations: of a planned stop (`stopMs`), and of the last stop under a lease (`stopsOf`). */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { Outcome } from '../../resources/index.ts';
import { Track } from '../testing/track.ts';
import { stopsOf } from './runner.ts';

const failed: Outcome = { ok: false, severity: 'soft', reason: 'no' };

function up(...ids: string[]): Track {
  const track = new Track(...ids);
  track.discover();
  track.want('up');
  track.start(...ids);
  return track;
}

const stopMs = (track: Track) => track.report().resources.map((resource) => resource.stopMs);
const stops = (track: Track, epoch = 1) => stopsOf(track.state, epoch).map(({ resource, ms }) => `${resource} ${ms}`);

test('a stop is measured until the resource is down, in the order in which they stop', () => {
  const track = up('a', 'b');
  deepEqual([stopMs(track), stops(track)], [[undefined, undefined], []]);
  track.want('down');
  track.now += 300;
  track.stopped('b');
  track.now += 20;
  track.stopped('a');
  deepEqual(
    [stopMs(track), stops(track)],
    [
      [20, 300],
      ['b 300', 'a 20'],
    ],
  );
  track.want('up', 2);
  track.start('a', 'b');
  deepEqual([stopMs(track), stops(track, 2)], [[20, 300], []], 'it is still known in the next epoch');
});

test('a stop that has to end by force is measured from its beginning', () => {
  const track = up('a');
  track.want('down');
  track.now += 15_000;
  deepEqual(track.stopped('a', failed), ['resource.stop-failed a', 'force a']);
  track.now += 500;
  track.stopped('a', { ok: true }, 'force');
  deepEqual([stopMs(track), stops(track)], [[15_500], ['a 15500']]);
});

test('the stop of a failed resource is measured, but not as a planned stop', () => {
  const track = up('a');
  track.want('down');
  track.now += 4_000;
  track.stopped('a');
  track.want('up', 2);
  track.started('a');
  track.apply({ type: 'changed', key: 'a', what: 'gone' });
  track.probed('a', { state: 'failed', severity: 'soft', reason: 'died' });
  track.now += 10;
  track.stopped('a');
  deepEqual([stopMs(track), stops(track, 2)], [[4_000], ['a 10']]);
});

test('a forced stop at the end of a lease does not count as a planned stop', () => {
  const track = up('a');
  track.want('down-now');
  track.now += 5;
  track.stopped('a', { ok: true }, 'force');
  deepEqual([stopMs(track), stops(track)], [[undefined], ['a 5']]);
});

test('a stop that aborts a probe still counts as a planned stop', () => {
  const track = up('a');
  track.apply({ type: 'changed', key: 'a', what: 'moved' });
  deepEqual(track.want('down'), ['abort a', 'stop a']);
  track.now += 70;
  track.stopped('a');
  deepEqual(stopMs(track), [70]);
});
