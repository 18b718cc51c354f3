/**
 * Probes the `needs` of every group that may run here, whichever node owns it, and reports the unmet ones. This starts
 * and stops nothing here: the coordinator uses it for placement. A need that the policy forbids probing is unmet.
 */
import { conditionText, type Need } from '../../schemas/resources/index.ts';
import type { NodeConfig, NodeGroup } from '../../schemas/wire/reply.ts';
import type { NeedsStatus } from '../../schemas/wire/report.ts';
import { follow, type ProbeDeps, type Verdict } from '../conditions/index.ts';
import type { Policy } from '../policy/index.ts';

export interface NeedsOptions {
  readonly deps: Omit<ProbeDeps, 'script'>;
  /** The status to report has changed. */
  readonly onChange: () => void;
}

/** One condition, however many groups have it. */
interface Followed {
  verdict: Verdict | undefined;
  /** The last probe failed, which may not have changed the verdict yet. */
  fails: boolean;
  end(): void;
}

/** Why a condition is not probed, and since when. */
type Forbidden = Extract<Verdict, { is: 'bad' }>;

export class Needs {
  readonly #options: NeedsOptions;
  readonly #followed = new Map<string, Followed>();
  #groups: readonly NodeGroup[] = [];
  #revision = 0;
  #policy: Policy | string = 'the policy of this node was not read yet';
  /** By group and condition. */
  #forbidden = new Map<string, Forbidden>();
  #lastStatus = '[]';
  #ended = false;

  constructor(options: NeedsOptions) {
    this.#options = options;
  }

  /** Applies the current configuration. @param policy the policy, or the reason why it is unavailable. */
  follow({ groups, revision }: Pick<NodeConfig, 'groups' | 'revision'>, policy: Policy | string): void {
    // a configuration may still arrive after `end`
    if (this.#ended) return;
    this.#revision = revision;
    this.#groups = groups.filter(({ needs = [] }) => needs.length > 0);
    this.#policy = policy;
    const forbidden = new Map<string, Forbidden>();
    const wanted = new Map<string, Need>();
    for (const group of this.#groups)
      for (const need of group.needs ?? []) {
        const reason = typeof policy === 'string' ? policy : whyNeedForbidden(policy, need, group);
        if (reason === undefined) wanted.set(JSON.stringify(need), need);
        else {
          const key = keyOf(group, need);
          const before = this.#forbidden.get(key);
          const sinceMs = before?.sinceMs ?? this.#options.deps.clock.bootMs();
          forbidden.set(key, { is: 'bad', reason, sinceMs });
        }
      }
    this.#forbidden = forbidden;
    for (const [key, followed] of this.#followed)
      if (!wanted.has(key)) {
        followed.end();
        this.#followed.delete(key);
      }
    for (const [key, need] of wanted) if (!this.#followed.has(key)) this.#begin(key, need);
    this.#changed();
  }

  /** The status of each group that has an unmet need, or a verdict on all its needs. */
  get statuses(): NeedsStatus[] {
    return this.#groups.flatMap((group) => this.#statusOf(group) ?? []);
  }

  end(): void {
    this.#ended = true;
    for (const followed of this.#followed.values()) followed.end();
    this.#followed.clear();
  }

  #begin(key: string, need: Need): void {
    const script = async (name: string) =>
      typeof this.#policy === 'string' ? { problem: this.#policy } : this.#policy.script(name);
    const followed: Followed = { verdict: undefined, fails: false, end: () => undefined };
    this.#followed.set(key, followed);
    followed.end = follow(
      need,
      { ...this.#options.deps, script },
      (verdict) => {
        followed.verdict = verdict;
        this.#changed();
      },
      ({ ok }) => {
        followed.fails = !ok;
        // deferred, so that a verdict that changes with this probe is stored first
        queueMicrotask(() => this.#changed());
      },
    );
  }

  #statusOf(group: NodeGroup): NeedsStatus | undefined {
    const found = (group.needs ?? []).map((need) => {
      const { verdict, fails = false } = this.#followed.get(JSON.stringify(need)) ?? {};
      const forbidden = this.#forbidden.get(keyOf(group, need));
      const leader = forbidden === undefined && need.leader === true;
      return { need, verdict: forbidden ?? verdict, fails: fails || forbidden !== undefined, leader };
    });
    const unmet = found.flatMap(({ need, verdict, leader }) =>
      verdict?.is === 'bad' ? [{ need, leader, ...verdict }] : [],
    );
    if (unmet.length === 0 && found.some(({ verdict }) => verdict === undefined)) return undefined;
    const times = unmet.length > 0 ? unmet : found.flatMap(({ verdict }) => verdict ?? []);
    const since = times.map(({ sinceMs }) => sinceMs);
    return {
      group: group.name,
      revision: this.#revision,
      sinceMs: Math.round(unmet.length > 0 ? Math.min(...since) : Math.max(...since)),
      unmet: unmet.map(({ need, reason, leader }) => ({
        need: conditionText(need).slice(0, 300),
        reason: reason.slice(0, 500),
        ...(leader ? { leader } : {}),
      })),
      ...(found.some(({ fails }) => fails) === (unmet.length === 0) ? { wavers: true } : {}),
    };
  }

  #changed(): void {
    const status = JSON.stringify(this.statuses);
    if (status === this.#lastStatus) return;
    this.#lastStatus = status;
    this.#options.onChange();
  }
}

const keyOf = ({ name }: NodeGroup, need: Need) => `${name} ${JSON.stringify(need)}`;

/** Why this node's policy forbids probing the need; undefined if it is allowed. */
export function whyNeedForbidden(policy: Policy, need: Need, { resources }: NodeGroup): string | undefined {
  // needs of a refused group are probed too, so a forbidden address, which the host may have, must not be a target
  const allowed = resources.filter((one) => policy.check(one).allowed);
  const verdict = policy.checkCondition(need, allowed);
  if (verdict.allowed) return undefined;
  return `${policy.path}${verdict.line === undefined ? '' : `:${verdict.line}`}: ${verdict.reason}`;
}
