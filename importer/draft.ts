/** What a translator makes of an old configuration. `output/` writes it as document, policy and report. */
import type * as z from 'zod';
import type { groupSchema, resourceSchema } from '../schemas/document/config.ts';
import type { Place } from './source.ts';

/** From best to worst. */
export const VERDICTS = ['not needed', 'over', 'differently', 'not possible'] as const;
export type Verdict = (typeof VERDICTS)[number];
/** A verdict with its explanation, as in `Finding`. */
export type Judgement = readonly [verdict: Verdict, what: string];

/**
 * What became of a statement, or of a part of one. A finding counts for its first line, and for each further line that no narrower finding covers.
 * A line with several findings has the worst of their verdicts.
 */
export interface Finding {
  /** Left out: it is about something that the files do not say, such as a default. */
  readonly at?: Place | undefined;
  /** The statement in a few words: `primitive web`, `cidr_netmask=24`. */
  readonly old: string;
  readonly verdict: Verdict;
  /** Over: as what. Differently: how. Not needed: why. Not possible: what to do. */
  readonly what: string;
  /** The group that carries it. If that group is left out, the report says so here too. */
  readonly group?: string | undefined;
}

/** `over`, or `differently` if any of the differences applies. */
export function overUnless(what: string, differences: readonly (string | false)[]): Judgement {
  const found = differences.filter((text) => text !== false);
  return [found.length === 0 ? 'over' : 'differently', [what, ...found].join('; ')];
}

export type WrittenResource = z.input<typeof resourceSchema>;
export type WrittenRules = Omit<z.input<typeof groupSchema>, 'resources'>;
export type WrittenNeed = NonNullable<WrittenRules['needs']>[number];

/** The `failback` of a group that the old cluster moved back at once. */
export const FAILBACK = '1m';

export interface DraftResource {
  readonly written: WrittenResource;
  readonly comment?: string | undefined;
  /** Its names in the old cluster: of the primitive, and of a clone around it. */
  readonly old: readonly string[];
  readonly at: Place;
}

export interface DraftGroup {
  readonly name: string;
  readonly comment?: string | undefined;
  readonly rules: WrittenRules;
  /** Why a rule is there. */
  readonly comments?: { readonly [Key in keyof WrittenRules]?: string | undefined };
  readonly resources: readonly DraftResource[];
  readonly at: Place;
  /** Why it must not run as it is, for instance without its disk. The document has it as a comment, and so every group that needs it. */
  readonly leftOut?: string | undefined;
  /** What people had ordered in the old cluster. A document has no state: the report has the command. */
  readonly state?: 'stopped' | 'paused' | undefined;
}

export interface DraftNode {
  readonly name: string;
  /** Its name in the old cluster. */
  readonly old: string;
  readonly state?: 'standby' | 'maintenance';
}

/** A command that the document names and the policy holds. */
export interface DraftScript {
  readonly name: string;
  readonly command: string;
  /** Left out: every node. */
  readonly node?: string;
}

/** A unit or another file that a person installs. */
export interface DraftFile {
  /** Where it belongs on the nodes. */
  readonly path: string;
  readonly text: string;
  /** Left out: every node. */
  readonly node?: string;
}

/** Something that a person does on every node before `apply`. Those that follow from the document are added by `output/`. */
export interface Step {
  readonly why: string;
  readonly command?: string | undefined;
}

export interface Draft {
  /** Left out: the files do not name it. */
  readonly cluster?: string | undefined;
  readonly nodes: readonly DraftNode[];
  /** In the order in which the document shows them. */
  readonly groups: readonly DraftGroup[];
  readonly scripts: readonly DraftScript[];
  readonly files: readonly DraftFile[];
  readonly steps: readonly Step[];
  readonly findings: readonly Finding[];
}
