/** The cluster's nodes. If the text declares none, they come from `--nodes` or from names that it mentions. */

import { MAX_NODES } from '../../../schemas/limits.ts';
import type { DraftNode, Finding } from '../../draft.ts';
import { distinctHosts, isSameHost, Names } from '../../names.ts';
import { isTrue } from '../../resources/index.ts';
import { byBoolean, IS_DEFAULT, type Judge, judgeBy } from '../../settings.ts';
import { type Given, ImportError } from '../../source.ts';
import type { Configuration, Node, Pairs, Resource } from '../model.ts';
import { AGENT_STATE, ofPairs, STATE_IS_DROPPED } from './settings.ts';
import { attributesOf, expressionsOf, valueIn } from './values.ts';

export interface ClusterNode extends DraftNode {
  readonly attributes: Pairs;
}

/** @returns the nodes sorted by their old names, which is how Pacemaker breaks ties. */
export function nodesOf(configuration: Configuration, given: Given, remote: ReadonlySet<string>) {
  const declared = configuration.nodes.filter(({ name }) => !remote.has(name));
  const { olds, what } = namesOf(declared, mentioned(configuration, remote), given);
  const findings: Finding[] = what === undefined ? [] : [{ old: 'nodes', verdict: 'differently', what }];
  if (olds.length > MAX_NODES)
    throw new ImportError(
      `the cluster has ${olds.length} nodes, and Holdfast runs at most ${MAX_NODES}`,
      'divide it into several clusters',
    );
  const names = new Names();
  const used = new Set(configuration.constraints.filter((one) => one.kind === 'location').flatMap(attributesOf));
  for (const { attribute } of configuration.levels) used.add(attribute);
  const nodes = olds.toSorted(byName).map((old): ClusterNode => {
    const name = names.take(old);
    const statements = declared.filter((node) => isSameHost(node.name, old));
    const attributes = statements.flatMap((node) => node.attributes);
    const renamed = name === old ? '' : ', the name under which it has to join';
    for (const node of statements) {
      findings.push({ at: node.at, old: `node ${old}`, verdict: 'over', what: `the node ${name}${renamed}` });
      for (const finding of ofPairs(node.attributes, attributeJudge(name, used))) findings.push(finding);
    }
    const state = (['standby', 'maintenance'] as const).find((mode) => isTrue(valueIn(attributes, mode)));
    return { name, old, attributes, ...(state === undefined ? {} : { state }) };
  });
  for (const { name, at } of configuration.nodes.filter((node) => remote.has(node.name))) {
    const what = 'Holdfast has no remote nodes: install the agent on that machine, and name it in `nodes`';
    findings.push({ at, old: `node ${name}`, verdict: 'not possible', what });
  }
  return { nodes, findings };
}

const byName = (one: string, other: string) => one.localeCompare(other, 'en', { numeric: true });

/** @param used the attributes that location rules and fencing levels read. */
function attributeJudge(node: string, used: ReadonlySet<string>): Judge {
  const state = (mode: string) =>
    byBoolean(['differently', `state, not configuration: \`holdfast node ${mode} ${node}\``], IS_DEFAULT);
  const judge = judgeBy('node attribute, which no location rule reads but an agent might', {
    standby: state('standby'),
    maintenance: state('maintenance'),
    description: ['not needed', 'it changes nothing'],
  });
  return (pair) => {
    if (AGENT_STATE.test(pair.name)) return STATE_IS_DROPPED;
    return used.has(pair.name) ? ['differently', 'the rules that use it are translated into node names'] : judge(pair);
  };
}

/** Parameters of stonith devices and of replicating agents that list nodes. */
const LISTS_OF_NODES = new Set(['pcmk_host_list', 'pcmk_host_map', 'hostlist', 'node_list']);

function listedNodes(resource: Resource): string[] {
  if (resource.kind === 'group') return resource.members.flatMap(listedNodes);
  if (resource.kind !== 'primitive') return resource.child === undefined ? [] : listedNodes(resource.child);
  return resource.params
    .filter(({ name }) => LISTS_OF_NODES.has(name))
    .flatMap(({ name, value }) => value.split(name === 'pcmk_host_map' ? /[\s;]+/ : /[\s,;]+/))
    .flatMap((entry) => /^[\w.-]+/.exec(entry) ?? []);
}

/** Names of nodes in location constraints and in parameters. */
function mentioned({ constraints, resources }: Configuration, remote: ReadonlySet<string>): string[] {
  const names = constraints
    .flatMap((one) => (one.kind === 'location' ? expressionsOf(one.rule) : []))
    .flatMap((one) => (one.kind === 'attribute' && one.attribute === '#uname' && one.value ? [one.value] : []));
  return [...new Set([...names, ...resources.flatMap(listedNodes)])].filter((name) => !remote.has(name));
}

function namesOf(declared: readonly Node[], inRules: readonly string[], { nodes: given }: Given) {
  const own = distinctHosts(declared.map(({ name }) => name));
  if (given !== undefined) {
    const missing = own.find((name) => !given.some((one) => isSameHost(one, name)));
    if (missing !== undefined)
      throw new ImportError(
        `the configuration has the node ${missing}, and --nodes does not`,
        'add the node to --nodes, or omit that option',
        declared[0]?.at,
      );
    const olds = given.map((name) => [...inRules, ...own].findLast((one) => isSameHost(one, name)) ?? name);
    return { olds, what: own.length === given.length ? undefined : 'given by --nodes' };
  }
  if (own.length > 0) return { olds: own };
  const placeholders = ['node1', 'node2']
    .filter((name) => !inRules.includes(name))
    .slice(inRules.length === 1 ? -1 : 0);
  const olds = inRules.length >= 2 ? [...inRules] : [...inRules, ...placeholders];
  const source = inRules.length >= 2 ? 'the names that it mentions are used' : `${olds.join(' and ')} are placeholders`;
  return { olds, what: `the configuration declares none; ${source}. Name them with --nodes` };
}

/** The value that a rule finds for an attribute of the node. */
export function attributeOf(node: ClusterNode, name: string): string | undefined {
  if (name === '#uname') return node.old;
  return name === '#kind' ? 'cluster' : valueIn(node.attributes, name);
}
