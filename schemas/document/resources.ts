/**
 * Reads the resources of a group with their ids, timeouts and failure policies, and checks that no two resources of the
 * document claim the same address, device, directory or unit.
 */

import { formatDuration } from '../duration.ts';
import {
  MAX_NAME_LENGTH,
  MAX_OPERATION_MS,
  MAX_REPLICAS,
  MAX_RESOURCES_PER_GROUP,
  MIN_INTERVAL_MS,
} from '../limits.ts';
import { namesText } from '../phrases.ts';
import { checkRange, readCheck } from '../resources/conditions.ts';
import {
  type BareDeclaration,
  DEFAULT_POLICY,
  type DeclaredTimes,
  declare,
  defaultId,
  type ExclusiveKey,
  exclusiveKeysOf,
  type FailurePolicy,
  isBelow,
  kindOf,
  type ProblemAt,
  RESOURCE_KINDS,
  type ResourceDeclaration,
  readScripts,
} from '../resources/index.ts';
import { definedFields } from '../resources/kind.ts';
import type { PartsOfGroup, Report, WrittenResource } from './parts.ts';
import { type Path, pathText, property } from './source.ts';

interface Claim {
  readonly group: PropertyKey | undefined;
  readonly at: string;
}

/** The exclusive keys claimed so far, by type and name, each with its first use. */
export type ClaimedKeys = Map<ExclusiveKey['what'], Map<string, Claim>>;

/**
 * @param on the nodes that may run the group, if known.
 * @returns the declarations of each list item: several for a list of addresses, none for an invalid item.
 */
export function checkResources(
  group: PartsOfGroup,
  taken: ClaimedKeys,
  report: Report,
  on: readonly string[] | undefined,
): ResourceDeclaration[][] {
  const ids = new Map<string, string>();
  const pathOf = (index: number): Path => ['groups', group.name, 'resources', index];
  group.resources.forEach((resource, index) => {
    if (resource?.id === undefined) return;
    const path = [...pathOf(index), 'id'];
    const first = ids.get(resource.id);
    if (first === undefined) ids.set(resource.id, pathText(pathOf(index)));
    else report.atValue(path, `the id \`${resource.id}\` is already used by ${first}`, freeId(resource.id, ids));
  });
  const declarations = group.resources.map((resource, index) => {
    if (resource === undefined) return [];
    const path = pathOf(index);
    checkTimes(resource, path, report);
    checkPolicy(resource, path, report);
    const all = declarationsOf(resource, path, taken, report, on);
    const check = checkOf(resource, path, report);
    return all.map((bare) => {
      const own = all.length === 1 ? resource.id : prefixedId(resource.id, defaultId(bare), [...path, 'id'], report);
      const id = own ?? freeId(defaultId(bare), ids);
      ids.set(id, pathText(path));
      return declare({ ...bare, id, times: timesOf(resource), policy: policyOf(resource), ...check });
    });
  });
  const { length } = declarations.flat();
  if (length > MAX_RESOURCES_PER_GROUP && group.resources.length <= MAX_RESOURCES_PER_GROUP)
    report.atKey(
      ['groups', group.name, 'resources'],
      `${length} resources, each address counted; a group has at most ${MAX_RESOURCES_PER_GROUP}: put the others into a group of their own, with \`with: ${group.name}\``,
    );
  return declarations;
}

/** The id of one address of a list: `front-192.0.2.10`. */
function prefixedId(id: string | undefined, own: string, at: Path, report: Report): string | undefined {
  if (id === undefined) return undefined;
  const name = `${id}-${own.slice(own.indexOf('-') + 1)}`;
  if (name.length <= MAX_NAME_LENGTH) return name;
  return report.atValue(
    at,
    `the id prefixes the name of each address, and \`${name}\` is too long; at most ${MAX_NAME_LENGTH} characters`,
  );
}

function checkOf({ check }: WrittenResource, path: Path, report: Report): Pick<ResourceDeclaration, 'check'> {
  if (check === undefined) return {};
  const at = [...path, 'check'];
  const problem: ProblemAt = (part, ...message) =>
    report.atValue(part === '' || typeof check === 'string' ? at : [...at, part].flat(), ...message);
  const read = readCheck(check, problem);
  return read === undefined ? {} : { check: read };
}

/** Reads the declarations of one list item and claims their exclusive keys. */
function declarationsOf(
  resource: WrittenResource,
  path: Path,
  taken: ClaimedKeys,
  report: Report,
  on: readonly string[] | undefined,
): BareDeclaration[] {
  const kinds = RESOURCE_KINDS.filter((kind) => resource[kind] !== undefined);
  const [kind, second] = kinds;
  if (kind === undefined) {
    report.atValue(path, `the resource has no kind; it needs ${namesText(RESOURCE_KINDS, 'or')}`);
    return [];
  }
  if (second !== undefined) {
    const both = namesText(kinds);
    report.atKey([...path, second], `a resource has one type, not ${both}; make each its own list item`);
    return [];
  }
  const written = resource[kind];
  const problem: ProblemAt = (part, detail, suggestion) => {
    // the short forms have no keys to point at
    const inside = typeof written === 'string' ? [] : Array.isArray(written) ? [part].flat().slice(1) : [part].flat();
    report.atValue([...path, kind, ...inside], detail, suggestion);
  };
  const read = [kindOf(kind).read(written, problem, on)].flat();
  return read.flatMap((declared, index) => {
    if (declared === undefined) return [];
    for (const key of exclusiveKeysOf(declared)) {
      const at = isListed(written, key.part) ? [key.part, index] : key.part;
      claimKey(key, taken, path, (detail) => problem(at, detail));
    }
    return [declared];
  });
}

/** True if the part is written as a list. */
const isListed = (written: unknown, part: string) => Array.isArray(written) || Array.isArray(property(written, part));

function claimKey(
  { what, name }: ExclusiveKey,
  taken: ClaimedKeys,
  path: Path,
  problem: (detail: string) => void,
): void {
  // two agents with equal parameters may do different work, such as two heartbeat:Delay
  if (what === 'agent') return;
  const claims = taken.get(what) ?? new Map<string, Claim>();
  taken.set(what, claims);
  const first = claims.get(name);
  if (first === undefined) claims.set(name, { group: path[1], at: pathText(path) });
  else problem(`the ${what} ${name} is already used by ${first.at}`);
  if (what === 'directory') checkNesting(name, claims, path[1], problem);
  if (what === 'DRBD resource' && first === undefined && claims.size === MAX_REPLICAS + 1)
    problem(`at most ${MAX_REPLICAS} DRBD resources; put several volumes into one`);
}

/** A nested mount point must be in the same group as the outer one, and come after it. */
function checkNesting(
  directory: string,
  directories: ReadonlyMap<string, Claim>,
  group: PropertyKey | undefined,
  problem: (detail: string) => void,
): void {
  for (const [other, { group: owner, at: place }] of directories) {
    if (isBelow(directory, other) && owner !== group)
      problem(`${directory} lies in ${other} of ${place}, another group: put both into one group`);
    else if (isBelow(other, directory))
      problem(
        owner === group
          ? `${directory} would hide ${other} of ${place}, which is mounted before it: put the outer one first`
          : `${other} of ${place}, another group, lies in ${directory}: put both into one group`,
      );
  }
}

function freeId(wanted: string, taken: { has(id: string): boolean }): string {
  let id = wanted;
  for (let number = 2; taken.has(id); number++) id = `${wanted}-${number}`;
  return id;
}

const MIN_WINDOW_MS = 1_000;
const ACTIONS = ['start', 'stop', 'monitor', 'promote', 'demote'] as const;

function checkTimes(resource: WrittenResource, path: Path, { atValue }: Report): void {
  for (const action of ACTIONS) checkRange([...path, 'timeouts', action], resource.timeouts?.[action], 1, atValue);
  checkRange([...path, 'interval'], resource.interval, MIN_INTERVAL_MS, atValue);
  checkRange([...path, 'failures', 'window'], resource.failures?.window, MIN_WINDOW_MS, atValue);
}

/** Reports keys that contradict each other or would have no effect. */
function checkPolicy(
  { onFail = DEFAULT_POLICY.onFail, failures, critical }: WrittenResource,
  path: Path,
  report: Report,
): void {
  const failuresPath = [...path, 'failures'];
  if (critical === false && onFail !== 'restart' && onFail !== 'ignore')
    report.atValue(
      [...path, 'onFail'],
      `\`critical: false\` lets the group keep running without the resource, \`onFail: ${onFail}\` does not; with \`critical: false\` it can be restart or ignore`,
      'restart',
    );
  if (failures === undefined) return;
  if (onFail !== 'restart')
    report.atKey(
      failuresPath,
      `\`failures\` limits the restarts; with \`onFail: ${onFail}\` nothing is restarted: leave it out`,
    );
  else if (critical === false)
    report.atKey(
      failuresPath,
      '`failures` says when the group moves; with `critical: false` it never does, and the resource is retried indefinitely: leave it out',
    );
}

function timesOf(resource: WrittenResource): DeclaredTimes {
  const times: DeclaredTimes = {};
  for (const action of ACTIONS) {
    const ms = resource.timeouts?.[action];
    if (ms !== undefined) times[`${action}Ms`] = ms;
  }
  if (resource.interval !== undefined) times.monitorIntervalMs = resource.interval;
  return times;
}

/** The failure policy with every default filled in. */
function policyOf({ onFail, failures, fall, rise, critical }: WrittenResource): FailurePolicy {
  return {
    onFail: onFail ?? DEFAULT_POLICY.onFail,
    failureCount: failures?.count ?? DEFAULT_POLICY.failureCount,
    failureWindowMs: failures?.window ?? DEFAULT_POLICY.failureWindowMs,
    fall: fall ?? DEFAULT_POLICY.fall,
    rise: rise ?? DEFAULT_POLICY.rise,
    critical: critical ?? DEFAULT_POLICY.critical,
  };
}

const SCRIPT_KEYS = ['onStart', 'onStop'] as const;

/** Declares `onStart` and `onStop`, if present, as one resource after the `others`. */
export function scriptsOf(
  { name, rules: scripts }: PartsOfGroup,
  others: readonly ResourceDeclaration[],
  report: Report,
): ResourceDeclaration[] {
  const [first] = SCRIPT_KEYS.filter((key) => scripts[key] !== undefined);
  if (first === undefined) return [];
  const path = ['groups', name];
  if (others.length >= MAX_RESOURCES_PER_GROUP)
    report.atKey([...path, first], `it counts as a resource, and a group has at most ${MAX_RESOURCES_PER_GROUP}`);
  const timeoutOf = (key: (typeof SCRIPT_KEYS)[number]) => {
    const written = scripts[key];
    const ms = typeof written === 'object' ? written.timeout : undefined;
    if (ms !== undefined && (ms === 0 || ms > MAX_OPERATION_MS))
      report.atValue(
        [...path, key, 'timeout'],
        `must be more than 0s and at most ${formatDuration(MAX_OPERATION_MS)}, not ${formatDuration(ms)}`,
      );
    return ms;
  };
  const times = definedFields({ startMs: timeoutOf('onStart'), stopMs: timeoutOf('onStop') });
  const id = freeId('scripts', new Set(others.map((other) => other.id)));
  return [declare({ ...readScripts(scripts), id, times })];
}
