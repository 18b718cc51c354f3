import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Outcome } from '../../resources/index.ts';
import { Track } from '../testing/track.ts';

const soft: Outcome = { ok: false, severity: 'soft', reason: 'no' };
type Resources = ConstructorParameters<typeof Track>;

function up(...resources: Resources): Track {
  const track = new Track(...resources);
  track.discover();
  track.want('up');
  track.start(...track.state.resources.map(({ key }) => key));
  equal(track.shown, 'running');
  return track;
}

const doneOf = (track: Track) => track.report().restarts;

describe('an ordered restart', () => {
  test('stops everything in reverse, starts it again in order, and is done when the group is up', () => {
    const track = up('a', 'b');
    deepEqual(track.restart(), ['stop b']);
    deepEqual(track.stopped('b'), ['stop a']);
    equal(track.shown, 'starting');
    deepEqual(track.stopped('a'), ['start a']);
    deepEqual(track.started('a'), ['start b']);
    equal(doneOf(track), undefined);
    deepEqual(track.started('b'), []);
    equal(doneOf(track), 1);
  });

  test('ignores a repeated order, and obeys a new one', () => {
    const track = up('a');
    track.restart();
    deepEqual(track.restart(), []);
    track.stopped('a');
    track.started('a');
    deepEqual(track.restart(), []);
    deepEqual(track.restart(2), ['stop a']);
    equal(doneOf(track), undefined);
  });

  test('of one resource also restarts its possible dependents, and no others', () => {
    const track = up('disk', 'db', { id: 'ip', dependence: 'independent' }, 'web');
    deepEqual(track.restart(1, 'db'), ['stop web']);
    deepEqual(track.stopped('web'), ['stop db']);
    deepEqual(track.stopped('db'), ['start db']);
    deepEqual([track.is('disk'), track.is('ip')], ['running', 'running']);
    deepEqual(track.started('db'), ['start web']);
    track.started('web');
    equal(doneOf(track), 1);
  });

  test('of a resource without dependents restarts only that resource', () => {
    const track = up({ id: 'ip', dependence: 'independent' }, 'web');
    deepEqual(track.restart(1, 'ip'), ['stop ip']);
    deepEqual(track.stopped('ip'), ['start ip']);
    equal(track.is('web'), 'running');
  });

  test('of a resource that a newer document has removed is done at once', () => {
    const track = up('a');
    deepEqual(track.restart(1, 'gone'), []);
    equal(doneOf(track), 1);
  });

  test('waits for a monitor that is under way, and is not done meanwhile', () => {
    const track = up('a');
    track.now += 10_000;
    deepEqual(track.tick(), ['probe a']);
    deepEqual(track.restart(), []);
    deepEqual([track.shown, doneOf(track)], ['running', undefined]);
    deepEqual(track.probed('a', { state: 'running' }), ['stop a']);
  });

  test('counts no failure, but a failed start follows the usual policy', () => {
    const track = up({ id: 'a', failureCount: 2 });
    track.restart();
    track.stopped('a');
    deepEqual(track.state.resources[0]?.failuresMs, []);
    deepEqual(track.started('a', soft), ['resource.failed a', 'resource.restarting a', 'stop a']);
    track.stopped('a');
    track.now += 10_000;
    deepEqual(track.tick(), ['start a']);
    deepEqual(track.started('a', soft), ['resource.failed a', 'stop a']);
    deepEqual(track.stopped('a'), ['down: a soft start: no (failed 2 times within 10m)']);
  });

  test('skips the backoff of a failed resource', () => {
    const track = up('a', { id: 'log', critical: false });
    track.apply({ type: 'changed', key: 'log', what: 'gone' });
    track.probed('log', { state: 'stopped' });
    track.stopped('log');
    equal(track.is('log'), 'waiting');
    deepEqual(track.restart(1, 'log'), ['start log']);
  });

  test('skips a non-critical resource that cannot be stopped', () => {
    const track = up('a', { id: 'log', critical: false });
    track.apply({ type: 'changed', key: 'log', what: 'gone' });
    track.probed('log', { state: 'stopped' });
    track.stopped('log', soft);
    track.stopped('log', soft, 'force');
    equal(track.is('log'), 'stuck');
    deepEqual(track.restart(), ['stop a']);
    deepEqual(track.stopped('a'), ['start a']);
  });

  test('forces a stop that fails', () => {
    const track = up('a');
    track.restart();
    deepEqual(track.stopped('a', soft).at(-1), 'force a');
    deepEqual(track.stopped('a', { ok: true }, 'force'), ['start a']);
  });

  test('yields to a stop of the group', () => {
    const track = up('a', 'b');
    track.restart();
    track.stopped('b');
    track.want('down');
    deepEqual(track.stopped('a'), ['down']);
  });

  test('continues after a pause', () => {
    const track = up('a', 'b');
    track.restart();
    track.pause();
    deepEqual(track.stopped('b'), []);
    deepEqual([track.is('a'), doneOf(track)], ['running', undefined]);
    deepEqual(track.pause(false), ['probe b']);
    deepEqual(track.probed('b', { state: 'stopped' }), ['stop a']);
    deepEqual(track.stopped('a'), ['start a']);
    track.start('a', 'b');
    equal(doneOf(track), 1);
  });

  test('ends with its lease', () => {
    const track = up('a');
    track.restart();
    track.want('down');
    track.stopped('a');
    track.want('up', 2);
    track.started('a');
    equal(doneOf(track), undefined);
  });
});
