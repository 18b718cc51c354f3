/**
 * Goes over to a coordinator that has taken the place of the one that this node knows (decision 0028). Whoever is left without an answer, or has just started, asks
 * the other nodes whether they hear a later one; an administrator says it by `holdfast coordinator adopt`.
 *
 * Goes over to another URL of the same coordinator too (decision 0030): when that orders it, an administrator says so, or a peer has had a later order.
 */
import type { KnownCoordinator } from '../../schemas/wire/peer.ts';
import { MAX_COORDINATOR_URL } from '../../schemas/wire/peer.ts';
import { eraOf } from '../../schemas/wire/spare.ts';
import { MAX_URL_PROBLEM, type UrlOrder, type UrlStanding } from '../../schemas/wire/url-order.ts';
import type { KeepState } from '../leases/index.ts';
import type { Elsewhere, Identity, Journal, MovableLink, Place } from '../link/index.ts';
import type { Lan } from '../peers/index.ts';
import { type Clock, type Log, type Timer, textOf } from '../system/index.ts';

const ASK_EVERY_MS = 2_000;
/**
 * For so long without an answer the coordinator is away; and for so long after that, and after its start, the node goes on asking, although it has an answer: a
 * coordinator that was replaced may have come back.
 */
const AWAY_MS = 10_000;
/** A place that was wrong is looked at again after this time. */
const AGAIN_MS = 60_000;
/** The same for a URL that the coordinator orders. */
const ORDER_AGAIN_MS = 30_000;
const BUSY = 'it goes over to another one at this moment; try again';

/** Without a key: the coordinator that this node knows, at another URL. */
type Destination = Pick<Place, 'url'> & Partial<Place>;
type Found = Exclude<Elsewhere, { readonly problem: string }>;

interface Move {
  readonly to: Destination;
  /** In words. */
  readonly why: string;
  /** The order that it carries out. */
  readonly urlOrder?: number;
  /** @returns why what answers there is not the right one. */
  readonly objection: (found: Found) => string | undefined;
}

/** What of the machine is needed to go over. */
export interface Moves {
  find(place: Destination): Promise<Elsewhere>;
  /** On disk when it settles. */
  save(place: Destination & Pick<Identity, 'urlOrder'>): Promise<void>;
  /** Does the policy of this node let others lead it to another coordinator or URL? */
  mayFollow(): Promise<boolean>;
}

export interface FollowingOptions {
  readonly moves: Moves;
  readonly identity: Pick<Identity, 'url' | 'clusterKey' | 'urlOrder'>;
  readonly link: Pick<MovableLink, 'moveTo'>;
  readonly lan: Pick<Lan, 'where'>;
  readonly journal: Pick<Journal, 'add'>;
  readonly keep: () => KeepState;
  readonly clock: Clock;
  readonly log: Log;
}

export class Following {
  readonly #options: FollowingOptions;
  #place: Place;
  #urlOrder: number;
  #failed: (NonNullable<UrlStanding['failed']> & { readonly atMs: number }) | undefined;
  #askUntilMs: number;
  #timer: Timer | undefined;
  #closed = false;
  #isMoving = false;
  /** By place, when it was found to be wrong. */
  readonly #wrong = new Map<string, number>();

  constructor(options: FollowingOptions) {
    this.#options = options;
    const { url, clusterKey } = options.identity;
    this.#place = { url, clusterKey };
    this.#urlOrder = options.identity.urlOrder ?? 0;
    this.#askUntilMs = options.clock.bootMs() + AWAY_MS;
  }

  /** The coordinator that this node speaks to. */
  get url(): string {
    return this.#place.url;
  }

  /** The cluster has another key, which peers are to be told. */
  trusts(clusterKey: string): void {
    this.#place = { ...this.#place, clusterKey };
  }

  /** For each report. */
  get standing(): UrlStanding {
    const done = this.#urlOrder;
    const failed = this.#failed;
    if (failed === undefined || failed.number <= done) return { done };
    return { done, failed: { number: failed.number, problem: failed.problem } };
  }

  start(): void {
    if (this.#closed) return;
    const { clock, lan } = this.#options;
    const nowMs = clock.bootMs();
    if (this.#isAway()) this.#askUntilMs = nowMs + AWAY_MS;
    if (nowMs < this.#askUntilMs) lan.where(this.#knows());
    this.#timer = clock.setTimeout(() => this.start(), ASK_EVERY_MS);
    this.#timer.unref();
  }

  close(): void {
    this.#closed = true;
    this.#options.clock.clear(this.#timer);
  }

  /** A peer asks for a later coordinator, or a later URL, than this one. */
  onWhere(theirs: KnownCoordinator): KnownCoordinator | undefined {
    const known = this.#knows();
    const later = eraOf(known.generation) - eraOf(theirs.generation) || this.#urlOrder - (theirs.urlOrder ?? 0);
    return later > 0 && known.url.length <= MAX_COORDINATOR_URL ? known : undefined;
  }

  onThere(from: string, knows: KnownCoordinator): void {
    const { clock, log } = this.#options;
    // an answer may be held back until the coordinator answers again
    if (clock.bootMs() >= this.#askUntilMs) return;
    const move = this.#isMoving ? undefined : this.#hinted(knows, `as ${from} says`);
    if (move === undefined) return;
    const name = `${knows.url} ${knows.clusterKey}`;
    if (clock.bootMs() - (this.#wrong.get(name) ?? Number.NEGATIVE_INFINITY) < AGAIN_MS) return;
    void this.#follow(move).then((problem) => {
      if (problem === undefined || problem === BUSY) return;
      this.#wrong.clear();
      this.#wrong.set(name, clock.bootMs());
      log.warn(`${from} names another coordinator, ${knows.url}; this node does not go over: ${problem}`);
    });
  }

  #hinted({ url, clusterKey, generation, urlOrder = 0 }: KnownCoordinator, why: string): Move | undefined {
    if (eraOf(generation) > this.#era()) return this.#toSuccessor({ url, clusterKey }, why);
    // a coordinator that answers tells its URL itself
    if (eraOf(generation) < this.#era() || urlOrder <= this.#urlOrder || !this.#isAway()) return undefined;
    // no peer takes TLS away
    if (url === this.#place.url || (this.#place.url.startsWith('https:') && !url.startsWith('https:')))
      return undefined;
    return { ...this.#toSame(url, why), urlOrder };
  }

  /** The coordinator orders another URL. @param instance the start of it that says so. @returns whether there is something new to report. */
  async onOrder({ number, url }: UrlOrder, instance: string): Promise<boolean> {
    const { clock, log } = this.#options;
    const failed = this.#failed?.number === number ? this.#failed : undefined;
    if (number <= this.#urlOrder || this.#isMoving) return false;
    if (failed !== undefined && clock.bootMs() - failed.atMs < ORDER_AGAIN_MS) return false;
    const problem = await this.#follow({
      to: { url },
      why: 'as the coordinator orders',
      urlOrder: number,
      // a copy of its data has the same key and history
      objection: (found) => (found.instance === instance ? undefined : 'another coordinator answers there'),
    });
    if (problem === undefined || problem === BUSY) return problem === undefined;
    this.#failed = { number, problem: problem.slice(0, MAX_URL_PROBLEM), atMs: clock.bootMs() };
    if (failed?.problem === this.#failed.problem) return false;
    log.warn(`the coordinator orders the URL ${url}; this node stays at ${this.#place.url}: ${problem}`);
    return true;
  }

  /** An administrator names the coordinator that has taken over. @returns what is in the way; undefined: it speaks to that coordinator. */
  goOver(place: Place, why: string): Promise<string | undefined> {
    return this.#go(this.#toSuccessor(place, why));
  }

  /** An administrator names another URL of the same coordinator. @returns as `goOver`. */
  setUrl(url: string, why: string): Promise<string | undefined> {
    return this.#go(this.#toSame(url, why));
  }

  #toSuccessor(to: Place, why: string): Move {
    const objection = (found: Found) => {
      if (eraOf(found.generation) <= this.#era())
        return 'it is no later than the one that this node has heard, and may have been replaced itself';
      return undefined;
    };
    return { to, why, objection };
  }

  /** The start that this node hears; or, if it hears none, a later start of the same data. */
  #toSame(url: string, why: string): Move {
    const objection = ({ instance, generation }: Found) => {
      const heard = this.#options.keep().coordinator;
      if (instance !== undefined && instance === heard?.instance) return undefined;
      if (!this.#isAway())
        return `another coordinator answers there than the one that this node has heard within ${AWAY_MS / 1_000} s`;
      const isLater = eraOf(generation) === this.#era() && generation >= (heard?.generation ?? 0);
      return isLater ? undefined : 'the coordinator there has other data than the one that this node has heard';
    };
    return { to: { url }, why, objection };
  }

  /** Moves on the word of somebody else, if the policy allows it. */
  async #follow(move: Move): Promise<string | undefined> {
    if (this.#isAt(move.to) || (await this.#options.moves.mayFollow())) return await this.#go(move);
    const command = move.to.clusterKey === undefined ? 'node set-url URL --here' : 'coordinator adopt URL';
    return `\`followCoordinator: false\` in its policy; \`holdfast ${command}\` here does it`;
  }

  async #go(move: Move): Promise<string | undefined> {
    if (this.#isMoving) return BUSY;
    this.#isMoving = true;
    try {
      const { to, urlOrder } = move;
      if (!this.#isAt(to)) return await this.#move(move);
      if (urlOrder === undefined) return undefined;
      await this.#options.moves.save({ url: to.url, urlOrder });
      this.#urlOrder = urlOrder;
      return undefined;
    } catch (error) {
      return textOf(error);
    } finally {
      this.#isMoving = false;
    }
  }

  async #move({ to, why, urlOrder = this.#urlOrder, objection }: Move): Promise<string | undefined> {
    const { moves, link, journal, log } = this.#options;
    const found = await moves.find(to);
    if ('problem' in found) return found.problem;
    const problem = objection(found);
    if (problem !== undefined) return problem;
    const place = { url: to.url, clusterKey: found.identity.clusterKey };
    await moves.save({ ...place, ...(urlOrder === 0 ? {} : { urlOrder }) });
    if (this.#closed) return 'this agent ends';
    const detail = `it follows the coordinator from ${this.#place.url} to ${place.url}, ${why}`;
    this.#place = place;
    this.#urlOrder = urlOrder;
    log.info(detail, { event: 'agent.coordinator-reachable' });
    journal.add({
      kind: 'agent.coordinator-reachable',
      severity: to.clusterKey === undefined ? 'info' : 'warning',
      detail,
    });
    link.moveTo(found.identity);
    return undefined;
  }

  #isAt({ url, clusterKey = this.#place.clusterKey }: Destination): boolean {
    return url === this.#place.url && clusterKey === this.#place.clusterKey;
  }

  #isAway(): boolean {
    const { clock, keep } = this.#options;
    return clock.bootMs() - keep().lastAnswerMs >= AWAY_MS;
  }

  #era(): number {
    return eraOf(this.#options.keep().coordinator?.generation ?? 0);
  }

  #knows(): KnownCoordinator {
    const generation = this.#options.keep().coordinator?.generation ?? 0;
    return { ...this.#place, generation, ...(this.#urlOrder === 0 ? {} : { urlOrder: this.#urlOrder }) };
  }
}
