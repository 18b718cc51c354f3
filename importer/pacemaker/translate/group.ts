/** A finished plan as a group of the draft. */

import { oneOrList } from '../../collections.ts';
import {
  type DraftGroup,
  type DraftResource,
  FAILBACK,
  type Finding,
  findingOf,
  type WrittenRules,
} from '../../draft.ts';
import { canFence } from '../../power/index.ts';
import { deviceOf, isFalse, isTrue, protection } from '../../resources/index.ts';
import { type Cluster, type Plan, type Plans, writtenOf } from './cluster.ts';
import { differencesOfPlan } from './differences.ts';
import { resourcesOf } from './members.ts';
import { fencesOnStopFailure } from './operations.ts';
import type { Part } from './parts.ts';
import { failbackReason } from './placement.ts';
import { hadWatchdog, wasFenced } from './settings.ts';
import { valueIn } from './values.ts';

export function drbdNames(cluster: Cluster, parts: readonly Part[]): string[] {
  return parts.map((part) => writtenOf(cluster, part)?.drbd).filter((name) => typeof name === 'string');
}

/** @param takenDrbd the DRBD resources that have a group. */
export function groupOf(cluster: Cluster, plans: Plans, plan: Plan, takenDrbd: Set<string>): DraftGroup {
  const all = [...new Set(plans.values())];
  const stopFences = fencesOnStopFailure(cluster, plan);
  const members = resourcesOf(cluster, plans, plan, stopFences);
  const ownDrbd = new Set([plan, ...plan.with].flatMap(({ parts }) => drbdNames(cluster, parts)));
  const completed = withDrbd(members.resources, ownDrbd, takenDrbd);
  // A group that no node may run gets no `on`, so every node may run it once it is started.
  const nodes = plan.everywhere ? 1 : plan.on.length || cluster.nodes.length;
  const isFenced = wasFenced(cluster.configuration, cluster.parts);
  // A service can write to a cloned mount without a constraint, and stonith covered that too.
  const clones = isFenced ? all.filter(({ everywhere }) => everywhere) : [];
  const hasDevices = canFence(cluster.power, plan.on.length > 0 ? plan.on : cluster.nodes);
  const fence = hasDevices && !hadWatchdog(cluster.configuration, cluster.parts) ? 'power' : 'watchdog';
  const guarded = protection(completed.resources, nodes, {
    dependencies: [...dependenciesOf(plan), ...clones].flatMap(({ parts }) =>
      parts.flatMap((part) => writtenOf(cluster, part) ?? []),
    ),
    withDrbd: ownDrbd.size > 0,
    wasFenced: isFenced,
    fence,
  });
  const failback = failbackReason(cluster, plan, all);
  const isSpread = plan.scoredBy.size === 0 && plan.on.length === cluster.nodes.length;
  const hasDefaultOn =
    plan.on.length === 0 || (isSpread && plan.on.every((node, index) => node === cluster.nodes[index]));
  const rules: WrittenRules = {
    everywhere: plan.everywhere || undefined,
    on: hasDefaultOn ? undefined : plan.on.map(({ name }) => name),
    ...relationsOf(plan),
    failback: failback && FAILBACK,
    fence: guarded.fenceReason === undefined ? undefined : fence,
    onStopFailure: stopFences ? 'fence' : undefined,
    needs: plan.needs.size === 0 ? undefined : [...plan.needs.values()],
  };
  const on = isSpread ? 'as Pacemaker spread the groups' : [...plan.scoredBy].slice(0, 4).join(', ');
  const findings = [
    members.findings,
    completed.findings,
    guarded.findings,
    differencesOfPlan(cluster, plan, all).map((one) =>
      findingOf({ at: spanOf(plan), old: `place of ${plan.name}` }, one),
    ),
  ];
  for (const finding of findings.flat()) cluster.findings.push({ ...finding, group: plan.name });
  const isPaused = plan.parts.some((part) => isUnmanaged(cluster, part));
  const oldGroups = new Set(plan.parts.flatMap(({ group }) => group?.id ?? []));
  const others = plan.everywhere ? [] : [...oldGroups].filter((id) => id.toLowerCase() !== plan.name);
  return {
    name: plan.name,
    rules,
    comments: { on, failback, fence: guarded.fenceReason, onStopFailure: 'Pacemaker fenced after a failed stop' },
    resources: guarded.resources,
    at: spanOf(plan),
    comment: others.length === 0 ? undefined : `${plan.head === plan ? 'with' : 'a part of'} ${others.join(', ')}`,
    leftOut: plan.leftOut ?? completed.leftOut,
    state: plan.stopped || plan.on.length === 0 ? 'stopped' : isPaused ? 'paused' : undefined,
  };
}

/** The plan, and those that it runs with or after, transitively. */
function dependenciesOf(plan: Plan): Set<Plan> {
  const reached = new Set([plan]);
  for (const one of reached) for (const next of [...one.with, ...one.after.keys()]) reached.add(next);
  return reached;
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
