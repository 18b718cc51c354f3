/** Fixtures for failure handling: three resources, of which the middle one fails. */
import { equal } from 'node:assert/strict';
import type { Outcome, Probe } from '../../resources/index.ts';
import { type Described, Track } from './track.ts';

export const soft: Outcome = { ok: false, severity: 'soft', reason: 'no' };
export const bad = { state: 'failed', severity: 'soft', reason: 'slow' } as const satisfies Probe;
export const healthy: Probe = { state: 'running' };
export const gone: Probe = { state: 'stopped' };
export const ended: Probe = { state: 'failed', severity: 'soft', reason: 'killed', ended: true };

/** A running group with `web`, the resource under test, between two others. */
export function up(policy: Partial<Described>): Track {
  const track = new Track('ip', { id: 'web', ...policy }, 'log');
  track.discover();
  track.want('up');
  track.start('ip', 'web', 'log');
  equal(track.shown, 'running');
  return track;
}

/** Runs the next monitors: `web` returns this result, and the others are healthy. */
export function monitored(track: Track, probe: Probe): string[] {
  track.now += 10_000;
  track.tick();
  track.probed('ip', healthy);
  track.probed('log', healthy);
  return track.probed('web', probe);
}

export const shownOf = (track: Track, id = 'web') => track.report().resources.find((resource) => resource.id === id);
