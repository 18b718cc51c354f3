/**
 * What carries messages between the agents of the simulator, in the place of node-agent/peers/socket.ts. What makes a message authentic is not
 * simulated, what makes it new is: an old question is heard only where its sender has not been heard since. Answers come late and twice.
 */
import type { PeerSocket, PeersOptions } from '../../node-agent/peers/index.ts';
import type { Peer, PeerAnswer, PeerAsk } from '../../schemas/wire/peer.ts';
import type { Agent } from './agent.ts';

const KEY = 'k'.repeat(43);

type Ask = Pick<PeerAsk, 'type' | 'id' | 'from' | 'to' | 'incarnation' | 'sequence' | 'session' | 'leaseMs' | 'leases'>;

/** With the address that an answer goes to. */
export type LanMessage = (Ask | PeerAnswer) & { readonly source: string };

export class SimulatedPeers implements PeerSocket {
  readonly #agent: Agent;
  readonly #options: PeersOptions;
  #known: readonly Peer[] = [];
  /** The highest sequence heard, by incarnation. */
  readonly #highest = new Map<string, number>();

  constructor(agent: Agent, options: PeersOptions) {
    this.#agent = agent;
    this.#options = options;
  }

  async start(): Promise<void> {}
  close(): void {}

  endpoint() {
    return { addresses: [this.#agent.host.address], port: 7480, key: KEY };
  }

  lastHeard(): undefined {
    return undefined;
  }

  setPeers(peers: readonly Peer[]): void {
    this.#known = peers;
  }

  #addressOf(node: string): string | undefined {
    return this.#known.find((peer) => peer.node === node)?.addresses[0];
  }

  ask(to: string, body: Pick<PeerAsk, 'id' | 'leaseMs' | 'leases'>): void {
    const address = this.#addressOf(to);
    if (address === undefined) return;
    const { node, incarnation } = this.#options;
    const sequence = this.#agent.host.nextSequence();
    const { id, leaseMs, leases } = body;
    // an older agent asks nobody to abstain
    const asked = this.#agent.host.version === 'older' ? { id, leaseMs, leases } : body;
    this.#send(address, { type: 'ask', from: node, to, incarnation, sequence, session: null, ...asked });
  }

  /** No coordinator is replaced here. */
  where(): void {}

  #send(address: string, message: Ask | PeerAnswer): void {
    const { host, process } = this.#agent;
    // the process may lose the processor before the first byte leaves
    process.soon(() => host.wires.lan(host, address, { ...message, source: host.address }));
  }

  receive({ source, ...message }: LanMessage): void {
    // from no node that this one knows as a peer
    if (this.#addressOf(message.from) === undefined) return;
    if (message.type === 'answer') {
      this.#options.onAnswer(message);
      return;
    }
    if (message.sequence <= (this.#highest.get(message.incarnation) ?? 0)) return;
    this.#highest.set(message.incarnation, message.sequence);
    const { id, from } = message;
    this.#options.onAsk(message, (verdict) => {
      const answer = { type: 'answer', id, from: this.#options.node, to: from, session: '', unheard: false } as const;
      this.#send(source, { ...answer, ...verdict });
    });
  }
}
