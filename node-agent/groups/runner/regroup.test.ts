/** What changes its group on a node while it runs: its old group neither stops it nor starts it again, and its new group stops nothing for it. */
import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Probe } from '../../resources/index.ts';
import { declared, Track } from '../testing/track.ts';

const well: Probe = { state: 'running' };
const WEB: ReadonlySet<string> = new Set(['web']);

function up(...ids: string[]): Track {
  const track = new Track(...ids);
  track.discover();
  track.want('up');
  track.start(...ids);
  return track;
}

const leaving = (track: Track, ...ids: string[]) =>
  track.apply({ type: 'declare', resources: ids.map((id) => declared(id)), leaving: WEB });
const idsOf = (track: Track) => track.report().resources.map(({ id }) => id);

describe('a resource that leaves for another group of the node', () => {
  test('runs on, and so does what comes after it', () => {
    const track = up('ip', 'web', 'log');
    deepEqual(leaving(track, 'ip', 'log'), []);
    deepEqual(idsOf(track), ['ip', 'web', 'log']);
    deepEqual(track.apply({ type: 'passed', key: 'web' }), []);
    deepEqual(idsOf(track), ['ip', 'log']);
    equal(track.shown, 'running');
  });

  test('is not started again by a declaration that waited for a pause, once its group is removed', () => {
    const track = up('ip', 'web');
    track.apply({ type: 'pause', paused: true });
    track.apply({ type: 'declare', resources: ['web', 'ip', 'log'].map((id) => declared(id)) });
    track.apply({ type: 'leave', keys: WEB });
    track.apply({ type: 'undeclare' });
    track.apply({ type: 'passed', key: 'web' });
    track.apply({ type: 'pause', paused: false });
    deepEqual(idsOf(track), ['ip']);
  });

  test('is stopped when nobody takes it over', () => {
    const track = up('ip', 'web');
    leaving(track, 'ip');
    deepEqual(track.apply({ type: 'leave', keys: new Set() }), ['stop web']);
    track.stopped('web');
    deepEqual(idsOf(track), ['ip']);
  });

  test('is stopped when nobody takes it over while its group is being stopped, which comes to its end', () => {
    const track = up('ip', 'web');
    leaving(track, 'ip');
    deepEqual(track.want('down'), ['stop ip']);
    deepEqual(track.apply({ type: 'leave', keys: new Set() }), ['stop web']);
    deepEqual(track.stopped('ip'), []);
    deepEqual(track.stopped('web'), ['down']);
  });

  test('is not started again once it has failed: that is for its new group', () => {
    const track = up('ip', 'web');
    leaving(track, 'ip');
    track.apply({ type: 'changed', key: 'web', what: 'gone' });
    track.probed('web', { state: 'failed', severity: 'soft', reason: 'killed', ended: true });
    track.stopAll();
    deepEqual(idsOf(track), ['ip']);
  });

  test('outlasts an orderly stop of its old group, and no forced one', () => {
    const track = up('ip', 'web');
    track.apply({ type: 'leave', keys: WEB });
    deepEqual(track.want('down'), ['stop ip']);
    track.stopped('ip');
    equal(track.is('web'), 'running');
    deepEqual(track.want('down-now'), ['force web']);
  });

  test('ends the stop of its old group when it was taken over', () => {
    const track = up('web');
    track.apply({ type: 'leave', keys: WEB });
    deepEqual(track.want('down'), []);
    deepEqual(track.apply({ type: 'passed', key: 'web' }), ['down']);
  });
});

test('a resource that is yet to come from another group stays there when a newer document says so', () => {
  const track = up('ip', 'log');
  const resources = [declared('ip'), { ...declared('web'), inherited: true as const }, declared('log')];
  deepEqual(track.apply({ type: 'declare', resources }), ['probe web']);
  deepEqual(track.apply({ type: 'declare', resources: [declared('ip'), declared('log')], elsewhere: WEB }), []);
  deepEqual(idsOf(track), ['ip', 'log']);
});

test('a resource that another group has taken since its probe is probed again', () => {
  const track = up('ip');
  track.declare('ip', 'web');
  deepEqual(track.probed('web', { state: 'stopped' }), ['start web']);
  deepEqual(track.apply({ type: 'elsewhere', key: 'web' }), ['probe web']);
});

test('a resource that comes from another group is looked at, and nothing stops for it', () => {
  const track = up('ip', 'log');
  const resources = [declared('ip'), { ...declared('web'), inherited: true as const }, declared('log')];
  deepEqual(track.apply({ type: 'declare', resources }), ['probe web']);
  deepEqual(track.probed('web', well), ['resource.adopted web', 'probe web']);
  deepEqual(track.declare('ip', 'web', 'log'), []);
});
