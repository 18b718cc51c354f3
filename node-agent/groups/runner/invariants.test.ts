/** Steps of a runner that a bug could produce: each is refused, and no stop is. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_POLICY } from '../../../schemas/resources/index.ts';
import { checked } from './invariants.ts';
import { newRun, run } from './runner.ts';
import { set } from './state.ts';

const times = { startMs: 1_000, stopMs: 1_000, monitorMs: 1_000, monitorIntervalMs: 1_000 };
const idle = newRun('db', [{ key: 'ip', id: 'ip', times, policy: DEFAULT_POLICY, repairable: false }], 0);
const paused = set({ ...idle, want: 'up', leased: true, paused: true }, 'ip', { state: { is: 'probing' } });
const start = { kind: 'start', key: 'ip', timeoutMs: 1_000 };
const starting = (state) => set(state, 'ip', { state: { is: 'starting', sinceMs: 0 } });
const kinds = ({ effects }) => effects.map(({ kind, invariant }) => invariant ?? kind);

test('a start in a paused group is refused, and the state before is kept', () => {
  const outcome = checked(paused, { type: 'tick' }, { state: starting(paused), effects: [start] });
  deepEqual(kinds(outcome), ['unmanaged-is-untouched']);
  equal(outcome.state, paused);
});

test('after a refused result the group can still be stopped', () => {
  const probed = { type: 'probed', key: 'ip', probe: { state: 'stopped' } };
  const { state } = checked(paused, probed, { state: starting(paused), effects: [start] });
  const ordered = run(state, { type: 'want', want: 'down', epoch: 1 }, 0);
  deepEqual([...kinds(ordered), ...kinds(run(ordered.state, probed, 0))], ['probe', 'down']);
});

test('after a refused result the next tick probes again', () => {
  const probed = { type: 'probed', key: 'ip', probe: { state: 'stopped' } };
  const { state } = checked(paused, probed, { state: starting(paused), effects: [start] });
  deepEqual(kinds(run(state, { type: 'tick' }, 1_000)), ['probe']);
});

test('a stop proceeds without the illegal start in the same step', () => {
  const stop = { kind: 'stop', key: 'other', method: 'force', timeoutMs: 1_000 };
  const order = { type: 'want', want: 'down-now', epoch: 1 };
  const outcome = checked(paused, order, { state: starting({ ...paused, want: 'down-now' }), effects: [stop, start] });
  deepEqual([kinds(outcome), outcome.state.want], [['stop', 'starts-only-by-order'], 'down-now']);
  equal(outcome.state.resources[0].state.is, 'unknown');
});

test('a release of a group that is not down is reported, and left to the guard', () => {
  const outcome = checked(idle, { type: 'tick' }, { state: idle, effects: [{ kind: 'down', failure: undefined }] });
  deepEqual(kinds(outcome), ['down', 'down-is-verified']);
});
