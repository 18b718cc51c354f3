/**
 * The transport between simulated agents, instead of node-agent/peers/socket.ts. A message is authentic if both sides
 * know each other's key; an old request is accepted only within the product's replay window. Replies may arrive late or
 * twice.
 */
import type { PeerSocket, PeersOptions } from '../../node-agent/peers/index.ts';
import { ReplayWindow } from '../../node-agent/peers/replay-window.ts';
import { SentAsks } from '../../node-agent/peers/sessions.ts';
import type { KnownCoordinator, Peer, PeerAnswer, PeerAsk, PeerThere, PeerWhere } from '../../schemas/wire/peer.ts';
import type { Agent } from './agent.ts';

type Ask = Pick<PeerAsk, 'type' | 'id' | 'from' | 'to' | 'incarnation' | 'sequence' | 'session' | 'leaseMs' | 'leases'>;

type Message = Ask | PeerAnswer | Omit<PeerWhere, 'id'> | Omit<PeerThere, 'id'>;

/** A message with its reply address and the two keys that authenticate it. */
export type LanMessage = Message & { readonly source: string; readonly keys: readonly [string, string | undefined] };

export class SimulatedPeers implements PeerSocket {
  readonly #agent: Agent;
  readonly #options: PeersOptions;
  #known: readonly Peer[] = [];
  /** By incarnation. */
  readonly #windows = new Map<string, ReplayWindow>();
  readonly #sent = new SentAsks();
  /** When each peer's last request or answer arrived: in true time, and by the host's clock. */
  readonly contacts = new Map<string, { readonly at: number; readonly atMs: number }>();

  constructor(agent: Agent, options: PeersOptions) {
    this.#agent = agent;
    this.#options = options;
  }

  async start(): Promise<void> {}
  close(): void {}

  endpoint() {
    return { addresses: [this.#agent.host.address], port: 7480, key: this.#agent.host.peerKey };
  }

  lastContactAt(node: string): number | undefined {
    return this.contacts.get(node)?.atMs;
  }

  #recordContact(node: string): void {
    const { world, clock } = this.#agent.host;
    this.contacts.set(node, { at: world.now, atMs: clock.bootMs() });
  }

  setPeers(peers: readonly Peer[]): void {
    for (const { node, key } of this.#known)
      if (!peers.some((peer) => peer.node === node && peer.key === key)) this.contacts.delete(node);
    this.#known = peers;
  }

  #addressOf(node: string): string | undefined {
    return this.#known.find((peer) => peer.node === node)?.addresses[0];
  }

  ask(to: string, body: Pick<PeerAsk, 'id' | 'leaseMs' | 'leases'>): void {
    const address = this.#addressOf(to);
    if (address === undefined) return;
    const { node, incarnation } = this.#options;
    const { sequence } = this.#sent.stamp(to, this.#agent.host.clock.bootMs());
    const { id, leaseMs, leases } = body;
    // an older agent asks nobody to abstain
    const asked = this.#agent.host.version === 'older' ? { id, leaseMs, leases } : body;
    this.#send(address, { type: 'ask', from: node, to, incarnation, sequence, session: null, ...asked });
  }

  where(knows: KnownCoordinator): void {
    for (const {
      node: to,
      addresses: [address = ''],
    } of this.#known)
      this.#send(address, { type: 'where', from: this.#options.node, to, knows });
  }

  #keyOf(node: string): string | undefined {
    return this.#known.find((peer) => peer.node === node)?.key;
  }

  #send(address: string, message: Message): void {
    const { host, process } = this.#agent;
    const keys = [host.peerKey, this.#keyOf(message.to)] as const;
    // the process may be preempted before it sends the first byte
    process.soon(() => host.wires.lan(host, address, { ...message, source: host.address, keys }));
  }

  receive({ source, keys: [theirs, own], ...message }: LanMessage): void {
    if (theirs !== this.#keyOf(message.from) || own !== this.#agent.host.peerKey) return;
    if (message.type === 'where') {
      const knows = this.#options.onWhere(message.knows);
      if (knows !== undefined) this.#send(source, { type: 'there', from: message.to, to: message.from, knows });
      return;
    }
    if (message.type === 'there') {
      this.#options.onThere(message.from, message.knows);
      return;
    }
    if (message.type === 'answer') {
      this.#recordContact(message.from);
      this.#options.onAnswer(message);
      return;
    }
    const window = this.#windows.get(message.incarnation) ?? new ReplayWindow();
    if (window.has(message.sequence)) return;
    window.add(message.sequence);
    this.#windows.set(message.incarnation, window);
    const { id, from } = message;
    this.#recordContact(from);
    this.#options.onAsk(message, (verdict) => {
      const answer = { type: 'answer', id, from: this.#options.node, to: from, session: '', unheard: false } as const;
      this.#send(source, { ...answer, ...verdict });
    });
  }
}
