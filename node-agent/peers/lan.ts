/**
 * The exchange with the other nodes, as the loop sees it: where this node is found, whom it knows, questions and answers. What is known
 * of the peers is on disk, so that an agent that starts during an outage of the coordinator goes on asking and answering.
 */
import type { KeyObject } from 'node:crypto';
import type { KnownCoordinator, Peer, PeerAnswer, PeerAsk, PeerEndpoint } from '../../schemas/wire/peer.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import type { Question } from '../leases/index.ts';
import type { StateFile } from '../state/index.ts';
import { type Clock, type Log, systemClock, type Timer, textOf } from '../system/index.ts';
import { Peers, type PeersOptions } from './socket.ts';

/** Its own addresses are looked up again after this time. */
const ADDRESSES_MS = 10_000;
const LISTEN_AGAIN_MS = 5_000;

type KnownPeers = NonNullable<Reply['peers']>;
type Verdict = Pick<PeerAnswer, 'promised' | 'refused' | 'abstained' | 'hears'>;

/** What carries messages to the other nodes and back. */
export type PeerSocket = Pick<Peers, 'start' | 'close' | 'setPeers' | 'ask' | 'where' | 'endpoint' | 'lastHeard'>;

export const udpSocket = (options: PeersOptions): PeerSocket => new Peers(options);

export interface LanOptions {
  readonly node: string;
  readonly cluster: string;
  readonly incarnation: string;
  readonly key: KeyObject;
  readonly listen: { readonly address?: string | undefined; readonly port: number };
  readonly files: Pick<StateFile, 'peers' | 'savePeers'>;
  readonly log: Log;
  /** Addresses that wander with a group: nobody is found by them. */
  readonly virtualAddresses: () => ReadonlySet<string>;
  readonly onAsk: (ask: PeerAsk) => void;
  readonly onAnswer: (answer: PeerAnswer) => void;
  readonly onWhere: PeersOptions['onWhere'];
  readonly onThere: PeersOptions['onThere'];
  /** How long until it tries again to listen, ms; 5,000. */
  readonly listenAgainMs?: number;
  readonly clock?: Clock;
  readonly socket?: (options: PeersOptions) => PeerSocket;
}

export class Lan {
  readonly #options: LanOptions;
  readonly #clock: Clock;
  readonly #peers: PeerSocket;
  /** Questions of peers that the keeper is about to answer. */
  readonly #open = new Map<string, (verdict: Verdict) => void>();
  #known: KnownPeers | undefined;
  #isSaving = false;
  /** The last version that could not be saved. */
  #unsaved: string | undefined;
  #listens = false;
  #closed = false;
  #again: Timer | undefined;
  #endpoint: PeerEndpoint | null = null;
  #lookedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: LanOptions) {
    this.#options = options;
    const { clock = systemClock, socket = udpSocket } = options;
    this.#clock = clock;
    this.#peers = socket({
      ...options,
      bootMs: clock.bootMs,
      onAsk: (ask, answer) => {
        this.#open.set(nameOf(ask.from, ask.id), answer);
        options.onAsk(ask);
      },
    });
  }

  /**
   * Listens, with the peers that are on disk. Where it cannot listen (its address is not there yet, the port is taken), the node runs without
   * promises, says so, and tries again.
   */
  async start(): Promise<void> {
    const saved = await this.#options.files.peers();
    if (saved !== undefined) this.#use(saved);
    await this.#listen(undefined);
  }

  /** @param before what it failed by the last time, which is not said again. */
  async #listen(before: string | undefined): Promise<void> {
    if (this.#closed) return;
    try {
      await this.#peers.start();
      this.#listens = !this.#closed;
      if (before !== undefined) this.#options.log.info('listens for the other nodes now: promises are exchanged');
    } catch (error) {
      const problem = textOf(error);
      if (problem !== before)
        this.#options.log.warn(
          `no promises: ${problem}; it is tried again. Until this is mended the groups here stop when the coordinator is away for longer than a lease`,
        );
      const { listenAgainMs = LISTEN_AGAIN_MS } = this.#options;
      this.#again = this.#clock.setTimeout(() => void this.#listen(problem), listenAgainMs);
    }
  }

  /** Version of the list that is worked by. */
  get version(): string | null {
    return this.#known?.version ?? null;
  }

  /** Every other node that the coordinator has told of. */
  members(): string[] {
    return (this.#known?.list ?? []).map(({ node }) => node);
  }

  /** Where this node is found; null while it does not listen. */
  endpoint(): PeerEndpoint | null {
    if (!this.#listens) return null;
    if (this.#clock.bootMs() < this.#lookedAtMs + ADDRESSES_MS) return this.#endpoint;
    this.#lookedAtMs = this.#clock.bootMs();
    this.#endpoint = this.#peers.endpoint(this.#options.virtualAddresses());
    return this.#endpoint;
  }

  /** How long ago each peer was last heard, ms; null: not since this agent started. */
  heard(): Record<string, number | null> {
    const nowMs = this.#clock.bootMs();
    return Object.fromEntries(
      (this.#known?.list ?? []).map(({ node }) => {
        const atMs = this.#peers.lastHeard(node);
        return [node, atMs === undefined ? null : nowMs - atMs];
      }),
    );
  }

  /** The peer that DRBD's configuration knows by this name. */
  nodeOf(host: string): string | undefined {
    return this.#known?.list.find((peer) => peer.host === host)?.node;
  }

  /** C3: a list counts once it is on disk, so the next agent has no earlier one than was reported. The coordinator repeats it until then. */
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

  /** Asks every peer for a later coordinator than this. */
  where(knows: KnownCoordinator): void {
    this.#peers.where(knows);
  }

  /** @param verdict undefined: there is none, nothing is answered. */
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
    this.#peers.setPeers(peers.list satisfies readonly Peer[]);
  }
}

function nameOf(peer: string, id: string): string {
  return `${peer} ${id}`;
}
