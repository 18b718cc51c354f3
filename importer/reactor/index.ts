/** The promoter files of drbd-reactor as a draft. */

import { MAX_GROUPS } from '../../schemas/limits.ts';
import { shellLine } from '../commands.ts';
import type { Draft } from '../draft.ts';
import { distinctHosts } from '../names.ts';
import { Sheet } from '../sheet.ts';
import { type Given, ImportError, type Source } from '../source.ts';
import { Companions, isDrbdConfiguration, isMountUnit, wholeOf } from './companions.ts';
import { addGroup, listOf, type Promoter } from './promoter.ts';
import { isTable, type Path, readToml, type Toml } from './toml.ts';

export function isReactor(text: string): boolean {
  return /^[ \t]{0,80}(?:\[\[? ?(?:promoter|prometheus|umh|agentx|debugger)[\]. ]|snippets {0,80}=)/m.test(text);
}

/** A mount unit or a DRBD configuration, which may be named beside the promoter files. */
export function isReactorCompanion(text: string): boolean {
  return !isReactor(text) && (isMountUnit(text) || isDrbdConfiguration(text));
}

/** @throws {ImportError} if a file is no TOML or beyond a limit, or none has a promoter. */
export function importReactor(sources: readonly Source[], given: Given): Draft {
  const named = sources.filter(({ text }) => isReactorCompanion(text));
  const companions = new Companions(named, given.find);
  const files = withSnippets(sources.filter((source) => !named.includes(source)).map(readToml), given);
  const { promoters, copies } = promotersOf(files, companions);
  if (promoters.length === 0)
    throw new ImportError(
      'no file has a resource of the promoter plugin',
      'name the files of /etc/drbd-reactor.d that have [promoter.resources.NAME]',
    );
  const sheet = sheetOf(promoters, given);
  for (const promoter of promoters) addGroup(promoter, { sheet, companions, from: promoter.toml.source });
  for (const toml of files) tellOfRest(toml, copies, sheet);
  for (const source of named) {
    const use = isMountUnit(source.text)
      ? 'Holdfast mounts what the unit did; the unit must not be enabled'
      : 'it stays on the nodes; its hosts with a disk run the group';
    if (companions.used.has(source)) sheet.say(wholeOf(source), source.name, 'over', use);
    else sheet.say(wholeOf(source), source.name, 'not needed', 'no promoter refers to it');
  }
  const both = 'take the promoters out of /etc/drbd-reactor.d before `apply`, or both promote';
  sheet.differs('drbd-reactor’s file', both);
  const targets = promoters.map(({ resource }) => `drbd-services@${escaped(resource)}.target`);
  sheet.step(
    'Move the files of the promoters out of /etc/drbd-reactor.d, or both promote; other plugins may stay. Then end what they have started, on the node that is Primary last: its units would react to Holdfast’s stops. The services are away until `apply` has started the groups',
    [
      'systemctl reload drbd-reactor',
      shellLine(['systemctl', 'stop', ...targets]),
      'rm -f /run/systemd/system/*.d/reactor*.conf',
      'systemctl daemon-reload',
    ].join('\n'),
  );
  return sheet.draft();
}

/** As `systemd-escape` writes a name that DRBD accepts. */
const escaped = (name: string) => name.replace(/[^\w.:]/g, (char) => `\\x${char.charCodeAt(0).toString(16)}`);

/** The main file names the directory that has the others. */
function withSnippets(files: readonly Toml[], given: Given): Toml[] {
  const known = new Set(files.map(({ source }) => source.text));
  const snippets = files.flatMap(({ table, source }) =>
    typeof table.snippets === 'string' ? given.find(`${table.snippets.replace(/\/$/, '')}/*.toml`, source) : [],
  );
  return [
    ...files,
    ...snippets.filter(({ text }) => isReactor(text) && !known.has(text) && known.add(text)).map(readToml),
  ];
}

/** Today `[[promoter]]` may stand several times; the first versions had one `[promoter]`. */
function pluginsOf({ table: { promoter } }: Toml): [unknown, Path][] {
  return Array.isArray(promoter)
    ? promoter.map((one, index) => [one, ['promoter', index]])
    : [[promoter, ['promoter']]];
}

/** @returns also those that repeat another, as the files of several nodes do. */
function promotersOf(files: readonly Toml[], companions: Companions): { promoters: Promoter[]; copies: Promoter[] } {
  const promoters = new Map<string, Promoter>();
  const copies: Promoter[] = [];
  for (const toml of files)
    for (const [plugin, above] of pluginsOf(toml)) {
      const resources = isTable(plugin) && isTable(plugin.resources) ? plugin.resources : {};
      for (const [resource, options] of Object.entries(resources)) {
        const path = [...above, 'resources', resource];
        const at = toml.placeOf(path);
        if (!isTable(options)) throw new ImportError('a resource is no table', 'write [promoter.resources.NAME]', at);
        if (promoters.size + copies.length === 16 * MAX_GROUPS)
          throw new ImportError('there are too many resources', 'import the files of one cluster at a time', at);
        const first = promoters.get(resource);
        const promoter = { resource, options, toml, path, hosts: companions.hostsOf(resource, toml.source) };
        const textOf = (one: Promoter) =>
          JSON.stringify(Object.entries(one.options).sort(([a], [b]) => (a < b ? -1 : 1)));
        if (first === undefined) promoters.set(resource, promoter);
        else if (textOf(first) === textOf(promoter)) copies.push(promoter);
        else
          throw new ImportError(
            `${resource} has other settings in ${first.toml.source.name}`,
            'name only the file that is right',
            at,
          );
      }
    }
  return { promoters: [...promoters.values()], copies };
}

function sheetOf(promoters: readonly Promoter[], given: Given): Sheet {
  const hosts = promoters.flatMap((promoter) => promoter.hosts ?? []);
  const copies = distinctHosts(hosts.filter(({ hasDisk }) => hasDisk).map(({ name }) => name));
  const preferred = distinctHosts(promoters.flatMap((promoter) => listOf(promoter, 'preferred-nodes')));
  // DRBD's quorum takes three nodes
  const guessed =
    preferred.length > 1 ? preferred : distinctHosts([...preferred, 'node1', 'node2', 'node3']).slice(0, 3);
  const sheet = new Sheet([given.nodes ?? [], copies].find(({ length }) => length > 0) ?? guessed);
  const witnesses = distinctHosts(hosts.map(({ name }) => name)).filter((name) => !copies.includes(name));
  if (witnesses.length > 0)
    sheet.say(undefined, witnesses.join(', '), 'not needed', 'a host without a disk gave quorum; the coordinator does');
  const nodes = sheet.nodes.map(({ name }) => name).join(', ');
  for (const { resource, hosts: own } of promoters)
    if (own === undefined)
      sheet.differs(
        `the nodes of ${resource}`,
        `DRBD’s configuration was not found, so ${nodes} are taken to have a copy; name /etc/drbd.d/${resource}.res too, or the nodes with a disk by --nodes`,
      );
  return sheet;
}

const PLUGINS = new Set<unknown>(['prometheus', 'umh', 'agentx', 'debugger']);
const OF_THE_DAEMON = new Set<unknown>(['log', 'snippets', 'statistics-poll-interval', 'plugins']);

/** Gives a verdict to every statement that is not part of a group. */
function tellOfRest(toml: Toml, copies: readonly Promoter[], sheet: Sheet): void {
  const copied = new Set(copies.filter((one) => one.toml === toml).map(({ path }) => JSON.stringify(path)));
  for (const { path, at } of toml.statements) {
    const [top] = path;
    const keys = path.filter((key) => typeof key === 'string');
    const say = (verdict: 'not needed' | 'not possible', what: string) => sheet.say(at, keys.join('.'), verdict, what);
    if (PLUGINS.has(top)) say('not needed', 'this plugin moves nothing: drbd-reactor may go on running it');
    else if (OF_THE_DAEMON.has(top)) say('not needed', 'it sets up drbd-reactor itself');
    else if (top !== 'promoter' || !/^(|id|metadata|resources)$/.test(keys[1] ?? ''))
      say('not possible', 'the import does not know this setting; if it has an effect, add that by hand');
    else if (keys[1] !== 'resources' || keys.length === 2) say('not needed', 'it only names the plugin');
    else if (copied.has(JSON.stringify(path.slice(0, path.indexOf('resources') + 2))))
      say('not needed', 'it repeats a resource that is imported');
  }
}
