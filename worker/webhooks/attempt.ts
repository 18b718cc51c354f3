/** One attempt to deliver one notice. */
import {
  type Delivery,
  MAX_WEBHOOK_RESPONSE_BYTES,
  type Notice,
  WEBHOOK_TIMEOUT_MS,
} from '../../schemas/api/webhook.ts';
import { signedHeaders } from '../../schemas/api/webhook-signature.ts';
import { singleLine } from '../../schemas/text.ts';
import { cloudflareCause } from './cloudflare.ts';
import { authorization, CREDENTIALS, FORMATS, truncate } from './formats/index.ts';
import { isPermanentError, retryAfterMs } from './schedule.ts';
import type { Subscription } from './store.ts';

const GONE = 410;
/** Statuses of an overloaded receiver or proxy, for which Retry-After is honoured. */
const BUSY: readonly number[] = [429, 502, 503, 504];

/** The outbound networks of a self-hosted coordinator. On Cloudflare both are undefined. */
export interface Networks {
  readonly PUBLIC_NETWORK?: Fetcher;
  readonly PRIVATE_NETWORK?: Fetcher;
}

interface Attempted {
  readonly delivery: Delivery;
  /** The receiver answered 410 Gone: the webhook is disabled. */
  readonly gone: boolean;
  /** A permanent error: the receiver rejects this notice, or all notices. */
  readonly refused: boolean;
  readonly retryAfterMs: number | null;
  /** How far the receiver's clock is ahead, if it sent a Date header. */
  readonly clockSkewMs?: number;
}

export interface Outgoing {
  readonly id: string;
  readonly notice: Notice;
}

/** @param admit runs each request when the platform's limits allow it. */
export async function attempt(
  env: Networks,
  webhook: Subscription,
  message: Outgoing,
  admit: (request: () => Promise<Attempted>) => Promise<Attempted>,
): Promise<Attempted> {
  const first = await admit(() => post(env, webhook, message, 0));
  const { delivery, clockSkewMs = 0 } = first;
  const { maxClockSkewMs = Number.POSITIVE_INFINITY } = FORMATS[webhook.format];
  // The measured skew includes the response time.
  const isSkewed = Math.abs(clockSkewMs) + delivery.latencyMs > maxClockSkewMs;
  // The receiver has accepted times that it misreads, so repeat them by its own clock.
  return delivery.ok && isSkewed ? await admit(() => post(env, webhook, message, clockSkewMs)) : first;
}

async function post(env: Networks, webhook: Subscription, message: Outgoing, clockSkewMs: number): Promise<Attempted> {
  const format = FORMATS[webhook.format];
  const at = Date.now();
  // Strict JSON parsers reject half of a surrogate pair, which a truncated parameter can end with.
  const body = JSON.stringify(format.body(message.notice, webhook, at + clockSkewMs), (_, value: unknown) =>
    typeof value === 'string' ? value.toWellFormed() : value,
  );
  const headers = {
    ...(format.signed ? await signedHeaders(message.id, at, body, secretsOf(webhook, at)) : {}),
    ...(format.key === CREDENTIALS && webhook.key !== null ? { authorization: authorization(webhook.key) } : {}),
  };
  const url = format.endpoint?.(new URL(webhook.url), message.notice.kind) ?? webhook.url;
  const common = { id: message.id, seq: message.notice.seq, kind: message.notice.kind, at: new Date(at).toISOString() };
  try {
    const response = await outbound(env, webhook.allowPrivate)(url, {
      method: 'POST',
      headers: { ...headers, 'content-type': 'application/json', 'user-agent': 'holdfast-webhook/1' },
      body,
      // a redirect could lead to an address that address.ts would refuse
      redirect: 'manual',
      signal: AbortSignal.timeout(WEBHOOK_TIMEOUT_MS),
    });
    const { status, ok } = response;
    const latencyMs = Date.now() - at;
    // The body of an error is only displayed. The status decides about a retry.
    const excerpt = ok ? '' : await beginningOf(response).catch(() => '');
    if (ok) await response.body?.cancel().catch(() => undefined);
    const cause = cloudflareCause(response, excerpt);
    const detail = cause === undefined ? `answered ${status}` : `answered ${status} (${cause})`;
    const date = Date.parse(response.headers.get('date') ?? '');
    return {
      delivery: { ...common, status, latencyMs, ok, detail, ...(excerpt === '' ? {} : { said: excerpt }) },
      gone: status === GONE,
      refused: isPermanentError(status),
      retryAfterMs: BUSY.includes(status) ? retryAfterMs(response.headers.get('retry-after'), Date.now()) : null,
      ...(Number.isNaN(date) ? {} : { clockSkewMs: date - at }),
    };
  } catch (error) {
    const latencyMs = Date.now() - at;
    const late = error instanceof Error && error.name === 'TimeoutError';
    const detail = late
      ? `no answer within ${WEBHOOK_TIMEOUT_MS / 1_000} s`
      : `not reached: ${error instanceof Error ? error.message : String(error)}`;
    const delivery = { ...common, status: null, latencyMs, ok: false, detail };
    return { delivery, gone: false, refused: false, retryAfterMs: null };
  }
}

function secretsOf({ secret, previousSecret, previousUntil }: Subscription, now: number): string[] {
  const previous = previousSecret !== null && previousUntil !== null && now < previousUntil ? [previousSecret] : [];
  return secret === null ? [] : [secret, ...previous];
}

/** On a self-hosted coordinator, the network binding limits the reachable addresses (worker/config.capnp). */
function outbound(env: Networks, allowPrivate: boolean): typeof fetch {
  const network = allowPrivate ? env.PRIVATE_NETWORK : env.PUBLIC_NETWORK;
  return network === undefined ? fetch : network.fetch.bind(network);
}

/** The first bytes of a response, in one line; the rest is not read. */
async function beginningOf(response: Response): Promise<string> {
  if (response.body === null) return '';
  let text = '';
  const decoder = new TextDecoder();
  for await (const chunk of response.body) {
    text += decoder.decode(chunk, { stream: true });
    if (text.length >= MAX_WEBHOOK_RESPONSE_BYTES) break;
  }
  return truncate(singleLine(text.replaceAll(/\s+/g, ' ').trim()), MAX_WEBHOOK_RESPONSE_BYTES);
}
