/** Imports a Pacemaker cluster from its CIB, from crmsh or from pcs. */
import type { Draft } from '../draft.ts';
import type { Given, Source } from '../source.ts';
import { readPacemaker } from './read/index.ts';
import { translate } from './translate/index.ts';

export { pacemakerKind } from './read/kind.ts';

export function importPacemaker(sources: readonly Source[], given: Given): Draft {
  return translate(readPacemaker(sources), given);
}
