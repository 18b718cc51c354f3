/** A finished plan as a group of the draft. */
import type { DraftGroup, Finding, WrittenRules } from '../../draft.ts';
import { isFalse, isTrue, protection } from '../../resources/index.ts';
import { withDrbd } from './auto-promote.ts';
import { type Cluster, type Plan, type Plans, writtenOf } from './cluster.ts';
import { stickinessOf } from './grouping.ts';
import { resourcesOf } from './members.ts';
import type { Part } from './parts.ts';
import { FAILBACK, reasonToReturn } from './places.ts';
import { valueIn } from './values.ts';

export function drbdNames(cluster: Cluster, parts: readonly Part[]): string[] {
  return parts.map((part) => writtenOf(cluster, part)?.drbd).filter((name) => typeof name === 'string');
}

/** @param takenDrbd the DRBD resources that have a group. */
export function groupOf(cluster: Cluster, plans: Plans, plan: Plan, takenDrbd: Set<string>): DraftGroup {
  const all = [...new Set(plans.values())];
  const members = resourcesOf(cluster, plans, plan);
  const ownDrbd = new Set(
    drbdNames(
      cluster,
      [plan, ...plan.with].flatMap(({ parts }) => parts),
    ),
  );
  const completed = withDrbd(members.resources, ownDrbd, takenDrbd);
  const guarded = protection(completed.resources, {
    nodes: plan.everywhere ? 1 : plan.on.length,
    withDrbd: ownDrbd.size > 0,
  });
  const returns = reasonToReturn(cluster, plan, all);
  const isUsual =
    plan.on.length === 0 ||
    (plan.scoredBy.size === 0 &&
      plan.on.length === cluster.nodes.length &&
      plan.on.every((node, index) => node === cluster.nodes[index]));
  const rules: WrittenRules = {
    ...(plan.everywhere ? { everywhere: true } : {}),
    ...(isUsual ? {} : { on: plan.on.map(({ name }) => name) }),
    ...relationsOf(plan),
    ...(returns === undefined ? {} : { failback: FAILBACK }),
    ...(guarded.fence === undefined ? {} : { fence: guarded.fence.value }),
    ...(plan.needs.size === 0 ? {} : { needs: [...plan.needs.values()] }),
  };
  const comments = {
    ...(plan.scoredBy.size > 0 ? { on: [...plan.scoredBy].slice(0, 4).join(', ') } : {}),
    ...(plan.scoredBy.size === 0 && plan.on.length === cluster.nodes.length
      ? { on: 'as Pacemaker spread the groups' }
      : {}),
    ...(returns === undefined ? {} : { failback: returns }),
    ...(guarded.fence === undefined ? {} : { fence: guarded.fence.why }),
  };
  const findings = [
    ...members.findings,
    ...completed.findings,
    ...guarded.findings,
    ...differencesOf(cluster, plan, all, returns),
  ];
  for (const finding of findings) cluster.findings.push({ ...finding, group: plan.name });
  const leftOut = plan.leftOut ?? completed.leftOut;
  const state =
    plan.stopped || plan.on.length === 0
      ? 'stopped'
      : plan.parts.some((part) => isUnmanaged(cluster, part))
        ? 'paused'
        : undefined;
  const others = [...new Set(plan.parts.flatMap(({ group }) => group?.id ?? []))].filter(
    (id) => id.toLowerCase() !== plan.name,
  );
  return {
    name: plan.name,
    rules,
    comments,
    resources: guarded.resources,
    at: placeOf(plan),
    ...(others.length === 0 || plan.everywhere
      ? {}
      : { comment: `${plan.head === plan ? 'with' : 'a part of'} ${others.join(', ')}` }),
    ...(leftOut === undefined ? {} : { leftOut }),
    ...(state === undefined ? {} : { state }),
  };
}

function placeOf({ parts }: Plan) {
  const places = parts.map(({ group, primitive }) => (group ?? primitive).at);
  return places.reduce((first, at) => (at.file === first.file && at.line < first.line ? at : first));
}

function isUnmanaged({ parts, configuration }: Cluster, part: Part): boolean {
  return (
    isTrue(valueIn(configuration.properties, 'maintenance-mode')) ||
    isFalse(parts.meta(part, 'is-managed')?.value) ||
    isTrue(parts.meta(part, 'maintenance')?.value)
  );
}

/** One entry stands without a list. */
function listed<Key extends string, Entry>(key: Key, entries: Entry[]): { [K in Key]?: Entry | Entry[] } {
  const [only, second] = entries;
  return only === undefined
    ? {}
    : ({ [key]: second === undefined ? only : entries } as { [K in Key]: Entry | Entry[] });
}

function relationsOf(plan: Plan): Pick<WrittenRules, 'with' | 'after' | 'apart' | 'near'> {
  const after = [...plan.after].map(([{ name }, { optional, only }]) =>
    optional || only !== undefined
      ? { group: name, ...(optional ? { optional } : {}), ...(only === undefined ? {} : { only }) }
      : name,
  );
  const near = [...plan.near]
    .filter(([other]) => plan.on.length > 1 && plan.on.some((node) => other.on.includes(node)))
    .toSorted(([, one], [, other]) => Math.abs(other) - Math.abs(one))
    .map(([{ name }, score]) => (score < 0 ? { not: name } : name));
  return {
    // between two that run everywhere it has become `on` and `after`
    ...listed('with', plan.everywhere ? [] : [...plan.with].map(({ name }) => name)),
    ...listed('after', after),
    ...listed(
      'apart',
      [...plan.apart].map(({ name }) => ({ group: name, givesWay: true })),
    ),
    ...listed('near', plan.leader === undefined ? near : []),
  };
}

/** Where the group as a whole behaves in another way than under Pacemaker. */
function differencesOf(cluster: Cluster, plan: Plan, all: readonly Plan[], returns: string | undefined): Finding[] {
  const at = placeOf(plan);
  const notes: string[] = [];
  const isFree = (one: Plan) => !one.everywhere && !one.stopped && one.leader === undefined;
  if (plan.on.length === 0 || plan.parts.some((part) => cluster.parts.hasNoPlace(part)))
    notes.push('its constraints allow no node, so it stays stopped: choose its `on` before you start it');
  if (returns !== undefined) notes.push(`failback: ${FAILBACK}, for ${returns}; Pacemaker moved it at once`);
  const hasTie = new Set(plan.on.map((node) => plan.scores.get(node) ?? 0)).size < plan.on.length;
  if (isFree(plan) && all.filter(isFree).length > 1 && hasTie)
    notes.push(
      stickinessOf(cluster, plan.parts) === 0
        ? 'it stays where it runs, and `on` decides among equal nodes; without stickiness Pacemaker moves it to even out the nodes'
        : '`on` decides among equal nodes; Pacemaker takes the one that has the fewest resources at that moment',
    );
  if (plan.head !== plan)
    notes.push(
      `a group of its own beside ${plan.head.name}, because ${plan.stopped ? 'it was stopped' : 'that is full'}; when it fails, ${plan.head.name} stays`,
    );
  const isTied = (one: Plan) =>
    one.parts.length > 1 ||
    one.scoredBy.size > 0 ||
    [one.with, one.after, one.apart, one.near].some(({ size }) => size > 0);
  if (isFree(plan) && all.length > 1 && !all.some(isTied))
    notes.push(
      'nothing tied it to the other resources, so it may run on another node than they do; if they belong together, make them one group',
    );
  return notes.map((what) => ({ at, old: `place of ${plan.name}`, verdict: 'differently', what }));
}
