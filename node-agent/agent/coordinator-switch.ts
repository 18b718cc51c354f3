/**
 * Switches to a replacement coordinator (decision 0028). A node that gets no reply, or has just started, asks its peers
 * for a newer coordinator; an administrator names one with `holdfast coordinator adopt`.
 *
 * Also switches to a new URL (decision 0030) that the coordinator, an administrator or a peer with a later order names.
 */
import type { KnownCoordinator } from '../../schemas/wire/peer.ts';
import { MAX_COORDINATOR_URL } from '../../schemas/wire/peer.ts';
import { termOf } from '../../schemas/wire/recovery-snapshot.ts';
import { MAX_URL_PROBLEM, type UrlOrder, type UrlStatus } from '../../schemas/wire/url-order.ts';
import type { KeepState } from '../leases/index.ts';
import type { Backoff, CoordinatorLocation, CoordinatorProbe, Identity, Journal, MovableLink } from '../link/index.ts';
import type { Lan } from '../peers/index.ts';
import { type Clock, type Log, type Timer, textOf } from '../system/index.ts';

const ASK_EVERY_MS = 2_000;
/**
 * After this time without a reply the coordinator counts as unreachable. The node keeps asking its peers for this long
 * after an outage and after its own start, even if it gets replies: a replaced coordinator may have come back.
 */
const OUTAGE_MS = 10_000;
/** Delay before a rejected destination is checked again. */
const RECHECK_MS = 60_000;
/** The same for a URL that the coordinator orders. */
const ORDER_RETRY_MS = 30_000;
const BUSY = 'another switch of the coordinator is in progress; try again';

/** Without a key: the coordinator that this node knows, at another URL. */
type Destination = Pick<CoordinatorLocation, 'url'> & Partial<CoordinatorLocation>;
type Found = Exclude<CoordinatorProbe, { readonly problem: string }>;

interface Move {
  readonly to: Destination;
  /** The reason, for the log. */
  readonly why: string;
  /** The number of the URL order that this move executes. */
  readonly urlOrder?: number;
  /** @returns why the coordinator at the destination is not the right one. */
  readonly verify: (found: Found) => string | undefined;
}

/** The machine's operations that a switch needs. */
export interface Moves {
  find(place: Destination): Promise<CoordinatorProbe>;
  /** Resolves when the destination is on disk. */
  save(place: Destination & Pick<Identity, 'urlOrder'>): Promise<void>;
  /** True if this node's policy lets a peer or the coordinator redirect it. */
  mayFollow(): Promise<boolean>;
}

export interface CoordinatorSwitchOptions {
  readonly moves: Moves;
  readonly identity: Pick<Identity, 'url' | 'clusterKey' | 'urlOrder'>;
  readonly link: Pick<MovableLink, 'moveTo'>;
  readonly backoff: Pick<Backoff, 'reset'>;
  readonly lan: Pick<Lan, 'where'>;
  readonly journal: Pick<Journal, 'add'>;
  readonly keep: () => KeepState;
  readonly clock: Clock;
  readonly log: Log;
}

export class CoordinatorSwitch {
  readonly #options: CoordinatorSwitchOptions;
  #place: CoordinatorLocation;
  #urlOrder: number;
  #failed: (NonNullable<UrlStatus['failed']> & { readonly atMs: number }) | undefined;
  #askUntilMs: number;
  #timer: Timer | undefined;
  #closed = false;
  #isMoving = false;
  /** The latest term that a peer has reported for this node's URL and key. */
  #peerTerm = 0;
  /** By peer, its last destination that was rejected. */
  readonly #rejected = new Map<string, { readonly name: string; readonly atMs: number }>();

  constructor(options: CoordinatorSwitchOptions) {
    this.#options = options;
    const { url, clusterKey } = options.identity;
    this.#place = { url, clusterKey };
    this.#urlOrder = options.identity.urlOrder ?? 0;
    this.#askUntilMs = options.clock.bootMs() + OUTAGE_MS;
  }

  /** The URL of the current coordinator. */
  get url(): string {
    return this.#place.url;
  }

  /** Records the cluster's new key, which is passed on to peers. */
  setClusterKey(clusterKey: string): void {
    this.#place = { ...this.#place, clusterKey };
  }

  /** The result of URL orders, for each report. */
  get orderResult(): UrlStatus {
    const done = this.#urlOrder;
    const failed = this.#failed;
    if (failed === undefined || failed.number <= done) return { done };
    return { done, failed: { number: failed.number, problem: failed.problem } };
  }

  start(): void {
    if (this.#closed) return;
    const { clock, lan } = this.#options;
    const nowMs = clock.bootMs();
    if (this.#isOutage()) this.#askUntilMs = nowMs + OUTAGE_MS;
    if (nowMs < this.#askUntilMs) lan.where(this.#current());
    this.#timer = clock.setTimeout(() => this.start(), ASK_EVERY_MS);
    this.#timer.unref();
  }

  close(): void {
    this.#closed = true;
    this.#options.clock.clear(this.#timer);
  }

  /** A peer asks for a later coordinator, or a later URL, than this one. */
  onWhere(theirs: KnownCoordinator): KnownCoordinator | undefined {
    const known = this.#current();
    const later = termOf(known.generation) - termOf(theirs.generation) || this.#urlOrder - (theirs.urlOrder ?? 0);
    return later > 0 && known.url.length <= MAX_COORDINATOR_URL ? known : undefined;
  }

  onThere(from: string, knows: KnownCoordinator): void {
    const { clock, log } = this.#options;
    // a peer's reply may be delayed until the coordinator is reachable again
    if (clock.bootMs() >= this.#askUntilMs) return;
    // a restored coordinator waits for every node, so one that backs off would delay all failovers
    if (this.#isAt(knows) && termOf(knows.generation) > Math.max(this.#term(), this.#peerTerm)) {
      this.#peerTerm = termOf(knows.generation);
      this.#options.backoff.reset();
    }
    const move = this.#isMoving ? undefined : this.#moveFromHint(knows, `as ${from} says`);
    if (move === undefined) return;
    const name = `${knows.url} ${knows.clusterKey}`;
    if ([...this.#rejected.values()].some((one) => one.name === name && clock.bootMs() - one.atMs < RECHECK_MS)) return;
    void this.#follow(move).then((problem) => {
      if (problem === undefined || problem === BUSY) return;
      this.#rejected.set(from, { name, atMs: clock.bootMs() });
      log.warn(`${from} names another coordinator, ${knows.url}; this node does not switch: ${problem}`);
    });
  }

  #moveFromHint({ url, clusterKey, generation, urlOrder = 0 }: KnownCoordinator, why: string): Move | undefined {
    if (termOf(generation) > this.#term()) return this.#toSuccessor({ url, clusterKey }, why);
    // a reachable coordinator announces its URL itself
    if (termOf(generation) < this.#term() || urlOrder <= this.#urlOrder || !this.#isOutage()) return undefined;
    // a peer cannot downgrade the connection from TLS
    if (url === this.#place.url || (this.#place.url.startsWith('https:') && !url.startsWith('https:')))
      return undefined;
    return { ...this.#toSame(url, why), urlOrder };
  }

  /** Executes a URL order of this coordinator instance. @returns true if there is a new result to report. */
  async onOrder({ number, url }: UrlOrder, instance: string): Promise<boolean> {
    const { clock, log } = this.#options;
    const failed = this.#failed?.number === number ? this.#failed : undefined;
    if (number <= this.#urlOrder || this.#isMoving) return false;
    if (failed !== undefined && clock.bootMs() - failed.atMs < ORDER_RETRY_MS) return false;
    const problem = await this.#follow({
      to: { url },
      why: 'as the coordinator orders',
      urlOrder: number,
      // a copy of its data has the same key and history
      verify: (found) => (found.instance === instance ? undefined : 'another coordinator answers there'),
    });
    if (problem === undefined || problem === BUSY) return problem === undefined;
    this.#failed = { number, problem: problem.slice(0, MAX_URL_PROBLEM), atMs: clock.bootMs() };
    if (failed?.problem === this.#failed.problem) return false;
    log.warn(`the coordinator orders the URL ${url}; this node stays at ${this.#place.url}: ${problem}`);
    return true;
  }

  /** Switches to the replacement coordinator that an administrator names. @returns the problem, if any. */
  switchTo(place: CoordinatorLocation, why: string): Promise<string | undefined> {
    return this.#switchExclusively(this.#toSuccessor(place, why));
  }

  /** Switches to the URL of the same coordinator that an administrator names. @returns the problem, if any. */
  setUrl(url: string, why: string): Promise<string | undefined> {
    return this.#switchExclusively(this.#toSame(url, why));
  }

  #toSuccessor(to: CoordinatorLocation, why: string): Move {
    const verify = ({ generation }: Found) =>
      termOf(generation) <= this.#term()
        ? 'it is not newer than the coordinator that this node knows, and may have been replaced itself'
        : undefined;
    return { to, why, verify };
  }

  /** Accepts only the current coordinator instance or, during an outage, a later instance with the same data. */
  #toSame(url: string, why: string): Move {
    const verify = ({ instance, generation }: Found) => {
      const current = this.#options.keep().coordinator;
      if (instance !== undefined && instance === current?.instance) return undefined;
      if (!this.#isOutage())
        return `another coordinator answers there, and the current one has replied within ${OUTAGE_MS / 1_000} s`;
      const isLater = termOf(generation) === this.#term() && generation >= (current?.generation ?? 0);
      return isLater ? undefined : 'the coordinator there has different data from the one that this node knows';
    };
    return { to: { url }, why, verify };
  }

  /** Switches at the request of a peer or the coordinator, if the policy allows it. */
  async #follow(move: Move): Promise<string | undefined> {
    if (this.#isAt(move.to) || (await this.#options.moves.mayFollow())) return await this.#switchExclusively(move);
    const command = move.to.clusterKey === undefined ? 'node set-url URL --here' : 'coordinator adopt URL';
    return `\`followCoordinator: false\` in its policy; \`holdfast ${command}\` here does it`;
  }

  async #switchExclusively(move: Move): Promise<string | undefined> {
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

  async #move({ to, why, urlOrder = this.#urlOrder, verify }: Move): Promise<string | undefined> {
    const { moves, link, journal, log } = this.#options;
    const found = await moves.find(to);
    if ('problem' in found) return found.problem;
    const problem = verify(found);
    if (problem !== undefined) return problem;
    const place = { url: to.url, clusterKey: found.identity.clusterKey };
    await moves.save({ ...place, ...(urlOrder === 0 ? {} : { urlOrder }) });
    if (this.#closed) return 'this agent is exiting';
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

  #isOutage(): boolean {
    const { clock, keep } = this.#options;
    return clock.bootMs() - keep().lastAnswerMs >= OUTAGE_MS;
  }

  #term(): number {
    return termOf(this.#options.keep().coordinator?.generation ?? 0);
  }

  #current(): KnownCoordinator {
    const generation = this.#options.keep().coordinator?.generation ?? 0;
    return { ...this.#place, generation, ...(this.#urlOrder === 0 ? {} : { urlOrder: this.#urlOrder }) };
  }
}
