/** Translates location constraints into node scores, and rules on `ping` or `ethmonitor` attributes into `needs`. */

import { findingOf, type PlacementJudgement, placedDifferently } from '../../draft.ts';
import { isTrue } from '../../resources/index.ts';
import { addScores, type Location, parseScore, type Score, type Ticket } from '../model.ts';
import type { Cluster, Plan, Plans } from './cluster.ts';
import { statementOf, UNDECLARED } from './links.ts';
import { attributeOf, type ClusterNode } from './nodes.ts';
import type { Part } from './parts.ts';
import { isSensor, needsOf, type Sensor, sensorOf } from './sensors.ts';
import { AGENT_STATE } from './settings.ts';
import { attributesOf, expressionsOf, hasDate, holds, valueIn } from './values.ts';

interface Scope extends Cluster {
  readonly all: readonly Plan[];
  /** Sensors by the node attribute that they write. */
  readonly sensors: ReadonlyMap<string, Sensor>;
  /** The ids of the sensors that became needs. */
  readonly used: Set<string>;
}

export function locate(cluster: Cluster, plans: Plans): void {
  const { configuration, parts, findings } = cluster;
  const primitives = parts.all.map(({ primitive }) => primitive).filter(isSensor);
  const sensors = new Map(primitives.flatMap((one) => sensorOf(one) ?? []).map((sensor) => [sensor.attribute, sensor]));
  const scope: Scope = { ...cluster, all: [...new Set(plans.values())], sensors, used: new Set() };
  for (const constraint of configuration.constraints) {
    if (constraint.kind !== 'location' && constraint.kind !== 'ticket') continue;
    const { resource } = constraint;
    // A location without a role also applies to the promoted role.
    const isOfRole = constraint.kind === 'location' && constraint.role === 'Promoted';
    const named = [...parts.named(resource, 'Promoted'), ...(isOfRole ? [] : parts.named(resource))];
    const located = named.flatMap((part) => plans.get(part) ?? []);
    const heads = new Map(located.toReversed().map((plan) => [plan.head, plan]));
    const note = (judgement: PlacementJudgement, plan?: Plan) =>
      findings.push(findingOf({ ...statementOf(constraint), group: plan?.name }, judgement));
    if (named.length === 0) note(UNDECLARED);
    else if (heads.size === 0 && named.some(({ primitive }) => isSensor(primitive)))
      note(placedDifferently('every node probes the `needs` of its groups'));
    else if (heads.size === 0 && cluster.power.length > 0 && named[0]?.primitive.standard === 'stonith')
      note(['over', 'a policy has only the power devices that its node was allowed to run']);
    else if (heads.size === 0) note(['not needed', `${resource} is not a resource in Holdfast`]);
    for (const plan of heads.values())
      if (constraint.kind === 'ticket') note(ofTicket(constraint, plan), plan);
      else
        note(
          ofToolConstraint(constraint) ?? unsupported(cluster, constraint, plan) ?? ofLocation(scope, constraint, plan),
          plan,
        );
  }
  for (const part of parts.all.filter(({ primitive }) => isSensor(primitive))) {
    const { id, at } = part.primitive;
    const affects = part.runs === 'everywhere' && !parts.isStopped(part) && !parts.optIn ? undefined : 'placement';
    const judgement: PlacementJudgement = scope.used.has(id)
      ? ['differently', 'the groups whose rules used it now probe its targets through `needs`, on every node', affects]
      : ['not needed', 'it only sets a node attribute; the rules that use it have their own verdict'];
    findings.push(findingOf({ at, old: `primitive ${id}` }, judgement));
  }
}

function ofTicket({ ticket }: Ticket, plan: Plan): PlacementJudgement {
  plan.leftOut ??= `only the site with the ticket ${ticket} may run it`;
  return ['not possible', 'Holdfast has no tickets: make the sites one cluster with `lease: wan`'];
}

/** Temporary constraints of tools. A ban or move without a lifetime is permanent, like any other location. */
function ofToolConstraint({ id, rule }: Location): PlacementJudgement | undefined {
  if (id.startsWith('cli-') && hasDate(rule))
    return placedDifferently(
      'a ban or move with a lifetime is dropped; if it has not expired, change `on` until it does',
    );
  if (id.startsWith('drbd-fence-by-handler'))
    return ['not possible', 'crm-fence-peer has marked a replica as outdated: let it resync, then import again'];
  return undefined;
}

function unsupported({ remote }: Cluster, { rule, score, role }: Location, plan: Plan): PlacementJudgement | undefined {
  if (hasDate(rule))
    return ['not possible', 'time-based placement is not supported, so this rule is dropped: use `holdfast move --at`'];
  if (role === 'Stopped') return ['not possible', 'a location cannot apply to a stopped resource: remove the role'];
  if (expressionsOf(rule).some(({ kind }) => kind !== 'attribute'))
    return ['not possible', 'a location rule can test only node attributes: remove the other expressions'];
  if (role === 'Unpromoted')
    return ['not possible', 'unpromoted instances run on every node of `on`: restrict that instead'];
  const wantsRemote = expressionsOf(rule).some(
    (one) =>
      one.kind === 'attribute' && one.attribute === '#uname' && one.operation === 'eq' && remote.has(one.value ?? ''),
  );
  if (!wantsRemote || typeof score !== 'number' || score <= 0) return undefined;
  plan.leftOut ??= 'it ran on a remote node';
  return [
    'not possible',
    'Holdfast has no remote nodes: install the agent on that machine, and name it in `nodes` and `on`',
  ];
}

/**
 * @param healthy the number of healthy targets of a sensor.
 * @returns undefined if the rule does not hold.
 */
export function scoreOn(
  { rule, score }: Location,
  node: ClusterNode,
  measured: readonly Sensor[],
  healthy: (sensor: Sensor) => number,
): Score | undefined {
  const attribute = (name: string) => {
    const sensor = measured.find((one) => one.attribute === name);
    return sensor === undefined ? attributeOf(node, name) : `${sensor.multiplier * healthy(sensor)}`;
  };
  if (!holds(rule, { attribute })) return undefined;
  return typeof score === 'object' ? parseScore(attribute(score.attribute) ?? '-INFINITY') : score;
}

function ofLocation(scope: Scope, location: Location, plan: Plan): PlacementJudgement {
  const { score } = location;
  const { nodes, parts, sensors } = scope;
  const attributes = attributesOf(location);
  const unknown = attributes.find(
    (name) =>
      AGENT_STATE.test(name) || (!sensors.has(name) && nodes.every((node) => attributeOf(node, name) === undefined)),
  );
  if (unknown !== undefined)
    return followsReplicator(location, unknown, plan, scope) ?? ofUnknownAttribute(location, unknown);
  const measured = attributes.flatMap((name) => sensors.get(name) ?? []);
  // A ban on a stopped part that was split off does not apply to the other parts.
  const scored = plan.stopped && typeof score === 'number' && score < 0 ? plan : plan.head;
  const [part] = parts.named(location.resource);
  const outermost = (part?.wrapper ?? part?.group)?.id ?? location.resource;
  const named = plan.named.get(outermost) ?? new Set();
  plan.named.set(outermost, named);
  const scores = nodes.flatMap((node) => {
    const found = scoreOn(location, node, measured, ({ targets }) => targets.length);
    if (found === undefined) return [];
    const onlyRanks = location.role === 'Promoted' && found !== -Infinity;
    for (const sums of onlyRanks ? [scored.scores] : [scored.scores, scored.runScores])
      sums.set(node, addScores(sums.get(node) ?? 0, found));
    if (location.role !== 'Promoted') named.add(node);
    if (found < 0) plan.head.bans.set(outermost, Math.max(found, plan.head.bans.get(outermost) ?? found));
    return found;
  });
  if (measured.length > 0) return asNeeds(scope, location, plan, measured);
  if (scores.length === 0)
    return ['differently', 'it matches no node of the cluster, and is dropped: check its node names and attributes'];
  scored.scoredBy.add(location.id);
  if (location.role === 'Promoted' && scores.some((found) => found < 0 && found !== -Infinity))
    return [
      'differently',
      `the order of \`on\` of ${scored.name}; Pacemaker added the score to the agent’s promotion score`,
    ];
  const first = scored.parts.find(({ runs }) => runs !== 'role');
  const bindsAll = parts.named(location.resource, 'Promoted').some((part) => part === first || part.runs !== 'once');
  const origin = location.id.startsWith('cli-') ? '; a ban or move left it, so check that you still want it' : '';
  return bindsAll || scores.every((found) => found >= 0)
    ? ['over', `\`on\` of ${scored.name}${origin}`]
    : [
        'differently',
        `\`on\` of the whole group ${scored.name}; as a last resort Pacemaker ran the other members there`,
        'placement',
      ];
}

/** SAP's central services prefer the node whose replication server has set `runs_ers_SID`. */
function followsReplicator(
  { score }: Location,
  attribute: string,
  plan: Plan,
  { all }: Scope,
): PlacementJudgement | undefined {
  const [, system] = /^runs_ers_(\w+)$/.exec(attribute) ?? [];
  const isReplicator = ({ primitive: { params } }: Part) =>
    isTrue(valueIn(params, 'IS_ERS')) && valueIn(params, 'InstanceName')?.startsWith(`${system}_`) === true;
  const replicator = all.find(({ parts }) => parts.some(isReplicator))?.head;
  if (replicator === undefined || replicator === plan.head || typeof score !== 'number' || score <= 0) return undefined;
  plan.head.near.set(replicator, 0);
  return [
    'differently',
    `${plan.head.name} has near: ${replicator.name}, which applies at every placement`,
    'placement',
  ];
}

function ofUnknownAttribute({ rule, score }: Location, attribute: string): PlacementJudgement {
  const onlyTestsDefined = expressionsOf(rule).every(
    (one) => one.kind === 'attribute' && one.attribute === 'pingd' && one.operation === 'not_defined',
  );
  return onlyTestsDefined && typeof score === 'number'
    ? placedDifferently(
        'it tests only whether pingd runs, and is dropped; to test reachability, write `needs: [{ ping: ADDRESS }]`',
      )
    : [
        'not possible',
        `the attribute ${attribute} is unknown, so this rule is dropped: write its condition as \`needs\``,
      ];
}

function asNeeds(
  { nodes, scripts, all, used }: Scope,
  location: Location,
  plan: Plan,
  measured: Sensor[],
): PlacementJudgement {
  const found = measured.map((sensor) => {
    const scoresWith = (healthy: number) =>
      nodes.map(
        (node) => scoreOn(location, node, measured, (one) => (one === sensor ? healthy : one.targets.length)) ?? 0,
      );
    return { sensor, least: minHealthy(sensor, scoresWith, typeof location.score === 'object') };
  });
  if (found.some(({ least }) => least === undefined))
    return ['not possible', '`needs` cannot prefer a node that reaches fewer targets: write a script'];
  if (found.every(({ least }) => least === 0)) return ['not needed', 'its score does not depend on reachability'];
  // A group that runs everywhere cannot have needs, so its dependents get them.
  const dependents = plan.everywhere
    ? all.filter((one) => !one.everywhere && (one.with.has(plan) || one.promotes.has(plan)))
    : [plan];
  if (dependents.length === 0)
    return ['not possible', 'a group that runs everywhere has no `needs`: give them to the group of its address'];
  for (const { sensor, least = 0 } of found.filter((one) => one.least !== 0)) {
    const { needs, script } = needsOf(sensor, least);
    for (const { head } of dependents) for (const need of needs) head.needs.set(JSON.stringify(need), need);
    if (script !== undefined) scripts.set(script.name, script);
    used.add(sensor.id);
  }
  const what = plan.everywhere
    ? `${plan.name} runs regardless of reachability; the groups that run with it or promote it get the \`needs\``
    : `\`needs\` of ${plan.head.name}; while no node meets them the group stays where it is, and does not start`;
  return ['differently', what];
}

/**
 * @param scoresWith the node scores for a given number of healthy targets.
 * @param gradual each target adds to the score.
 * @returns the number of targets needed for the full score, or undefined if fewer targets score higher.
 */
function minHealthy(
  { targets }: Sensor,
  scoresWith: (healthy: number) => Score[],
  gradual: boolean,
): number | undefined {
  const full = scoresWith(targets.length);
  const counts = Array.from({ length: targets.length + 1 }, (_, healthy) => scoresWith(healthy));
  if (counts.some((scores) => scores.some((score, index) => score > (full[index] ?? 0)))) return undefined;
  const least = counts.findIndex((scores) => scores.every((score, index) => score === full[index]));
  // Requiring all targets would block the start whenever one of them is down for every node.
  return gradual ? Math.min(least, 1) : least;
}
