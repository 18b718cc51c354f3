/** The files that an import reads, and places in them. */

export interface Source {
  /** As the person named it. */
  readonly name: string;
  /** Decoded, with `\n` at the end of each line. */
  readonly text: string;
  /** `--node NAME=FILE`: the machine that the file comes from. */
  readonly node?: string | undefined;
}

/** Whole lines of a file, counted from 1. */
export interface Place {
  readonly file: string;
  readonly line: number;
  readonly lastLine: number;
}

export interface Word {
  readonly text: string;
  readonly at: Place;
}

/** What the person says where the files are silent. */
export interface Given {
  readonly cluster?: string | undefined;
  /** Best first, where the files have no order. */
  readonly nodes?: readonly string[] | undefined;
  /**
   * Reads a file that a source refers to: an `include`, a mount unit, a DRBD resource. It looks beside the sources, then on this machine.
   * @param pattern a path, which may have `*` in its last part.
   * @returns the files that exist.
   */
  readonly find: (pattern: string, from: Source) => readonly Source[];
}

/** The files cannot be imported at all. What is wrong with a single statement is a finding instead. */
export class ImportError extends Error {
  /** What the person can do. */
  readonly next: string;

  constructor(reason: string, next: string, at?: Pick<Place, 'file' | 'line'>) {
    super(at === undefined ? reason : `${at.file}:${at.line}: ${reason}`);
    this.next = next;
  }
}
