/** Addresses and whatever else needs nothing of its neighbours: they start and stop together. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { soft } from '../testing/failing.ts';
import { Track } from '../testing/track.ts';

const address = (id: string) => ({ id, dependence: 'independent' }) as const;
const behind = () => {
  const track = new Track('disk', address('v1'), address('v2'), address('v3'), 'web');
  track.discover();
  return track;
};

test('neighbours that need nothing of each other start together, after what stands before them', () => {
  const track = behind();
  deepEqual(track.want('up'), ['start disk']);
  deepEqual(track.started('disk'), ['start v1', 'start v2', 'start v3']);
  deepEqual(track.started('v3'), []);
  deepEqual(track.started('v1'), []);
  deepEqual(track.started('v2'), ['start web'], 'it waits for all of them');
});

test('they stop together, after what stands behind them', () => {
  const track = behind();
  track.want('up');
  track.start('disk', 'v1', 'v2', 'v3', 'web');
  deepEqual(track.want('down'), ['stop web']);
  deepEqual(track.stopped('web'), ['stop v3', 'stop v2', 'stop v1']);
  deepEqual(track.stopped('v2'), []);
  deepEqual(track.stopped('v1'), []);
  deepEqual(track.stopped('v3'), ['stop disk']);
});

test('one that cannot start leaves its neighbours alone, and is named', () => {
  const track = behind();
  track.want('up');
  track.started('disk');
  track.started('v1');
  const acts = (said: string[]) => said.filter((what) => /^(start|stop|force|abort) /.test(what));
  deepEqual(acts(track.started('v2', soft)), ['stop v2']);
  track.started('v3');
  equal(track.shown, 'starting');
  track.stopped('v2');
  track.now += 5_000;
  deepEqual(acts(track.tick()), ['start v2']);
  deepEqual(track.started('v2').at(-1), 'start web');
});

test('an address behind a service is no neighbour of one before it', () => {
  const track = new Track(address('v1'), 'web', address('v2'));
  track.discover();
  deepEqual(track.want('up'), ['start v1']);
  deepEqual(track.started('v1'), ['start web']);
  deepEqual(track.started('web'), ['start v2']);
});

test('addresses behind a promoted instance stop after its demote, and what else stands behind it before', () => {
  const track = new Track('disk', { id: 'promote', keepsAddresses: true }, address('v1'), 'web');
  track.discover();
  track.want('up');
  track.start('disk', 'promote', 'v1', 'web');
  deepEqual(track.want('down'), ['stop web']);
  deepEqual(track.stopped('web'), ['stop promote']);
  deepEqual(track.stopped('promote'), ['stop v1']);
  deepEqual(track.stopped('v1'), ['stop disk']);
});
