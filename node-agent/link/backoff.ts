/**
 * Suspends the requests of a node that the coordinator keeps rejecting. On Cloudflare they count against a daily limit
 * that all clusters of the account share.
 *
 * A delay applies only after a rejection. If the next probe fails in any other way, the node retries at its usual rate.
 */

import { MAX_RETRY_DELAY_MS } from '../../schemas/retry-delay.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import { SIGNATURE_HEADERS } from '../../schemas/wire/session.ts';
import type { Log } from '../system/index.ts';
import type { SignedResponse } from './signed-http.ts';

/**
 * `signed`: the cluster's key proves that the node was removed or replaced, that its protocol is unsupported, or that
 * the cluster was deleted. `unproven`: the server may be an empty coordinator that awaits a restore.
 */
export type Rejection = 'signed' | 'unproven';

/** How long rejections must last before the first delay. A key rotation causes a few signed ones. */
export const GRACE_MS: Readonly<Record<Rejection, number>> = { signed: 10_000, unproven: 3_600_000 };
const MIN_DELAY_MS = 15_000;
/** The usual retry interval. A longer gap between two rejections is an outage, and does not count. */
const MAX_GAP_MS = 3_000;

const FINAL_CODES = new Set([
  'unauthorized',
  'node-unknown',
  'node-removed',
  'signature-invalid',
  'version-unsupported',
]);
const OTHER_CODES = new Set(['cluster-unknown', 'key-unknown', 'not-found', 'malformed-body']);

/** @returns undefined for a success, and for failures that end without a change to this node: outages, limits, a standby. */
export function rejectionIn({
  status,
  authentic,
  code = '',
  isDeleted,
  headers,
}: SignedResponse): Rejection | undefined {
  if (isDeleted || (authentic && FINAL_CODES.has(code))) return 'signed';
  const isOtherCluster = status === 200 && !authentic && SIGNATURE_HEADERS.nextNonce in headers;
  return FINAL_CODES.has(code) || OTHER_CODES.has(code) || isOtherCluster ? 'unproven' : undefined;
}

export interface BackoffOptions {
  readonly nowMs: () => number;
  readonly log: Log;
  /** True while this node renews a lease, or has a running promise to an owner. */
  readonly backsLease: () => boolean;
  /** True while an instance of an everywhere group runs here. */
  readonly runsInstance: () => boolean;
}

export class Backoff {
  readonly #options: BackoffOptions;
  #rejected:
    | { readonly kind: Rejection; readonly forMs: number; readonly atMs: number; readonly untilMs: number }
    | undefined;
  /** As far as this node knows, it has a group to run or to take over. */
  #isCandidate = false;
  #isLogged = false;

  constructor(options: BackoffOptions) {
    this.#options = options;
  }

  /** The time until the next probe; 0 while requests may be sent. */
  get remainingMs(): number {
    if (this.#rejected === undefined) return 0;
    const { nowMs, backsLease, runsInstance } = this.#options;
    const { kind, untilMs } = this.#rejected;
    if (backsLease() || (kind === 'unproven' && (this.#isCandidate || runsInstance()))) return 0;
    return Math.max(0, untilMs - nowMs());
  }

  onRejected(kind: Rejection): void {
    const nowMs = this.#options.nowMs();
    const last = this.#rejected;
    const forMs = last?.kind === kind ? last.forMs + Math.min(nowMs, last.untilMs + MAX_GAP_MS) - last.atMs : 0;
    const overMs = forMs - GRACE_MS[kind];
    const delayMs = overMs < 0 ? 0 : Math.min(MAX_RETRY_DELAY_MS, MIN_DELAY_MS + overMs);
    this.#rejected = { kind, forMs, atMs: nowMs, untilMs: nowMs + delayMs };
    // an agent that started during the outage has had no reply
    this.#isCandidate ||= this.#options.backsLease();
    if (this.#isLogged || this.remainingMs === 0) return;
    this.#isLogged = true;
    this.#options.log.warn(
      `the coordinator keeps rejecting this node, so the agent backs off to one probe in ${MAX_RETRY_DELAY_MS / 60_000} minutes; to probe now: systemctl restart holdfast`,
    );
  }

  onReply({ problem, leases, grants, observed }: Reply): void {
    if (FINAL_CODES.has(problem?.code ?? '')) this.onRejected('signed');
    else this.reset();
    if (problem !== undefined) return;
    this.#isCandidate =
      leases.length + grants.length > 0 ||
      observed.some(({ claim, renewal, released }) => claim !== 'never' || (renewal !== null && released === null));
  }

  reset(): void {
    this.#rejected = undefined;
    this.#isLogged = false;
  }
}
