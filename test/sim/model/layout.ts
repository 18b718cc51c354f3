/**
 * A state of the model as an array of bytes, and the offset of each variable.
 *
 * Deadlines and waits are countdowns in ticks of true time. A message in flight is the age of its request (the youngest
 * copy represents all, see docs/internals/model.md). Sets of nodes are bit masks. Epochs are ranks among the epochs that are
 * still relevant.
 */
import { type Bounds, FAULTS } from './bounds.ts';

/** No message in flight; no wait on record. */
export const NONE = 255;

export const AGENT = { running: 0, paused: 1, dead: 2, off: 3 } as const;
export const GROUP = { down: 0, starting: 1, up: 2 } as const;
/** What freed the lease for the grant of an epoch. */
export const CAUSE = { wait: 0, release: 1, proof: 2 } as const;

/** The state of a node's abstention (A1 to A5), by how the owner treats its number. */
export const ABSTENTION = {
  none: 0,
  /** Above every number that the owner has revoked: the owner may rely on it. */
  stands: 1,
  /** Revoked, with the notification in flight. */
  takenBack: 2,
  /** Only with mutants: cleared, but an old reply that reports it is still in flight. */
  wiped: 3,
  /** Only with mutants: valid, but a message that clears it is in flight. */
  undermined: 4,
} as const;

/** The fields of a fencing order, as offsets into its slot. */
export const ORDER = {
  /** Sets of one node; 0: the slot is unused. */
  target: 0,
  executor: 1,
  evenIfAlive: 2,
  /** At the coordinator: the order is open; and the remaining T_C since its end. */
  open: 3,
  hold: 4,
  /** The incarnations that the order covers have ended, so any that runs is not covered. */
  uncovered: 5,
  /** At the executor: the remaining validity of the newest reply with the order, and the progress (RUN). */
  valid: 6,
  run: 7,
  /** In flight: `off` to the device, and a successful result to the coordinator. */
  command: 8,
  result: 9,
  /** Only for the properties: the rest of L since the coordinator learned that the target is alive, or NONE. */
  grace: 10,
  /** Only for the properties: the target was granted the lease after the order. */
  granted: 11,
} as const;
export const ORDER_SIZE = Object.keys(ORDER).length;
export const RUN = { idle: 0, readOn: 1, sentOff: 2, done: 3 } as const;

export class Layout {
  #next = 0;
  readonly nodes: number;
  readonly epochs: number;
  /** How many sets of voters an epoch may have. */
  readonly versions: number;

  // by node
  readonly agent: number;
  readonly group: number;
  /** Epoch of the lease held here; 0: none. */
  readonly held: number;
  /** The lease was not extended in time, and can only be released. */
  readonly lost: number;
  /** Newest version of the voters that the holder knows. */
  readonly version: number;
  /** Remaining lease time from the coordinator's replies. */
  readonly lease: number;
  /** [holder, voter] remaining lease time from this voter's promise. */
  readonly got: number;
  /** Remaining time of the promise given here, and its highest epoch. */
  readonly promise: number;
  readonly promised: number;
  /** Twice the highest epoch seen, on disk. An odd value n means just below epoch (n + 1) / 2. */
  readonly highest: number;
  readonly quarantine: number;
  /** Only with a mutant: the guard is late by so many ticks; NONE: it will never fire. */
  readonly late: number;
  /** Messages: a claim of the live incarnation, one of a dead one, a promise request, and [holder, voter] its reply. */
  readonly claim: number;
  readonly oldClaim: number;
  readonly ask: number;
  readonly promiseReply: number;
  /** [holder, voter] the holder's guard does without this voter. This and the next two exist only with `abstain`. */
  readonly without: number;
  /** The epoch that this node abstains from, and the state of the abstention. */
  readonly abstained: number;
  readonly abstention: number;
  /** Only with a delay: for how many ticks the coordinator has not answered this agent. */
  readonly silence: number;
  /** Only with fencing: [node, peer] the rest of L since the peer's last message. */
  readonly contact: number;
  /** Only with a mutant: a periodic probe has read this node as off. */
  readonly probedOff: number;
  /** Only with `hang`: the node has a watchdog; its guard hangs together with its agent. */
  readonly watchdog: number;
  readonly hung: number;

  // by epoch
  readonly owner: number;
  readonly cause: number;
  /** [epoch, version] the voters, and the coordinator's reply in flight. */
  readonly voters: number;
  readonly reply: number;

  // the current epoch's messages to the coordinator: [version] renewal, a renewal that reports clean, release
  readonly request: number;
  readonly cleanReported: number;
  readonly releaseSent: number;

  // the coordinator
  readonly current: number;
  /** Version in force, and whether the next is pending. */
  readonly inForce: number;
  readonly pending: number;
  readonly confirmed: number;
  /** Eligible base. */
  readonly base: number;
  /** T_C by the coordinator's clock, in memory. */
  readonly wait: number;
  /** T_C since suspectSince, durable; NONE: not suspect. And the same wait by the claimants' clocks. */
  readonly doubt: number;
  readonly doubtSeen: number;
  /** T_C by the claimants' clocks, since they learned of the newest renewal. */
  readonly seen: number;
  /** The lease belongs to the owner's live incarnation. */
  readonly living: number;
  readonly released: number;
  /** The owner is proven dead: 1 free after the wait, 2 free at once. */
  readonly proven: number;
  /** Ticks until the confirmation is T_C old, by the coordinator's clock. */
  readonly confirmedWait: number;
  /** The owner has reported in this epoch that it has no running promise and no quarantine. */
  readonly clean: number;
  /** C7: for restored data, 1 + the remaining wait since the start; 0: the data is current. */
  readonly restored: number;
  /** The nodes that have reported their leases since the restore. */
  readonly reported: number;
  /** A6, only with `replace`: the new coordinator awaits the nodes; and the nodes that have switched to it. */
  readonly awaitsNodes: number;
  readonly switched: number;
  /** The coordinator knows the version of the voters in force, but no voter except the owner. */
  readonly alone: number;
  /** Only with a mutant: the epoch that a replaced instance keeps renewing. */
  readonly stale: number;
  /** Highest epoch in which the group was ever up. */
  readonly started: number;
  /** F6: the owner's machine has reported as a later incarnation without an orphan. */
  readonly ownerRestarted: number;
  /** The offset of each fencing order's slot. */
  readonly orders: readonly number[];

  /** The remaining budget of each fault, in the order of FAULTS. */
  readonly budget: number;
  readonly size: number;

  constructor(bounds: Bounds) {
    const n = bounds.nodes;
    this.nodes = n;
    this.epochs = bounds.epochs;
    this.versions = 1 + bounds.faults.voters;
    const byEpoch = this.epochs + 1;
    this.agent = this.#allocate(n);
    this.group = this.#allocate(n);
    this.held = this.#allocate(n);
    this.lost = this.#allocate(n);
    this.version = this.#allocate(n);
    this.lease = this.#allocate(n);
    this.got = this.#allocate(n * n);
    this.promise = this.#allocate(n);
    this.promised = this.#allocate(n);
    this.highest = this.#allocate(n);
    this.quarantine = this.#allocate(n);
    this.late = this.#allocate(n);
    this.claim = this.#allocate(n);
    this.oldClaim = this.#allocate(n);
    this.ask = this.#allocate(n);
    this.promiseReply = this.#allocate(n * n);
    const abstainers = bounds.faults.abstain > 0 ? n : 0;
    this.without = abstainers === 0 ? -1 : this.#allocate(n * n);
    this.abstained = this.#allocate(abstainers);
    this.abstention = this.#allocate(abstainers);
    this.silence = this.#allocate(bounds.faults.delay > 0 ? n : 0);
    const orders = bounds.faults.fence + bounds.faults['node-fence'];
    this.contact = orders === 0 ? -1 : this.#allocate(n * n);
    this.probedOff = this.#allocate(orders === 0 ? 0 : n);
    this.watchdog = this.#allocate(bounds.faults.hang > 0 ? n : 0);
    this.hung = this.#allocate(bounds.faults.hang > 0 ? n : 0);
    this.owner = this.#allocate(byEpoch);
    this.cause = this.#allocate(byEpoch);
    this.voters = this.#allocate(byEpoch * this.versions);
    this.reply = this.#allocate(byEpoch * this.versions);
    this.request = this.#allocate(this.versions);
    this.cleanReported = this.#allocate(1);
    this.releaseSent = this.#allocate(1);
    this.current = this.#allocate(1);
    this.inForce = this.#allocate(1);
    this.pending = this.#allocate(1);
    this.confirmed = this.#allocate(1);
    this.base = this.#allocate(1);
    this.wait = this.#allocate(1);
    this.doubt = this.#allocate(1);
    this.doubtSeen = this.#allocate(1);
    this.seen = this.#allocate(1);
    this.living = this.#allocate(1);
    this.released = this.#allocate(1);
    this.proven = this.#allocate(1);
    this.confirmedWait = this.#allocate(1);
    this.clean = this.#allocate(1);
    this.restored = this.#allocate(1);
    this.reported = this.#allocate(1);
    this.awaitsNodes = this.#allocate(bounds.faults.replace > 0 ? 1 : 0);
    this.switched = this.#allocate(bounds.faults.replace > 0 ? 1 : 0);
    this.alone = this.#allocate(1);
    this.stale = this.#allocate(1);
    this.started = this.#allocate(1);
    this.ownerRestarted = this.#allocate(1);
    this.orders = Array.from({ length: orders }, () => this.#allocate(ORDER_SIZE));
    this.budget = this.#allocate(FAULTS.length);
    this.size = (this.#next + 3) & ~3;
  }

  /** True if this variable has a value for each pair of nodes. */
  isSquare(row: number): boolean {
    return row === this.got || row === this.promiseReply || row === this.without || row === this.contact;
  }

  #allocate(bytes: number): number {
    const offset = this.#next;
    this.#next += bytes;
    return offset;
  }
}
