/** Drill results as text. Pure. */

import { drillVerdictText, withoutResult, wouldStop } from '../../messages/drill.ts';
import { outageWindowsText } from '../../messages/outage.ts';
import type { Drilled, Operation, RoundTrip } from '../../schemas/api/api.ts';
import { formatDuration } from '../../schemas/duration.ts';
import { count, firstNames } from '../../schemas/phrases.ts';
import type { Io } from '../io.ts';
import { oneLine, table, took } from './format.ts';

export function drillText(drilled: Drilled, { paint }: Pick<Io, 'paint'>): string {
  const { forMs, groups, windows } = drilled;
  const [stopped, unknown] = [wouldStop(drilled), withoutResult(drilled)];
  const of = (names: readonly string[]) => `${names.length} of ${count(Object.keys(groups).length, 'group')}`;
  const line = (names: readonly string[], text: string) =>
    names.length === 0 ? [] : [`${text}: ${firstNames(names)}`];
  const verdict = [
    ...line(stopped, `${paint('red', 'STOPS')}: ${of(stopped)} would have stopped`),
    ...line(unknown, `${paint('yellow', 'UNKNOWN')}: no result for ${of(unknown)}`),
  ];
  const rows = Object.entries(groups)
    .toSorted(([a], [b]) => rank(drilled, a) - rank(drilled, b))
    .map(([name, group]) => [name, group.node ?? '-', oneLine(drillVerdictText(group))]);
  return [
    `as if the coordinator had been away for ${formatDuration(forMs)} (nothing was touched)`,
    ...(verdict.length === 0
      ? [`${paint('green', 'OK')}: every group that should survive would have survived`]
      : verdict),
    '',
    table(['GROUP', 'ON', 'WITHOUT THE COORDINATOR IT'], rows),
    ...(windows === undefined ? [] : ['', ...outageWindowsText(windows)]),
  ].join('\n');
}

const rank = (drilled: Drilled, name: string): number =>
  wouldStop(drilled).includes(name) ? 0 : withoutResult(drilled).includes(name) ? 1 : 2;

/** The report of a group's drill that has ended. */
export function roundTripText(
  { id, group, state, progress }: Operation,
  { moves, along }: RoundTrip,
  { paint }: Pick<Io, 'paint'>,
): string {
  const verdict =
    state === 'succeeded' ? paint('green', 'OK') : paint(state === 'failed' ? 'red' : 'yellow', state.toUpperCase());
  const times = (list: RoundTrip['moves'][number]['stops']) =>
    list.map(({ resource, ms }) => `${resource} ${took(ms)}`).join(', ') || '-';
  const rows = moves.map(({ from, to, outageMs, stops, starts }) => [
    `${from} -> ${to}`,
    took(outageMs),
    times(stops),
    times(starts),
  ]);
  const notes = [
    ...(along.length === 0 || moves.length === 0 ? [] : [`interrupted with ${group}: ${firstNames(along)}`]),
    `filed: holdfast op show ${id}`,
  ];
  const measured = rows.length === 0 ? [] : [table(['MOVE', 'OUTAGE AT MOST', 'STOPPED IN', 'STARTED IN'], rows)];
  return [`${verdict}: ${oneLine(progress)}`, ...measured, notes.join('\n')].join('\n\n');
}
