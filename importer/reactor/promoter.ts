/** `[promoter.resources.NAME]` as a group. */

import { MAX_RESOURCES_PER_GROUP } from '../../schemas/limits.ts';
import { drbdSchema } from '../../schemas/resources/drbd.ts';
import { keywordMap } from '../collections.ts';
import { type DraftResource, FAILBACK, type Judgement } from '../draft.ts';
import { isSameHost, Names } from '../names.ts';
import { protection } from '../resources/index.ts';
import { ImportError } from '../source.ts';
import type { Host } from './companions.ts';
import { type Context, fromEntry } from './start.ts';
import type { Path, Table, Toml } from './toml.ts';

export interface Promoter {
  /** The name of the DRBD resource. */
  readonly resource: string;
  readonly options: Table;
  readonly toml: Toml;
  readonly path: Path;
  /** Undefined: DRBD's configuration was not found. */
  readonly hosts: readonly Host[] | undefined;
}

/** Higher than the limit of a group, so that an oversized group still appears as a comment. */
const MAX_ENTRIES = 4 * MAX_RESOURCES_PER_GROUP;
const RESETS = /reboot|poweroff|halt|kexec|shutdown|sysrq|^exit/;

/** @throws {ImportError} if the option is not a list of strings. */
export function listOf({ options, toml, path }: Promoter, key: string): string[] {
  const value = options[key] ?? [];
  if (Array.isArray(value) && value.length <= MAX_ENTRIES && value.every((one) => typeof one === 'string'))
    return value;
  throw new ImportError(
    `${key} is not a list of at most ${MAX_ENTRIES} strings`,
    `write ${key} = ["…", "…"]`,
    toml.spanOf([...path, key]),
  );
}

const textOf = (value: unknown) => (typeof value === 'string' ? value : '');

export function addGroup(promoter: Promoter, context: Context): void {
  const { resource, options, toml, path } = promoter;
  const { draft } = context;
  const at = toml.spanOf(path);
  const name = draft.groupNames.take(resource);
  const isName = drbdSchema.safeParse(resource).success;
  const what = `the group ${name}, which begins with drbd: ${resource}; DRBD now needs fencing options instead of quorum options`;
  if (isName) draft.note(at, resource, 'differently', what, name);
  else draft.note(at, resource, 'not possible', 'it is not the name of a DRBD resource; correct it', name);
  const members = membersOf(promoter, name, context);
  const { on, isPreferred } = placementOf(promoter, name, context);
  const safe = protection([{ written: { drbd: resource }, old: [resource], at }, ...members.resources], on.length);
  draft.add(safe.findings, name);
  const reset = ['on-drbd-demote-failure', 'on-stop-failure'].find((key) => RESETS.test(textOf(options[key])));
  const fence = reset ?? safe.fenceReason ?? members.unguarded;
  const failsBack = isPreferred && options['preferred-nodes-policy'] !== 'start-only';
  for (const key of Object.keys(options))
    draft.note(toml.spanOf([...path, key]), key, ...verdictOf(promoter, key, failsBack), name);
  const leftOut = isName ? members.missing : 'the name of its DRBD resource';
  draft.group({
    name,
    resources: safe.resources,
    at,
    rules: {
      on: isPreferred || on.length < draft.nodes.length ? on : undefined,
      failback: failsBack ? FAILBACK : undefined,
      fence: fence === undefined ? undefined : 'watchdog',
    },
    comments: { failback: 'preferred-nodes', fence },
    leftOut: leftOut === undefined ? undefined : `it lacks ${leftOut}`,
  });
}

interface Members {
  readonly resources: DraftResource[];
  missing?: string;
  /** Why the guard alone cannot stop the resources. */
  unguarded?: string;
}

function membersOf(promoter: Promoter, group: string, context: Context): Members {
  const { options, toml, path } = promoter;
  const members: Members = { resources: [] };
  const ids = new Names();
  for (const [index, entry] of listOf(promoter, 'start').entries()) {
    const at = toml.spanOf([...path, 'start', index]);
    if (options.runner === 'shell') {
      context.draft.note(at, 'a command', 'not possible', 'write a service unit that runs it', group);
      members.missing = 'units for its shell commands';
      continue;
    }
    const made = fromEntry(entry, at, context);
    context.draft.add(made.findings, group);
    if (made.is === 'impossible') members.missing ??= made.why;
    if (made.is !== 'carried') continue;
    if (made.isWrapped) members.unguarded ??= `the guard cannot take ${made.old} away`;
    const { written, comment, setup, old } = made;
    members.resources.push({
      written: made.isAgent ? { ...written, id: ids.take(old) } : written,
      comment,
      setup,
      old: [old],
      at,
    });
  }
  return members;
}

/** The preferred nodes, then the other nodes with a replica. */
function placementOf(promoter: Promoter, group: string, { draft }: Context): { on: string[]; isPreferred: boolean } {
  const { hosts, toml, path } = promoter;
  const nodesOf = (olds: readonly string[]) =>
    olds.flatMap((one) => draft.nodes.find(({ old }) => isSameHost(old, one))?.name ?? []);
  const replicas = nodesOf((hosts ?? []).filter(({ hasDisk }) => hasDisk).map(({ name }) => name));
  const eligible = replicas.length > 0 ? replicas : draft.nodes.map(({ name }) => name);
  const preferred = listOf(promoter, 'preferred-nodes');
  const isEligible = (old: string) => nodesOf([old]).some((node) => eligible.includes(node));
  const others = preferred.filter((old) => !isEligible(old));
  if (others.length > 0) {
    const what = 'this node has no replica, so the group does not run there';
    draft.note(toml.spanOf([...path, 'preferred-nodes']), others.join(', '), 'differently', what, group);
  }
  const on = [...new Set([...nodesOf(preferred.filter(isEligible)), ...eligible])];
  return { on, isPreferred: preferred.some(isEligible) && on.length > 1 };
}

/** The valid values of the options that are not lists or commands. Source: drbd-reactor.promoter(5). */
const VALUES = keywordMap({
  runner: /^(?:systemd|shell)$/,
  'preferred-nodes-policy': /^(?:always|start-only)$/,
  'on-drbd-demote-failure': /^(?:none|(?:reboot|poweroff|exit|halt|kexec)(?:-force|-immediate)?)$/,
  'on-quorum-loss': /^(?:shutdown|freeze)$/,
  'dependencies-as target-as': /^(?:Wants|Requires|Requisite|BindsTo)$/,
  'stop-services-on-exit secondary-force adjust-resource-on-start': /^(?:true|false)$/,
  'sleep-before-promote-factor fencing-promote-delay': /^[\d.]+$/,
});

function verdictOf(promoter: Promoter, key: string, failsBack: boolean): Judgement {
  const written = promoter.options[key];
  const value = typeof written === 'object' ? '' : String(written);
  if (VALUES.get(key)?.test(value) === false)
    return ['not possible', 'the import does not know this value: correct it'];
  switch (key) {
    case 'start':
      return ['over', 'the resources of the group, in this order, after the DRBD resource'];
    case 'stop':
      return ['', listOf(promoter, 'start').toReversed().join()].includes(listOf(promoter, key).join())
        ? ['not needed', 'a group stops in the reverse order of its start']
        : ['not possible', 'a group stops only its own resources, in reverse order: remove this list'];
    case 'runner':
      return value === 'shell'
        ? ['not possible', 'a document cannot contain commands: write a service unit for each, and import again']
        : ['not needed', 'systemd runs the units'];
    case 'preferred-nodes':
    case 'preferred-nodes-policy':
      return failsBack
        ? ['differently', `first in \`on\`, and failback: ${FAILBACK}; drbd-reactor moved back at once`]
        : ['over', 'the order of `on`, without failback'];
    case 'on-drbd-demote-failure':
    case 'on-stop-failure':
      if (RESETS.test(value)) return ['differently', 'fence: watchdog resets a node that cannot stop the group'];
      return value === '' || value === 'none'
        ? ['not needed', 'it did nothing']
        : ['not possible', 'no command runs after a failed stop; use a webhook to report it, or fence: watchdog'];
    case 'on-quorum-loss':
      return value === 'freeze'
        ? ['not possible', 'a node that loses its lease stops the group; `lease: wan` lets it outlast a longer outage']
        : ['not needed', 'a node that loses its lease stops the group'];
    case 'dependencies-as':
    case 'target-as':
      return value === 'Wants'
        ? ['differently', 'a failed resource restarts, then the group moves; `critical: false` keeps the rest up']
        : ['not needed', 'each resource needs those before it'];
    case 'stop-services-on-exit':
      return ['not needed', 'a group runs for as long as its node has the lease'];
    case 'secondary-force':
      return ['not needed', 'the guard demotes the resource when the agent cannot'];
    case 'sleep-before-promote-factor':
    case 'fencing-promote-delay':
      return ['not needed', 'nodes do not race: the coordinator chooses one with an up-to-date replica'];
    case 'adjust-resource-on-start':
      return ['not needed', 'Holdfast brings the resource up where it is down'];
    default:
      return ['not possible', 'the import does not know this option; if it has an effect, add that by hand'];
  }
}
