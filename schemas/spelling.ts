/** Suggestions for mistyped words. */
import { someOf } from './phrases.ts';

/** Number of single-character edits (insert, delete, replace, swap of neighbours) between two words. */
function editDistance(a: string, b: string): number {
  const rows: number[][] = [];
  for (let i = 0; i <= a.length; i++) {
    const row: number[] = [];
    for (let j = 0; j <= b.length; j++) {
      const above = rows[i - 1];
      if (i === 0 || above === undefined) row.push(j);
      else if (j === 0) row.push(i);
      else {
        const replace = (above[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
        let best = Math.min((above[j] ?? 0) + 1, (row[j - 1] ?? 0) + 1, replace);
        const swapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
        if (swapped) best = Math.min(best, (rows[i - 2]?.[j - 2] ?? 0) + 1);
        row.push(best);
      }
    }
    rows.push(row);
  }
  return rows[a.length]?.[b.length] ?? 0;
}

/** @returns the candidate closest to a mistyped word, or undefined when none is close enough to be meant. */
export function nearest(word: string, candidates: Iterable<string>): string | undefined {
  let best: string | undefined;
  let bestDistance = Math.max(1, Math.floor(word.length / 2)) + 1;
  for (const candidate of candidates) {
    // the distance is at least this, so a huge word costs nothing
    if (Math.abs(word.length - candidate.length) >= bestDistance) continue;
    const distance = editDistance(word.toLowerCase(), candidate.toLowerCase());
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** How many names a message lists. */
const NAMES_OFFERED = 12;

/** The end of a message about an unknown name: `; did you mean db? there are: db, web`. */
export function namesOffered(word: string, names: readonly string[]): string {
  const meant = nearest(word, names);
  const shown = someOf(names, ', ', NAMES_OFFERED);
  return `; ${meant === undefined ? '' : `did you mean ${meant}? `}there are: ${shown || 'none'}`;
}
