/** The kinds of fault, by name. */

import { CONTROL } from './control.ts';
import { COORDINATOR_FAULTS, UNCOVERED_COORDINATOR_FAULTS } from './coordinator.ts';
import { DATABASE } from './databases.ts';
import { edits, VARIANTS } from './documents.ts';
import type { Kinds } from './faults.ts';
import { MEMBERS } from './members.ts';
import { DIRECTED_NETWORK, NETWORK } from './network.ts';
import { NODE, UNCOVERED_NODE_FAULTS } from './node.ts';
import { OPERATIONS } from './operations.ts';
import { REPLACEMENT } from './replacement.ts';
import { SLOT } from './slot.ts';

const COMMON: Kinds = {
  ...NETWORK,
  ...COORDINATOR_FAULTS,
  ...REPLACEMENT,
  ...NODE,
  ...MEMBERS,
  ...CONTROL,
  ...OPERATIONS,
  ...SLOT,
};
/** The faults that the protocol tolerates. */
export const COVERED: Kinds = { ...COMMON, ...VARIANTS };
/** The same where the document is edited at random. */
export const COVERED_WITH_EDITS: Kinds = { ...COMMON, edits };
/** The same with a replicated database. */
export const COVERED_WITH_DATABASE: Kinds = { ...COMMON, ...DATABASE };
/** Faults that the protocol does not always tolerate, and directed sequences. */
export const ON_REQUEST: Kinds = {
  ...UNCOVERED_COORDINATOR_FAULTS,
  ...UNCOVERED_NODE_FAULTS,
  ...DIRECTED_NETWORK,
};
export { Faults } from './faults.ts';
