/** The input of the checks: the parts of a document as written, with malformed parts undefined. */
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

/** The well-formed parts of a document. */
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
  /** Undefined: every node. */
  readonly on: readonly (string | undefined)[] | undefined;
  readonly resources: readonly (WrittenResource | undefined)[];
  readonly needs: readonly (WrittenNeed | undefined)[];
  /** A malformed rule is undefined. */
  readonly rules: WrittenRules;
}

type ReportAt = (path: Path, detail: string, suggestion?: string) => undefined;
/** Reports an error at the value or at the key of a path. */
export type Report = Readonly<Record<'atValue' | 'atKey', ReportAt>>;
