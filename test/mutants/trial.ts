/** Mutants tried two at a time, each in one of two copies of the tree. */
import type { Mutant } from './mutant.ts';
import { findMarkers, type Marker } from './source/markers.ts';
import { unsound, type Verdict, Workspace } from './workspace.ts';

/** Some tests measure time, and machines are small. */
const AT_ONCE = 2;

export interface Tried {
  readonly mutant: Mutant;
  /** The file that holds the mutant's marker. */
  readonly file: string | undefined;
  readonly verdict: Verdict;
  readonly ms: number;
}

/** The result of a file's tests without any mutant. */
export interface Baseline {
  readonly file: string;
  readonly problem: string | undefined;
  readonly ms: number;
}

/** Runs requests in order, with limited concurrency. */
export class Trial {
  readonly #all: readonly Workspace[];
  readonly #markers: readonly Marker[];
  readonly #free: Workspace[];
  readonly #waiting: ((workspace: Workspace) => void)[] = [];

  constructor() {
    const first = new Workspace();
    // copy the first copy, so that all workspaces are identical
    this.#all = [first, ...Array.from({ length: AT_ONCE - 1 }, () => new Workspace(first.directory))];
    this.#markers = findMarkers(first.directory);
    this.#free = [...this.#all];
  }

  /** A test that fails anyway would kill every mutant. */
  sound(file: string, tests: readonly string[]): Promise<Baseline> {
    return this.#inOne(async (workspace) => {
      const run = await workspace.run(file, tests);
      return { file, problem: unsound(run, tests), ms: run.ms };
    });
  }

  try(mutant: Mutant): Promise<Tried> {
    return this.#inOne(async (workspace) => {
      const { verdict, run } = await workspace.try(mutant, this.#markers);
      const file = this.#markers.find(({ name }) => name === mutant.name)?.source.file;
      return { mutant, file, verdict, ms: run?.ms ?? 0 };
    });
  }

  remove(): void {
    for (const workspace of this.#all) workspace.remove();
  }

  async #inOne<Out>(act: (workspace: Workspace) => Promise<Out>): Promise<Out> {
    const workspace = this.#free.pop() ?? (await new Promise<Workspace>((resolve) => this.#waiting.push(resolve)));
    try {
      return await act(workspace);
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free.push(workspace);
      else next(workspace);
    }
  }
}
