/** Turns the configuration of another cluster manager into a document, policies and a report. */
import type { Draft } from './draft.ts';
import { importHeartbeat } from './heartbeat/index.ts';
import { importKeepalived } from './keepalived/index.ts';
import { checkStatements } from './limits.ts';
import { type Output, outputOf } from './output/index.ts';
import { importPacemaker } from './pacemaker/index.ts';
import { importReactor } from './reactor/index.ts';
import { type Kind, recognise } from './recognise.ts';
import type { Given, Source } from './source.ts';

export { type Cell, type Comparison, compare } from './compare/index.ts';
export { MAX_IMPORT_BYTES, MAX_IMPORT_FILES, MAX_IMPORT_LINES } from './limits.ts';
export { filesOf, jsonOf, type OutputFile, reportText, summaryText } from './output/index.ts';
export type { Kind } from './recognise.ts';
export { ImportError, type Source } from './source.ts';
export { decode } from './text.ts';

export interface Imported extends Output {
  readonly kind: Kind;
}

const TRANSLATORS: Readonly<Record<Kind, (sources: readonly Source[], given: Given) => Draft>> = {
  pacemaker: importPacemaker,
  keepalived: importKeepalived,
  heartbeat: importHeartbeat,
  'drbd-reactor': importReactor,
};

/**
 * @param forced skips the detection of the kind.
 * @throws {ImportError} if the files yield no document.
 */
export function importFiles(sources: readonly Source[], given: Given, forced?: Kind): Imported {
  checkStatements(sources);
  const kind = forced ?? recognise(sources);
  const consulted: Source[] = [];
  const find: Given['find'] = (pattern, from) => {
    const found = given.find(pattern, from);
    consulted.push(...found);
    return found;
  };
  const draft = TRANSLATORS[kind](sources, { ...given, find });
  return { kind, ...outputOf({ ...draft, cluster: given.cluster ?? draft.cluster }, sources, consulted) };
}
