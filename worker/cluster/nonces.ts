/**
 * Nonces for signed requests. Each is accepted once, and only by the instance that issued it, so replay protection
 * needs no clock. A nonce is the instance's random name and a counter. Each node's last used numbers are kept, and
 * all lower ones are stale. So requests may be reordered, and unauthenticated callers use no memory and block no node.
 */

/** Used nonces kept per node: more than a node has requests in flight. */
const REMEMBERED = 16;

/** The used numbers of a node: all up to `floor`, and those in `above`, in order. */
interface Used {
  readonly floor: number;
  readonly above: readonly number[];
}

const NONE_USED: Used = { floor: 0, above: [] };

function withUsed(used: Used, number: number): Used {
  const above = [...used.above, number].sort((a, b) => a - b);
  const [lowest = 0, ...rest] = above;
  return above.length > REMEMBERED ? { floor: lowest, above: rest } : { floor: used.floor, above };
}

export class Nonces {
  readonly #instance: string;
  #issued = 0;
  readonly #used = new Map<string, Used>();
  /** By node, the accepted incarnation, and the last number issued before it was accepted. */
  readonly #accepted = new Map<string, { readonly incarnation: string; readonly floor: number }>();

  constructor(instance: string) {
    this.#instance = instance;
  }

  issue(): string {
    this.#issued += 1;
    return `${this.#instance}.${this.#issued}`;
  }

  /** Whether the node may still use this nonce. */
  isFresh(node: string, nonce: string): boolean {
    const number = this.#number(nonce);
    const used = this.#used.get(node) ?? NONE_USED;
    return number > used.floor && !used.above.includes(number); // mutant: replayed-request/floor
  }

  /** Consumes a nonce. Call it only after the signature verifies. @returns false if the nonce was stale. */
  use(node: string, nonce: string): boolean {
    if (!this.isFresh(node, nonce)) return false; // mutant: replayed-request
    // mutant: replayed-request/used
    this.#used.set(node, withUsed(this.#used.get(node) ?? NONE_USED, this.#number(nonce)));
    return true;
  }

  /** Makes all nonces stale that the node may have signed so far. */
  voidAll(node: string): void {
    this.#used.set(node, { floor: this.#issued, above: [] });
  }

  /** Makes all nonces stale that the node's other incarnations may have signed so far. */
  voidOthers(node: string, incarnation: string): void {
    this.#accepted.set(node, { incarnation, floor: this.#issued });
  }

  /** True if the nonce was issued before another incarnation of the node was accepted. */
  isSuperseded(node: string, incarnation: string, nonce: string): boolean {
    const accepted = this.#accepted.get(node);
    return accepted !== undefined && accepted.incarnation !== incarnation && this.#number(nonce) <= accepted.floor;
  }

  /** The number of a nonce; 0 if this instance never gave it out. */
  #number(nonce: string): number {
    const prefix = `${this.#instance}.`;
    const digits = nonce.slice(prefix.length);
    if (!nonce.startsWith(prefix) || !/^[1-9]\d{0,15}$/.test(digits)) return 0; // mutant: replayed-request/instance
    const number = Number(digits);
    return number <= this.#issued ? number : 0;
  }
}
