/** The shape of a catalogue entry. */
import type { Severity, Status } from '../../schemas/api/status.ts';
import { formatElapsed } from '../../schemas/duration.ts';
import type { EventKind } from '../../schemas/events.ts';
import { adviceOf, type Note, noteOf, type Style, type Subject, subjectOf, type Wording } from '../note.ts';

/** A line of `doctor` or `upgrade`. Both print the subject in front of the detail. */
export interface Diagnosis {
  readonly detail: string;
  readonly fix: string;
}

/** The part of an entry that is the same for all its findings. */
export interface Traits {
  /** Findings are listed by ascending rank, across all files of the catalogue. */
  readonly rank: number;
  readonly severity: Severity;
  /** The label `kind` of the metric `holdfast_status_notes`. Default: the code. */
  readonly kind?: 'halted' | 'unheard' | 'watchdog';
  /** The dashboard lists an `alarm` first and in red, and leaves a `transient` finding to its heading. */
  readonly page?: 'alarm' | 'transient';
  /** The check of `doctor`. Default: `groups`, `nodes` or `coordinator`, by scope. */
  readonly check?: 'history';
  /** The events that announce the finding, each with the time that it must last before a webhook alerts. */
  readonly alertAfterMs?: Partial<Record<EventKind, number>>;
}

/**
 * A clause in the first line of `status`. A string follows a count: `1 of 2 nodes lost (bob)`. A function gets all
 * subjects that have the finding, and returns the whole clause.
 */
export type Summary = string | ((subjects: readonly string[]) => string);

interface Entry<Target, Params> extends Traits {
  /** The parameters of each finding of this target. Groups with equal parameters share one message. */
  readonly find: (target: Target) => Params[] | Params | false | undefined;
  readonly text: (params: Params, subject: Subject) => Wording;
  readonly summary?: string | ((target: Target, params: Params) => Summary | false);
  /** True if the summary or another finding already says it all, so that it gets no note of its own. */
  readonly redundant?: (target: Target, params: Params) => boolean;
  /** False: `doctor` omits the finding. Otherwise the parts that it words differently from `text`. */
  readonly doctor?: false | ((target: Target, params: Params) => Partial<Diagnosis> | false);
  /** Why the finding blocks a rolling upgrade. Default: it does not. */
  readonly blocksUpgrade?: (target: Target) => Diagnosis | false;
}

export type Scope = 'cluster' | 'node' | 'group';

/** @returns a function that defines entries for the targets of one scope. */
export function scoped<Target extends { readonly name: string }>(scope: Scope, targets: (status: Status) => Target[]) {
  return <Params extends object>(entry: Entry<Target, Params>) => ({
    traits: entry,
    /** The message for given parameters, where there is no status to evaluate. */
    note: (params: Params, name = '') => noteOf(entry.text(params, subjectOf([name])), name),
    evaluate: (status: Status) =>
      targets(status).flatMap((target) => {
        const found = entry.find(target) || [];
        return (Array.isArray(found) ? found : [found]).map((params) => occurrence(scope, entry, target, params));
      }),
  });
}

function occurrence<Target extends { readonly name: string }, Params extends object>(
  scope: Scope,
  { text, summary = () => false, redundant, doctor = () => ({}), blocksUpgrade }: Entry<Target, Params>,
  target: Target,
  params: Params,
): Occurrence {
  return {
    scope,
    subject: target.name,
    params,
    summary: typeof summary === 'string' ? summary : summary(target, params),
    redundant: redundant?.(target, params) ?? false,
    render(names = [target.name], style) {
      const subject = subjectOf(names, style);
      return noteOf(text(params, subject), subject.names);
    },
    diagnosis() {
      const overrides = doctor !== false && doctor(target, params);
      const note = noteOf(text(params, subjectOf([target.name])));
      return overrides && { detail: note.text, fix: adviceOf(note), ...overrides };
    },
    upgradeBlocker: () => blocksUpgrade?.(target) ?? false,
  };
}

/** An entry applied to one subject. Texts are rendered on demand. */
export interface Occurrence {
  readonly scope: Scope;
  /** The name of the group or node. Empty for the cluster. */
  readonly subject: string;
  readonly params: object;
  readonly summary: Summary | false;
  readonly redundant: boolean;
  /** @param names all groups that share the message. Default: the subject. */
  readonly render: (names?: readonly string[], style?: Style) => Note;
  readonly diagnosis: () => Diagnosis | false;
  readonly upgradeBlocker: () => Diagnosis | false;
}

/** The parameters of a pause or a maintenance window. */
export function windowOf({ until, reason }: { until: string; reason: string }, { at }: Status) {
  return { until, reason, remainingMs: Date.parse(until) - Date.parse(at) };
}

export const windowText = ({ until, reason, remainingMs }: ReturnType<typeof windowOf>): string =>
  `until ${until}, for another ${formatElapsed(remainingMs)} (${reason})`;

/** ` (db, web)` after a count in a summary. More than three names would hide the rest of the line. */
export const fewNames = (names: readonly string[]): string => (names.length <= 3 ? ` (${names.join(', ')})` : '');
