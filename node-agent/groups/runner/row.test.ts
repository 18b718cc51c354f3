/** Adjacent independent resources, such as addresses, start and stop together. */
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

test('adjacent independent resources start together, after earlier resources', () => {
  const track = behind();
  deepEqual(track.want('up'), ['start disk']);
  deepEqual(track.started('disk'), ['start v1', 'start v2', 'start v3']);
  deepEqual(track.started('v3'), []);
  deepEqual(track.started('v1'), []);
  deepEqual(track.started('v2'), ['start web'], 'it waits for all of them');
});

test('adjacent independent resources stop together, after later resources', () => {
  const track = behind();
  track.want('up');
  track.start('disk', 'v1', 'v2', 'v3', 'web');
  deepEqual(track.want('down'), ['stop web']);
  deepEqual(track.stopped('web'), ['stop v3', 'stop v2', 'stop v1']);
  deepEqual(track.stopped('v2'), []);
  deepEqual(track.stopped('v1'), []);
  deepEqual(track.stopped('v3'), ['stop disk']);
});

test('an address that fails to start is restarted without its neighbours', () => {
  const track = behind();
  track.want('up');
  track.started('disk');
  track.started('v1');
  const acts = (effects: string[]) => effects.filter((what) => /^(start|stop|force|abort) /.test(what));
  deepEqual(acts(track.started('v2', soft)), ['stop v2']);
  track.started('v3');
  equal(track.shown, 'starting');
  track.stopped('v2');
  track.now += 5_000;
  deepEqual(acts(track.tick()), ['start v2']);
  deepEqual(track.started('v2').at(-1), 'start web');
});

test('addresses with a service between them do not start together', () => {
  const track = new Track(address('v1'), 'web', address('v2'));
  track.discover();
  deepEqual(track.want('up'), ['start v1']);
  deepEqual(track.started('v1'), ['start web']);
  deepEqual(track.started('web'), ['start v2']);
});

test('addresses after a promoted instance stop after the demote, and other later resources before it', () => {
  const track = new Track('disk', { id: 'promote', keepsAddresses: true }, address('v1'), 'web');
  track.discover();
  track.want('up');
  track.start('disk', 'promote', 'v1', 'web');
  deepEqual(track.want('down'), ['stop web']);
  deepEqual(track.stopped('web'), ['stop promote']);
  deepEqual(track.stopped('promote'), ['stop v1']);
  deepEqual(track.stopped('v1'), ['stop disk']);
});
