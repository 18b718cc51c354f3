/** A finished plan as a group of the draft. */

import { oneOrList } from '../../collections.ts';
import { type DraftGroup, type DraftResource, FAILBACK, type Finding, type WrittenRules } from '../../draft.ts';
import { deviceOf, isFalse, isTrue, protection } from '../../resources/index.ts';
import { type Cluster, type Plan, type Plans, writtenOf } from './cluster.ts';
import { stickinessOf } from './grouping.ts';
import { resourcesOf } from './members.ts';
import type { Part } from './parts.ts';
import { failbackReason } from './placement.ts';
import { valueIn } from './values.ts';

export function drbdNames(cluster: Cluster, parts: readonly Part[]): string[] {
  return parts.map((part) => writtenOf(cluster, part)?.drbd).filter((name) => typeof name === 'string');
}

/** @param takenDrbd the DRBD resources that have a group. */
export function groupOf(cluster: Cluster, plans: Plans, plan: Plan, takenDrbd: Set<string>): DraftGroup {
  const all = [...new Set(plans.values())];
  const members = resourcesOf(cluster, plans, plan);
  const ownDrbd = new Set([plan, ...plan.with].flatMap(({ parts }) => drbdNames(cluster, parts)));
  const completed = withDrbd(members.resources, ownDrbd, takenDrbd);
  const guarded = protection(completed.resources, plan.everywhere ? 1 : plan.on.length, ownDrbd.size > 0);
  const failback = failbackReason(cluster, plan, all);
  const isSpread = plan.scoredBy.size === 0 && plan.on.length === cluster.nodes.length;
  const hasDefaultOn =
    plan.on.length === 0 || (isSpread && plan.on.every((node, index) => node === cluster.nodes[index]));
  const rules: WrittenRules = {
    everywhere: plan.everywhere || undefined,
    on: hasDefaultOn ? undefined : plan.on.map(({ name }) => name),
    ...relationsOf(plan),
    failback: failback && FAILBACK,
    fence: guarded.fenceReason === undefined ? undefined : 'watchdog',
    needs: plan.needs.size === 0 ? undefined : [...plan.needs.values()],
  };
  const on = isSpread ? 'as Pacemaker spread the groups' : [...plan.scoredBy].slice(0, 4).join(', ');
  const findings = [
    members.findings,
    completed.findings,
    guarded.findings,
    differencesOf(cluster, plan, all, failback),
  ];
  for (const finding of findings.flat()) cluster.findings.push({ ...finding, group: plan.name });
  const isPaused = plan.parts.some((part) => isUnmanaged(cluster, part));
  const oldGroups = new Set(plan.parts.flatMap(({ group }) => group?.id ?? []));
  const others = plan.everywhere ? [] : [...oldGroups].filter((id) => id.toLowerCase() !== plan.name);
  return {
    name: plan.name,
    rules,
    comments: { on, failback, fence: guarded.fenceReason },
    resources: guarded.resources,
    at: spanOf(plan),
    comment: others.length === 0 ? undefined : `${plan.head === plan ? 'with' : 'a part of'} ${others.join(', ')}`,
    leftOut: plan.leftOut ?? completed.leftOut,
    state: plan.stopped || plan.on.length === 0 ? 'stopped' : isPaused ? 'paused' : undefined,
  };
}

function spanOf({ parts }: Plan) {
  const spans = parts.map(({ group, primitive }) => (group ?? primitive).at);
  return spans.reduce((first, at) => (at.file === first.file && at.line < first.line ? at : first));
}

function isUnmanaged({ parts, configuration }: Cluster, part: Part): boolean {
  return (
    isTrue(valueIn(configuration.properties, 'maintenance-mode')) ||
    isFalse(parts.meta(part, 'is-managed')?.value) ||
    isTrue(parts.meta(part, 'maintenance')?.value)
  );
}

function relationsOf(plan: Plan): Pick<WrittenRules, 'with' | 'after' | 'apart' | 'near'> {
  const after = [...plan.after].map(([{ name }, { optional, only }]) =>
    optional || only !== undefined ? { group: name, optional: optional || undefined, only } : name,
  );
  const near = [...plan.near]
    .filter(([other]) => plan.on.length > 1 && plan.on.some((node) => other.on.includes(node)))
    .toSorted(([, one], [, other]) => Math.abs(other) - Math.abs(one))
    .map(([{ name }, score]) => (score < 0 ? { not: name } : name));
  return {
    // A colocation of two clones has already become `on` and `after`.
    with: oneOrList(plan.everywhere ? [] : [...plan.with].map(({ name }) => name)),
    after: oneOrList(after),
    apart: oneOrList([...plan.apart].map(({ name }) => ({ group: name, givesWay: true }))),
    near: oneOrList(plan.leader === undefined ? near : []),
  };
}

/** How the group's placement differs from Pacemaker's. */
function differencesOf(cluster: Cluster, plan: Plan, all: readonly Plan[], failback: string | undefined): Finding[] {
  const at = spanOf(plan);
  const notes: string[] = [];
  if (plan.on.length === 0 || plan.parts.some((part) => cluster.parts.hasNoLocation(part)))
    notes.push('its constraints allow no node, so it stays stopped: choose its `on` before you start it');
  if (failback !== undefined)
    notes.push(`failback: ${FAILBACK}, because of ${failback}; Pacemaker failed back at once`);
  const hasTie = new Set(plan.on.map((node) => plan.scores.get(node) ?? 0)).size < plan.on.length;
  if (plan.isFree && all.filter(({ isFree }) => isFree).length > 1 && hasTie)
    notes.push(
      stickinessOf(cluster, plan.parts) === 0
        ? 'the group stays where it runs, and `on` breaks ties; without stickiness Pacemaker moves it to balance the nodes'
        : '`on` breaks ties; Pacemaker chooses the node with the fewest resources',
    );
  if (plan.head !== plan)
    notes.push(
      `a separate group colocated with ${plan.head.name}, because ${plan.stopped ? 'it was stopped' : 'that group is full'}; its failure does not move ${plan.head.name}`,
    );
  const isConstrained = (one: Plan) =>
    one.parts.length > 1 ||
    one.scoredBy.size > 0 ||
    [one.with, one.after, one.apart, one.near].some(({ size }) => size > 0);
  if (plan.isFree && all.length > 1 && !all.some(isConstrained))
    notes.push(
      'it has no constraints, so it may run apart from the other resources; if they belong together, make them one group',
    );
  return notes.map((what) => ({ at, old: `place of ${plan.name}`, verdict: 'differently', what }));
}

/**
 * Adds the `drbd` resource to a group that mounted /dev/drbd… and relied on DRBD's `auto-promote`.
 * @param own the DRBD resources of the group and of the groups it is colocated with.
 * @param taken the DRBD resources of the whole cluster. New ones are added.
 */
function withDrbd(resources: readonly DraftResource[], own: ReadonlySet<string>, taken: Set<string>) {
  const added: DraftResource[] = [];
  const findings: Finding[] = [];
  let leftOut: string | undefined;
  for (const { written, at } of resources) {
    const device = deviceOf(written) ?? '';
    const [, name] = /^\/dev\/drbd\/by-res\/([^/]+)/.exec(device) ?? [];
    if (!device.startsWith('/dev/drbd') || (name === undefined ? own.size > 0 : own.has(name))) continue;
    if (added.some((one) => one.written.drbd === name)) continue;
    if (name !== undefined && !taken.has(name)) {
      taken.add(name);
      added.push({ written: { drbd: name }, comment: 'was promoted by the mount', old: [], at });
      const what = `drbd: ${name} comes first in the group; in /etc/drbd.d set fencing, handlers and auto-promote as \`holdfast doctor\` asks`;
      findings.push({ at, old: device, verdict: 'differently', what });
      continue;
    }
    leftOut = `it lacks the DRBD resource of ${device}`;
    const what = 'no constraint ties it to its DRBD resource: add `drbd: NAME` at the start of this group only';
    findings.push({ at, old: device, verdict: 'not possible', what });
  }
  return { resources: [...added, ...resources], findings, leftOut };
}
