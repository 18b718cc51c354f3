/** A running resource changes its group: the old group neither stops nor restarts it, and the new one stops nothing. */
import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Probe } from '../../resources/index.ts';
import { declared, Track } from '../testing/track.ts';

const healthy: Probe = { state: 'running' };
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
  test('keeps running, as do later resources', () => {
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

  test('is stopped if no group takes it over', () => {
    const track = up('ip', 'web');
    leaving(track, 'ip');
    deepEqual(track.apply({ type: 'leave', keys: new Set() }), ['stop web']);
    track.stopped('web');
    deepEqual(idsOf(track), ['ip']);
  });

  test('is stopped if no group takes it over while its group stops, and that stop completes', () => {
    const track = up('ip', 'web');
    leaving(track, 'ip');
    deepEqual(track.want('down'), ['stop ip']);
    deepEqual(track.apply({ type: 'leave', keys: new Set() }), ['stop web']);
    deepEqual(track.stopped('ip'), []);
    deepEqual(track.stopped('web'), ['down']);
  });

  test('is left for its new group to start if it fails', () => {
    const track = up('ip', 'web');
    leaving(track, 'ip');
    track.apply({ type: 'changed', key: 'web', what: 'gone' });
    track.probed('web', { state: 'failed', severity: 'soft', reason: 'killed', ended: true });
    track.stopAll();
    deepEqual(idsOf(track), ['ip']);
  });

  test('survives a graceful stop of its old group, but not a forced stop', () => {
    const track = up('ip', 'web');
    track.apply({ type: 'leave', keys: WEB });
    deepEqual(track.want('down'), ['stop ip']);
    track.stopped('ip');
    equal(track.is('web'), 'running');
    deepEqual(track.want('down-now'), ['force web']);
  });

  test('completes the stop of its old group by being taken over', () => {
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

test('a resource that arrives from another group is probed, and causes no stop', () => {
  const track = up('ip', 'log');
  const resources = [declared('ip'), { ...declared('web'), inherited: true as const }, declared('log')];
  deepEqual(track.apply({ type: 'declare', resources }), ['probe web']);
  deepEqual(track.probed('web', healthy), ['resource.adopted web', 'probe web']);
  deepEqual(track.declare('ip', 'web', 'log'), []);
});

describe('a group whose starts are deferred', () => {
  const DISK: ReadonlySet<string> = new Set(['disk']);
  const resources = [declared('db')];
  const defer = (track: Track, leaving?: ReadonlySet<string>) =>
    track.apply({ type: 'declare', resources, startsDeferred: true, ...(leaving && { leaving }) });

  function assertWaits(track: Track): void {
    track.stopAll();
    if (track.is('db') === 'probing') track.probed('db', { state: 'stopped' });
    deepEqual([idsOf(track), track.is('db'), track.shown], [['db'], 'stopped', 'starting']);
    deepEqual(track.apply({ type: 'declare', resources }), ['start db']);
  }

  test('keeps running while its disk is handed over', () => {
    const track = up('disk', 'db');
    deepEqual(defer(track, DISK), []);
    deepEqual(track.apply({ type: 'passed', key: 'disk' }), []);
    equal(track.shown, 'running');
  });

  test('does not restart a resource that it stopped for a disk that cannot be handed over', () => {
    const track = up('disk', 'db');
    defer(track);
    assertWaits(track);
  });

  test('does not restart a resource whose disk was not taken over in time', () => {
    const track = up('disk', 'db');
    defer(track, DISK);
    track.apply({ type: 'leave', keys: new Set() });
    assertWaits(track);
  });

  test('does not restart a resource whose disk has failed meanwhile', () => {
    const track = up('disk', 'db');
    defer(track, DISK);
    track.apply({ type: 'changed', key: 'disk', what: 'gone' });
    track.probed('disk', { state: 'failed', severity: 'soft', reason: 'unmounted', ended: true });
    assertWaits(track);
  });

  test('starts nothing under a grant that was decided before the edit', () => {
    const track = new Track('disk', 'db');
    track.discover();
    defer(track);
    track.want('up');
    assertWaits(track);
  });
});
