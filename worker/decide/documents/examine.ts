/**
 * Could the nodes run a new document? They are asked about its new and changed groups before anything is stopped for it (`inquire`), and their answers are
 * judged (`findingsOf`). Nothing of this is stored, and no claim depends on it.
 */

import { isServed } from '../../../messages/takeover.ts';
import type { ProblemError } from '../../../schemas/api/api.ts';
import { type Doubt, UNABLE_RISK } from '../../../schemas/api/warnings.ts';
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { pathText } from '../../../schemas/document/source.ts';
import { namesText } from '../../../schemas/phrases.ts';
import { isNeeded, type ResourceDeclaration, thingNames } from '../../../schemas/resources/index.ts';
import { asKnownBy, EXAMINES, knowsType } from '../../../schemas/wire/abilities.ts';
import { type NodeGroup, nodeGroups } from '../../../schemas/wire/reply.ts';
import type { Lacking, Refusal, Standing } from '../../../schemas/wire/report.ts';
import type { Examined } from '../../../schemas/wire/tasks.ts';
import { servingNodes } from '../instances/instances.ts';
import { lostSince, unheardYet } from '../leases/liveness.ts';
import { isEqual, supports } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { areEqual, isSame } from './members.ts';
import { formerNames } from './successors.ts';

/** A new or changed group of the document. */
interface Subject {
  readonly group: GroupConfig;
  readonly before: GroupConfig | undefined;
  /** Its node, if it is served now. */
  readonly servedBy: string | undefined;
  /** Its nodes that serve it now, also those without a lease. */
  readonly serving: readonly string[];
}

export interface Inquiry {
  readonly subjects: readonly Subject[];
  /** By node: the groups that it is asked about. Without the nodes that cannot be asked. */
  readonly questions: ReadonlyMap<string, readonly NodeGroup[]>;
  /** The addresses among them that no node has yet. */
  readonly free: readonly string[];
  /** Nodes that cannot be asked, and why. */
  readonly silent: ReadonlyMap<string, string>;
  /** Those of them that are not there, so they could start nothing. */
  readonly absent: ReadonlySet<string>;
}

/** What a node has said of a group of the document. */
export interface Judged {
  /** Why it would refuse the group; empty: it could run it. */
  readonly refusals: readonly Refusal[];
  /** What it would run the group without. */
  readonly lacks: Lacking['parts'];
  /** What it does not meet of the group's needs. */
  readonly unmet: Standing['unmet'];
}
/** By node and group. A group that the node has not answered about is missing. */
export type Foretold = ReadonlyMap<string, ReadonlyMap<string, Judged>>;

export interface Findings {
  /** Groups that no node could run, as mistakes of the document. */
  readonly refused: readonly ProblemError[];
  readonly doubts: Readonly<Record<string, Doubt>>;
  readonly foretold: Foretold;
}

export function inquire(state: ClusterState, config: Config, now: number): Inquiry {
  const former = formerNames(state, config);
  const subjects = Object.values(config.groups).flatMap((group) => {
    const name = former.get(group.name) ?? group.name;
    const before = state.durable.config?.groups[name];
    if (before !== undefined && !isTouched(before, group)) return [];
    const owner = servedBy(state, name);
    const serving = before?.everywhere === true ? servingNodes(state, name, now) : owner === undefined ? [] : [owner];
    return [{ group, before, servedBy: owner, serving }];
  });
  const nodes = [...new Set(subjects.flatMap(({ group }) => group.on))];
  const silent = new Map(
    nodes.flatMap((node) => {
      const silence = absenceOf(state, node, now) ?? inability(state, node);
      return silence === undefined ? [] : [[node, silence] as const];
    }),
  );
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
    groups.flatMap(({ resources }) => resources.filter(({ type }) => type === 'vip').flatMap(thingNames));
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

/** Has the group other resources or nodes than before? */
function isTouched(before: GroupConfig, after: GroupConfig): boolean {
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
  if (lostSince(state, node, now) === undefined || unheardYet(state, node, now)) return undefined;
  return record.agentVersion === null ? 'its agent has never run' : 'it does not report';
}

function inability({ durable }: ClusterState, node: string): string | undefined {
  const isAble = supports(durable.nodes[node], EXAMINES);
  return isAble ? undefined : 'its agent is of an older version, which cannot tell';
}

/** A node is asked about whole groups, because a resource may need the others. */
function questionsFor(
  { durable }: ClusterState,
  node: string,
  config: Config,
  subjects: readonly Subject[],
): NodeGroup[] {
  const known = new Map(subjects.map((subject) => [subject.group.name, subject]));
  const { abilities = [] } = durable.nodes[node] ?? {};
  return nodeGroups(config, node)
    .filter(({ name, resources }) => {
      const subject = known.get(name);
      if (subject === undefined) return false;
      return hasOtherNeeds(subject.before, subject.group) || !resources.every((one) => runsAt(node, one, subject));
    })
    .map((group) => {
      const known = group.resources.filter((one) => knowsType(abilities, one));
      return { ...group, resources: known.map((one) => asKnownBy(abilities, one)) };
    });
}

/** Does the resource run on this node already, as it is declared now? */
const runsAt = (node: string, resource: ResourceDeclaration, { before, servedBy }: Subject): boolean =>
  servedBy === node && declares(before, resource);

/** Does the resource run on this node, and is only its check another one? */
function hasOtherCheck(node: string, id: string, { group, before, serving }: Subject): boolean {
  const after = group.resources.find((one) => one.id === id);
  const same = after && before?.resources.find((one) => isSame(one, after));
  return serving.includes(node) && same !== undefined && !areEqual(same.check, after?.check);
}

/** @param answers by node. Nodes that have not answered in time are missing. */
export function findingsOf(inquiry: Inquiry, answers: ReadonlyMap<string, Examined>): Findings {
  const refused: ProblemError[] = [];
  const doubts: Record<string, Doubt> = {};
  const foretold = new Map<string, Map<string, Judged>>();
  for (const subject of inquiry.subjects) {
    const doubt = doubtOf(subject, inquiry, answers);
    for (const node of new Set([...doubt.can, ...doubt.cannot.map((one) => one.node)])) {
      const told = foretold.get(node) ?? new Map<string, Judged>();
      foretold.set(node, told.set(subject.group.name, judgedBy(node, subject, doubt, answers.get(node))));
    }
    if (isRefused(subject, doubt)) refused.push(...mistakesIn(subject.group, doubt, answers));
    else if (isAbandoned(subject, inquiry)) refused.push(abandonment(subject, doubt));
    const isUnanswered = doubt.can.length === 0 && doubt.unknown.some(({ node }) => inquiry.questions.has(node));
    const isPartly = [doubt.without, doubt.unmet, doubt.failing].some((one) => one !== undefined);
    if (doubt.cannot.length > 0 || isPartly || isUnanswered) doubts[subject.group.name] = doubt;
  }
  return { refused, doubts, foretold };
}

/** What a forecast assumes of the node. A resource that is nowhere, and that the group can do without, does not keep the group from a node. */
function judgedBy(
  node: string,
  { group }: Subject,
  { cannot, without = [], unmet = [] }: Doubt,
  answer?: Examined,
): Judged {
  const needed = new Set(group.resources.filter(({ policy }) => isNeeded(policy)).map(({ id }) => id));
  const against = cannot.filter((one) => one.node === node);
  const isSpare = (resource: string) => !needed.has(resource) && isAbsent(answer, group.name, resource);
  return {
    refusals: against
      .filter(({ resource }) => !isSpare(resource))
      .map(({ resource, reason }) => ({ group: group.name, resource, reason })),
    lacks: [...against.filter(({ resource }) => isSpare(resource)), ...without.filter((one) => one.node === node)].map(
      ({ resource, reason }) => ({ resource, reason }),
    ),
    unmet: unmet.filter((one) => one.node === node).map(({ need, reason }) => ({ need, reason })),
  };
}

const isAbsent = (answer: Examined | undefined, group: string, resource: string): boolean =>
  answer?.refusals.some((one) => one.group === group && one.resource === resource && one.absent === true) === true;

function doubtOf(subject: Subject, { questions, silent }: Inquiry, answers: ReadonlyMap<string, Examined>): Doubt {
  const { group } = subject;
  const doubt: Doubt = { cannot: [], can: [], unknown: [] };
  const needed = new Set(group.resources.filter(({ policy }) => isNeeded(policy)).map(({ id }) => id));
  // what none of them has was most likely typed wrongly
  const isNowhere = (id: string) =>
    group.on.every((node) => silent.has(node) || isAbsent(answers.get(node), group.name, id));
  // a node that hears no stranger where another does has the address itself, as when it is taken over from keepalived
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
    const told = (answer?.refusals ?? []).filter(
      (one) => one.group === group.name && !(one.taken === true && isOnOther(node, one.resource)),
    );
    const unmet = told.flatMap(({ need, reason }) => (need === undefined ? [] : [{ node, need, reason }]));
    if (unmet.length > 0) doubt.unmet = [...(doubt.unmet ?? []), ...unmet];
    const failing = told.flatMap(({ resource, check, reason }) =>
      check !== undefined && hasOtherCheck(node, resource, subject) ? [{ node, resource, check, reason }] : [],
    );
    if (failing.length > 0) doubt.failing = [...(doubt.failing ?? []), ...failing];
    const against = told.filter(
      ({ need, check, resource }) => need === undefined && check === undefined && !running.has(resource),
    );
    const refusals = against.filter(
      ({ resource, passes, absent }) =>
        needed.has(resource) || (passes !== true && (absent !== true || isNowhere(resource))),
    );
    const without = against.filter((one) => !refusals.includes(one));
    if (without.length > 0)
      doubt.without = [
        ...(doubt.without ?? []),
        ...without.map(({ resource, reason }) => ({ node, resource, reason })),
      ];
    if (silence !== undefined) doubt.unknown.push({ node, reason: silence });
    else if (refusals.length > 0)
      doubt.cannot.push(
        ...refusals.map(({ resource, reason, passes }) => ({
          node,
          resource,
          reason,
          ...(passes === true ? { passes } : {}),
        })),
      );
    else if (place === -1) doubt.can.push(node);
    else if (answer === undefined || place >= answer.judged)
      doubt.unknown.push({ node, reason: 'it has not answered in time' });
    else doubt.can.push(node);
  }
  return doubt;
}

/**
 * Is the document refused because no node could run the group? Not if an unknown node might, or one with an obstacle that may pass: documents are changed to
 * end outages. But a group that is served is not stopped for such a hope. Nor is a document refused for resources that no node could run before.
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

/** Would the group leave the node that serves it, while none of its new nodes is there? */
const isAbandoned = ({ group, servedBy }: Subject, { absent }: Inquiry): boolean =>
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

/** Where the document has the resource, below its group. */
function placeIn(resource: ResourceDeclaration, index: number): (string | number)[] {
  if (resource.type !== 'script') return ['resources', index];
  const [word, other] = (['onStart', 'onStop'] as const).filter((one) => resource[one] !== undefined);
  return word === undefined || other !== undefined ? [] : [word];
}

/** One mistake for each resource that nodes could not run, with their reasons. */
function mistakesIn(group: GroupConfig, doubt: Doubt, answers: ReadonlyMap<string, Examined>): ProblemError[] {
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
    return [
      {
        path: pathText(['groups', group.name, ...placeIn(resource, index)]),
        detail: `${reasons.join('; ')}${unaskedText(doubt)}`,
        ...(meant === undefined ? {} : { suggestion: meant }),
        acceptRisk: UNABLE_RISK,
      },
    ];
  });
}
