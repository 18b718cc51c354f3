/** The table of `import --compare`. */

import type { Cell, Comparison } from '../../importer/index.ts';
import { count, someOf } from '../../schemas/phrases.ts';
import type { Io } from '../io.ts';
import { table } from '../text/format.ts';

const WIDTH = 120;

export function comparisonText(comparison: Comparison, io: Pick<Io, 'paint'>): string {
  const { scenarios, rows, differences, withoutPacemaker, notCompared } = comparison;
  const headings = scenarios.map((one) =>
    one === 'up' ? 'ALL UP' : one.replace(/^(\w+) (.*)/, '$2 $1').toUpperCase(),
  );
  const widthOf = (texts: readonly string[]) => 2 + texts.reduce((widest, text) => Math.max(widest, text.length), 0);
  const room = WIDTH - widthOf(['RESOURCE', ...rows.map(({ resource }) => resource)]);
  const parts: number[][] = [];
  let left = 0;
  for (const [column, heading] of headings.entries()) {
    const width = widthOf([heading, ...rows.map(({ cells }) => cellText(cells[column]))]);
    if (width > left) {
      parts.push([]);
      left = room;
    }
    parts.at(-1)?.push(column);
    left -= width;
  }
  const painted = (cell?: Cell) => (cell?.verdict === 'differs' ? io.paint('red', cellText(cell)) : cellText(cell));
  const tables = parts.map((columns) =>
    table(
      ['RESOURCE', ...columns.map((column) => headings[column] ?? '')],
      rows.map(({ resource, cells }) => [resource, ...columns.map((column) => painted(cells[column]))]),
    ),
  );
  const result =
    differences === 0
      ? 'The placements are the same.'
      : `${count(differences, 'placement')} of ${rows.length * scenarios.length} differ${differences === 1 ? 's' : ''}.`;
  const notes =
    withoutPacemaker === undefined
      ? [
          'Each cell is Holdfast / Pacemaker. -: nowhere. !: they differ. either: Pacemaker breaks a tie by node name.',
          ...(notCompared.length === 0 ? [] : [`Not in the document, so not compared: ${someOf(notCompared, ', ')}.`]),
          result,
        ]
      : ['These are Holdfast’s placements. -: nowhere.', `Pacemaker’s are missing: ${withoutPacemaker}.`];
  return [...tables, notes.join('\n')].join('\n\n');
}

function cellText(cell: Cell | undefined): string {
  const nodes = (some: readonly string[] = []) => some.join('+') || '-';
  if (cell?.pacemaker === undefined) return nodes(cell?.holdfast);
  const theirs = cell.verdict === 'either' ? 'either' : nodes(cell.pacemaker);
  return `${nodes(cell.holdfast)} / ${theirs}${cell.verdict === 'differs' ? ' !' : ''}`;
}
