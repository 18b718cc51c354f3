/**
 * Verifies a coordinator at another URL, and switches the link to it. A referral alone is never trusted: the server
 * must sign with the named key and have the cluster's history.
 */
import { parseJson, unreachableBecause } from '../system/index.ts';
import { type Identity, loadIdentity, nodeKeys } from './identity.ts';
import { askForKey } from './rekey.ts';
import { problemText } from './signed-http.ts';
import type { Transport, TransportOptions } from './transport.ts';

export interface CoordinatorLocation {
  readonly url: string;
  /** Public key of the cluster there. */
  readonly clusterKey: string;
}

export type CoordinatorProbe =
  /** This node's identity there, the generation of the data, and the instance id, which older coordinators omit. */
  | { readonly identity: Identity; readonly generation: number; readonly instance?: string }
  | { readonly problem: string };

/**
 * Probes with a rekey to the node's current key, which changes nothing. A bad or missing response does not throw.
 * @param place without a key, the known cluster key or a successor signed by it is expected.
 */
export async function probeCoordinator(
  stateDir: string,
  { url, clusterKey }: Pick<CoordinatorLocation, 'url'> & Partial<CoordinatorLocation>,
): Promise<CoordinatorProbe> {
  const known = await loadIdentity(stateDir);
  let problem = 'this node has no key';
  for (const key of await nodeKeys(stateDir)) {
    let identity: Identity = { ...known, url, clusterKey: clusterKey ?? known.clusterKey, key };
    const trust = async (successor: string) => {
      if (clusterKey === undefined) identity = { ...identity, clusterKey: successor };
      return clusterKey === undefined;
    };
    try {
      const answer = await askForKey(identity, key, trust);
      if (answer.status !== 200) problem = `it answers with status ${answer.status}: ${problemText(answer)}`;
      else if (!answer.authentic)
        problem = `the server there does not have the key ${clusterKey === undefined ? 'of this cluster' : 'that was named'}`;
      else return verify(identity, parseJson(answer.body));
    } catch (error) {
      problem = unreachableBecause(error, new URL(url));
    }
  }
  return { problem };
}

function verify(identity: Identity, body: unknown): CoordinatorProbe {
  const { history, generation, instance } = (body ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof generation !== 'number') return { problem: 'the coordinator there is of an earlier version' };
  if (identity.history !== null && history !== identity.history)
    return { problem: `it has another history of cluster ${identity.cluster}` };
  return { identity, generation, ...(typeof instance === 'string' ? { instance } : {}) };
}

/** The transport for reports to the coordinator. */
export type Link = Pick<Transport, 'start' | 'close' | 'send' | 'place' | 'way' | 'trouble' | 'removed'>;

/** A transport that can switch to another coordinator. Late messages from the previous one are ignored. */
export class MovableLink {
  readonly #make: (options: TransportOptions) => Link;
  readonly #options: TransportOptions;
  #current: Link;
  #isStarted = false;

  constructor(make: (options: TransportOptions) => Link, options: TransportOptions) {
    this.#make = make;
    this.#options = options;
    this.#current = this.#linkTo(options.identity);
  }

  /** Switches to the coordinator of this identity. */
  moveTo(identity: Identity): void {
    const before = this.#current;
    this.#current = this.#linkTo(identity);
    before.close();
    this.#options.backoff.reset();
    if (this.#isStarted) this.#current.start();
    this.#options.onTransportChange();
  }

  start(): void {
    this.#isStarted = true;
    this.#current.start();
  }

  get current(): Omit<Link, 'start'> {
    return this.#current;
  }

  #linkTo(identity: Identity): Link {
    const options = this.#options;
    let own: Link | undefined;
    const ifCurrent =
      <Given extends unknown[]>(act: (...given: Given) => void) =>
      (...given: Given) => {
        if (own === undefined || own === this.#current) act(...given);
      };
    own = this.#make({
      ...options,
      identity,
      onReply: ifCurrent(options.onReply),
      onRefused: ifCurrent(options.onRefused),
      onWake: ifCurrent(options.onWake),
      onTransportChange: ifCurrent(options.onTransportChange),
      onLost: ifCurrent(options.onLost),
      onRenewals: ifCurrent(options.onRenewals),
    });
    return own;
  }
}
