/**
 * The bounds of one model check: the number of nodes, the lease in ticks, and how often each fault may occur.
 * Everything else is unbounded: time, messages, takeovers, restarts that follow a crash.
 */
export const NODE_NAMES = ['alice', 'bob', 'carol', 'dave'] as const;

/** Faults, and planned events that are as rare; each has a budget. */
export const FAULTS = [
  /** SIGSTOP of an agent at any moment, SIGCONT at any later one. */
  'pause',
  /** The agent dies; its guard survives, and the next agent continues as the same incarnation. */
  'crash',
  /** The host loses power, and may come back as a new incarnation. */
  'power',
  /** The guard dies under a running agent: a new incarnation on a host whose resources still run. */
  'guard',
  /** The coordinator's object restarts and loses its volatile state. */
  'coordinator',
  /** The coordinator's wall clock jumps forward, further than any wait. */
  'clock-forward',
  /** The coordinator's wall clock jumps back. */
  'clock-back',
  /** The coordinator changes the voters of the running epoch. */
  'voters',
  /** A lease is released: a planned move, or a group that fails to run. */
  'release',
  /** A fence agent or an operator confirms that the owner is off. */
  'proof',
  /**
   * The coordinator's data is restored from an older snapshot. Every node reports eventually; a node with newer
   * knowledge reports at once.
   */
  'restore',
  /** A new coordinator replaces one that is presumed lost, but keeps running until all nodes have switched. */
  'replace',
  /** The coordinator replies to neither owner nor voters, which may abstain. A switch, not a budget. */
  'abstain',
  /** With `abstain`: `outage.abstainAfter` in ticks, and no budget. Without it voters abstain at any time, which includes every delay. */
  'delay',
  /** The owner gives up a grant that never reached it, when the coordinator asks. */
  'forfeit',
  /** A clock is off by a tick: the owner's lease ends that much sooner, or a wait ends that much later. */
  'drift',
  /** The coordinator orders a node to switch the lost owner off. */
  'fence',
  /** An order against any node, even a healthy one: `holdfast node fence`, or `onStopFailure: fence`. */
  'node-fence',
  /** A device may execute `off` at any later time. A switch, not a budget. */
  'slow-off',
  /** A host without a watchdog hangs, and keeps running the group. The group then has `fence: power`. */
  'hang',
  /** With `hang`: how many nodes have a watchdog, counted from the last. Not a budget. */
  'watchdog',
] as const;
export type Fault = (typeof FAULTS)[number];

export interface Bounds {
  readonly nodes: number;
  /** L in ticks: the maximum length of an owner's lease, and the minimum length of every wait (T_C, T_P). */
  readonly lease: number;
  /** How many epochs may be relevant at one time; old ones are forgotten and their slots reused. */
  readonly epochs: number;
  /** How many nodes are voters at the start (the owner and those after it); `on` always names all. */
  readonly voters: number;
  /**
   * As strict as the product, for replays:
   * - A grant is ignored unless the group can start at once.
   * - An owner that stops its group releases the lease.
   * - Voters change only in a confirmed epoch.
   * - A running machine is not confirmed dead.
   * - Stricter still, an ended incarnation is granted nothing. In the product that is merely rare, because its claim
   *   states how long it had waited.
   */
  readonly strict: boolean;
  readonly faults: Readonly<Record<Fault, number>>;
}

const NO_FAULTS: Bounds['faults'] = {
  pause: 0,
  crash: 0,
  power: 0,
  guard: 0,
  coordinator: 0,
  'clock-forward': 0,
  'clock-back': 0,
  voters: 0,
  release: 0,
  proof: 0,
  restore: 0,
  replace: 0,
  abstain: 0,
  delay: 0,
  forfeit: 0,
  drift: 0,
  fence: 0,
  'node-fence': 0,
  'slow-off': 0,
  hang: 0,
  watchdog: 0,
};

/**
 * @example boundsOf(3, { pause: 1, voters: 1 }, { voters: 2 })
 */
export function boundsOf(
  nodes: number,
  faults: Partial<Record<Fault, number>> = {},
  more: Partial<Omit<Bounds, 'nodes' | 'faults'>> = {},
): Bounds {
  return {
    nodes,
    lease: 2,
    epochs: nodes + 2,
    voters: nodes,
    strict: false,
    ...more,
    faults: { ...NO_FAULTS, ...faults },
  };
}

/** @returns one line that names the run, as `--nodes`, `--faults` … would. */
export function boundsText({ nodes, lease, epochs, voters, faults }: Bounds): string {
  const named = FAULTS.filter((fault) => faults[fault] > 0).map((fault) =>
    faults[fault] === 1 ? fault : `${fault}=${faults[fault]}`,
  );
  return `${nodes} nodes, ${voters} voters, L=${lease}, ${epochs} epochs at once, ${named.join('+') || 'no faults'}`;
}
