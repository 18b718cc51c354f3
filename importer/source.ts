/** Input files, line ranges in them, and the error that aborts an import. */

export interface Source {
  /** The path as given on the command line. */
  readonly name: string;
  /** Decoded, with `\n` at the end of each line. */
  readonly text: string;
  /** `--node NAME=FILE`: the machine that the file comes from. */
  readonly node?: string | undefined;
}

/** Whole lines of a file, counted from 1. */
export interface Span {
  readonly file: string;
  readonly line: number;
  readonly lastLine: number;
}

export interface Word {
  readonly text: string;
  readonly at: Span;
}

/** Command-line settings, and access to referenced files. */
export interface Given {
  readonly cluster?: string | undefined;
  /** In order of preference, which applies if the files define no order. */
  readonly nodes?: readonly string[] | undefined;
  /**
   * Reads a referenced file: an `include`, a mount unit or a DRBD resource. Searches next to the sources first, then on
   * this machine.
   * @param pattern a path whose last component may contain `*`.
   * @returns the files that exist.
   */
  readonly find: (pattern: string, from: Source) => readonly Source[];
}

/** The files cannot be imported at all. A problem with a single statement is a finding instead. */
export class ImportError extends Error {
  /** The suggested fix. */
  readonly next: string;

  constructor(reason: string, next: string, at?: Pick<Span, 'file' | 'line'>) {
    super(at === undefined ? reason : `${at.file}:${at.line}: ${reason}`);
    this.next = next;
  }
}
