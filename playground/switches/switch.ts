/** The messages between the page and the playground. */

/** True: on, or plugged in. */
export interface Switch {
  readonly name: string;
  readonly power: boolean;
  /** The coordinator has none of its own. */
  readonly cable?: boolean;
}

export interface Switched {
  readonly name: string;
  readonly what: 'power' | 'cable';
  readonly on: boolean;
}
