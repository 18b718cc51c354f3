/** Chooses the resource type for one part, or explains why there is none. */

import { agentExclusivity } from '../../../schemas/resources/ocf-remainders.ts';
import { composeLocation } from '../../../schemas/resources/workloads.ts';
import { keywordMap } from '../../collections.ts';
import { type Finding, findingOf, type WrittenResource } from '../../draft.ts';
import {
  type AgentCall,
  type Carried,
  carried,
  dropped,
  fromAgent,
  fromUnit,
  impossible,
  isDrbdAgent,
  isFalse,
  isTrue,
  isWorkload,
  type Translation,
  withParameters,
} from '../../resources/index.ts';
import { type Judge, judgeBy } from '../../settings.ts';
import type { Clone, Pair } from '../model.ts';
import { cloneNumber, type Part, paramsOf, promotesSeveral } from './parts.ts';
import { isSensor, judgeSensorParameter } from './sensors.ts';
import { ofPairs } from './settings.ts';
import { hasDate, valueIn } from './values.ts';

/** Agent types that have no purpose without Pacemaker. */
const OBSOLETE = keywordMap({
  'SysInfo NodeUtilization machine-info': 'it only writes node attributes for Pacemaker',
  'HealthCPU HealthIOWait HealthSMART SystemHealth': 'it only writes a node attribute; see node-health-strategy',
});

/** Promotable agents that docs/recipes.md#replicated-databases describes. */
const KNOWN_PROMOTABLE = new Set(['pgsql', 'pgsqlms', 'redis', 'galera']);

const UNIT_KINDS = keywordMap({ 'systemd service': 'unit', 'lsb upstart': 'script' } as const);

const judgeUnitParameter: Judge = () => [
  'not possible',
  'a unit takes no parameters: remove it, or set it in a drop-in of the unit',
];
const judgeRabbitParameter = judgeBy('parameter of rabbitmq-cluster', { set_policy: 'translated' });

export interface Context {
  /** How many nodes the cluster has. */
  readonly nodes: number;
  /** The ids of the resources that a constraint names. */
  readonly constrained: ReadonlySet<string>;
}

export const BUNDLE_ADVICE =
  'create its container on each node with the service as its command, and write `container` for it';

export function translationsOf(parts: readonly Part[], context: Context): Map<Part, Translation> {
  const translations = new Map(parts.map((part) => [part, translationOf(part, context)]));
  const byWorkload = Map.groupBy(translations, ([, one]) =>
    one.is === 'carried' && isWorkload(one.written) ? workloadKey(one.written) : undefined,
  );
  // A document names each container, project and domain once.
  for (const [key, same] of byWorkload)
    if (key !== undefined && same.length > 1)
      for (const [part] of same)
        translations.set(part, translationOf(part, context, 'another resource would get the same name'));
  return translations;
}

function workloadKey({ container, compose, vm }: WrittenResource): string {
  const name = typeof container === 'object' ? container.name : container;
  return JSON.stringify([name, compose && composeLocation(compose).directory, vm]);
}

/** @param keepsAgent as in `AgentCall`. */
function translationOf(part: Part, context: Context, keepsAgent?: string): Translation {
  const { primitive, wrapper } = part;
  const { id, standard, provider = 'heartbeat', type, at } = primitive;
  const statement = { old: `primitive ${id}`, at };
  // `powerOf` judges stonith devices.
  if (standard === 'stonith') return { is: 'dropped', findings: [] };
  if (wrapper?.kind === 'bundle') return impossible(statement, `it runs in a bundle: ${BUNDLE_ADVICE}`);
  if (isSensor(primitive)) return { is: 'dropped', findings: ofPairs(paramsOf(part), judgeSensorParameter) };
  if (type.startsWith('azure-events')) {
    const what = 'scheduled events no longer drain a node: run `holdfast node drain` before planned maintenance';
    return { is: 'dropped', findings: [findingOf(statement, ['differently', what])] };
  }
  const needless = standard === 'ocf' ? OBSOLETE.get(type) : undefined;
  if (needless !== undefined) return dropped(statement, needless);
  const isDummy = standard === 'ocf' && type === 'Dummy' && (provider === 'heartbeat' || provider === 'pacemaker');
  if (isDummy && part.group?.members.some((one) => one.type !== 'Dummy') && !context.constrained.has(id))
    return dropped(statement, 'it does nothing, and no constraint names it');
  const unsupported = wrapper === undefined ? undefined : cloneLimitation(part, wrapper, context);
  if (unsupported !== undefined) return impossible(statement, unsupported);
  const unit = UNIT_KINDS.get(standard);
  if (unit !== undefined)
    return withParameters(fromUnit(type, unit, statement), { params: paramsOf(part) }, judgeUnitParameter);
  if (type === 'rabbitmq-cluster')
    return withParameters(asRabbitUnit(statement), { params: paramsOf(part) }, judgeRabbitParameter);
  if (type === 'drbddisk') {
    const params = paramsOf(part).map((pair, index) => (index === 0 ? { ...pair, name: 'drbd_resource' } : pair));
    return fromAgent({ ...statement, provider: 'linbit', type: 'drbd', params });
  }
  if (standard === 'unknown')
    return impossible(statement, 'its declaration was not read: correct it, or import the whole configuration');
  if (standard !== 'ocf')
    return impossible(statement, `the class ${standard} is not supported: write a systemd unit or a \`check\``);

  const { params, findings } = parametersOf(part);
  // ocf:pacemaker:Dummy is uninstalled with Pacemaker, so use ocf:heartbeat:Dummy.
  const call = {
    ...statement,
    provider: isDummy ? 'heartbeat' : provider,
    type,
    params,
    // The instances of a unique clone are numbered.
    instance: isTrue(valueIn(wrapper?.meta ?? [], 'globally-unique')) ? undefined : id,
    keepsAgent: valueIn(primitive.meta, 'remote-node') === undefined ? keepsAgent : 'it is a guest node',
  };
  const [ruled] = findings;
  if (ruled !== undefined) return { is: 'impossible', why: `${statement.old}: ${ruled.what}`, findings };
  const made = fromAgent(call);
  return made.is === 'carried' && wrapper?.kind === 'clone' ? asCloned(made, part, wrapper, call) : made;
}

/** The agent finds the other nodes in Pacemaker's CIB. RabbitMQ can do that by itself. */
function asRabbitUnit(statement: Pick<AgentCall, 'old' | 'at'>): Translation {
  const what =
    'service: rabbitmq-server, because the agent needs the CIB. List the nodes as cluster_formation.classic_config.nodes in rabbitmq.conf, set its policy with rabbitmqctl, and stop it in Pacemaker before you migrate';
  return {
    is: 'carried',
    written: { service: 'rabbitmq-server' },
    findings: [{ ...statement, verdict: 'differently', what }],
  };
}

/** Own and inherited parameters. A parameter with a rule becomes a finding. */
function parametersOf(part: Part): { params: Pair[]; findings: Finding[] } {
  const params = new Map<string, Pair>();
  const findings: Finding[] = [];
  for (const pair of paramsOf(part)) {
    if (params.has(pair.name)) continue;
    if (pair.rule === undefined) params.set(pair.name, pair);
    else {
      const what = hasDate(pair.rule)
        ? 'time-based parameters are not supported: choose one value'
        : 'parameters are the same on every node: choose one value; only `interface` of a `vip` can be given for each node';
      findings.push({ at: pair.at, old: pair.name, verdict: 'not possible', what });
    }
  }
  return { params: [...params.values()], findings };
}

function cloneLimitation({ primitive }: Part, clone: Clone, { nodes }: Context): string | undefined {
  if (isDrbdAgent(primitive)) {
    if (promotesSeveral(clone))
      return 'Holdfast makes one node Primary, never two: keep Pacemaker for it, or use one Primary';
    if (cloneNumber(clone, 'clone-max') === 1)
      return 'Holdfast does not support stacked or floating DRBD: one DRBD 9 resource can span all nodes';
    return undefined;
  }
  if (!isFalse(valueIn(clone.meta, 'globally-unique')) && (cloneNumber(clone, 'clone-node-max') ?? 1) > 1)
    return 'a group runs at most once on a node: write a group for each instance';
  if (!clone.promotable) return undefined;
  if (primitive.standard !== 'ocf') return 'only an OCF agent can be promoted';
  if (primitive.type === 'mysql' || primitive.type === 'mariadb')
    return 'Holdfast rejects the values that this agent passes between nodes (docs/recipes.md#replicated-databases): use Galera, or one server on DRBD';
  if (primitive.type.startsWith('SAPHana'))
    return 'the agent depends on HANA’s replication hook, which writes to the CIB: keep Pacemaker for it';
  const instances = Math.min(cloneNumber(clone, 'clone-max') ?? nodes, nodes);
  if (promotesSeveral(clone) && (cloneNumber(clone, 'promoted-max') ?? 1) < instances)
    return 'Holdfast promotes one instance or all of them: choose one of the two';
  return undefined;
}

function asCloned(translation: Carried, part: Part, clone: Clone, call: AgentCall): Translation {
  const { written } = translation;
  if (written.drbd !== undefined) return translation;
  if (part.runs === 'everywhere') {
    const params = Object.fromEntries(call.params.map(({ name, value }) => [name, value]));
    const what = agentExclusivity(`${call.provider}:${call.type}`, params);
    if (what !== undefined)
      return impossible(
        call,
        `${what} belongs to one node at a time, and the clone has it on several: run it once, or set it up outside of the cluster`,
      );
  }
  if (!clone.promotable) return translation;
  if (written.ocf === undefined) return impossible(call, `${call.type} cannot be promoted`);
  if (part.runs === 'role') return { is: 'carried', written: { promote: clone.id }, findings: [] };
  const promotable = promotesSeveral(clone) ? ('all' as const) : true;
  const tried = KNOWN_PROMOTABLE.has(call.type)
    ? ''
    : '; test a failover first: Holdfast emulates only part of Pacemaker’s tools';
  const what = `ocf: ${written.ocf.agent} with promotable: ${promotable} (docs/recipes.md#replicated-databases)${tried}`;
  return carried(call, { ocf: { ...written.ocf, promotable } }, ['differently', what]);
}
