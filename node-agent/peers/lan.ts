/**
 * The agent loop's interface to the other nodes. The peer list is persistent, so that an agent that starts during a
 * coordinator outage can still exchange promises.
 */
import type { KnownCoordinator, PeerAsk, PeerEndpoint } from '../../schemas/wire/peer.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import type { Question } from '../leases/index.ts';
import type { StateFile } from '../state/index.ts';
import { type Clock, systemClock, type Timer, textOf } from '../system/index.ts';
import { Peers, type PeersOptions, type Verdict } from './socket.ts';

/** How long this node's addresses are cached. */
const ADDRESSES_MS = 10_000;
const LISTEN_AGAIN_MS = 5_000;

type KnownPeers = NonNullable<Reply['peers']>;

/** The transport to the other nodes. */
export type PeerSocket = Pick<Peers, 'start' | 'close' | 'setPeers' | 'ask' | 'where' | 'endpoint' | 'lastContactAt'>;

export const udpSocket = (options: PeersOptions): PeerSocket => new Peers(options);

export interface LanOptions extends Omit<PeersOptions, 'bootMs' | 'onAsk'> {
  readonly files: Pick<StateFile, 'peers' | 'savePeers'>;
  /** Addresses that move with a group, and so cannot identify a node. */
  readonly virtualAddresses: () => ReadonlySet<string>;
  readonly onAsk: (ask: PeerAsk) => void;
  /** The retry interval after a failed bind. */
  readonly listenAgainMs?: number;
  readonly clock?: Clock;
  readonly socket?: (options: PeersOptions) => PeerSocket;
}

export class Lan {
  readonly #options: LanOptions;
  readonly #clock: Clock;
  readonly #peers: PeerSocket;
  /** Requests of peers that wait for the lease keeper's answer. */
  readonly #open = new Map<string, (verdict: Verdict) => void>();
  #known: KnownPeers | undefined;
  #isSaving = false;
  /** The last version that could not be saved. */
  #unsaved: string | undefined;
  #hasStarted = false;
  #listens = false;
  /** When the socket was bound; until then, when this agent started. */
  #listensSinceMs: number;
  #closed = false;
  #again: Timer | undefined;
  #endpoint: PeerEndpoint | null = null;
  #refreshedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: LanOptions) {
    this.#options = options;
    const { clock = systemClock, socket = udpSocket } = options;
    this.#clock = clock;
    this.#listensSinceMs = clock.bootMs();
    this.#peers = socket({
      ...options,
      bootMs: clock.bootMs,
      onAsk: (ask, answer) => {
        this.#open.set(nameOf(ask.from, ask.id), answer);
        options.onAsk(ask);
      },
    });
  }

  /** Must precede the first report, from which the coordinator would conclude that this node has no peers (C7). */
  async load(): Promise<void> {
    const saved = await this.#options.files.peers();
    if (saved !== undefined) this.#use(saved);
  }

  /** If the bind fails, the node logs a warning, runs without promises, and retries. */
  async start(): Promise<void> {
    await this.#listen(undefined);
    this.#hasStarted = true;
  }

  /** @param before the previous error, which is not logged again. */
  async #listen(before: string | undefined): Promise<void> {
    if (this.#closed) return;
    try {
      await this.#peers.start();
      this.#listens = !this.#closed;
      this.#listensSinceMs = this.#clock.bootMs();
      if (before !== undefined) this.#options.log.info('listens for the other nodes now: promises are exchanged');
    } catch (error) {
      const problem = textOf(error);
      if (problem !== before)
        this.#options.log.warn(
          `no promises: ${problem}; retrying. Until this is fixed, the groups on this node stop when the coordinator is unreachable for longer than a lease`,
        );
      const { listenAgainMs = LISTEN_AGAIN_MS } = this.#options;
      this.#again = this.#clock.setTimeout(() => void this.#listen(problem), listenAgainMs);
    }
  }

  /** The version of the peer list in use. */
  get version(): string | null {
    return this.#known?.version ?? null;
  }

  /** The other nodes, according to the coordinator. */
  members(): string[] {
    return (this.#known?.list ?? []).map(({ node }) => node);
  }

  /**
   * Where peers reach this node; null if it cannot listen. Undefined before the first attempt, because null would remove
   * a restarting node from its peers' lists.
   */
  endpoint(): PeerEndpoint | null | undefined {
    if (!this.#listens) return this.#hasStarted ? null : undefined;
    if (this.#clock.bootMs() < this.#refreshedAtMs + ADDRESSES_MS) return this.#endpoint;
    this.#refreshedAtMs = this.#clock.bootMs();
    this.#endpoint = this.#peers.endpoint(this.#options.virtualAddresses());
    return this.#endpoint;
  }

  /** The age of each peer's last message, ms; null if there was none since this agent started. */
  contactAges(): Record<string, number | null> {
    const nowMs = this.#clock.bootMs();
    return Object.fromEntries(
      this.members().map((node) => {
        const atMs = this.#peers.lastContactAt(node);
        return [node, atMs === undefined ? null : nowMs - atMs];
      }),
    );
  }

  /** True if the peer has sent a message within this time, or this agent has not listened long enough to know. */
  hasContact(node: string, withinMs: number): boolean {
    const atMs = this.#peers.lastContactAt(node) ?? this.#listensSinceMs; // mutant: contact-after-start
    return this.#clock.bootMs() < atMs + withinMs;
  }

  /** The peer that DRBD's configuration knows by this name. */
  nodeOf(host: string): string | undefined {
    return this.#known?.list.find((peer) => peer.host === host)?.node;
  }

  /** C3: a list is saved before use, so a restart cannot revert a reported version. Until then it is sent again. */
  async learn(peers: KnownPeers): Promise<void> {
    if (peers.version === this.version || this.#isSaving) return;
    this.#isSaving = true;
    try {
      await this.#options.files.savePeers(peers);
      this.#use(peers);
    } catch (error) {
      if (this.#unsaved !== peers.version) this.#options.log.warn(`the list of peers was not saved: ${textOf(error)}`);
      this.#unsaved = peers.version;
    } finally {
      this.#isSaving = false;
    }
  }

  ask({ to, leases, ...body }: Question): void {
    this.#peers.ask(to, { ...body, leases: [...leases] });
  }

  /** Asks every peer whether it knows a newer coordinator. */
  where(knows: KnownCoordinator): void {
    this.#peers.where(knows);
  }

  /** @param verdict undefined drops the request without an answer. */
  answer(to: string, id: string, verdict: Verdict | undefined): void {
    const name = nameOf(to, id);
    const answer = this.#open.get(name);
    this.#open.delete(name);
    if (verdict !== undefined) answer?.(verdict);
  }

  close(): void {
    this.#closed = true;
    this.#clock.clear(this.#again);
    this.#peers.close();
  }

  #use(peers: KnownPeers): void {
    this.#known = peers;
    this.#peers.setPeers(peers.list);
  }
}

const nameOf = (peer: string, id: string) => `${peer} ${id}`;
