/** A translator's result. `output/` renders it as document, policies and report. */

import type * as z from 'zod';
import type { WrittenPowerDevice } from '../node-agent/policy/index.ts';
import type { groupSchema, resourceSchema } from '../schemas/document/config.ts';
import type { Span } from './source.ts';

/** From best to worst. */
export const VERDICTS = ['not needed', 'over', 'differently', 'not possible'] as const;
export type Verdict = (typeof VERDICTS)[number];
/** A verdict with its explanation, as in `Finding`. */
export type Judgement = readonly [verdict: Verdict, what: string];
export type PlacementJudgement = readonly [...Judgement, affects?: Finding['affects']];

/**
 * The verdict on a statement or on a part of one. A finding applies to its first line, and to each further line that no
 * narrower finding covers. A line with several findings gets the worst verdict.
 */
export interface Finding {
  /** Absent if the finding belongs to no line, for example because it is about a default. */
  readonly at?: Span | undefined;
  /** The statement in a few words: `primitive web`, `cidr_netmask=24`. */
  readonly old: string;
  readonly verdict: Verdict;
  /** The new form (`over`), the difference (`differently`), the reason (`not needed`) or the fix (`not possible`). */
  readonly what: string;
  /** The group that the statement went into. If that group is left out, the finding becomes `not possible`. */
  readonly group?: string | undefined;
  /** The difference can change where a resource runs after a cold start, or after one node fails or returns. */
  readonly affects?: 'placement';
  /** The statement is `not possible` only because its group is left out. Another finding has the reason. */
  readonly secondary?: true;
}

export function findingOf(
  statement: Pick<Finding, 'at' | 'old' | 'group'>,
  [verdict, what, affects]: PlacementJudgement,
): Finding {
  return { ...statement, verdict, what, ...(affects && { affects }) };
}

export const placedDifferently = (what: string): PlacementJudgement => ['differently', what, 'placement'];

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

/** What each node of a group needs for a resource, after the old cluster manager has stopped managing it. */
export interface Setup {
  readonly why: string;
  readonly commands: readonly string[];
}

export interface DraftResource {
  readonly written: WrittenResource;
  readonly comment?: string | undefined;
  readonly setup?: Setup | undefined;
  /** The ids in the old cluster: of the primitive, and of its clone if it has one. */
  readonly old: readonly string[];
  readonly at: Span;
}

export interface DraftGroup {
  readonly name: string;
  readonly comment?: string | undefined;
  readonly rules: WrittenRules;
  /** The reason for each rule. A comment is written only if its rule is set. */
  readonly comments?: { readonly [Key in keyof WrittenRules]?: string | undefined };
  readonly resources: readonly DraftResource[];
  readonly at: Span;
  /** Why the group must not run, for example a missing disk. The group and its dependents are commented out. */
  readonly leftOut?: string | undefined;
  /** The administrative state in the old cluster. A document has no state, so the report lists a command. */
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
  /** Absent: every node. */
  readonly node?: string;
}

/** A unit or another file that the administrator installs. */
export interface DraftFile {
  /** The installation path on the nodes. */
  readonly path: string;
  readonly text: string;
  /** Absent: every node. */
  readonly node?: string;
}

export interface DraftSecret {
  /** The fence agent's parameter. */
  readonly key: string;
  readonly file: string;
  /** Undefined if the input masks it. Only its file may contain it. */
  readonly value: string | undefined;
}

export interface DraftDevice {
  readonly name: string;
  readonly written: WrittenPowerDevice;
  readonly secrets: readonly DraftSecret[];
}

/** How one node switches another off. All devices must succeed. */
export interface DraftPower {
  readonly executor: string;
  readonly target: string;
  readonly devices: readonly DraftDevice[];
}

/** A manual step on every node before `apply`. `output/` adds the steps that follow from the document. */
export interface Step {
  readonly why: string;
  readonly command?: string | undefined;
}

export interface Draft {
  /** Absent if the files do not name the cluster. */
  readonly cluster?: string | undefined;
  readonly nodes: readonly DraftNode[];
  /** In the order in which the document shows them. */
  readonly groups: readonly DraftGroup[];
  readonly scripts: readonly DraftScript[];
  readonly files: readonly DraftFile[];
  readonly power?: readonly DraftPower[];
  readonly steps: readonly Step[];
  readonly findings: readonly Finding[];
}
