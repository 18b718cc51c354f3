/** For tests of operations that last: a cluster with agents that remembers how each operation ended. */
import type { Operation } from '../../../schemas/api/api.ts';
import type { CoordinatorEvent, Outcome } from '../model/events.ts';
import { ClusterWithAgents, ruled, SOON_MS } from './cluster-with-agents.ts';

const ENDED = new WeakMap<object, Map<string, Operation>>();

export class ClusterWithOperations extends ClusterWithAgents {
  static settled(...rules: Parameters<typeof ruled>): ClusterWithOperations {
    const cluster = new ClusterWithOperations(ruled(...rules));
    cluster.runFor(SOON_MS);
    cluster.log.length = 0;
    return cluster;
  }

  override handle(event: CoordinatorEvent): Outcome {
    const outcome = super.handle(event);
    // the constructor handles events before a field of this class exists
    const ended = ENDED.get(this) ?? new Map<string, Operation>();
    for (const effect of outcome.effects)
      if (effect.kind === 'operation') ended.set(effect.operation.id, effect.operation);
    ENDED.set(this, ended);
    return outcome;
  }

  operation(id = 'op'): Operation {
    const operation = this.state.durable.operations[id] ?? ENDED.get(this)?.get(id);
    if (operation === undefined) throw new Error(`no operation ${id}`);
    return operation;
  }

  /** Its state and progress: `failed: …`. */
  outcome(id = 'op'): string {
    const { state, progress } = this.operation(id);
    return `${state}: ${progress}`;
  }

  /** A long time passes, with a report of each node every second. */
  runLong(ms: number): void {
    for (const until = this.now + ms; this.now < until;) this.round(1_000);
  }

  /** Saves the data, runs a callback, and restarts on the saved data. The nodes report the generation they saw last. */
  putBackAfter(happen: () => void): void {
    const copy = this.state;
    happen();
    const coordinator = { generation: this.state.durable.generation, instance: this.state.volatile.instance };
    this.state = copy;
    this.restart();
    this.report('carol', { coordinator });
  }

  /** The coordinator has found out that its data is an older copy. */
  restore(): void {
    const restored = { since: this.now, reported: [], longestLeaseMs: 3_000, confirmed: false };
    this.state = { ...this.state, durable: { ...this.state.durable, restored } };
    this.handle({ type: 'tick' });
  }
}
