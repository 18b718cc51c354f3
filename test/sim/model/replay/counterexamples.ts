/** Replays the counterexamples of mutants against the code, which must refuse one of the steps. */
import type { Bounds } from '../bounds.ts';
import { Explorer } from '../explore.ts';
import { type GuardName, guardsWithout } from '../guards.ts';
import { Machine } from '../machine.ts';
import { stepText } from '../trace.ts';
import { type Choice, type Step, VERSIONS } from '../walk.ts';
import { Disagreement, Lockstep, moveName } from './lockstep.ts';

export interface ReplayResult {
  readonly steps: number;
  /** The step at which the code refuses or diverges from the mutant, and why. Undefined: it followed every step. */
  readonly refused: { readonly step: string; readonly why: string } | undefined;
}

/** A shortest counterexample without these guards. */
function find(bounds: Bounds, dropped: readonly GuardName[]): readonly Step[] {
  const { trace, violation } = new Explorer(bounds, guardsWithout(dropped)).run({ states: 3e6, seconds: 120 });
  if (violation === undefined) throw new Error(`no counterexample without ${dropped.join(', ')}`);
  return trace;
}

/** Compares texts, because a reduced search may fill in fields that a move does not use. */
const sameStep = (a: Step) => (b: Step) =>
  stepText(a) === stepText(b) && (!VERSIONS.has(a.move) || a.other === b.other);

/** Moves that only extend a lease happen at once, and are not steps of a reduced trace. */
const LENGTHENS: ReadonlySet<string> = new Set(['extends by answer', 'extends by promise', 'counts on an abstention']);

export function replayCounterexample(bounds: Bounds, dropped: readonly GuardName[]): ReplayResult {
  const trace = find(bounds, dropped);
  const { eager } = new Machine(bounds, guardsWithout(dropped));
  const both = new Lockstep(bounds, dropped);
  for (const node of both.code.nodes) node.bold = true;
  const shown = (step: Step, why: string): ReplayResult => ({
    steps: trace.length,
    refused: { step: stepText(step), why },
  });
  const refuses = (choice: Choice): string | undefined => {
    try {
      return both.take(choice);
    } catch (error) {
      if (!(error instanceof Disagreement)) throw error;
      return error.message.split('\n')[0] ?? '';
    }
  };
  let behind: ReplayResult | undefined;
  for (const step of trace) {
    for (let delivered = eager; delivered;) {
      delivered = false;
      for (const choice of both.walk.choices().filter((each) => LENGTHENS.has(moveName(each.step)))) {
        const why = refuses(choice);
        if (why === undefined) delivered = true;
        else behind = shown(choice.step, why);
        if (delivered) break;
      }
    }
    const choice = both.walk.choices().find((offered) => sameStep(step)(offered.step));
    if (choice === undefined && behind !== undefined) return behind;
    if (choice === undefined) throw new Error(`the model itself does not offer “${stepText(step)}” again`);
    const why = refuses(choice);
    if (why !== undefined) return shown(step, why);
  }
  return { steps: trace.length, refused: undefined };
}
