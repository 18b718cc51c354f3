/** A message about a cluster, in parts, so that the terminal and the dashboard can each lay it out. */
import { because, someOf } from '../schemas/phrases.ts';

/** A command as data. The dashboard offers it as a button or a link. */
export type Action =
  | { readonly kind: 'why' | 'status'; readonly group: string }
  | { readonly kind: 'resume' | 'cleanup'; readonly group: string }
  | { readonly kind: 'ready'; readonly node: string };

export interface Fix {
  /** A command that can be run as it is. */
  readonly command?: string;
  readonly action?: Action;
  /** The node to run the command on. Default: any machine. */
  readonly on?: string;
  /** Shown instead of the command if no single command is enough. */
  readonly advice?: string;
}

/** Reads `TITLE: CAUSE; EFFECT` on one line. A `predicate` is a title that follows the name of its subject. */
export type Wording = ({ readonly title: string } | { readonly predicate: string }) & {
  readonly cause?: string | undefined;
  readonly effect?: string | undefined;
  readonly fix?: Fix;
};

export interface Note extends Fix {
  readonly title: string;
  /** Cause and effect. Empty if the title says everything. */
  readonly detail: string;
  /** Title and detail on one line. */
  readonly text: string;
}

export interface Style {
  readonly list: (names: readonly string[]) => string;
  /** Emphasises words that name a danger. */
  readonly stress: (words: string) => string;
}

export const TERMINAL: Style = { list: (names) => someOf(names, ', '), stress: (words) => words.toUpperCase() };

/** The grammatical subject of a message: a node, or one or more groups. */
export function subjectOf(all: readonly string[], { list, stress }: Style = TERMINAL) {
  const verb = (singular: string, plural: string) => (all.length > 1 ? plural : singular);
  // A command takes one `name`, so it is shown for the first group.
  return { name: all[0] ?? '', names: list(all), is: verb('is', 'are'), runs: verb('runs', 'run'), verb, stress };
}
export type Subject = ReturnType<typeof subjectOf>;

/** @param names the subject of a predicate. Omit it if the subject is shown separately. */
export function noteOf(wording: Wording, names = ''): Note {
  const { cause, effect, fix } = wording;
  const title = 'title' in wording ? wording.title : `${names} ${wording.predicate}`.trimStart();
  const detail = [cause, effect].filter((part) => part !== undefined).join('; ');
  return { title, detail, text: `${title}${because(cause)}${effect === undefined ? '' : `; ${effect}`}`, ...fix };
}

const COMMANDS = {
  why: 'why',
  status: 'status',
  resume: 'group resume',
  cleanup: 'group cleanup',
  ready: 'node ready',
};

/** The fix that consists of running one command on a group or node. */
export function run(kind: Action['kind'], name: string): Fix {
  const action: Action = kind === 'ready' ? { kind, node: name } : { kind, group: name };
  return { command: `holdfast ${COMMANDS[kind]} ${name}`, action };
}

/** The fix as text. Empty if there is none. */
export function adviceOf({ advice, command = '', on }: Fix): string {
  return advice ?? (on === undefined ? command : `${command}, on ${on}`);
}
