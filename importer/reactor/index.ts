/** The promoter files of drbd-reactor as a draft. */

import { MAX_GROUPS } from '../../schemas/limits.ts';
import { shellLine } from '../commands.ts';
import type { Draft } from '../draft.ts';
import { DraftBuilder } from '../draft-builder.ts';
import { distinctHosts } from '../names.ts';
import { type Given, ImportError, type Source } from '../source.ts';
import { Companions, isDrbdConfiguration, isMountUnit, wholeOf } from './companions.ts';
import { addGroup, listOf, type Promoter } from './promoter.ts';
import { isTable, type Path, readToml, type Toml } from './toml.ts';

export function isReactor(text: string): boolean {
  return /^[ \t]{0,80}(?:\[\[? ?(?:promoter|prometheus|umh|agentx|debugger)[\]. ]|snippets {0,80}=)/m.test(text);
}

/** True for a mount unit or a DRBD configuration, which may be passed with the promoter files. */
export function isReactorCompanion(text: string): boolean {
  return !isReactor(text) && (isMountUnit(text) || isDrbdConfiguration(text));
}

/** @throws {ImportError} if a file is not TOML or exceeds a limit, or if no file has a promoter. */
export function importReactor(sources: readonly Source[], given: Given): Draft {
  const named = sources.filter(({ text }) => isReactorCompanion(text));
  const companions = new Companions(named, given.find);
  const files = withSnippets(sources.filter((source) => !named.includes(source)).map(readToml), given);
  const { promoters, duplicates } = promotersOf(files, companions);
  if (promoters.length === 0)
    throw new ImportError(
      'no file has a resource of the promoter plugin',
      'name the files of /etc/drbd-reactor.d that have [promoter.resources.NAME]',
    );
  const draft = newDraft(promoters, given);
  for (const promoter of promoters) addGroup(promoter, { draft, companions, from: promoter.toml.source });
  for (const toml of files) reportRemaining(toml, duplicates, draft, files.length > 1);
  for (const source of named) {
    const use = isMountUnit(source.text)
      ? 'Holdfast now mounts the file system; the unit must not be enabled'
      : 'it stays on the nodes; its hosts with a disk run the group';
    if (companions.used.has(source)) draft.note(wholeOf(source), source.name, 'over', use);
    else draft.note(wholeOf(source), source.name, 'not needed', 'no promoter refers to it');
  }
  const both = 'remove the promoters from /etc/drbd-reactor.d before `apply`, or both managers will promote';
  draft.differs('drbd-reactor’s file', both);
  const targets = promoters.map(({ resource }) => `drbd-services@${escaped(resource)}.target`);
  draft.step(
    'Move the promoter files out of /etc/drbd-reactor.d, or both managers will promote; other plugins may stay. Then stop the promoters’ targets, on the Primary last: their units would react when Holdfast stops a resource. The services are down until `apply` has started the groups',
    [
      'systemctl reload drbd-reactor',
      shellLine(['systemctl', 'stop', ...targets]),
      'rm -f /run/systemd/system/*.d/reactor*.conf',
      'systemctl daemon-reload',
    ].join('\n'),
  );
  return draft.build();
}

/** Escapes a DRBD resource name as `systemd-escape` does. */
const escaped = (name: string) => name.replace(/[^\w.:]/g, (char) => `\\x${char.charCodeAt(0).toString(16)}`);

/** Adds the files in the main file's `snippets` directory. */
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

/** Current versions allow several `[[promoter]]` tables; early ones had a single `[promoter]`. */
function pluginsOf({ table: { promoter } }: Toml): [unknown, Path][] {
  return Array.isArray(promoter)
    ? promoter.map((one, index) => [one, ['promoter', index]])
    : [[promoter, ['promoter']]];
}

/** @returns the promoters, and their duplicates from the files of other nodes. */
function promotersOf(
  files: readonly Toml[],
  companions: Companions,
): { promoters: Promoter[]; duplicates: Promoter[] } {
  const promoters = new Map<string, Promoter>();
  const duplicates: Promoter[] = [];
  for (const toml of files)
    for (const [plugin, above] of pluginsOf(toml)) {
      const resources = isTable(plugin) && isTable(plugin.resources) ? plugin.resources : {};
      for (const [resource, options] of Object.entries(resources)) {
        const path = [...above, 'resources', resource];
        const at = toml.spanOf(path);
        if (!isTable(options))
          throw new ImportError('a resource must be a table', 'write [promoter.resources.NAME]', at);
        if (promoters.size + duplicates.length === 16 * MAX_GROUPS)
          throw new ImportError('there are too many resources', 'import the files of one cluster at a time', at);
        const first = promoters.get(resource);
        const promoter = { resource, options, toml, path, hosts: companions.hostsOf(resource, toml.source) };
        const textOf = (one: Promoter) =>
          JSON.stringify(Object.entries(one.options).sort(([a], [b]) => (a < b ? -1 : 1)));
        if (first === undefined) promoters.set(resource, promoter);
        else if (textOf(first) === textOf(promoter)) duplicates.push(promoter);
        else
          throw new ImportError(
            `${resource} has other settings in ${first.toml.source.name}`,
            'pass only the correct file',
            at,
          );
      }
    }
  return { promoters: [...promoters.values()], duplicates };
}

function newDraft(promoters: readonly Promoter[], given: Given): DraftBuilder {
  const hosts = promoters.flatMap((promoter) => promoter.hosts ?? []);
  const replicas = distinctHosts(hosts.filter(({ hasDisk }) => hasDisk).map(({ name }) => name));
  const preferred = distinctHosts(promoters.flatMap((promoter) => listOf(promoter, 'preferred-nodes')));
  // DRBD quorum needs three nodes.
  const guessed =
    preferred.length > 1 ? preferred : distinctHosts([...preferred, 'node1', 'node2', 'node3']).slice(0, 3);
  const draft = new DraftBuilder([given.nodes ?? [], replicas].find(({ length }) => length > 0) ?? guessed);
  const witnesses = distinctHosts(hosts.map(({ name }) => name)).filter((name) => !replicas.includes(name));
  if (witnesses.length > 0)
    draft.note(undefined, witnesses.join(', '), 'not needed', 'the coordinator replaces a diskless quorum tiebreaker');
  const nodes = draft.nodes.map(({ name }) => name).join(', ');
  for (const { resource, hosts: own } of promoters)
    if (own === undefined)
      draft.differs(
        `the nodes of ${resource}`,
        `DRBD’s configuration was not found, so ${nodes} are assumed to have a replica; pass /etc/drbd.d/${resource}.res too, or list the nodes with a disk in --nodes`,
      );
  return draft;
}

const PLUGINS = new Set<unknown>(['prometheus', 'umh', 'agentx', 'debugger']);
const DAEMON_SETTINGS = new Set<unknown>(['log', 'snippets', 'statistics-poll-interval', 'plugins']);

/** Gives a verdict to every statement that is not part of a group. */
function reportRemaining(toml: Toml, duplicates: readonly Promoter[], draft: DraftBuilder, hasSnippets: boolean): void {
  const copied = new Set(duplicates.filter((one) => one.toml === toml).map(({ path }) => JSON.stringify(path)));
  for (const { path, at } of toml.statements) {
    const [top] = path;
    const keys = path.filter((key) => typeof key === 'string');
    const note = (verdict: 'not needed' | 'not possible', what: string) =>
      draft.note(at, keys.join('.'), verdict, what);
    if (PLUGINS.has(top)) note('not needed', 'this plugin manages no resources: drbd-reactor may keep running it');
    else if (top === 'snippets' && !hasSnippets)
      note('not possible', 'no file of this directory was found: pass those files too, or remove the line');
    else if (DAEMON_SETTINGS.has(top)) note('not needed', 'it sets up drbd-reactor itself');
    else if (top !== 'promoter' || !/^(|id|metadata|resources)$/.test(keys[1] ?? ''))
      note('not possible', 'the import does not know this setting; if it has an effect, add that by hand');
    else if (keys[1] !== 'resources' || keys.length === 2) note('not needed', 'it only names the plugin');
    else if (copied.has(JSON.stringify(path.slice(0, path.indexOf('resources') + 2))))
      note('not needed', 'it repeats a resource that is imported');
  }
}
