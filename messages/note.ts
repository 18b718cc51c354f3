/** One thing to say about a cluster, as data: a command line prints it, a browser makes a button of its command. */
export interface Note {
  /** What kind of thing it is. Of a reason of placement: its `rule`. */
  readonly kind: string;
  /** The group or node that it is about; left out: the cluster as a whole. */
  readonly subject?: string | undefined;
  readonly text: string;
  /** What to type about it, as it stands. */
  readonly command?: string | undefined;
  /** The node to type it on; left out: anywhere. */
  readonly on?: string | undefined;
  /** What to do where no single command is enough: said instead of the command. */
  readonly advice?: string | undefined;
}

/** @returns what to do about it, in words. */
export function adviceOf({ advice, command = '', on }: Note): string {
  return advice ?? (on === undefined ? command : `${command}, on ${on}`);
}
