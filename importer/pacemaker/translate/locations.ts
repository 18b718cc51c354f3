/** Location constraints as scores of nodes, and as `needs` where a rule asks for what `ping` or `ethmonitor` measure. */

import type { Judgement } from '../../draft.ts';
import { isTrue } from '../../resources/index.ts';
import { addScores, type Location, parseScore, type Score, type Ticket } from '../model.ts';
import type { Cluster, Plan, Plans } from './cluster.ts';
import { statementOf } from './links.ts';
import { attributeOf, type ClusterNode } from './nodes.ts';
import type { Part } from './parts.ts';
import { isSensor, needsOf, type Sensor, sensorOf } from './sensors.ts';
import { attributesOf, expressionsOf, hasDate, holds, valueIn } from './values.ts';

interface Scope extends Cluster {
  readonly all: readonly Plan[];
  /** Sensors by the node attribute that they write. */
  readonly sensors: ReadonlyMap<string, Sensor>;
  /** The ids of the sensors that became needs. */
  readonly asked: Set<string>;
}

export function locate(cluster: Cluster, plans: Plans): void {
  const { configuration, parts, findings } = cluster;
  const primitives = parts.all.map(({ primitive }) => primitive).filter(isSensor);
  const sensors = new Map(primitives.flatMap((one) => sensorOf(one) ?? []).map((sensor) => [sensor.attribute, sensor]));
  const scope: Scope = { ...cluster, all: [...new Set(plans.values())], sensors, asked: new Set() };
  for (const constraint of configuration.constraints) {
    if (constraint.kind !== 'location' && constraint.kind !== 'ticket') continue;
    const { resource } = constraint;
    // without a role it also counts for the promotion
    const isOfRole = constraint.kind === 'location' && constraint.role === 'Promoted';
    const named = [...parts.named(resource, 'Promoted'), ...(isOfRole ? [] : parts.named(resource))];
    const located = named.flatMap((part) => plans.get(part) ?? []);
    const heads = new Map(located.toReversed().map((plan) => [plan.head, plan]));
    const say = ([verdict, what]: Judgement, plan?: Plan) =>
      findings.push({ ...statementOf(constraint), verdict, what, group: plan?.name });
    if (named.length === 0)
      say(['not needed', 'it names a resource that the configuration does not have, so Pacemaker ignores it']);
    else if (heads.size === 0) say(['not needed', `${resource} is no resource in Holdfast`]);
    for (const plan of heads.values())
      if (constraint.kind === 'ticket') say(ofTicket(constraint, plan), plan);
      else say(residue(constraint) ?? obstacle(cluster, constraint, plan) ?? ofLocation(scope, constraint, plan), plan);
  }
  for (const { id, at } of primitives) {
    const [verdict, what]: Judgement = scope.asked.has(id)
      ? ['differently', 'the groups whose rules asked for it look themselves, by `needs`']
      : ['not needed', 'it only measures; the rules that ask for it have their own verdict'];
    findings.push({ at, old: `primitive ${id}`, verdict, what });
  }
}

function ofTicket({ ticket }: Ticket, plan: Plan): Judgement {
  plan.leftOut ??= `only the site with the ticket ${ticket} may run it`;
  return [
    'not possible',
    'Holdfast has no tickets: make the sites one cluster, with `lease: wan`, whose lease does the same',
  ];
}

/** What tools leave behind is no part of the design. */
function residue({ id }: Location): Judgement | undefined {
  if (id.startsWith('cli-prefer-'))
    return ['not needed', 'left by a move; Holdfast takes the group over where it runs'];
  if (/^cli-(?:ban|standby)-/.test(id))
    return ['not needed', 'left by a ban or a move; if the group has to stay off that node, take the node out of `on`'];
  if (id.startsWith('drbd-fence-by-handler'))
    return ['not needed', 'left by crm-fence-peer: a copy lacks writes. Let it catch up before you change over'];
  return undefined;
}

function obstacle({ remote }: Cluster, { rule, score, role }: Location, plan: Plan): Judgement | undefined {
  if (hasDate(rule))
    return ['not possible', 'places do not change with the time, so this rule is left out: use `holdfast move --at`'];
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
 * @param well how many targets of a sensor are well.
 * @returns undefined: the rule does not hold.
 */
function scoreOn(
  { rule, score }: Location,
  node: ClusterNode,
  measured: readonly Sensor[],
  well: (sensor: Sensor) => number,
): Score | undefined {
  const attribute = (name: string) => {
    const sensor = measured.find((one) => one.attribute === name);
    return sensor === undefined ? attributeOf(node, name) : `${sensor.multiplier * well(sensor)}`;
  };
  if (!holds(rule, { attribute })) return undefined;
  return typeof score === 'object' ? parseScore(attribute(score.attribute)) : score;
}

function ofLocation(scope: Scope, location: Location, plan: Plan): Judgement {
  const { score } = location;
  const { nodes, parts, sensors } = scope;
  const attributes = attributesOf(location);
  const unknown = attributes.find(
    (name) => !sensors.has(name) && nodes.every((node) => attributeOf(node, name) === undefined),
  );
  if (unknown !== undefined)
    return followsReplicator(location, unknown, plan, scope) ?? ofUnknownAttribute(location, unknown);
  const measured = attributes.flatMap((name) => sensors.get(name) ?? []);
  // a ban of a part that was set aside does not bind the rest
  const scored = plan.stopped && typeof score === 'number' && score < 0 ? plan : plan.head;
  const [part] = parts.named(location.resource);
  const outermost = (part?.around ?? part?.group)?.id ?? location.resource;
  const scores = nodes.flatMap((node) => {
    const found = scoreOn(location, node, measured, ({ targets }) => targets.length);
    if (found !== undefined) scored.scores.set(node, addScores(scored.scores.get(node) ?? 0, found));
    if (found !== undefined && location.role !== 'Promoted')
      plan.named.set(outermost, (plan.named.get(outermost) ?? new Set()).add(node));
    return found ?? [];
  });
  if (measured.length > 0) return asNeeds(scope, location, plan, measured);
  if (scores.length === 0) return ['not needed', 'it holds for no node of the cluster'];
  scored.scoredBy.add(location.id);
  const first = scored.parts.find(({ runs }) => runs !== 'role');
  const bindsAll = parts.named(location.resource, 'Promoted').some((part) => part === first || part.runs !== 'once');
  return bindsAll || scores.every((found) => found >= 0)
    ? ['over', `\`on\` of ${scored.name}`]
    : ['differently', `\`on\` of all of ${scored.name}; with no other node left, Pacemaker ran the rest of it there`];
}

/** SAP's central services prefer the node whose replication server has set `runs_ers_SID`. */
function followsReplicator({ score }: Location, attribute: string, plan: Plan, { all }: Scope): Judgement | undefined {
  const [, system] = /^runs_ers_(\w+)$/.exec(attribute) ?? [];
  const isReplicator = ({ primitive: { params } }: Part) =>
    isTrue(valueIn(params, 'IS_ERS')) && valueIn(params, 'InstanceName')?.startsWith(`${system}_`) === true;
  const replicator = all.find(({ parts }) => parts.some(isReplicator))?.head;
  if (replicator === undefined || replicator === plan.head || typeof score !== 'number' || score <= 0) return undefined;
  plan.head.near.set(replicator, 0);
  return ['differently', `${plan.head.name} has near: ${replicator.name}, which counts whenever it needs a node`];
}

function ofUnknownAttribute({ rule, score }: Location, attribute: string): Judgement {
  const asksWhetherItRuns = expressionsOf(rule).every(
    (one) => one.kind === 'attribute' && one.attribute === 'pingd' && one.operation === 'not_defined',
  );
  return asksWhetherItRuns && typeof score === 'number'
    ? ['not needed', 'it asks whether pingd runs, not what it reaches; for that write `needs: [{ ping: ADDRESS }]`']
    : [
        'not possible',
        `the configuration does not say what ${attribute} is, so this rule is left out: write its condition as \`needs\``,
      ];
}

function asNeeds({ nodes, scripts, all, asked }: Scope, location: Location, plan: Plan, measured: Sensor[]): Judgement {
  const found = measured.map((sensor) => {
    const scoresWith = (well: number) =>
      nodes.map(
        (node) => scoreOn(location, node, measured, (one) => (one === sensor ? well : one.targets.length)) ?? 0,
      );
    return { sensor, least: leastWell(sensor, scoresWith, typeof location.score === 'object') };
  });
  if (found.some(({ least }) => least === undefined))
    return [
      'not possible',
      'the rule prefers a node that reaches less, which `needs` cannot say: write a script for it',
    ];
  if (found.every(({ least }) => least === 0)) return ['not needed', 'its score is the same whatever is reached'];
  // a group that runs everywhere has no needs, but those that serve the clients from it have
  const needy = plan.everywhere
    ? all.filter((one) => !one.everywhere && (one.with.has(plan) || one.promotes.has(plan)))
    : [plan];
  if (needy.length === 0)
    return ['not possible', 'a group that runs everywhere has no `needs`: give them to the group of its address'];
  for (const { sensor, least = 0 } of found.filter((one) => one.least !== 0)) {
    const { needs, script } = needsOf(sensor, least);
    for (const { head } of needy) for (const need of needs) head.needs.set(JSON.stringify(need), need);
    if (script !== undefined) scripts.set(script.name, script);
    asked.add(sensor.id);
  }
  const what = plan.everywhere
    ? `${plan.name} runs whatever its node reaches; the groups that run with it or promote it have the \`needs\``
    : `\`needs\` of ${plan.head.name}; while no node meets them the group stays where it is, and does not start`;
  return ['differently', what];
}

/**
 * @param scoresWith the scores of the nodes while so many targets are well.
 * @param gradual each target adds to the score.
 * @returns how many targets a node needs for its full score; undefined: fewer targets give more.
 */
function leastWell({ targets }: Sensor, scoresWith: (well: number) => Score[], gradual: boolean): number | undefined {
  const full = scoresWith(targets.length);
  const counts = Array.from({ length: targets.length + 1 }, (_, well) => scoresWith(well));
  if (counts.some((scores) => scores.some((score, index) => score > (full[index] ?? 0)))) return undefined;
  const least = counts.findIndex((scores) => scores.every((score, index) => score === full[index]));
  // to demand all would keep the group from starting while one target is down for everybody
  return gradual ? Math.min(least, 1) : least;
}
