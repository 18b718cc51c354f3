/** Chooses the stonith devices with which each node fences each other node. */
import { MAX_DEVICES_PER_NODE } from '../../../schemas/wire/power.ts';
import { distinctBy } from '../../collections.ts';
import { type DraftPower, findingOf, type Judgement } from '../../draft.ts';
import { isSameHost, Names } from '../../names.ts';
import { type Device, fromStonith, kindOf, notCarried, UNUSED_DEVICE } from '../../power/index.ts';
import { isFalse } from '../../settings.ts';
import { addScores, type Level } from '../model.ts';
import type { Cluster } from './cluster.ts';
import { scoreOn } from './locations.ts';
import { attributeOf, type ClusterNode } from './nodes.ts';
import { ownersOf, type Part, paramsOf } from './parts.ts';
import { fencingProperty } from './settings.ts';
import { durationOf, valueIn } from './values.ts';

type Scope = Omit<Cluster, 'power'>;

const LEVEL_CARRIED: Judgement = ['over', 'its power devices are the node’s entry in `power`, and all must succeed'];
const LEVEL_SKIPPED = notCarried(
  `a policy has only the first usable level that switches a node’s power, with at most ${MAX_DEVICES_PER_NODE} plugs`,
).judgement;
const UNFENCING: Judgement = [
  'differently',
  'nothing unfences a node: release the device’s reservations after the migration, or a rebooted node cannot write',
];

/** Also adds the findings about devices and levels. */
export function powerOf(cluster: Scope): DraftPower[] {
  const { nodes, parts, configuration, findings } = cluster;
  const topology = new Map(nodes.map((node) => [node, levelsOf(configuration.levels, node)]));
  const names = new Names();
  const stonith = parts.all.filter(({ primitive }) => primitive.standard === 'stonith');
  const devices = new Map(
    stonith.map((part) => {
      const { id } = part.primitive;
      const implied = nodes.filter((node) => topology.get(node)?.some((level) => level.devices.includes(id)));
      const device = deviceOf(cluster, part, names.take(id), implied.length > 0 ? implied : nodes);
      return [id, { ...part.primitive, ...device, executors: executorsOf(cluster, part) }];
    }),
  );
  const used = new Set<Level | string | undefined>();
  const power = [...topology].flatMap(([target, levels]) => {
    // Without a topology, any one device is enough. In a level, an unknown device may be the second power supply.
    const choices =
      levels.length === 0
        ? [...devices.keys()].map((id) => [id])
        : levels.map((level) => level.devices.filter((id) => kindOf(devices.get(id)?.type ?? '') !== 'no-proof'));
    return nodes.flatMap((executor) => {
      const entriesOf = (id: string) =>
        devices.get(id)?.executors.includes(executor) ? devices.get(id)?.entries.get(target.name) : undefined;
      const ids = choices.find((choice) => choice.length > 0 && choice.every(entriesOf));
      if (executor === target || ids === undefined) return [];
      // An old level may name each plug twice: with action=off, then with action=on.
      const entries = distinctBy(
        ids.flatMap((id) => entriesOf(id) ?? []),
        ({ written }) => JSON.stringify([written.agent, written.params]),
      );
      if (entries.length > MAX_DEVICES_PER_NODE) return [];
      for (const one of [levels[choices.indexOf(ids)], ...ids]) used.add(one);
      return { executor: executor.name, target: target.name, devices: entries };
    });
  });
  for (const { id, at, type, meta, entries, judgement } of devices.values()) {
    const statement = { at, old: `stonith device ${id}` };
    findings.push(findingOf(statement, entries.size === 0 || used.has(id) ? judgement : UNUSED_DEVICE));
    if (valueIn(meta, 'provides') === 'unfencing' || type === 'fence_scsi' || type === 'fence_mpath')
      findings.push(findingOf(statement, UNFENCING));
  }
  for (const level of configuration.levels) {
    const old = `fencing level ${level.index} of ${level.target}`;
    findings.push(findingOf({ at: level.at, old }, used.has(level) ? LEVEL_CARRIED : LEVEL_SKIPPED));
  }
  return power;
}

/** The levels of one target apply: the node's name, or else the first pattern or attribute that matches. */
function levelsOf(all: readonly Level[], node: ClusterNode): Level[] {
  const first =
    all.find(({ target }) => isSameHost(target, node.old)) ??
    all.find(({ selects, attribute }) => selects(attributeOf(node, attribute) ?? ''));
  return all.filter(({ target }) => target === first?.target).sort((a, b) => a.index - b.index);
}

function deviceOf(
  { configuration, parts, nodes }: Scope,
  part: Part,
  name: string,
  implied: readonly ClusterNode[],
): Device {
  const pairs = paramsOf(part);
  if (isFalse(fencingProperty(configuration, 'enabled'))) return notCarried('fencing is disabled');
  if (parts.isStopped(part)) return notCarried('it is disabled');
  if (pairs.some(({ rule }) => rule !== undefined)) return notCarried('its parameters depend on a rule');
  const params: Record<string, string> = Object.create(null);
  // The first pair of a name applies. The order is kept, so that an update under another spelling wins.
  for (const pair of pairs) params[pair.name] ??= pair.unexpanded ? '***' : pair.value;
  const actions = [fencingProperty(configuration, 'action'), params.pcmk_reboot_action ?? params.action];
  const powerOn = !actions.some((action) => /^(?:power)?off$/i.test(action ?? ''));
  const timeout = params.pcmk_off_timeout ?? params.pcmk_reboot_timeout ?? params['stonith-timeout'];
  const timeoutMs = durationOf(timeout ?? fencingProperty(configuration, 'timeout'));
  return fromStonith({ name, type: part.primitive.type, params, powerOn, timeoutMs }, nodes, implied);
}

/** A node may use a device wherever that runs, unless its location score is negative. */
function executorsOf({ configuration, nodes, parts }: Scope, part: Part): ClusterNode[] {
  const ids = ownersOf(part).map(({ id }) => id);
  const locations = configuration.constraints
    .filter((one) => one.kind === 'location')
    .filter(({ resource }) => ids.includes(resource));
  return nodes.filter((node) => {
    const scores = locations.flatMap((one) => scoreOn(one, node, [], () => 0) ?? []);
    return scores.length === 0 ? !parts.optIn : scores.reduce(addScores) >= 0;
  });
}
