/**
 * The attributes as one instance's OCF agent sees them. A write about its own node applies at once and reaches the
 * coordinator later. A write about another node or the cluster blocks until the coordinator has stored it: a primary
 * must not continue without a standby that could still be promoted.
 */
import { MAX_ATTRIBUTE_WRITES } from '../../../../schemas/limits.ts';
import {
  type Attribute,
  type AttributeWrite,
  fitAttributes,
  isSameAttribute,
  type RoleView,
  withWrite,
} from '../../../../schemas/wire/roles.ts';
import { notifiedAfterReset } from './notices.ts';
import type { InstanceRecord, InstanceStore } from './store.ts';

export type Key = Pick<Attribute, 'node' | 'name'>;
export type Write = Omit<AttributeWrite, 'number'>;

/** `unanswered`: the signal fired first. `refused`: the coordinator did not take it. */
export type Written = 'written' | 'unanswered' | 'refused' | 'full';

export class Attributes {
  readonly #memory: InstanceStore;
  readonly #node: string;

  constructor(memory: InstanceStore, node: string) {
    this.#memory = memory;
    this.#node = node;
  }

  /** Applies a view from the coordinator. Ignores one for a session before the last boot: its attributes are stale. */
  receive(view: RoleView): void {
    const { session, pending, view: before, notified } = this.#memory.now;
    if (view.session !== session) return;
    const isNewLife = before !== null && before.life !== view.life;
    this.#memory.change({
      view,
      pending: pending.filter(({ number }) => number > view.stored),
      ...(isNewLife ? { notified: notified && notifiedAfterReset(notified, view.instances), prepared: 0 } : {}),
    });
  }

  /** The value by the last view and the node's own writes since. */
  get(key: Key): string | undefined {
    const { local } = this.#memory.now;
    if (key.node === this.#node && Object.hasOwn(local, key.name)) return local[key.name];
    return this.#all().find((one) => isSameAttribute(one, key))?.value;
  }

  /** Sets an attribute of this node that no other node sees. */
  keep(name: string, value: string): void {
    this.#memory.change({ local: { ...this.#memory.now.local, [name]: value } });
  }

  /**
   * Waits while the value is uncertain: a write about another node is pending, and may already be stored.
   * @returns false if the signal fired first.
   */
  known(key: Key, signal: AbortSignal): Promise<boolean> {
    const isKnown = ({ pending }: InstanceRecord) => !pending.some((one) => isSameAttribute(one, key));
    return key.node === this.#node ? Promise.resolve(true) : this.#memory.until(isKnown, signal);
  }

  async write(write: Write, signal: AbortSignal): Promise<Written> {
    if (!(await this.known(write, signal))) return 'unanswered';
    const { pending, written } = this.#memory.now;
    const others = pending.filter((one) => !isSameAttribute(one, write));
    if (others.length >= MAX_ATTRIBUTE_WRITES || !fitAttributes(withWrite(this.#all(), write))) return 'full';
    const number = written + 1;
    const kept = Object.entries(this.#memory.now.local).filter(
      ([name]) => write.node !== this.#node || name !== write.name,
    );
    this.#memory.change({
      written: number,
      pending: [...others, { ...write, number }],
      local: Object.fromEntries(kept),
    });
    if (write.node === this.#node) return 'written';
    if (!(await this.known(write, signal))) return 'unanswered';
    return (this.#memory.now.view?.refused ?? 0) >= number ? 'refused' : 'written';
  }

  #all(): readonly Attribute[] {
    const { view, pending } = this.#memory.now;
    return pending.filter(({ node }) => node === this.#node).reduce(withWrite, view?.attributes ?? []);
  }
}
