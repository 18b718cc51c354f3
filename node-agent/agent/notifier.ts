/**
 * Sends this node's own webhook the events that the coordinator has not acknowledged for a while, such as an outage, a
 * lost lease or a fired guard. They also reach the cluster's event log once the coordinator is back.
 */

import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { type NodeNotice, WEBHOOK_TIMEOUT_MS } from '../../schemas/api/webhook.ts';
import { signedHeaders } from '../../schemas/api/webhook-signature.ts';
import type { EventKind } from '../../schemas/events.ts';
import { definedFields } from '../../schemas/resources/kind.ts';
import { singleLine } from '../../schemas/text.ts';
import type { Waiting } from '../leases/index.ts';
import type { Journal, JournalEntry } from '../link/index.ts';
import { type Notify, readNotify } from '../policy/index.ts';
import { type Log, textOf, withSystemAuthorities } from '../system/index.ts';

/** The node sends an event itself once it has been unacknowledged for this long. */
export const UNREPORTED_MS = 10_000;
const POLL_MS = 1_000;
/** Retry delays. The last one repeats until the event is delivered or the coordinator acknowledges it. */
const RETRY_MS: readonly number[] = [2_000, 10_000, 30_000, 60_000];
/** The events that are worth an alert. All others can wait for the coordinator. */
const KINDS: readonly EventKind[] = [
  'group.waiting',
  'agent.lives-on-promises',
  'agent.lease-lost',
  'agent.fuse-fired',
  'agent.guard-lost',
  'agent.state-not-writable',
  'resource.failed',
  'resource.held',
  'resource.stop-failed',
];

type Entry = Omit<JournalEntry, 'kind'> & { readonly kind: EventKind };

export interface NotifierOptions {
  readonly stateDir: string;
  readonly node: string;
  readonly cluster: string;
  readonly journal: Journal;
  readonly log: Log;
  /** Returns a group's display name. */
  readonly displayName: (group: string) => string;
  /** Groups that are down until their owner is back. */
  readonly waiting: () => readonly Waiting[];
  /** How long an event may stay unacknowledged. Default: UNREPORTED_MS. */
  readonly unreportedMs?: number;
}

export class Notifier {
  readonly #options: NotifierOptions;
  readonly #timer: NodeJS.Timeout;
  #notified = new Set<string>();
  #sending = false;
  #failures = 0;
  #notBefore = 0;
  #lastWarning = '';

  constructor(options: NotifierOptions) {
    this.#options = options;
    this.#timer = setInterval(() => void this.#poll(), POLL_MS);
    this.#timer.unref();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #poll(): Promise<void> {
    if (this.#sending || performance.now() < this.#notBefore) return;
    const unreported = [
      ...this.#options.journal.unreported(this.#options.unreportedMs ?? UNREPORTED_MS),
      ...this.#waitingEvents(),
    ];
    this.#notified = new Set(unreported.flatMap(({ id }) => (this.#notified.has(id) ? [id] : [])));
    const next = unreported.find(({ id, entry }) => KINDS.includes(entry.kind) && !this.#notified.has(id));
    if (next === undefined) return;
    this.#sending = true;
    try {
      const notify = await readNotify(this.#options.stateDir);
      if (notify === undefined) return;
      await this.#send(notify, next.id, this.#notice(next.entry, next.agoMs));
      this.#notified.add(next.id);
      this.#failures = 0;
      this.#warnOnce('');
    } catch (error) {
      this.#notBefore = performance.now() + (RETRY_MS[this.#failures] ?? RETRY_MS.at(-1) ?? 0);
      this.#failures += 1;
      this.#warnOnce(`this node could not send its own notification: ${textOf(error)}`);
    } finally {
      this.#sending = false;
    }
  }

  /** Events for waiting groups. They are not journalled: the coordinator creates its own when it is back. */
  #waitingEvents(): readonly { readonly id: string; readonly agoMs: number; readonly entry: Entry }[] {
    return this.#options.waiting().map(({ group, epoch, owner }) => {
      const detail = `${owner}, which ran it without this node, has gone silent: the group is down until ${owner} boots or, if it is powered off, an operator confirms that with \`holdfast confirm-dead ${owner}\`; both require the coordinator`;
      const entry = { kind: 'group.waiting', severity: 'error', group, epoch, detail } as const;
      return { id: `waiting-${group}-${epoch}`, agoMs: 0, entry };
    });
  }

  #notice({ kind, severity, detail: text, group: lease, resource, epoch }: Entry, agoMs: number): NodeNotice {
    const { cluster, node, displayName } = this.#options;
    const group = lease === undefined ? undefined : displayName(lease);
    const detail = singleLine(text);
    const subject = [group, resource].filter((part) => part !== undefined).join('/');
    return {
      schema: 'holdfast/node-notice/v1',
      cluster,
      node,
      kind,
      severity,
      summary: `${cluster}: ${kind} ${subject === '' ? '' : `${subject} `}on ${node}: ${detail} (not yet reported to the coordinator)`,
      detail,
      at: new Date(Date.now() - agoMs).toISOString(),
      ...definedFields({ group, resource, epoch }),
    };
  }

  async #send({ url, secret }: Notify, id: string, notice: NodeNotice): Promise<void> {
    const body = JSON.stringify({ type: notice.kind.replaceAll('-', '_'), timestamp: notice.at, data: notice });
    const signed = secret === undefined ? {} : await signedHeaders(`node_${id}`, Date.now(), body, [secret]);
    const status = await withSystemAuthorities(() =>
      post(new URL(url), body, { 'content-type': 'application/json', ...signed }),
    );
    if (status < 200 || status > 299) throw new Error(`${url} answered with status ${status}`);
  }

  /** Logs a warning unless it repeats the previous one. */
  #warnOnce(text: string): void {
    if (text !== '' && text !== this.#lastWarning) this.#options.log.warn(text);
    this.#lastWarning = text;
  }
}

/** Avoids Node's fetch, which would cost several megabytes. Follows no redirect. @returns the HTTP status. */
function post(url: URL, body: string, headers: Readonly<Record<string, string>>): Promise<number> {
  return new Promise((resolve, reject) => {
    const send = url.protocol === 'https:' ? httpsRequest : httpRequest;
    const request = send(url, {
      method: 'POST',
      headers: { ...headers, 'content-length': Buffer.byteLength(body) },
      signal: AbortSignal.timeout(WEBHOOK_TIMEOUT_MS),
    });
    request.on('response', (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    });
    request.on('error', (error) =>
      reject(error.name === 'AbortError' ? new Error(`no answer within ${WEBHOOK_TIMEOUT_MS / 1_000} s`) : error),
    );
    request.end(body);
  });
}
