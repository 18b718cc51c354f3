/** The database server of one host, and its files. */
import type { Host } from '../host.ts';
import type { Member } from './cgroups.ts';
import type { Database } from './database.ts';
import { type Copy, EMPTY } from './history.ts';

/** The connection of a standby. */
export interface Link {
  readonly source: Server;
  /** The `starts` of the source. */
  readonly start: number;
  /** The end of the initial synchronisation. */
  readonly syncsUntil: number;
  isUp: boolean;
  /** When the last packet passed. Neither end detects a pulled cable before its time-out. */
  lastPacketAt: number;
}

export class Server implements Member {
  readonly host: Host;
  readonly database: Database;
  cgroup = '';
  /** `loading`: it reads its files, or recovers from the crash of a backend. */
  state: 'down' | 'loading' | 'up' | 'stopping' = 'down';
  starts = 0;
  startedAt = 0;
  /** From the beginning of its agent's start until the next monitor. */
  isStarting = false;
  /** From a crash while `isStarting` until its agent's next start, stop or monitor. */
  hasCrashedDuringStart = false;
  /** The server accepts writes. */
  isPrimary = false;
  /** The data in memory; the data a moment ago, which has reached the network; and the data on disk. */
  copy: Copy = EMPTY;
  sent: Copy = EMPTY;
  disk: Copy = EMPTY;
  /** The node, or the address, that it replicates from. */
  follows: string | null = null;
  link: Link | undefined;
  /** A write is acknowledged when one of these has it. Undefined: at once. */
  synchronous: readonly string[] | undefined;
  /** Writes that await a synchronous standby. */
  unacknowledged: Copy[] = [];
  /** The lease under which it is promoted, or being promoted. */
  promotedIn: string | undefined;
  /** Files of its agent. */
  readonly files = new Map<string, string>();
  readonly troubles = { cannotConnect: false, isSlow: false, refusesProbes: false };

  constructor(host: Host, database: Database) {
    this.host = host;
    this.database = database;
  }

  get name(): string {
    return this.host.name;
  }

  /** The server's current data, or the data that it would start with. */
  get data(): Copy {
    return this.state === 'down' ? this.disk : this.copy;
  }

  get isReachable(): boolean {
    return (this.state === 'up' || this.state === 'stopping') && !this.host.asleep;
  }

  launch(cgroup: string, copy: Copy): void {
    Object.assign(this, { cgroup, copy, sent: copy, starts: this.starts + 1, startedAt: this.host.world.now });
    this.host.processes.add(this);
    this.note('starts');
    this.load();
  }

  /** Makes the server unresponsive for a while. */
  load(): void {
    const { world } = this.host;
    const { starts } = this;
    Object.assign(this, { state: 'loading', link: undefined, unacknowledged: [] });
    this.host.afterHostMs(world.random.pick([30, 300, 3_000]) * world.random.next(), () => {
      if (this.starts === starts && this.state === 'loading') this.state = 'up';
    });
  }

  take(copy: Copy): void {
    this.copy = copy;
    if (this.database.kind.store.disk === 'log') this.disk = copy;
  }

  save(): void {
    if (this.database.kind.store.disk !== 'none') this.disk = this.copy;
  }

  /** Stops accepting writes. */
  stepDown(): void {
    const { world, name } = this.host;
    if (this.promotedIn !== undefined) world.referee.down(this.promotedIn, 'primary', name);
    Object.assign(this, { isPrimary: false, promotedIn: undefined, unacknowledged: [] });
  }

  kill(): void {
    if (this.promotedIn !== undefined) this.host.world.ownership.crashed(this.promotedIn, 'primary', this.host.name);
    if (!this.#end('crashes')) return;
    this.hasCrashedDuringStart = this.isStarting;
    this.database.ledger.crashed(this);
  }

  shutDown(): void {
    if (this.state === 'down') return;
    this.save();
    this.#end('shuts down');
    this.database.ledger.stopped(this);
  }

  #end(how: string): boolean {
    if (this.state === 'down') return false;
    this.note(how);
    Object.assign(this, { state: 'down', link: undefined, follows: null, synchronous: undefined });
    this.stepDown();
    this.host.processes.remove(this);
    return true;
  }

  note(text: string): void {
    this.host.world.note(this.name, () => `SERVER ${text} at ${this.data.branch.id}/${this.data.position}`);
  }
}
