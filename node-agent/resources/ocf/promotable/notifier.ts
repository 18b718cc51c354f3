/**
 * Runs the `notify` actions of an instance. Post-notifications follow every start, stop, promote and demote, and are
 * derived from views. Pre-notifications precede its own demote and stop, and every promotion. A promotion waits until
 * all running instances were notified, because OCF agents compare their data then.
 */
import type { InstanceRole } from '../../../../schemas/wire/roles.ts';
import { anySignal, type Cgroup, textOf } from '../../../system/index.ts';
import type { InstanceDeps } from './deps.ts';
import { beforePromotion, type Notice, noticesBetween, variablesOf, withPromotionDue } from './notices.ts';
import type { InstanceRecord } from './store.ts';

export class Notifier {
  readonly #options: InstanceDeps;
  /** The running or queued notifications, and the instances that were promoted or promoting when they began. */
  #round: { readonly end: AbortController; readonly leaders: string; readonly done: Promise<void> } | undefined;
  #hasEnded = false;

  constructor(options: InstanceDeps) {
    this.#options = options;
  }

  get isBusy(): boolean {
    return this.#round !== undefined;
  }

  /** True if the agent was notified of everything in the last view. */
  get isSettled(): boolean {
    return this.#round === undefined && this.#due().length === 0;
  }

  /** Settles when no cancelled notification is still running. */
  get cancelled(): Promise<void> {
    return this.#round?.end.signal.aborted === true ? this.#round.done : Promise.resolve();
  }

  /** Notifies the agent of the present promotion once more, which makes it follow that primary. */
  repeatPromotion(): void {
    const { memory } = this.#options;
    memory.change({ notified: memory.now.notified?.map(withPromotionDue) ?? null });
    this.follow();
  }

  /** Runs the notifications that are due, once no other action runs. */
  follow(): void {
    const { memory, actions, log } = this.#options;
    const { view, role, notified } = memory.now;
    if (view === null || role === 'stopped' || this.#hasEnded) return;
    const leaders = leadersIn(view.instances);
    if (this.#round !== undefined && this.#round.leaders !== leaders) this.cancel();
    if (actions.isBusy || (notified !== null && this.#due().length === 0)) return;
    const end = new AbortController();
    const done = actions
      .enqueue(() => this.#notifyAll(end.signal))
      .then(
        () => true,
        (error: unknown) => log.warn(`its agent could not be notified: ${textOf(error)}`),
      )
      .then((isDone) => {
        this.#round = undefined;
        if (isDone === true) this.follow();
      });
    this.#round = { end, leaders, done };
  }

  /** Cancels the running notifications; they are repeated later. */
  cancel(): void {
    this.#round?.end.abort();
  }

  end(): void {
    this.#hasEnded = true;
    this.cancel();
  }

  /** Waits until the coordinator allows the promotion, and the other running instances were notified of it. @returns why it may not take place. */
  async announcePromotion(signal: AbortSignal): Promise<string | undefined> {
    const { node, memory, agent } = this.#options;
    const notifies = agent().notifyMs !== undefined;
    const before = memory.now.view;
    if (!notifies && before !== null && before.replication === undefined) return undefined;
    const refusal = ({ view }: InstanceRecord) => (view === before ? undefined : view?.replication?.refusal);
    const unprepared = ({ view }: InstanceRecord) => {
      const own = view?.instances.find((one) => one.node === node);
      if (view === null || own?.role !== 'promoting' || view === before) return ['the coordinator'];
      const others = view.instances.filter((one) => notifies && one !== own && one.role !== 'stopped');
      return others.filter(({ prepared }) => prepared < own.since).map((one) => one.node);
    };
    memory.change({ role: 'promoting' });
    await memory.until((now) => refusal(now) !== undefined || unprepared(now).length === 0, signal);
    const awaited = unprepared(memory.now);
    if (awaited.length === 0) return undefined;
    return `it was not promoted: ${refusal(memory.now) ?? `${awaited.join(' and ')} did not confirm the notification`}`;
  }

  /**
   * Runs one notification in the caller's queue slot. As in Pacemaker, its failure stops nothing.
   * @param cgroup for a notification that may start processes. Default: a temporary cgroup.
   */
  async notify(notice: Notice, signal: AbortSignal, cgroup?: Cgroup): Promise<void> {
    const { agent, actions, log } = this.#options;
    const { id, ocf, group, notifyMs: timeoutMs } = agent();
    if (timeoutMs === undefined) return;
    const environment = variablesOf(id, notice);
    const { result, cut } = await actions.runInterruptible(
      cgroup === undefined ? ['unanswered', 'refused'] : [],
      false,
      (killed) => {
        const act = (place: Cgroup) =>
          ocf.act({
            action: 'notify',
            cgroup: place,
            timeoutMs,
            environment,
            signal: anySignal([signal, killed]),
          });
        return cgroup === undefined ? group.operate(act) : act(cgroup);
      },
    );
    if (cut === undefined && !signal.aborted && !('code' in result && result.code === 0))
      log.warn(`${id}: ${notice.type}-${notice.operation} ${result.reason}`);
  }

  #due(): Notice[] {
    const { view, notified } = this.#options.memory.now;
    if (view === null) return [];
    const next = this.#promoting();
    return [
      ...noticesBetween(notified ?? view.instances, view.instances),
      ...(next === undefined ? [] : [beforePromotion(next.node, view.instances, view.handedOverBy)]),
    ];
  }

  /** Another instance that waits for this one to be notified. */
  #promoting(): InstanceRole | undefined {
    const { view, prepared } = this.#options.memory.now;
    return view?.instances.find(
      ({ node, role, since }) => role === 'promoting' && node !== this.#options.node && since > prepared,
    );
  }

  async #notifyAll(signal: AbortSignal): Promise<void> {
    const { memory } = this.#options;
    const { view, prepared } = memory.now;
    const since = this.#promoting()?.since ?? prepared;
    for (const notice of this.#due()) if (!signal.aborted) await this.notify(notice, signal);
    if (!signal.aborted && view?.life === memory.now.view?.life)
      memory.change({ notified: view?.instances ?? null, prepared: since });
  }
}

function leadersIn(instances: readonly InstanceRole[]): string {
  const leaders = instances.filter(({ role }) => role === 'promoting' || role === 'promoted');
  return leaders.map(({ node, since }) => `${node} ${since}`).join();
}
