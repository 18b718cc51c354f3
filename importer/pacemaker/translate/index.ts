/** From a Pacemaker configuration to a draft: parts, the links between them, groups, their places, and a verdict on every statement. */
import type { Draft, Finding } from '../../draft.ts';
import { plainName } from '../../names.ts';
import type { Given } from '../../source.ts';
import type { Configuration, Resource } from '../model.ts';
import type { Cluster, Plan } from './cluster.ts';
import { drbdNames, groupOf } from './group.ts';
import { groupsOf } from './grouping.ts';
import { linksOf, narrowClones } from './links.ts';
import { locate } from './locations.ts';
import { instancesOf, ofStatement } from './members.ts';
import { nodesOf } from './nodes.ts';
import { MOVES_BY_DEFAULT } from './operations.ts';
import { type Part, Parts } from './parts.ts';
import { choosePlaces } from './places.ts';
import { isPreference, relate } from './relations.ts';
import { translationOf } from './resource.ts';
import { ofCluster } from './settings.ts';
import { valueIn } from './values.ts';

export function translate(configuration: Configuration, given: Given): Draft {
  const cluster = clusterOf(configuration, given);
  const { parts, translations } = cluster;
  const { links, findings, lacking } = linksOf(
    configuration,
    parts,
    (part) => translations.get(part)?.is === 'dropped',
  );
  const plans = groupsOf(cluster, links);
  const all = [...new Set(plans.values())];
  for (const [part, plan] of plans) {
    const instances = instancesOf(cluster, plans, part);
    if (instances !== undefined) plan.promotes.add(instances);
    if (lacking.has(part)) plan.leftOut ??= `it lacks ${lacking.get(part)}`;
  }
  relate(
    cluster,
    plans,
    links.filter((link) => !isPreference(link)),
  );
  locate(cluster, plans);
  relate(cluster, plans, links.filter(isPreference));
  choosePlaces(cluster, all);
  const takenDrbd = new Set(drbdNames(cluster, parts.all));
  const groups = inReadingOrder(all).map((plan) => groupOf(cluster, plans, plan, takenDrbd));
  const name = valueIn(configuration.properties, 'cluster-name') ?? configuration.name;
  return {
    ...(name === undefined ? {} : { cluster: plainName(name) }),
    nodes: cluster.nodes.map(({ attributes: _attributes, ...node }) => node),
    groups,
    scripts: [...cluster.scripts.values()],
    files: [],
    steps: [
      {
        why: 'Put Pacemaker into maintenance, with sbd before all other steps; retire it after `apply` (docs/pacemaker.md)',
        command: 'crm_attribute --name maintenance-mode --update true',
      },
      ...(groups.some(({ resources }) => resources.some(({ written }) => written.vip !== undefined))
        ? [{ why: 'Mark each address as its group’s, as step 4 of docs/pacemaker.md shows' }]
        : []),
    ],
    findings: distinct([
      ...configuration.findings,
      ...cluster.findings,
      ...findings,
      ...parts.all.filter((part) => !plans.has(part)).flatMap((part) => ofStatement(cluster, part, undefined)),
      ...configuration.resources.flatMap(ofEmptyOrBundle),
      ...ofCluster(
        configuration,
        parts.all.some(({ primitive }) => primitive.utilization.length > 0),
      ),
      ...ofFailures(cluster, all),
    ]),
  };
}

function clusterOf(configuration: Configuration, given: Given): Cluster {
  const parts = new Parts(configuration);
  const remote = new Set([
    ...configuration.nodes.filter(({ type }) => type === 'remote').map(({ name }) => name),
    ...parts.all.flatMap(({ primitive }) =>
      primitive.type === 'remote' ? primitive.id : (valueIn(primitive.meta, 'remote-node') ?? []),
    ),
  ]);
  const { nodes, findings } = nodesOf(configuration, given, remote);
  narrowClones(configuration, parts);
  const named = new Set(
    configuration.constraints.flatMap((one) =>
      one.kind === 'order'
        ? [one.first, one.next]
        : one.kind === 'colocation'
          ? [one.resource, one.with]
          : [one.resource],
    ),
  );
  const surroundings = { nodes: nodes.length, isNamed: (id: string) => named.has(id) };
  const translations = new Map(parts.all.map((part) => [part, translationOf(part, surroundings)]));
  return { configuration, nodes, remote, parts, translations, findings: [...findings], scripts: new Map() };
}

/** What a group waits for stands before it; otherwise they are sorted by name, which is the same for every way to write the cluster. */
function inReadingOrder(plans: readonly Plan[]): Plan[] {
  const seen = new Set<Plan>();
  const order: Plan[] = [];
  const visit = (plan: Plan) => {
    if (seen.has(plan)) return;
    seen.add(plan);
    const awaited = [...plan.after].filter(([, { optional }]) => !optional).map(([other]) => other);
    for (const other of [...plan.promotes, ...plan.with, ...awaited]) visit(other);
    order.push(plan);
  };
  for (const plan of plans.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))) visit(plan);
  return order;
}

function ofEmptyOrBundle(resource: Resource): Finding[] {
  const statement = { at: resource.at, old: `${resource.kind} ${resource.id}` };
  if (resource.kind === 'bundle')
    return [
      {
        ...statement,
        verdict: 'not possible',
        what: 'start the container by a systemd unit, and write `service` for it',
      },
    ];
  const inner = resource.kind === 'clone' ? resource.child : resource;
  return inner.kind === 'group' && inner.members.length === 0
    ? [{ ...statement, verdict: 'not needed', what: 'it is empty' }]
    : [];
}

/** Differences that no line of the configuration stands for. */
function ofFailures({ parts }: Cluster, plans: readonly Plan[]): Finding[] {
  const leased = plans.filter(({ everywhere }) => !everywhere);
  const hasNoThreshold = (part: Part) => parts.meta(part, 'migration-threshold') === undefined;
  const findings: Finding[] = [];
  if (leased.some((plan) => plan.parts.some(hasNoThreshold)))
    findings.push({
      old: 'no migration-threshold',
      verdict: 'differently',
      what: `${MOVES_BY_DEFAULT}; Pacemaker restarted in place for ever`,
    });
  if (leased.some((plan) => plan.parts.length > 1))
    findings.push({
      old: 'a resource that fails on every node',
      verdict: 'differently',
      what: 'Holdfast stops its group and tries again; Pacemaker ran the rest without it. Write `critical: false` for that',
    });
  return findings;
}

/** A resource set gives many pairs, and a default counts for many resources: the report says each thing once. */
function distinct(findings: readonly Finding[]): Finding[] {
  const keyOf = ({ at, old, verdict, what }: Finding) => [at?.file, at?.line, old, verdict, what].join('\n');
  return [...new Map(findings.map((finding) => [keyOf(finding), finding])).values()];
}
