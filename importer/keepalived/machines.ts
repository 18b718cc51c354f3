/** Assigns the files to nodes. */

import { MAX_NODES } from '../../schemas/limits.ts';
import { DraftBuilder } from '../draft-builder.ts';
import { isSameHost } from '../names.ts';
import { type Given, ImportError, type Source } from '../source.ts';
import { Budget, Expander } from './expand.ts';
import { MAX_INSTANCES, MAX_SETTINGS, MAX_VRRP_STATEMENTS } from './limits.ts';
import { entriesOf, lastOf, numberOf, parse, type Statement, settingOf } from './syntax.ts';

/** One node's parsed configuration. */
export interface Machine {
  /** Its name in the document. */
  readonly node: string;
  readonly top: readonly Statement[];
  /** The contents of all `global_defs` blocks. */
  readonly globals: readonly Statement[];
  /** The report on an included file that was not found. It also explains every undefined name. */
  readonly missingInclude: string | undefined;
}

export interface Machines {
  readonly draft: DraftBuilder;
  readonly machines: readonly Machine[];
  /** Nodes without a file. They are assumed to match the first machine. */
  readonly fileless: readonly string[];
}

interface Reading {
  readonly source: Source;
  /** The old name of its node, where that is known. */
  readonly name: string | undefined;
  readonly expanded: Expander;
}

const DEFAULT_PRIORITY = 100;
export const priorityOf = (instance: Statement) => numberOf(instance.block, 'priority') ?? DEFAULT_PRIORITY;
export const isMaster = (instance: Statement) => settingOf(instance.block, 'state') === 'MASTER';
export const instancesOf = (top: readonly Statement[]) =>
  top.filter(({ word, block }) => word === 'vrrp_instance' && block !== undefined);
const globalsOf = (top: readonly Statement[]) =>
  top.flatMap(({ word, block = [] }) => (word === 'global_defs' ? block : []));

/** Guesses from a single file the instances for which this machine is the preferred node. */
export function leading(instances: readonly Statement[]): Set<Statement> {
  const masters = instances.filter(isMaster);
  const hasBackup = instances.some(({ block }) => settingOf(block, 'state') === 'BACKUP');
  if (masters.length > 0 && (hasBackup || masters.length === instances.length)) return new Set(masters);
  const highest = Math.max(...instances.map(priorityOf));
  const best = instances.filter((instance) => priorityOf(instance) === highest);
  return new Set(best.length < instances.length || masters.length > 0 || highest > DEFAULT_PRIORITY ? best : []);
}

export function readMachines(sources: readonly Source[], given: Given): Machines {
  const budget = new Budget();
  const readings = readAll(sources, given, budget);
  const tops = readings.map(({ expanded }) => parse(expanded.lines, budget));
  checkSize(tops);
  const { own, all, isGuessed } =
    readings.length === 1 ? nameAlone(readings[0]?.name, tops[0] ?? [], given) : nameEach(readings, tops, given);
  const draft = new DraftBuilder(all);
  const nameOf = (old: string | undefined) => draft.nodes.find((node) => node.old === old)?.name ?? '';
  const machines = tops.map((top, index) => ({
    node: nameOf(own[index]),
    top,
    globals: globalsOf(top),
    missingInclude: readings[index]?.expanded.findings.find(({ verdict }) => verdict === 'not possible')?.what,
  }));
  const fileless = all.filter((old) => !own.includes(old)).map(nameOf);
  const whose = readings.map(({ source }, index) => `${source.name} belongs to ${nameOf(own[index])}`).join(', ');
  const again = 'import the file of each node: --node NAME=FILE --node NAME=FILE';
  if (isGuessed)
    draft.differs(
      'names of the nodes',
      `keepalived does not name nodes, so ${all.map(nameOf).join(', ')} are placeholders, and ${whose}; rename them, or ${again}`,
    );
  if (fileless.length > 0)
    draft.differs(
      `no file of ${fileless.join(', ')}`,
      `${whose}; the other nodes are assumed to have the same interfaces and scripts; to be sure, ${again}`,
    );
  const selected = new Set(readings.map(({ expanded }) => expanded.id));
  for (const { name, expanded } of readings) {
    draft.add(expanded.findings);
    if (expanded.ids.has(expanded.id) && ![name, name?.split('.')[0]].includes(expanded.id))
      draft.differs(
        `@${expanded.id}`,
        `its lines are assumed to apply to ${name}: check keepalived’s --config-id there`,
      );
    for (const { at, id, isNegated } of expanded.skipped)
      if (isNegated || selected.has(id))
        draft.note(at, `@${id}`, 'not needed', 'the line applies only to the nodes that its condition selects');
      else
        draft.note(
          at,
          `@${id}`,
          'not possible',
          'its condition selects none of the nodes: add that node, or remove the line',
        );
  }
  return { draft, machines, fileless };
}

function checkSize(tops: readonly (readonly Statement[])[]): void {
  const refuse = (what: string, excess: Statement | undefined) => {
    if (excess !== undefined) throw new ImportError(`there are more than ${what}`, 'import them in parts', excess.at);
  };
  const flat = (one: Statement): Statement[] => [one, ...(one.block ?? []).flatMap(flat)];
  const vrrp = tops.flat().filter(({ word }) => !word.startsWith('virtual_server'));
  refuse(`${MAX_VRRP_STATEMENTS} statements outside virtual_server`, vrrp.flatMap(flat)[MAX_VRRP_STATEMENTS]);
  for (const { word, block = [] } of vrrp)
    if (/^(vrrp_|track_file|bfd_)/.test(word)) refuse(`${MAX_SETTINGS} settings in one block`, block[MAX_SETTINGS]);
  for (const top of tops) {
    refuse(`${MAX_INSTANCES} instances`, instancesOf(top)[MAX_INSTANCES]);
    refuse(`${MAX_SETTINGS} global settings`, globalsOf(top)[MAX_SETTINGS]);
  }
}

function readAll(sources: readonly Source[], given: Given, budget: Budget): Reading[] {
  const read = (source: Source, name: string | undefined, id = name?.split('.')[0] ?? ''): Reading => ({
    source,
    name,
    expanded: new Expander(source, id, given.find, budget),
  });
  const first = sources.map((source) => read(source, source.node));
  // With `keepalived.conf conf.d/*` as arguments, the later files are includes and not other nodes.
  const parts = new Set(first.flatMap(({ expanded }) => expanded.included.map(({ text }) => text)));
  const mains = first.filter(({ source }) => source.node !== undefined || !parts.has(source.text));
  const [only] = mains;
  if (only === undefined) throw new ImportError('there is no main file', 'name the keepalived.conf of each node');
  if (mains.length > MAX_NODES)
    throw new ImportError(
      `${mains.length} files exceed the limit of ${MAX_NODES} nodes`,
      'name one file for each node',
    );
  if (mains.every(({ expanded }) => expanded.ids.size === 0)) return mains;
  const ids = [...new Set(mains.flatMap(({ expanded }) => [...expanded.ids]))];
  const names = mains.length > 1 ? mains.map(({ name }, index) => name ?? given.nodes?.[index]) : given.nodes;
  const pairs = withIds(names ?? (only.name === undefined ? [] : [only.name]), ids, mains.length === 1);
  return pairs.slice(0, MAX_NODES + 1).map(([name, id], index) => read((mains[index] ?? only).source, name, id));
}

/**
 * Assigns each node the id for its `@` lines: its name, or else the next unused id, which `--config-id` may have set.
 * @param isShared all nodes use one file, so each unused id is another node.
 */
function withIds(
  names: readonly (string | undefined)[],
  ids: readonly string[],
  isShared: boolean,
): [name: string | undefined, id: string][] {
  const own = names.map((name) => ids.find((id) => isSameHost(id, name) || isSameHost(id, name?.split('.')[0])));
  const free = ids.filter((id) => !own.includes(id));
  const pairs = names.map((name, index): [string | undefined, string] => {
    const id = own[index] ?? free.shift();
    return [name ?? id, id ?? ''];
  });
  if (!isShared || names.length > 1) return pairs;
  const all = [...pairs, ...free.map((id): [string, string] => [id, id])];
  // `@main` and `@^main` describe two machines
  return all.length > 1 ? all : [...all, [undefined, '']];
}

interface Naming {
  /** The node of each reading. */
  readonly own: readonly string[];
  readonly all: readonly string[];
  readonly isGuessed: boolean;
}

function placeholders(count: number, taken: readonly (string | undefined)[]): string[] {
  const names = Array.from({ length: count + taken.length }, (_, index) => `node${index + 1}`);
  return names.filter((name) => !taken.includes(name)).slice(0, count);
}

/** Names the nodes for a single file. It belongs to the first node if it is a master's, otherwise to the second. */
function nameAlone(name: string | undefined, top: readonly Statement[], given: Given): Naming {
  const instances = instancesOf(top);
  const [first] = instances;
  const place = first === undefined || leading(instances).has(first) ? 0 : 1;
  const named = [...new Set(given.nodes)];
  const known = named.find((one) => isSameHost(one, name));
  if (named.length > 0 && (name === undefined || known !== undefined))
    return { own: [known ?? named[place] ?? named[0] ?? ''], all: named, isGuessed: false };
  const peers = lastOf(first?.block, 'unicast_peer');
  const self = settingOf(first?.block, 'unicast_src_ip');
  const listed = peers === undefined ? 0 : entriesOf(peers).filter(({ word }) => word !== self).length;
  const count = Math.min(Math.max(listed, 1), MAX_NODES - 1);
  if (name === undefined) {
    const all = placeholders(count + 1, []);
    return { own: all.slice(place, place + 1), all, isGuessed: true };
  }
  const others = named.length > 0 ? named : placeholders(count, [name]);
  return { own: [name], all: others.toSpliced(place, 0, name), isGuessed: named.length === 0 };
}

function nameEach(readings: readonly Reading[], tops: readonly (readonly Statement[])[], given: Given): Naming {
  const stated = readings.map(({ name }) => name);
  const free = [...new Set(given.nodes)].filter((name) => !stated.some((one) => isSameHost(name, one)));
  const named = stated.map((name) => name ?? free.shift());
  const twice = named.find((name, index) => name !== undefined && named.indexOf(name) !== index);
  if (twice !== undefined)
    throw new ImportError(`${twice} has two files`, 'name one keepalived.conf for each node; it includes the others');
  const paths = readings.map(({ source }) => source.name.split('/'));
  const guesses = [
    paths.map((path) => (path.at(-1) ?? '').replace(/[._-]?keepalived[._-]?|\.conf\b/g, '')),
    paths.map((path) => path.findLast((part) => !/keepalived|^etc$|^\.*$/.test(part)) ?? ''),
    tops.map((top) => settingOf(globalsOf(top), 'router_id') ?? ''),
  ];
  const filled = (guess: readonly string[]) => named.map((name, index) => name ?? guess[index] ?? '');
  const own =
    guesses.map(filled).find((names) => !names.includes('') && new Set(names).size === names.length) ??
    filled(placeholders(named.length, named));
  return { own, all: [...own, ...free], isGuessed: named.includes(undefined) };
}
