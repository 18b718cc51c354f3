/** A document in parts, each of them as it was written or, where it is not well formed, left out: what the checks work on. */
import type * as z from 'zod';
import type { documentSchema, groupSchema, resourceSchema } from './config.ts';
import type { Path } from './source.ts';

export type WrittenResource = z.output<typeof resourceSchema>;
export type WrittenLease = z.output<typeof documentSchema>['lease'];
export type WrittenOutage = z.output<typeof documentSchema>['outage'];
type WrittenGroup = z.output<typeof groupSchema>;
type WrittenNeed = NonNullable<WrittenGroup['needs']>[number];

/** The keys of a group other than its lists. */
export type WrittenRules = Omit<WrittenGroup, 'on' | 'resources' | 'needs'>;

/** A document, or as much of it as is well formed; undefined stands for a part that is not. */
export interface Parts {
  readonly cluster: string | undefined;
  readonly nodes: readonly (string | undefined)[] | undefined;
  readonly labels: Readonly<Record<string, readonly (string | undefined)[]>>;
  readonly lease: WrittenLease;
  readonly outage: WrittenOutage;
  readonly groups: readonly PartsOfGroup[];
}
export interface PartsOfGroup {
  readonly name: string;
  /** Left out: every node. */
  readonly on: readonly (string | undefined)[] | undefined;
  readonly resources: readonly (WrittenResource | undefined)[];
  readonly needs: readonly (WrittenNeed | undefined)[];
  /** A part that is not well formed is left out. */
  readonly rules: WrittenRules;
}

type Say = (path: Path, detail: string, suggestion?: string) => undefined;
/** Reports a problem, at the value that stands under the path or at its key. */
export type Report = Readonly<Record<'atValue' | 'atKey', Say>>;
