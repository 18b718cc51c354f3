/** `import --compare`: the places of an imported cluster beside Pacemaker's. */
import { existsSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { placesOf } from '../../worker/decide/forecast/places.ts';
import type { Output } from '../output/index.ts';
import type { Source } from '../source.ts';
import { coldCib, type PacemakerPlaces } from './cib.ts';
import { SimulationError, simulate } from './simulate.ts';
import { parseXml } from './xml.ts';

/** Nodes have their names in the document. */
export interface Cell {
  readonly holdfast: readonly string[];
  /** Left out, as `verdict`: Pacemaker was not asked, or does not know the resource. */
  readonly pacemaker?: readonly string[];
  /** `either`: Pacemaker chooses as Holdfast does if the nodes have each other's names. */
  readonly verdict?: 'same' | 'either' | 'differs';
}

export interface Row {
  /** Its name in the old cluster. */
  readonly resource: string;
  /** All its old names. */
  readonly old: readonly string[];
  readonly group: string;
  /** Of a promotable clone, the cells have the promoted nodes. */
  readonly promoted: boolean;
  /** One for each scenario. */
  readonly cells: readonly Cell[];
}

export interface Comparison {
  /** `up`, then `down NODE` and `back NODE` of each node. */
  readonly scenarios: readonly string[];
  readonly rows: readonly Row[];
  /** How many cells differ. */
  readonly differences: number;
  /** Resources of the CIB that no row has. */
  readonly notCompared: readonly string[];
  /** Why the cells have only the places in Holdfast, and what to do. */
  readonly withoutPacemaker?: string;
}

/** The search for ties ends after so many scenarios: enough for every naming of four nodes. */
const MAX_SIMULATED = 216;

/** The places in Holdfast alone. A group that is left out runs nowhere. */
export function forecast({ config, groups, nodes }: Output): Comparison {
  const places = placesOf(config, {
    stopped: groups.flatMap(({ name, state, leftOut }) => (state === 'stopped' && leftOut === undefined ? [name] : [])),
    standby: nodes.flatMap(({ name, state }) => (state === 'standby' ? [name] : [])),
  });
  const rows = groups.flatMap(({ name: group, resources }) => {
    const cells = [...places.values()].map((one) => ({
      holdfast: Object.hasOwn(one, group) ? (one[group] ?? []) : [],
    }));
    const named = resources.flatMap(({ old, written }) => {
      const promoted = written.drbd !== undefined || written.promote !== undefined;
      const resource = promoted ? old.at(-1) : old[0];
      return resource === undefined ? [] : [{ resource, old, group, promoted, cells }];
    });
    return named.length > 0 ? named : [{ resource: group, old: [], group, promoted: false, cells }];
  });
  return { scenarios: [...places.keys()], rows, differences: 0, notCompared: [] };
}

/** @param directories where `crm_simulate` may be. */
export async function compare(
  output: Output,
  sources: readonly Source[],
  directories: readonly string[],
): Promise<Comparison> {
  const ours = forecast(output);
  const oldNames = output.nodes.map(({ old }) => old);
  const { text = '' } = (sources.length === 1 && sources[0]) || {};
  // without the prompts around it
  const root = parseXml(text.slice(text.indexOf('<'), text.lastIndexOf('>') + 1));
  const cold = root && coldCib(root, oldNames);
  if (cold === undefined)
    return { ...ours, withoutPacemaker: 'crm_simulate needs one whole CIB as XML, which `cibadmin --query` prints' };
  const program = directories
    .filter(isAbsolute)
    .map((one) => join(one, 'crm_simulate'))
    .find(existsSync);
  if (program === undefined)
    return { ...ours, withoutPacemaker: 'crm_simulate is not installed: apt-get install pacemaker-cli-utils' };
  const newNames = new Map(output.nodes.map(({ old, name }) => [old, name]));
  const outcomes: Map<string, PacemakerPlaces>[] = [];
  let comparison = ours;
  try {
    for (const order of namings(oldNames)) {
      outcomes.push(await simulate(program, cold, new Map(oldNames.map((old, index) => [old, order[index] ?? old]))));
      comparison = beside(ours, outcomes, newNames);
      if (comparison.differences === 0 || (outcomes.length + 1) * ours.scenarios.length > MAX_SIMULATED) break;
    }
  } catch (error) {
    if (!(error instanceof SimulationError)) throw error;
    return { ...ours, withoutPacemaker: `crm_simulate failed: ${error.message}` };
  }
  return comparison;
}

/** Every order of the names, their own first. Rotations come early, so that each node is soon the first once. */
function* namings(names: readonly string[]): Generator<readonly string[]> {
  const [first, ...others] = names;
  if (first === undefined) {
    yield [];
    return;
  }
  for (const rest of namings(others)) {
    const order = [first, ...rest];
    for (let turn = 0; turn < order.length; turn++) yield [...order.slice(turn), ...order.slice(0, turn)];
  }
}

/**
 * Each scenario is compared as a whole with the outcome that is nearest to ours: two resources that Pacemaker spreads over two nodes differ from two that
 * share a node, although each could be on either.
 * @param outcomes the first is that with the nodes' own names.
 */
function beside(
  ours: Comparison,
  outcomes: readonly ReadonlyMap<string, PacemakerPlaces>[],
  newNames: ReadonlyMap<string, string>,
): Comparison {
  const oldNames = new Map([...newNames].map(([old, name]) => [name, old]));
  const isSame = (one: readonly string[] = [], other: readonly string[] = []) => one.join() === other.join();
  const columns = ours.scenarios.map((scenario, column) => {
    const asOld = scenario.replace(/(?<= ).*/, (node) => oldNames.get(node) ?? node);
    const all = outcomes.map((outcome) =>
      ours.rows.map(({ old, promoted }) => {
        const place = old.map((id) => outcome.get(asOld)?.get(id)).find((one) => one !== undefined);
        const nodes = (promoted ? place?.promoted : undefined) ?? place?.active;
        return nodes && [...new Set(nodes)].map((node) => newNames.get(node) ?? node).sort();
      }),
    );
    const distance = (places: (typeof all)[number]) =>
      ours.rows.filter(({ cells }, row) => !isSame(cells[column]?.holdfast, places[row])).length;
    const [nearest] = all.toSorted((a, b) => distance(a) - distance(b));
    return ours.rows.map(({ cells }, row): Cell => {
      const { holdfast = [] } = cells[column] ?? {};
      const [pacemaker, best] = [all[0]?.[row], nearest?.[row]];
      if (pacemaker === undefined || best === undefined) return { holdfast };
      if (!isSame(holdfast, best)) return { holdfast, pacemaker: best, verdict: 'differs' };
      return { holdfast, pacemaker, verdict: isSame(holdfast, pacemaker) ? 'same' : 'either' };
    });
  });
  const places = outcomes[0]?.get('up') ?? new Map();
  // a clone has the place of its primitive
  const compared = new Set(ours.rows.flatMap(({ old }) => old.map((id) => places.get(id))));
  return {
    scenarios: ours.scenarios,
    rows: ours.rows.map((one, row) => ({ ...one, cells: columns.flatMap((cells) => cells[row] ?? []) })),
    differences: columns.flat().filter(({ verdict }) => verdict === 'differs').length,
    notCompared: [...places].flatMap(([id, place]) => (compared.has(place) ? [] : [id])),
  };
}
