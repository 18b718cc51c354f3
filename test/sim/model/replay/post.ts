/** Replies in flight: only the youngest of each kind, because an older one has no additional effect. */
import type { KeepEvent } from '../../../../node-agent/leases/keeper/keeper.ts';
import type { Reply } from '../../../../schemas/wire/reply.ts';
import type { Answer } from './agent.ts';

/** A reply of the coordinator. */
export interface ReplyInFlight {
  readonly index: number;
  readonly kind: 'renewal' | 'grant';
  readonly epoch: number;
  /** The version of the newest voters in the reply, as the model counts it. */
  readonly version: number;
  readonly reply: Reply;
  readonly atMs: number;
}

/** A reply of a voter. */
export interface PromiseInFlight {
  readonly owner: number;
  readonly voter: number;
  /** The voter's name. */
  readonly from: string;
  readonly answer: Answer;
  readonly atMs: number;
}

type Kind = Pick<ReplyInFlight, 'index' | 'kind' | 'epoch' | 'version'>;

export class Post {
  replies: readonly ReplyInFlight[] = [];
  promises: readonly PromiseInFlight[] = [];
  /** Replies to dead processes. */
  #stale: readonly (ReplyInFlight | PromiseInFlight)[] = [];

  /** @returns a function that restores the current state. */
  save(): () => void {
    const { replies, promises } = this;
    const stale = this.#stale;
    return () => {
      this.replies = replies;
      this.promises = promises;
      this.#stale = stale;
    };
  }

  reply({ kind, index, epoch, version }: Kind): ReplyInFlight | undefined {
    return this.replies.find(
      (one) => one.kind === kind && one.index === index && one.epoch === epoch && one.version === version,
    );
  }

  answer(reply: ReplyInFlight): void {
    const known = this.reply(reply);
    if (known !== undefined && known.atMs > reply.atMs) return;
    this.replies = [...this.replies.filter((one) => one !== known), reply];
  }

  promise(owner: number, voter: number): PromiseInFlight | undefined {
    return this.promises.find((one) => one.owner === owner && one.voter === voter);
  }

  promised(promise: PromiseInFlight): void {
    const known = this.promise(promise.owner, promise.voter);
    this.promises = [...this.promises.filter((one) => one !== known), promise];
  }

  /** The process on this node has ended. */
  forget(index: number): void {
    const ended = [...this.replies, ...this.promises].filter((one) => isTo(one, index));
    this.#stale = [...this.#stale, ...ended].slice(-8);
    this.replies = this.replies.filter((one) => !isTo(one, index));
    this.promises = this.promises.filter((one) => !isTo(one, index));
  }

  /** The replies in flight to this node, the coordinator's first. */
  events(index: number): KeepEvent[] {
    return [...this.replies, ...this.promises].filter((one) => isTo(one, index)).map(eventOf);
  }

  /** The stale replies that may reach a node's next process, which must ignore them. */
  stale(index: number): KeepEvent[] {
    return this.#stale.filter((one) => isTo(one, index)).map(eventOf);
  }
}

function isTo(one: ReplyInFlight | PromiseInFlight, index: number): boolean {
  return ('owner' in one ? one.owner : one.index) === index;
}

export function eventOf(one: ReplyInFlight | PromiseInFlight): KeepEvent {
  if (!('owner' in one)) return { type: 'reply', reply: one.reply };
  const { id, promised } = one.answer;
  return { type: 'promised', answer: { id, from: one.from, promised } };
}
