/** Location constraints as scores of nodes, and as `needs` where a rule asks for what `ping` or `ethmonitor` measure. */
import type { Verdict } from '../../draft.ts';
import type { Location, Score, Ticket } from '../model.ts';
import type { Cluster, Plan, Plans } from './cluster.ts';
import { statementOf } from './links.ts';
import { attributeOf, type ClusterNode } from './nodes.ts';
import { attributesOf, expressionsOf, hasDate, holds } from './rule.ts';
import { isSensor, needsOf, type Sensor, sensorOf } from './sensors.ts';
import { added, scoreOf } from './values.ts';

type Judgement = readonly [Verdict, string];

export function locate(cluster: Cluster, plans: Plans): void {
  const { configuration, parts, findings } = cluster;
  const measuring = parts.all.map(({ primitive }) => primitive).filter(isSensor);
  const sensors = new Map(measuring.flatMap((one) => sensorOf(one) ?? []).map((sensor) => [sensor.attribute, sensor]));
  const asked = new Set<string>();
  for (const constraint of configuration.constraints) {
    if (constraint.kind !== 'location' && constraint.kind !== 'ticket') continue;
    const named = parts.named(constraint.resource, constraint.kind === 'location' ? constraint.role : undefined);
    const heads = new Map(
      named
        .flatMap((part) => plans.get(part) ?? [])
        .toReversed()
        .map((plan) => [plan.head, plan]),
    );
    const say = ([verdict, what]: Judgement, plan?: Plan) =>
      findings.push({ ...statementOf(constraint), verdict, what, ...(plan === undefined ? {} : { group: plan.name }) });
    if (named.length === 0)
      say(['not needed', 'it names a resource that the configuration does not have, so Pacemaker ignores it']);
    else if (heads.size === 0) say(['not needed', `${constraint.resource} is no resource in Holdfast`]);
    for (const plan of heads.values())
      say(
        constraint.kind === 'ticket'
          ? ofTicket(constraint, plan)
          : (residue(constraint) ?? ofLocation(cluster, constraint, plan, sensors, asked)),
        plan,
      );
  }
  for (const { id, at } of measuring)
    findings.push(
      asked.has(id)
        ? {
            at,
            old: `primitive ${id}`,
            verdict: 'differently',
            what: 'the groups whose rules asked for it look themselves, by `needs`',
          }
        : {
            at,
            old: `primitive ${id}`,
            verdict: 'not needed',
            what: 'it only measures; the rules that ask for it have their own verdict',
          },
    );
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

function ofLocation(
  cluster: Cluster,
  location: Location,
  plan: Plan,
  sensors: ReadonlyMap<string, Sensor>,
  asked: Set<string>,
): Judgement {
  const { rule, score, role } = location;
  const { nodes, remote } = cluster;
  if (hasDate(rule))
    return ['not possible', 'places do not change with the time, so this rule is left out: use `holdfast move --at`'];
  if (role === 'Unpromoted')
    return ['not possible', 'unpromoted instances run on every node of `on`: restrict that instead'];
  const wantsRemote = expressionsOf(rule).some(
    (one) =>
      one.kind === 'attribute' && one.attribute === '#uname' && one.operation === 'eq' && remote.has(one.value ?? ''),
  );
  if (wantsRemote && typeof score === 'number' && score > 0) {
    plan.leftOut ??= 'it ran on a remote node';
    return [
      'not possible',
      'Holdfast has no remote nodes: install the agent on that machine, and name it in `nodes` and `on`',
    ];
  }
  const attributes = [...new Set([...attributesOf(rule), ...(typeof score === 'object' ? [score.attribute] : [])])];
  const unknown = attributes.find(
    (name) => !sensors.has(name) && nodes.every((node) => attributeOf(node, name) === undefined),
  );
  if (unknown !== undefined)
    return [
      'not possible',
      `the configuration does not say what ${unknown} is, so this rule is left out: write its condition as \`needs\``,
    ];

  const measured = attributes.flatMap((name) => sensors.get(name) ?? []);
  /** @param well how many targets of one sensor are well; those of the others all are. */
  const scoreOn = (node: ClusterNode, sensor?: Sensor, well = 0): Score | undefined => {
    const attribute = (name: string) => {
      const own = sensors.get(name);
      return own === undefined
        ? attributeOf(node, name)
        : `${own.multiplier * (own === sensor ? well : own.targets.length)}`;
    };
    if (!holds(rule, { attribute })) return undefined;
    return typeof score === 'object' ? scoreOf(attribute(score.attribute)) : score;
  };
  // a ban of a part that was set aside does not bind the rest
  const scored = plan.stopped && typeof score === 'number' && score < 0 ? plan : plan.head;
  const scores = nodes.flatMap((node) => {
    const found = scoreOn(node);
    return found === undefined ? [] : [[node, found] as const];
  });
  for (const [node, found] of scores) scored.scores.set(node, added(scored.scores.get(node) ?? 0, found));
  if (measured.length === 0) {
    if (scores.length === 0) return ['not needed', 'it holds for no node of the cluster'];
    scored.scoredBy.add(location.id);
    return ['over', `\`on\` of ${scored.name}`];
  }
  if (plan.everywhere)
    return ['not possible', 'a group that runs everywhere has no `needs`: give them to the group of its address'];
  const found = measured.map((sensor) => ({
    sensor,
    least: leastWell(
      sensor,
      (well) => nodes.map((node) => scoreOn(node, sensor, well) ?? 0),
      typeof score === 'object',
    ),
  }));
  if (found.some(({ least }) => least === undefined))
    return [
      'not possible',
      'the rule prefers a node that reaches less, which `needs` cannot say: write a script for it',
    ];
  for (const { sensor, least = 0 } of found.filter((one) => one.least !== 0)) {
    const { needs, script } = needsOf(sensor, least);
    for (const need of needs) plan.head.needs.set(JSON.stringify(need), need);
    if (script !== undefined) cluster.scripts.set(script.name, script);
    asked.add(sensor.id);
  }
  if (found.every(({ least }) => least === 0)) return ['not needed', 'its score is the same whatever is reached'];
  return [
    'differently',
    `\`needs\` of ${plan.head.name}; while no node meets them the group stays where it is, and does not start`,
  ];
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
