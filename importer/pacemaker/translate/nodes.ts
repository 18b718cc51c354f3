/** The nodes of the cluster. Many texts declare none: then they come from the person, or from what the text mentions. */
import { MAX_NODES } from '../../../schemas/limits.ts';
import type { DraftNode, Finding } from '../../draft.ts';
import { Names } from '../../names.ts';
import { isTrue } from '../../resources/index.ts';
import { type Given, ImportError } from '../../source.ts';
import type { Configuration, Node, Pair, Pairs, Resource } from '../model.ts';
import { attributesOf, expressionsOf } from './rule.ts';
import { judged, valueIn } from './values.ts';

export interface ClusterNode extends DraftNode {
  readonly attributes: Pairs;
}

export interface Nodes {
  /** By their old names, as Pacemaker decides a tie. */
  readonly nodes: readonly ClusterNode[];
  readonly findings: readonly Finding[];
}

export function nodesOf(configuration: Configuration, given: Given, remote: ReadonlySet<string>): Nodes {
  const declared = configuration.nodes.filter(({ name }) => !remote.has(name));
  const { olds, findings } = namesOf(declared, mentioned(configuration, remote), given);
  if (olds.length > MAX_NODES)
    throw new ImportError(
      `the cluster has ${olds.length} nodes, and Holdfast runs at most ${MAX_NODES}`,
      'divide it into several clusters',
    );
  const names = new Names();
  const used = new Set(
    configuration.constraints.flatMap((one) =>
      one.kind === 'location'
        ? [...attributesOf(one.rule), ...(typeof one.score === 'object' ? [one.score.attribute] : [])]
        : [],
    ),
  );
  const nodes = olds.toSorted(byName).map((old): ClusterNode => {
    const name = names.take(old);
    const statements = declared.filter((node) => node.name.toLowerCase() === old.toLowerCase());
    const attributes = statements.flatMap((node) => node.attributes);
    const renamed = name === old ? '' : ', the name under which it has to join';
    for (const node of statements) {
      findings.push({ at: node.at, old: `node ${old}`, verdict: 'over', what: `the node ${name}${renamed}` });
      for (const pair of node.attributes) findings.push(ofAttribute(pair, name, used));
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

function ofAttribute(pair: Pair, node: string, used: ReadonlySet<string>): Finding {
  if (pair.name === 'standby' || pair.name === 'maintenance')
    return isTrue(pair.value)
      ? judged(pair, 'differently', `state, not configuration: \`holdfast node ${pair.name} ${node}\``)
      : judged(pair, 'not needed', 'that is how a node begins');
  return used.has(pair.name)
    ? judged(pair, 'differently', 'the rules that ask for it are written as names of nodes')
    : judged(pair, 'not needed', 'no rule asks for it, and a promotable agent begins with no attributes');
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
  const old = 'nodes';
  const own = [...new Map(declared.map(({ name }) => [name.toLowerCase(), name]))];
  const [first] = declared;
  if (given !== undefined) {
    const named = new Set(given.map((name) => name.toLowerCase()));
    const missing = own.find(([name]) => !named.has(name))?.[1];
    if (missing !== undefined)
      throw new ImportError(
        `the configuration has the node ${missing}, and --nodes does not`,
        'name it, or leave --nodes out',
        first?.at,
      );
    const spelling = new Map([...inRules.map((name) => [name.toLowerCase(), name] as const), ...own]);
    const findings: Finding[] =
      own.length === named.size ? [] : [{ old, verdict: 'differently', what: 'given by --nodes' }];
    return { olds: given.map((name) => spelling.get(name.toLowerCase()) ?? name), findings };
  }
  const findings: Finding[] = [];
  if (own.length > 0) return { olds: own.map(([, name]) => name), findings };
  const madeUp = ['node1', 'node2'].filter((name) => !inRules.includes(name)).slice(inRules.length === 1 ? -1 : 0);
  const olds = inRules.length >= 2 ? [...inRules] : [...inRules, ...madeUp];
  const source =
    inRules.length >= 2 ? 'these are the ones that it mentions' : `${olds.join(' and ')} stand in for them`;
  findings.push({
    old,
    verdict: 'differently',
    what: `the configuration declares none; ${source}. Name them with --nodes`,
  });
  return { olds, findings };
}

/** The value that a rule finds for an attribute of the node. */
export function attributeOf(node: ClusterNode, name: string): string | undefined {
  if (name === '#uname') return node.old;
  return name === '#kind' ? 'cluster' : valueIn(node.attributes, name);
}
