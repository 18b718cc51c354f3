/**
 * Decides a node's next steps for an everywhere group. There is no lease: the steps follow from the last order, and
 * from whether this node has the rollout slot that lets it stop running resources. Pure.
 */
import type { EverywhereOrder } from '../../../schemas/wire/reply.ts';

export interface MemberState {
  /** The last order; also `stop` if the group was removed from the node or its policy forbids the group. */
  readonly order: EverywhereOrder['order'];
  readonly turn: boolean;
  /** unseen: not probed yet. up: running, starting or being repaired. ending: stopping. */
  readonly is: 'unseen' | 'up' | 'ending' | 'down';
  /** The runner only probes the group. */
  readonly isLeftAlone: boolean;
  /** The pending declaration. same: it has the same resources. stops: applying it would stop a running resource. */
  readonly pending: 'nothing' | 'same' | 'goes-on' | 'stops';
  /** A restart was ordered, and has not begun. */
  readonly mustRestart: boolean;
  /** The group has failed, and its backoff has not expired. */
  readonly isBackingOff: boolean;
}

export type Step = 'take-up' | 'start' | 'stop' | 'restart' | 'is-fresh';

export interface Next {
  readonly steps: readonly Step[];
  /** The remaining steps need the rollout slot. */
  readonly waits: boolean;
}

export function next(state: MemberState): Next {
  const { order, turn, is, isLeftAlone, pending, mustRestart, isBackingOff } = state;
  switch (is) {
    case 'ending':
      return now();
    case 'unseen':
      // running resources continue under the declaration that started them
      return now(order === 'stop' ? 'stop' : 'start');
    case 'down': {
      const taken: readonly Step[] = pending === 'nothing' ? [] : ['take-up'];
      if (order === 'stop') return now(...taken);
      // a fresh start counts as the ordered restart
      const fresh: readonly Step[] = mustRestart ? ['is-fresh'] : [];
      return isBackingOff && taken.length === 0 ? now(...fresh) : now(...taken, ...fresh, 'start');
    }
    case 'up': {
      if (order === 'stop') return now('stop');
      if (isLeftAlone) return pending === 'same' ? now('take-up') : now();
      const mayTake = pending === 'same' || pending === 'goes-on' || (pending === 'stops' && turn);
      const steps: Step[] = mayTake ? ['take-up'] : [];
      if (mustRestart && turn) steps.push('restart');
      return { steps, waits: !turn && (pending === 'stops' || mustRestart) };
    }
    default:
      return is satisfies never;
  }
}

const now = (...steps: readonly Step[]): Next => ({ steps, waits: false });
