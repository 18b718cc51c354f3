/** `[promoter.resources.NAME]` as a group. */

import { MAX_RESOURCES_PER_GROUP } from '../../schemas/limits.ts';
import { drbdSchema } from '../../schemas/resources/drbd.ts';
import { type DraftResource, FAILBACK, type Judgement } from '../draft.ts';
import { isSameHost, Names } from '../names.ts';
import { protection } from '../resources/index.ts';
import { ImportError } from '../source.ts';
import type { Host } from './companions.ts';
import { fromEntry, type Surroundings } from './start.ts';
import type { Path, Table, Toml } from './toml.ts';

export interface Promoter {
  /** Of the DRBD resource. */
  readonly resource: string;
  readonly options: Table;
  readonly toml: Toml;
  readonly path: Path;
  /** Undefined: DRBD's configuration was not found. */
  readonly hosts: readonly Host[] | undefined;
}

/** Of one `start`. A group may have fewer; one with too many is shown as a comment. */
const MAX_ENTRIES = 4 * MAX_RESOURCES_PER_GROUP;
const RESETS = /reboot|poweroff|halt|kexec|shutdown|sysrq|^exit/;

/** @throws {ImportError} if the option is no list of strings. */
export function listOf({ options, toml, path }: Promoter, key: string): string[] {
  const value = options[key] ?? [];
  if (Array.isArray(value) && value.length <= MAX_ENTRIES && value.every((one) => typeof one === 'string'))
    return value;
  throw new ImportError(
    `${key} is not a list of at most ${MAX_ENTRIES} strings`,
    `write ${key} = ["…", "…"]`,
    toml.placeOf([...path, key]),
  );
}

const textOf = (value: unknown) => (typeof value === 'string' ? value : '');

export function addGroup(promoter: Promoter, surroundings: Surroundings): void {
  const { resource, options, toml, path } = promoter;
  const { sheet } = surroundings;
  const at = toml.placeOf(path);
  const name = sheet.groupNames.take(resource);
  const isName = drbdSchema.safeParse(resource).success;
  const what = `the group ${name}, which begins with drbd: ${resource}; DRBD’s quorum options are not needed any more, its fencing options are`;
  if (isName) sheet.say(at, resource, 'differently', what, name);
  else sheet.say(at, resource, 'not possible', 'it is not the name of a DRBD resource; correct it', name);
  const members = membersOf(promoter, name, surroundings);
  const { on, isPreferred } = placeOf(promoter, name, surroundings);
  const safe = protection([{ written: { drbd: resource }, old: [resource], at }, ...members.resources], on.length);
  sheet.add(safe.findings, name);
  const reset = ['on-drbd-demote-failure', 'on-stop-failure'].find((key) => RESETS.test(textOf(options[key])));
  const fence = reset ?? safe.fenceReason ?? members.unguarded;
  const movesBack = isPreferred && options['preferred-nodes-policy'] !== 'start-only';
  for (const [key, value] of Object.entries(options))
    sheet.say(toml.placeOf([...path, key]), key, ...verdictOf(key, textOf(value), movesBack), name);
  const leftOut = isName ? members.lacks : 'the name of its DRBD resource';
  sheet.group({
    name,
    resources: safe.resources,
    at,
    rules: {
      on: isPreferred || on.length < sheet.nodes.length ? on : undefined,
      failback: movesBack ? FAILBACK : undefined,
      fence: fence === undefined ? undefined : 'watchdog',
    },
    comments: { failback: 'preferred-nodes', fence },
    leftOut: leftOut === undefined ? undefined : `it lacks ${leftOut}`,
  });
}

interface Members {
  readonly resources: DraftResource[];
  lacks?: string;
  /** Why the guard alone cannot end them. */
  unguarded?: string;
}

function membersOf(promoter: Promoter, group: string, surroundings: Surroundings): Members {
  const { options, toml, path } = promoter;
  const members: Members = { resources: [] };
  const ids = new Names();
  for (const [index, entry] of listOf(promoter, 'start').entries()) {
    const at = toml.placeOf([...path, 'start', index]);
    if (options.runner === 'shell') {
      surroundings.sheet.say(at, 'a command', 'not possible', 'write a service unit that runs it', group);
      members.lacks = 'units for its shell commands';
      continue;
    }
    const made = fromEntry(entry, at, surroundings);
    surroundings.sheet.add(made.findings, group);
    if (made.is === 'impossible') members.lacks ??= made.why;
    if (made.is !== 'carried') continue;
    if (made.isWrapped) members.unguarded ??= `the guard cannot take ${made.old} away`;
    const { written, comment, old } = made;
    members.resources.push({
      written: made.isAgent ? { ...written, id: ids.take(old) } : written,
      comment,
      old: [old],
      at,
    });
  }
  return members;
}

/** The preferred nodes, then the others that have a copy. */
function placeOf(promoter: Promoter, group: string, { sheet }: Surroundings): { on: string[]; isPreferred: boolean } {
  const { hosts, toml, path } = promoter;
  const nodesOf = (olds: readonly string[]) =>
    olds.flatMap((one) => sheet.nodes.find(({ old }) => isSameHost(old, one))?.name ?? []);
  const copies = nodesOf((hosts ?? []).filter(({ hasDisk }) => hasDisk).map(({ name }) => name));
  const able = copies.length > 0 ? copies : sheet.nodes.map(({ name }) => name);
  const wished = listOf(promoter, 'preferred-nodes');
  const isAble = (old: string) => nodesOf([old]).some((node) => able.includes(node));
  const others = wished.filter((old) => !isAble(old));
  if (others.length > 0) {
    const what = 'it is none of the nodes that have a copy, so the group does not run there';
    sheet.say(toml.placeOf([...path, 'preferred-nodes']), others.join(', '), 'differently', what, group);
  }
  const on = [...new Set([...nodesOf(wished.filter(isAble)), ...able])];
  return { on, isPreferred: wished.some(isAble) && on.length > 1 };
}

function verdictOf(key: string, value: string, movesBack: boolean): Judgement {
  switch (key) {
    case 'start':
      return ['over', 'the resources of the group, in this order, after the DRBD resource'];
    case 'stop':
      return ['not needed', 'a group stops in the reverse order of its start'];
    case 'runner':
      return value === 'shell'
        ? ['not possible', 'a document names no commands: write a service unit for each, and import again']
        : ['not needed', 'systemd runs the units'];
    case 'preferred-nodes':
    case 'preferred-nodes-policy':
      return movesBack
        ? ['differently', `first in \`on\`, and failback: ${FAILBACK}; drbd-reactor moved back at once`]
        : ['over', 'the order of `on`, without failback'];
    case 'on-drbd-demote-failure':
    case 'on-stop-failure':
      if (RESETS.test(value)) return ['differently', 'fence: watchdog: it resets a node that cannot let go'];
      return value === '' || value === 'none'
        ? ['not needed', 'it did nothing']
        : ['not possible', 'no command runs after a failed stop; a webhook tells of it, and fence: watchdog resets'];
    case 'on-quorum-loss':
      return value === 'freeze'
        ? ['not possible', 'a node that loses its lease stops the group; `lease: wan` lets it outlast a longer outage']
        : ['not needed', 'a node that loses its lease stops the group'];
    case 'dependencies-as':
    case 'target-as':
      return value === 'Wants'
        ? [
            'differently',
            'a resource that fails is restarted, then the group moves; `critical: false` lets the rest run on',
          ]
        : ['not needed', 'each resource needs those before it'];
    case 'stop-services-on-exit':
      return ['not needed', 'a group runs for as long as its node has the lease'];
    case 'secondary-force':
      return ['not needed', 'the guard demotes the resource when the agent cannot'];
    case 'sleep-before-promote-factor':
    case 'fencing-promote-delay':
      return ['not needed', 'nodes do not race: the coordinator chooses one with a good copy'];
    case 'adjust-resource-on-start':
      return ['not needed', 'Holdfast brings the resource up where it is down'];
    default:
      return ['not possible', 'the import does not know this option; if it has an effect, add that by hand'];
  }
}
