/**
 * Preflight: checks whether this node could run the groups of a document that is not in force. It consults the policy
 * and then the machine, with the functions that plan and start groups, but starts, stops and changes nothing.
 */
import { dirname } from 'node:path';
import { MAX_PREFLIGHT_CHARACTERS, MAX_PREFLIGHT_REFUSALS, PREFLIGHT_MS } from '../../schemas/limits.ts';
import {
  type Condition,
  conditionText,
  exclusiveKeyNames,
  isNeeded,
  type ResourceDeclaration,
} from '../../schemas/resources/index.ts';
import { nearest } from '../../schemas/spelling.ts';
import { truncateReasons } from '../../schemas/wire/conditions.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import type { PreflightRequest, PreflightResult } from '../../schemas/wire/tasks.ts';
import type { ProbeResult } from '../conditions/index.ts';
import { allowCommand, type Policy } from '../policy/index.ts';
import type { Alternatives, Created, StartBlocker } from '../resources/index.ts';
import { aborted, anySignal, findDevice, textOf } from '../system/index.ts';
import { whyNeedForbidden } from './needs.ts';

type Refused = PreflightResult['refusals'][number];
type RunPreflight = (request: PreflightRequest, signal: AbortSignal) => Promise<PreflightResult>;

/** The number of groups that are checked concurrently, sharing their reads of the machine's state. */
const CONCURRENCY = 8;

/** The timeout for probing a group's needs, or its checks. */
const PROBE_TIMEOUT_MS = PREFLIGHT_MS / 2;

/** The dependencies of a preflight. */
export interface PreflightDeps {
  /** The groups that the document in force lets this node run. */
  readonly inForce: readonly NodeGroup[];
  policy(groups: readonly NodeGroup[]): Promise<{ readonly policy?: Policy; readonly problem?: string }>;
  /** Creates a resource only to check whether it could run here. */
  create(declared: ResourceDeclaration, group: NodeGroup): Promise<Created>;
  /** The names on this node that the declaration may have mistyped. */
  alternatives(declared: ResourceDeclaration): Promise<Alternatives | undefined>;
  /** Probes a condition once. The policy must allow it. */
  probe(condition: Condition, policy: Policy, signal: AbortSignal): Promise<ProbeResult>;
}

/** @returns the refusals that were found before the signal fired. */
export async function runPreflight(
  { id, groups, free = [] }: PreflightRequest,
  deps: PreflightDeps,
  signal: AbortSignal = AbortSignal.timeout(PREFLIGHT_MS),
): Promise<PreflightResult> {
  const refusals: Refused[] = [];
  let judged = 0;
  const probe = async () => {
    const { policy, problem = 'the policy of this node cannot be read' } = await deps.policy(groups);
    while (judged < groups.length) {
      const batch = groups.slice(judged, judged + CONCURRENCY);
      const found = await Promise.all(
        batch.map(async (group) => [
          ...(await refusalsOf(group, policy ?? problem, deps, new Set(free))),
          ...(policy === undefined ? [] : await unmetNeeds(group, policy, deps)),
          ...(policy === undefined ? [] : await failingChecks(group, policy, deps)),
        ]),
      );
      if (signal.aborted) return;
      for (const against of found) {
        const room = MAX_PREFLIGHT_REFUSALS - refusals.length;
        if (room === 0) return;
        refusals.push(...against.slice(0, room));
        judged += 1;
      }
    }
  };
  await Promise.race([probe(), aborted(signal)]);
  return { id, judged, refusals: truncateReasons(refusals, MAX_PREFLIGHT_CHARACTERS) };
}

/** @param policy the policy, or the reason why it is unavailable. */
async function refusalsOf(
  group: NodeGroup,
  policy: Policy | string,
  deps: PreflightDeps,
  free: ReadonlySet<string>,
): Promise<Refused[]> {
  const found = await Promise.all(
    group.resources.map(async (declared): Promise<Refused | undefined> => {
      const about = { group: group.name, resource: declared.id };
      if (typeof policy === 'string') return { ...about, reason: policy };
      const found = await refusalOf(declared, group, policy, deps, free);
      if (found === undefined || found.passes === true) return found && { ...about, ...found };
      const meant = await suggestName(declared, policy, deps);
      if (meant !== undefined) return { ...about, ...found, meant };
      if (!policy.isAllowable(declared, group.resources)) return { ...about, ...found };
      const allow = allowCommand(policy.optionsNeeded([declared], group.resources), dirname(policy.path));
      return { ...about, reason: `${found.reason}; to allow it, there: ${allow}` };
    }),
  );
  return found.filter((one) => one !== undefined);
}

/** The needs that are unmet now. They may be met at any time, so the group is not refused for them. */
async function unmetNeeds(group: NodeGroup, policy: Policy, { probe }: PreflightDeps): Promise<Refused[]> {
  // a probe that takes longer does not count as failed
  const limit = AbortSignal.timeout(PROBE_TIMEOUT_MS);
  const found = await Promise.all(
    (group.needs ?? []).map(async (need): Promise<Refused | undefined> => {
      const about = { group: group.name, resource: 'needs', need: conditionText(need).slice(0, 300), passes: true };
      const forbidden = whyNeedForbidden(policy, need, group);
      if (forbidden !== undefined) {
        const options = policy.optionsToProbe([need], group.resources);
        const allow =
          options.length === 0 ? '' : `; to allow it, there: ${allowCommand(options, dirname(policy.path))}`;
        return { ...about, reason: `${forbidden}${allow}` };
      }
      const result = await probe(need, policy, limit);
      // a leader-only need is expected to be unmet while another node leads
      return result.ok || limit.aborted || need.leader === true ? undefined : { ...about, reason: result.reason };
    }),
  );
  return found.filter((one) => one !== undefined);
}

/** The checks that fail now. The coordinator knows whether their resources run here. */
async function failingChecks(group: NodeGroup, policy: Policy, { probe }: PreflightDeps): Promise<Refused[]> {
  const limit = AbortSignal.timeout(PROBE_TIMEOUT_MS);
  const found = await Promise.all(
    group.resources.map(async (declared): Promise<Refused | undefined> => {
      const { id, check } = declared;
      if (check === undefined || !policy.checkWhole(declared, group.resources).allowed) return undefined;
      const result = await probe(check, policy, limit);
      const about = { group: group.name, resource: id, check: conditionText(check).slice(0, 300) };
      return result.ok || limit.aborted ? undefined : { ...about, reason: result.reason, passes: true };
    }),
  );
  return found.filter((one) => one !== undefined);
}

/** Why this node could not run the resource; undefined if no reason is known. */
async function refusalOf(
  declared: ResourceDeclaration,
  group: NodeGroup,
  policy: Policy,
  { create, inForce }: PreflightDeps,
  free: ReadonlySet<string>,
): Promise<(StartBlocker & Pick<Refused, 'absent' | 'taken'>) | undefined> {
  const verdict = policy.checkWhole(declared, group.resources);
  // mutant: preflight/policy
  if (!verdict.allowed)
    return { reason: `${policy.path}${verdict.line === undefined ? '' : `:${verdict.line}`}: ${verdict.reason}` };
  try {
    const created = await create(declared, group);
    if ('problem' in created) return { reason: created.problem, ...(created.absent === true ? { absent: true } : {}) };
    const blocker = isFreed(declared, inForce) ? undefined : await created.blocker?.();
    // the group would start without an optional resource
    if (blocker !== undefined) return isNeeded(declared.policy) ? blocker : { ...blocker, passes: true };
    const isFree = declared.type === 'vip' && exclusiveKeyNames(declared).every((name) => free.has(name));
    const conflict = isFree ? await created.findConflict?.() : undefined;
    return conflict === undefined ? undefined : { reason: conflict, passes: true, taken: true };
  } catch (error) {
    // the probe itself failed, for example because systemd does not respond
    return { reason: textOf(error), passes: true };
  }
}

/** True if the document in force has a mount on the same directory, which would be unmounted first. */
function isFreed(declared: ResourceDeclaration, inForce: readonly NodeGroup[]): boolean {
  return (
    declared.type === 'mount' &&
    findDevice(declared.device).is === 'device' &&
    inForce.some(({ resources }) =>
      resources.some((one) => one.type === 'mount' && one.directory === declared.directory),
    )
  );
}

/** Suggests a name for a typo. Offers only names that the policy allows, so as not to reveal others. */
async function suggestName(
  declared: ResourceDeclaration,
  policy: Policy,
  { alternatives }: PreflightDeps,
): Promise<string | undefined> {
  const found = await alternatives(declared).catch(() => undefined);
  if (found === undefined || found.names.some(({ word }) => word === found.word)) return undefined;
  const allowed = found.names.filter((one) => policy.check(one.declared).allowed); // mutant: preflight/reports
  const words = allowed.map(({ word }) => word);
  const word = nearest(found.word, words);
  return allowed.find((one) => one.word === word)?.name;
}

/** Runs the coordinator's newest preflight request, and keeps the result for the reports. */
export class Preflights {
  readonly #preflight: RunPreflight;
  readonly #onResult: () => void;
  /** The id of the request in the coordinator's last reply. */
  #requestedId: string | undefined;
  /** The running or most recent preflight. */
  #begun: { readonly id: string; readonly end: AbortController } | undefined;
  #result: PreflightResult | undefined;

  /** @param onResult called when a result is ready to report. */
  constructor(preflight: RunPreflight, onResult: () => void) {
    this.#preflight = preflight;
    this.#onResult = onResult;
  }

  result(): PreflightResult | undefined {
    return this.#result?.id === this.#requestedId ? this.#result : undefined;
  }

  receive(request: PreflightRequest | undefined): void {
    this.#requestedId = request?.id;
    if (request === undefined || request.id === this.#begun?.id) return;
    this.#begun?.end.abort();
    const begun = { id: request.id, end: new AbortController() };
    this.#begun = begun;
    this.#preflight(request, anySignal([begun.end.signal, AbortSignal.timeout(PREFLIGHT_MS)])).then(
      (result) => {
        if (this.#begun !== begun) return;
        this.#result = result;
        this.#onResult();
      },
      // the coordinator proceeds without this node's result
      () => undefined,
    );
  }
}
