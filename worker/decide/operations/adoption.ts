/**
 * A coordinator takes the place of a lost one (decision 0028). It begins with what a node has kept, or with an older copy of the same data, and learns the rest
 * from the reports of all nodes, as after a restore (C7). The lost one may live on for some of them, so it renews and grants nothing before every node
 * listens to this one alone, or an operator has vouched for the missing.
 */

import { restoredWaitsFor } from '../../../messages/restored.ts';
import type { Config } from '../../../schemas/document/config.ts';
import { KEEPS_SPARE } from '../../../schemas/wire/abilities.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { type Adoption, eraOf, isLaterSpare, nextEra, readVersion, type Spare } from '../../../schemas/wire/spare.ts';
import { namesAfter, withGroupsCarriedOver } from '../documents/successors.ts';
import { gathers, missingSinceRestore, yetToReport } from '../leases/history.ts';
import { timingOf } from '../leases/lease.ts';
import type { CoordinatorEvent, Effect, Outcome } from '../model/events.ts';
import { freeLeaseName, groupOfLease } from '../model/group-names.ts';
import { event, refuse } from '../model/outcome.ts';
import { memberSince, newGroup, newNode, withDurable } from '../model/records.ts';
import type { ClusterState, Durable, NodeRecord } from '../model/state.ts';
import { withBarred } from './node-actions.ts';
import { upcoming } from './schedule.ts';
import { onTrial } from './trial.ts';

export function onAdopt(
  before: ClusterState,
  { adoption, config }: Extract<CoordinatorEvent, { type: 'adopt' }>,
  now: number,
): Outcome {
  const { spare, epochs } = adoption;
  const { durable } = before;
  const standing = standingOf(before, adoption);
  if (standing === 'of-another')
    return refuse(
      before,
      'cluster-exists',
      `another cluster ${durable.cluster} is here already, with ${Object.keys(durable.nodes).length} nodes of its own; nothing was changed. Start the new coordinator with an empty data directory`,
    );
  if (standing === 'here') return { state: before, effects: [] };
  const known = withWriterLost(takesSpare(before, adoption).spare ? withSpare(before, spare, config, now) : before);
  const restored = {
    since: now,
    reported: [],
    confirmed: false,
    gathers: { spare: spare.version },
    longestLeaseMs: Math.max(durable.restored?.longestLeaseMs ?? 0, timingOf(known).leaseMs),
  };
  const highestEpochs = { ...known.durable.highestEpochs };
  for (const [lease, epoch] of Object.entries(epochs))
    highestEpochs[lease] = Math.max(highestEpochs[lease] ?? 0, epoch);
  const told = toldGeneration(adoption);
  const isAhead = eraOf(durable.generation) > eraOf(told);
  const generation = isAhead ? durable.generation : nextEra(Math.max(told, durable.generation));
  const state = withDurable(known, { history: spare.history, generation, highestEpochs, restored });
  const webhooksLost = isEmpty(before) && spare.webhooks;
  const facts = { revision: state.durable.revision, waitingFor: yetToReport(state), webhooksLost };
  const dropped = forgotten(spare.timed ?? [], durable, now);
  return { state, effects: [event(now, 'coordinator.restored/adopted', facts), ...dropped] };
}

const toldGeneration = ({ spare, coordinator }: Adoption) =>
  Math.max(coordinator?.generation ?? 0, readVersion(spare.version).generation);

/**
 * What the adoption means to this coordinator. `here`: it has taken over already, or never was another. `later`: it still gathers, and began with an earlier spare.
 * `new`: it is empty, or has a copy of the data.
 */
function standingOf(state: ClusterState, adoption: Adoption): 'of-another' | 'here' | 'later' | 'new' {
  const { durable, volatile } = state;
  const { spare, coordinator } = adoption;
  if (isEmpty(state)) return 'new';
  if (durable.history !== spare.history) return 'of-another';
  const began = gathers({ durable }) ? durable.restored?.gathers?.spare : undefined;
  if (began !== undefined && isLaterSpare(spare.version, began)) return 'later';
  const isKnown = coordinator?.instance === volatile.instance;
  return isKnown || eraOf(durable.generation) > eraOf(toldGeneration(adoption)) ? 'here' : 'new';
}

const isEmpty = ({ durable }: ClusterState) => durable.revision === 0 && Object.keys(durable.nodes).length === 0;

/** @returns whether the spare is to be taken over, and whether its document with it. What this coordinator has of the same revision may be later than that. */
export function takesSpare(
  state: ClusterState,
  adoption: Adoption,
): { readonly spare: boolean; readonly document: boolean } {
  const standing = standingOf(state, adoption);
  const { revision } = state.durable;
  const isNewer = (standing === 'new' || standing === 'later') && adoption.spare.revision > revision;
  const isAsNew = adoption.spare.revision === revision && (standing === 'later' || isEmpty(state));
  return { spare: isNewer || isAsNew, document: isNewer };
}

/** The lost coordinator may have stored since that an owner wrote on without its peers (placement/copies.ts). */
export function withWriterLost(state: ClusterState): ClusterState {
  const groups = Object.entries(state.durable.groups).map(([name, group]) => [name, { ...group, writerLost: true }]);
  return withDurable(state, { groups: Object.fromEntries(groups) });
}

/** Puts what the spare says in the place of what is known. What nodes have told of themselves stays. */
function withSpare(stored: ClusterState, spare: Spare, told: Durable['config'], now: number): ClusterState {
  const config = spare.revision === stored.durable.revision ? stored.durable.config : told;
  const named = config === null ? stored : withNamesOf(stored, spare, config);
  // C3: another key may be another machine, without the promises of the one before
  const before = spare.nodes
    .filter(({ name, publicKey }) => (named.durable.nodes[name]?.publicKey ?? publicKey) !== publicKey)
    .reduce((state, { name }) => withBarred(state, name), named);
  const { durable } = before;
  const nodes: Record<string, NodeRecord> = {};
  const { at } = readVersion(spare.version);
  // it was removed since, unless it joined later
  for (const node of Object.values(durable.nodes))
    nodes[node.name] = { ...node, removed: node.removed || memberSince(node) <= at };
  for (const { name, publicKey, mode, maintenance = null, endpoint } of spare.nodes) {
    const known =
      durable.nodes[name]?.publicKey === publicKey
        ? durable.nodes[name]
        : { ...newNode(name, publicKey, now), memberChangedAt: now };
    nodes[name] = { ...known, removed: false, mode, maintenance, endpoint: known.endpoint ?? endpoint ?? null };
  }
  // the leases of the others end as those of any group that has left the document
  const groups = { ...durable.groups };
  for (const { name, lease = name, desired, pause = null } of spare.groups) {
    if (config?.groups[name] === undefined) continue;
    groups[name] = {
      ...(groups[name] ?? newGroup(name, now)),
      ...(lease === name ? {} : { id: lease }),
      desired,
      pause,
    };
  }
  for (const name of Object.keys(config?.groups ?? {})) {
    if (groups[name] !== undefined) continue;
    const id = freeLeaseName(name, Object.values(groups));
    groups[name] = { ...newGroup(name, now), ...(id === name ? {} : { id }) };
  }
  return withDurable(before, { config, revision: spare.revision, nodes, groups });
}

/** Gives each stored group the name that the spare has for its lease. A group that the spare does not list keeps its lease. */
function withNamesOf(state: ClusterState, spare: Spare, config: Config): ClusterState {
  const heirs = new Map<string, string>();
  for (const { name, lease = name } of spare.groups) {
    const known = groupOfLease(state.durable, lease);
    if (known !== undefined && config.groups[name] !== undefined) heirs.set(known.name, name);
  }
  for (const name of Object.keys(state.durable.groups))
    if (!heirs.has(name) && spare.groups.every((group) => group.name !== name)) heirs.set(name, name);
  return withGroupsCarriedOver(state, namesAfter(state, heirs, config), config);
}

/** While it gathers: what the report has told is learned, and nothing else done. Agents of earlier versions do not know the problem, and get an answer that says nothing. */
export function answerGathering(state: ClusterState, { abilities }: Report): Outcome {
  const waits = restoredWaitsFor(missingSinceRestore(state));
  const detail = `a new coordinator has taken over, and waits for ${waits}`;
  const problem = abilities?.includes(KEEPS_SPARE) === true ? ({ code: 'gathering', detail } as const) : undefined;
  return { state, effects: [], verdicts: { problem, leases: [], grants: [], refused: [] } };
}

// What a coordinator is to do by the clock. Data that replaces its own may lack some of that, and then people have to
// hear of it.

type Timed = NonNullable<Spare['timed']>;

export function timedOf(durable: Durable): Timed {
  const timed = upcoming(durable).map(({ operation, what, at }) => ({ operation, what: `the ${what} at ${at}` }));
  const tried = onTrial(durable);
  if (tried === undefined) return timed;
  return [...timed, { operation: tried.id, what: `the rollback of the unconfirmed revision ${tried.trial.revision}` }];
}

/** An event for each of these that the data lacks. Those that it has end by themselves, as after any restore. */
export function forgotten(timed: Timed, { operations }: Durable, now: number): Effect[] {
  return timed
    .filter(({ operation }) => !Object.hasOwn(operations, operation))
    .map(({ operation, what }) => event(now, 'operation.finished/lost', { id: operation, title: what }));
}
