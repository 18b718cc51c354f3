/** Translates a Pacemaker configuration into a draft: parts, links, groups, placement and verdicts. */

import { dependenciesFirst, distinctBy } from '../../collections.ts';
import type { Draft, Finding } from '../../draft.ts';
import { plainName } from '../../names.ts';
import type { Given } from '../../source.ts';
import type { Configuration, Resource } from '../model.ts';
import type { Cluster, Plan } from './cluster.ts';
import { differencesOfLinks } from './differences.ts';
import { drbdNames, groupOf } from './group.ts';
import { groupsOf } from './grouping.ts';
import { linksOf, narrowClones, resourcesIn } from './links.ts';
import { locate } from './locations.ts';
import { instancesOf, ofStatement } from './members.ts';
import { nodesOf } from './nodes.ts';
import { MOVES_BY_DEFAULT } from './operations.ts';
import { type Part, Parts } from './parts.ts';
import { orderNodes } from './placement.ts';
import { powerOf } from './power.ts';
import { phaseOf, relate } from './relations.ts';
import { BUNDLE_ADVICE, translationsOf } from './resource.ts';
import { ofCluster } from './settings.ts';
import { valueIn } from './values.ts';

export function translate(configuration: Configuration, given: Given): Draft {
  const cluster = clusterOf(configuration, given);
  const { parts } = cluster;
  const { links, findings, missing } = linksOf(cluster);
  const plans = groupsOf(cluster, links);
  const all = [...new Set(plans.values())];
  for (const [part, plan] of plans) {
    const instances = instancesOf(cluster, plans, part);
    if (instances !== undefined) plan.promotes.add(instances);
    if (missing.has(part)) plan.leftOut ??= `it lacks ${missing.get(part)}`;
  }
  const { mandatory = [], preferred = [] } = Object.groupBy(links, phaseOf);
  relate(cluster, plans, mandatory);
  locate(cluster, plans);
  relate(cluster, plans, preferred);
  orderNodes(cluster, all);
  const takenDrbd = new Set(drbdNames(cluster, parts.all));
  const groups = inReadingOrder(all).map((plan) => groupOf(cluster, plans, plan, takenDrbd));
  const name = valueIn(configuration.properties, 'cluster-name') ?? configuration.name;
  return {
    cluster: name === undefined ? undefined : plainName(name),
    nodes: cluster.nodes.map(({ attributes: _attributes, ...node }) => node),
    groups,
    scripts: [...cluster.scripts.values()],
    files: [],
    power: cluster.power,
    steps: [
      {
        why: 'Put Pacemaker into maintenance mode (with sbd, before all other steps); retire it after `apply` (docs/migrate.md#from-pacemaker)',
        command: 'crm_attribute --name maintenance-mode --update true',
      },
      ...(groups.some(({ resources }) => resources.some(({ written }) => written.vip !== undefined))
        ? [{ why: 'Mark each address as owned by its group (docs/migrate.md#4-adopt-the-resources)' }]
        : []),
    ],
    findings: distinct([
      ...configuration.findings,
      ...cluster.findings,
      ...findings,
      ...differencesOfLinks(cluster, plans, links),
      ...parts.all.filter((part) => !plans.has(part)).flatMap((part) => ofStatement(cluster, plans, part)),
      ...configuration.resources.flatMap(ofEmptyOrBundle),
      ...ofCluster(configuration, parts),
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
  const context = { nodes: nodes.length, constrained: new Set(configuration.constraints.flatMap(resourcesIn)) };
  const translations = translationsOf(parts.all, context);
  const cluster = { configuration, nodes, remote, parts, translations, findings, scripts: new Map() };
  return { ...cluster, power: powerOf(cluster) };
}

/** Dependencies first, otherwise by name, so that every notation of a cluster gives the same order. */
function inReadingOrder(plans: readonly Plan[]): Plan[] {
  const sorted = plans.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  const awaited = ({ after }: Plan) => [...after].filter(([, { optional }]) => !optional).map(([other]) => other);
  return dependenciesFirst(sorted, (plan) => [...plan.promotes, ...plan.with, ...awaited(plan)]);
}

function ofEmptyOrBundle(resource: Resource): Finding[] {
  const statement = { at: resource.at, old: `${resource.kind} ${resource.id}` };
  if (resource.kind === 'bundle') return [{ ...statement, verdict: 'not possible', what: BUNDLE_ADVICE }];
  const inner = resource.kind === 'clone' ? resource.child : resource;
  return inner.kind === 'group' && inner.members.length === 0
    ? [{ ...statement, verdict: 'not needed', what: 'it is empty' }]
    : [];
}

/** Differences in failure handling that belong to no line. */
function ofFailures({ parts }: Cluster, plans: readonly Plan[]): Finding[] {
  const leased = plans.filter(({ everywhere }) => !everywhere);
  const hasNoThreshold = (part: Part) => parts.meta(part, 'migration-threshold') === undefined;
  const findings: Finding[] = [];
  const differs = (old: string, what: string) => findings.push({ old, verdict: 'differently', what });
  if (leased.some((plan) => plan.parts.some(hasNoThreshold)))
    differs('no migration-threshold', `${MOVES_BY_DEFAULT}; Pacemaker kept restarting in place`);
  if (leased.some((plan) => plan.parts.length > 1))
    differs(
      'a resource that fails on every node',
      'Holdfast stops its group and tries again; Pacemaker ran the rest without it. Write `critical: false` for that',
    );
  return findings;
}

/** Removes the duplicates that resource sets and defaults produce. */
function distinct(findings: readonly Finding[]): Finding[] {
  return distinctBy(findings, ({ at, old, verdict, what }) => [at?.file, at?.line, old, verdict, what].join('\n'));
}
