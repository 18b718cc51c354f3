/**
 * Preflight of a new document. Before anything stops, nodes are asked whether they can run its new and changed groups
 * (`planPreflight`, `evaluatePreflight`). Nothing is stored, and no claim depends on the result.
 */

import { isServed } from '../../../messages/takeover.ts';
import type { ProblemError } from '../../../schemas/api/api.ts';
import { type Doubt, UNABLE_RISK } from '../../../schemas/api/warnings.ts';
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { pathText } from '../../../schemas/document/source.ts';
import { namesText } from '../../../schemas/phrases.ts';
import { exclusiveKeyNames, isNeeded, type ResourceDeclaration } from '../../../schemas/resources/index.ts';
import { asKnownBy, knowsType, RUNS_PREFLIGHT } from '../../../schemas/wire/capabilities.ts';
import { type NodeGroup, nodeGroups } from '../../../schemas/wire/reply.ts';
import type { MissingResources, NeedsStatus, Refusal } from '../../../schemas/wire/report.ts';
import type { PreflightResult } from '../../../schemas/wire/tasks.ts';
import { servingNodes } from '../instances/instances.ts';
import { awaitsFirstReport, lostSince } from '../leases/liveness.ts';
import { isEqual, supports } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { areEqual, isSame } from './members.ts';
import { formerNames } from './successors.ts';

/** A new or changed group of the document. */
interface Subject {
  readonly group: GroupConfig;
  readonly before: GroupConfig | undefined;
  /** The owner, if the group is served now. */
  readonly servedBy: string | undefined;
  /** All nodes that serve the group now, with or without a lease. */
  readonly serving: readonly string[];
}

export interface PreflightPlan {
  readonly subjects: readonly Subject[];
  /** The groups to check, for each node that can be asked. */
  readonly questions: ReadonlyMap<string, readonly NodeGroup[]>;
  /** Their addresses that the current document does not declare. */
  readonly free: readonly string[];
  /** Nodes that cannot be asked, and why. */
  readonly silent: ReadonlyMap<string, string>;
  /** The subset of `silent` that is lost or has not joined, and so cannot start anything. */
  readonly absent: ReadonlySet<string>;
}

/** One node's preflight result for one group. */
export interface GroupPreflight {
  /** Empty if the node can run the group. */
  readonly refusals: readonly Refusal[];
  /** The non-critical resources that would not start. */
  readonly lacks: MissingResources['parts'];
  /** The group's needs that the node does not meet. */
  readonly unmet: NeedsStatus['unmet'];
}
/** By node and group. Groups without a reply are absent. */
export type PreflightResults = ReadonlyMap<string, ReadonlyMap<string, GroupPreflight>>;

/** The replies by node. */
type Answers = ReadonlyMap<string, PreflightResult>;

export interface PreflightFindings {
  /** Document errors for the groups that no node can run. */
  readonly refused: readonly ProblemError[];
  readonly doubts: Readonly<Record<string, Doubt>>;
  readonly preflight: PreflightResults;
}

export function planPreflight(state: ClusterState, config: Config, now: number): PreflightPlan {
  const former = formerNames(state, config);
  const subjects = Object.values(config.groups).flatMap((group) => {
    const name = former.get(group.name) ?? group.name;
    const before = state.durable.config?.groups[name];
    if (before !== undefined && !isChanged(before, group)) return [];
    const owner = servedBy(state, name);
    const serving = before?.everywhere === true ? servingNodes(state, name, now) : owner === undefined ? [] : [owner];
    return [{ group, before, servedBy: owner, serving }];
  });
  const nodes = [...new Set(subjects.flatMap(({ group }) => group.on))];
  const silent = new Map<string, string>();
  for (const node of nodes) {
    const silence = absenceOf(state, node, now) ?? missingCapability(state, node);
    if (silence !== undefined) silent.set(node, silence);
  }
  const questions = new Map(
    nodes
      .filter((node) => !silent.has(node))
      .map((node) => [node, questionsFor(state, node, config, subjects)] as const)
      .filter(([, groups]) => groups.length > 0),
  );
  const absent = new Set(nodes.filter((node) => absenceOf(state, node, now) !== undefined));
  return { subjects, questions, free: freeAddresses(state, subjects), silent, absent };
}

function freeAddresses({ durable: { config } }: ClusterState, subjects: readonly Subject[]): string[] {
  const addressesOf = (groups: readonly GroupConfig[]) =>
    groups.flatMap(({ resources }) => resources.filter(({ type }) => type === 'vip').flatMap(exclusiveKeyNames));
  const taken = new Set(addressesOf(Object.values(config?.groups ?? {})));
  return addressesOf(subjects.map(({ group }) => group)).filter((name) => !taken.has(name));
}

function servedBy({ durable }: ClusterState, name: string): string | undefined {
  const group = durable.groups[name];
  if (group === undefined || group.lease === null || group.lease.released) return undefined;
  return isServed(group.run?.state) ? group.lease.owner : undefined;
}

const declares = (group: GroupConfig | undefined, resource: ResourceDeclaration) =>
  group?.resources.some((one) => isSame(one, resource) && areEqual(one.check, resource.check)) === true;

/** True if the group's nodes or needs differ, or a resource is new or changed. */
function isChanged(before: GroupConfig, after: GroupConfig): boolean {
  const nodes = new Set([...before.on, ...after.on]);
  return (
    nodes.size !== before.on.length ||
    nodes.size !== after.on.length ||
    hasOtherNeeds(before, after) ||
    !after.resources.every((resource) => declares(before, resource))
  );
}

const hasOtherNeeds = (before: GroupConfig | undefined, after: GroupConfig) => !isEqual(before?.needs, after.needs);

function absenceOf(state: ClusterState, node: string, now: number): string | undefined {
  const record = state.durable.nodes[node];
  if (record === undefined || record.removed) return 'it has not joined';
  if (lostSince(state, node, now) === undefined || awaitsFirstReport(state, node, now)) return undefined;
  return record.agentVersion === null ? 'its agent has never run' : 'it does not report';
}

function missingCapability({ durable }: ClusterState, node: string): string | undefined {
  const isAble = supports(durable.nodes[node], RUNS_PREFLIGHT);
  return isAble ? undefined : 'its agent is of an older version, without preflight checks';
}

/** A node is asked about whole groups, because a resource may need the others. */
function questionsFor(
  { durable }: ClusterState,
  node: string,
  config: Config,
  subjects: readonly Subject[],
): NodeGroup[] {
  const known = new Map(subjects.map((subject) => [subject.group.name, subject]));
  const { abilities: capabilities = [] } = durable.nodes[node] ?? {};
  return nodeGroups(config, node)
    .filter(({ name, resources }) => {
      const subject = known.get(name);
      if (subject === undefined) return false;
      return hasOtherNeeds(subject.before, subject.group) || !resources.every((one) => runsAt(node, one, subject));
    })
    .map((group) => {
      const known = group.resources.filter((one) => knowsType(capabilities, one));
      return { ...group, resources: known.map((one) => asKnownBy(capabilities, one)) };
    });
}

/** True if the resource already runs on the node with the same declaration. */
const runsAt = (node: string, resource: ResourceDeclaration, { before, servedBy }: Subject): boolean =>
  servedBy === node && declares(before, resource);

/** True if the resource runs on the node and only its check changes. */
function hasOtherCheck(node: string, id: string, { group, before, serving }: Subject): boolean {
  const after = group.resources.find((one) => one.id === id);
  const same = after && before?.resources.find((one) => isSame(one, after));
  return serving.includes(node) && same !== undefined && !areEqual(same.check, after?.check);
}

/** @param answers by node. Nodes that have not answered in time are missing. */
export function evaluatePreflight(inquiry: PreflightPlan, answers: Answers): PreflightFindings {
  const refused: ProblemError[] = [];
  const doubts: Record<string, Doubt> = {};
  const preflight = new Map<string, Map<string, GroupPreflight>>();
  for (const subject of inquiry.subjects) {
    const doubt = doubtOf(subject, inquiry, answers);
    for (const node of new Set([...doubt.can, ...doubt.cannot.map((one) => one.node)])) {
      const reported = preflight.get(node) ?? new Map<string, GroupPreflight>();
      preflight.set(node, reported.set(subject.group.name, resultOf(node, subject, doubt, answers.get(node))));
    }
    if (isRefused(subject, doubt)) refused.push(...errorsIn(subject.group, doubt, answers));
    else if (isAbandoned(subject, inquiry)) refused.push(abandonment(subject, doubt));
    const isUnanswered = doubt.can.length === 0 && doubt.unknown.some(({ node }) => inquiry.questions.has(node));
    const isPartly = [doubt.without, doubt.unmet, doubt.failing].some((one) => one !== undefined);
    if (doubt.cannot.length > 0 || isPartly || isUnanswered) doubts[subject.group.name] = doubt;
  }
  return { refused, doubts, preflight };
}

/** The result that a forecast assumes. A missing non-critical resource does not rule out the node. */
function resultOf(
  node: string,
  { group }: Subject,
  { cannot, without = [], unmet = [] }: Doubt,
  answer?: PreflightResult,
): GroupPreflight {
  const needed = new Set(group.resources.filter(({ policy }) => isNeeded(policy)).map(({ id }) => id));
  const against = cannot.filter((one) => one.node === node);
  const isOptionalAndAbsent = (resource: string) => !needed.has(resource) && isAbsent(answer, group.name, resource);
  return {
    refusals: against
      .filter(({ resource }) => !isOptionalAndAbsent(resource))
      .map(({ resource, reason }) => ({ group: group.name, resource, reason })),
    lacks: [
      ...against.filter(({ resource }) => isOptionalAndAbsent(resource)),
      ...without.filter((one) => one.node === node),
    ].map(({ resource, reason }) => ({ resource, reason })),
    unmet: unmet.filter((one) => one.node === node).map(({ need, reason }) => ({ need, reason })),
  };
}

const isAbsent = (answer: PreflightResult | undefined, group: string, resource: string): boolean =>
  answer?.refusals.some((one) => one.group === group && one.resource === resource && one.absent === true) === true;

function doubtOf(subject: Subject, { questions, silent }: PreflightPlan, answers: Answers): Doubt {
  const { group } = subject;
  const doubt: Doubt = { cannot: [], can: [], unknown: [] };
  const needed = new Set(group.resources.filter(({ policy }) => isNeeded(policy)).map(({ id }) => id));
  // A resource that no node has is probably a typo.
  const isNowhere = (id: string) =>
    group.on.every((node) => silent.has(node) || isAbsent(answers.get(node), group.name, id));
  // If another node sees no address conflict, it holds the address itself, as in a migration from keepalived.
  const isOnOther = (node: string, id: string) =>
    group.on.some((other) => {
      const answer = other === node ? undefined : answers.get(other);
      return answer?.refusals.every((one) => one.group !== group.name || one.resource !== id);
    });
  for (const node of group.on) {
    const silence = silent.get(node);
    const place = questions.get(node)?.findIndex(({ name }) => name === group.name) ?? -1;
    const answer = answers.get(node);
    const running = new Set(group.resources.filter((one) => runsAt(node, one, subject)).map(({ id }) => id));
    const reported = (answer?.refusals ?? []).filter(
      (one) => one.group === group.name && !(one.taken === true && isOnOther(node, one.resource)),
    );
    const unmet = reported.flatMap(({ need, reason }) => (need === undefined ? [] : [{ node, need, reason }]));
    if (unmet.length > 0) doubt.unmet = [...(doubt.unmet ?? []), ...unmet];
    const failing = reported.flatMap(({ resource, check, reason }) =>
      check !== undefined && hasOtherCheck(node, resource, subject) ? [{ node, resource, check, reason }] : [],
    );
    if (failing.length > 0) doubt.failing = [...(doubt.failing ?? []), ...failing];
    const against = reported.filter(
      ({ need, check, resource }) => need === undefined && check === undefined && !running.has(resource),
    );
    const refusals = against.filter(
      ({ resource, passes, absent }) =>
        needed.has(resource) || (passes !== true && (absent !== true || isNowhere(resource))),
    );
    const without = against.filter((one) => !refusals.includes(one));
    for (const { resource, reason } of without) doubt.without = [...(doubt.without ?? []), { node, resource, reason }];
    if (silence !== undefined) doubt.unknown.push({ node, reason: silence });
    else if (refusals.length > 0)
      for (const { resource, reason, passes } of refusals)
        doubt.cannot.push({ node, resource, reason, ...(passes === true && { passes }) });
    else if (place === -1) doubt.can.push(node);
    else if (answer === undefined || place >= answer.judged)
      doubt.unknown.push({ node, reason: 'it has not answered in time' });
    else doubt.can.push(node);
  }
  return doubt;
}

/**
 * True if the document is refused because no node can run the group. Documents are changed to end outages, so an
 * unchecked node or a transient blocker gets the benefit of the doubt, unless a served group would have to stop.
 * Resources that no node could run before do not count.
 */
function isRefused({ group, before, servedBy }: Subject, { cannot: all, can, unknown }: Doubt): boolean {
  if (all.length === 0 || can.length > 0) return false;
  if (servedBy !== undefined) return unknown.every(({ node }) => node !== servedBy);
  const cannot = all.filter(({ passes }) => passes !== true);
  if (all.some(({ node }) => cannot.every((one) => one.node !== node))) return false;
  const isOld = ({ node, resource }: Doubt['cannot'][number]) =>
    before?.on.includes(node) === true && group.resources.some((one) => one.id === resource && declares(before, one));
  return unknown.length === 0 && !cannot.every(isOld);
}

/** True if the group would leave the node that serves it while all its new nodes are absent. */
const isAbandoned = ({ group, servedBy }: Subject, { absent }: PreflightPlan): boolean =>
  servedBy !== undefined && !group.on.includes(servedBy) && group.on.every((node) => absent.has(node));

function abandonment({ group, servedBy }: Subject, doubt: Doubt): ProblemError {
  return {
    path: pathText(['groups', group.name, 'on']),
    detail: `it would stop on ${servedBy} and start nowhere${unaskedText(doubt)}`,
    acceptRisk: UNABLE_RISK,
  };
}

const unaskedText = ({ unknown }: Doubt): string =>
  unknown.map(({ node, reason }) => `; ${node} was not asked: ${reason}`).join('');

/** The resource's path in the document, relative to its group. */
function pathOf(resource: ResourceDeclaration, index: number): (string | number)[] {
  if (resource.type !== 'script') return ['resources', index];
  const [word, other] = (['onStart', 'onStop'] as const).filter((one) => resource[one] !== undefined);
  return word === undefined || other !== undefined ? [] : [word];
}

/** One error for each resource that nodes cannot run, with their reasons. */
function errorsIn(group: GroupConfig, doubt: Doubt, answers: Answers): ProblemError[] {
  const { cannot } = doubt;
  const lasting = cannot.filter(({ passes }) => passes !== true);
  return group.resources.flatMap((resource, index) => {
    const { id } = resource;
    const against = (lasting.length === 0 ? cannot : lasting).filter(({ resource }) => resource === id);
    if (against.length === 0) return [];
    const reasons = [...Map.groupBy(against, ({ reason }) => reason)].map(
      ([reason, ones]) =>
        `${namesText(ones.map(({ node }) => node))} cannot ${ones[0]?.passes === true ? 'start it now' : 'run it'}: ${reason}`,
    );
    const meant = [...answers.values()]
      .flatMap(({ refusals }) => refusals)
      .find((one) => one.group === group.name && one.resource === id && one.meant !== undefined)?.meant;
    return {
      path: pathText(['groups', group.name, ...pathOf(resource, index)]),
      detail: `${reasons.join('; ')}${unaskedText(doubt)}`,
      ...(meant === undefined ? {} : { suggestion: meant }),
      acceptRisk: UNABLE_RISK,
    };
  });
}
