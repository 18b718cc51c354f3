/**
 * Validates the rules that span several fields, and builds the `Config`. Works on the well-formed parts of a document,
 * so that one pass finds every error.
 */
import type { ProblemError } from '../api/api.ts';
import { formatDuration } from '../duration.ts';
import {
  customTiming,
  DEFAULT_PROFILE,
  isShort,
  LEASE_PROFILES,
  type LeaseTiming,
  timingProblem,
} from '../lease-timing.ts';
import { MAX_ABSTAIN_AFTER_MS, MAX_GROUPS } from '../limits.ts';
import { probedAddress, readNeed } from '../resources/conditions.ts';
import type { ResourceDeclaration } from '../resources/index.ts';
import { exclusivityOf, TWICE_RISK } from '../resources/index.ts';
import { nearest } from '../spelling.ts';
import { fencingProblem } from '../wire/fencing.ts';
import type { Config, GroupConfig } from './config.ts';
import { acceptedRisks, fenceOf } from './fence.ts';
import type { Incremental } from './incremental.ts';
import { problem } from './issues.ts';
import type { Parts, PartsOfGroup, Report, WrittenLease, WrittenOutage } from './parts.ts';
import { withPromotion } from './promotion.ts';
import { rulesOf } from './relations.ts';
import { type ClaimedKeys, checkResources, scriptsOf } from './resources.ts';
import { checkRules } from './rules.ts';
import type { Source } from './source.ts';

/** Kept small, because each resource is compared with all earlier ones. */
const GROUPS_PER_PART = 10;

export interface Checked {
  readonly errors: ProblemError[];
  /** Meaningful only when there are no errors. */
  readonly config: Config;
}

export function* check(parts: Parts, source: Source): Incremental<Checked> {
  const errors: ProblemError[] = [];
  const report: Report = {
    atValue: (path, ...message) => void errors.push(problem(path, source.valueAt(path), ...message)),
    atKey: (path, ...message) => void errors.push(problem(path, source.keyAt(path), ...message)),
  };
  checkNodes(parts, report);
  const timing = checkLease(parts.lease, report);
  const outage = checkOutage(parts.outage, report);
  if (parts.groups.length > MAX_GROUPS)
    report.atKey(['groups'], `${parts.groups.length} groups; at most ${MAX_GROUPS} fit into one cluster`);
  const nodes = [...new Set(defined(parts.nodes ?? []))];
  const taken: ClaimedKeys = new Map();
  const groups: Record<string, GroupConfig> = {};
  for (const [index, group] of parts.groups.entries()) {
    if (index % GROUPS_PER_PART === 0) yield;
    if (parts.nodes !== undefined) checkOn(group, nodes, report);
    const on = group.on === undefined ? nodes : defined(group.on);
    const written = checkResources(group, taken, report, parts.nodes === undefined ? undefined : on);
    const declared = [...written, scriptsOf(group, written.flat(), report)];
    const resources = declared.flat();
    const fence = fenceOf(group, declared, report);
    const needs = needsOf(group, parts.nodes === undefined ? undefined : on, resources, report);
    const everywhere = everywhereOf(group, written, report);
    groups[group.name] = {
      name: group.name,
      on,
      resources,
      ...rulesOf(group.rules),
      ...fence,
      ...needs,
      ...everywhere,
    };
  }
  for (const part of parts.groups) {
    const group = groups[part.name];
    if (group !== undefined) groups[part.name] = withPromotion(part, group, groups, report);
  }
  checkFences(timing, groups, report);
  yield;
  checkRules(parts, new Map(Object.entries(groups)), source, report);
  const labels = Object.fromEntries(Object.entries(parts.labels).map(([node, given]) => [node, defined(given)]));
  const auto = parts.lease === 'auto' && { autoLease: true as const };
  return { errors, config: { cluster: parts.cluster ?? '', nodes, labels, timing, ...auto, ...outage, groups } };
}

function needsOf(
  { name, needs }: PartsOfGroup,
  on: readonly string[] | undefined,
  resources: readonly ResourceDeclaration[],
  report: Report,
): Pick<GroupConfig, 'needs'> {
  const own = new Set(resources.flatMap((one) => (one.type === 'vip' ? [one.address.split('/')[0]] : [])));
  const read = needs.map((need, index) => {
    const path = ['groups', name, 'needs', index];
    const found =
      need &&
      readNeed(need, (part, ...message) => report.atValue(part === '' ? path : [...path, part].flat(), ...message), on);
    if (found?.kind === 'service' && resources.some((one) => one.type === 'service' && one.unit === found.unit))
      report.atValue(
        [...path, found.kind],
        'this group starts the unit, so no other node could ever meet this need; remove the need, or the resource if the unit runs on every node',
      );
    const probed = found && probedAddress(found);
    if (found !== undefined && probed !== undefined && own.has(probed))
      report.atValue(
        [...path, found.kind],
        `${probed} is an address of this group, so only its owner could ever meet this need; probe 127.0.0.1, or make it the \`check\` of a resource`,
      );
    return found;
  });
  return read.length === 0 ? {} : { needs: defined(read) };
}

function defined<T>(items: readonly (T | undefined)[]): T[] {
  return items.filter((item) => item !== undefined);
}

function checkNodes({ nodes = [], labels }: Parts, report: Report): void {
  checkUnique(nodes, ['nodes'], report);
  for (const [node, given] of Object.entries(labels)) checkUnique(given, ['nodes', node, 'labels'], report);
}

function checkUnique(items: readonly (string | undefined)[], path: readonly string[], report: Report): void {
  items.forEach((item, index) => {
    if (item !== undefined && items.indexOf(item) !== index)
      report.atValue([...path, index], `\`${item}\` appears twice in ${path.at(-1)}`);
  });
}

function checkOutage({ abstainAfter }: WrittenOutage = {}, report: Report): Pick<Config, 'abstainAfterMs'> {
  if (abstainAfter === undefined) return {};
  if (abstainAfter === 'never') return { abstainAfterMs: null };
  if (abstainAfter > MAX_ABSTAIN_AFTER_MS)
    report.atValue(['outage', 'abstainAfter'], `at most ${formatDuration(MAX_ABSTAIN_AFTER_MS)}, or never`, 'never');
  return { abstainAfterMs: abstainAfter };
}

function checkLease(lease: WrittenLease, report: Report): LeaseTiming {
  if (lease === undefined || lease === 'auto') return LEASE_PROFILES[DEFAULT_PROFILE];
  if (typeof lease === 'string') return LEASE_PROFILES[lease];
  const timing = customTiming(lease.ttl, lease.renew);
  const problem = timingProblem(timing);
  const profile = lease.ttl < 1_000 ? 'lan' : lease.ttl < 3_000 ? 'fast' : lease.ttl < 10_000 ? 'default' : 'wan';
  if (problem !== undefined) report.atValue(['lease'], problem, profile);
  return timing;
}

/** A watchdog needs a whole second of a lease. Longer leases are checked on the nodes. */
function checkFences(timing: LeaseTiming, groups: Readonly<Record<string, GroupConfig>>, report: Report): void {
  const problem = isShort(timing) ? fencingProblem(timing, { kind: 'watchdog' }) : undefined;
  const demanding = Object.values(groups).find(({ fence, powerFenced }) => fence === 'watchdog' && !powerFenced);
  if (problem === undefined || demanding === undefined) return;
  report.atValue(['lease'], `${demanding.name} demands a watchdog on its nodes: ${problem}`, 'default');
}

function checkOn(group: PartsOfGroup, nodes: readonly string[], report: Report): void {
  group.on?.forEach((node, index) => {
    const path = ['groups', group.name, 'on', index];
    if (node === undefined) return;
    if (!nodes.includes(node))
      report.atValue(path, `there is no node \`${node}\`; nodes: ${nodes.join(', ')}`, nearest(node, nodes));
    else if (group.on?.indexOf(node) !== index) report.atValue(path, `\`${node}\` appears twice in \`on\``);
  });
}

/** Placement and fencing rules, which apply only to a group with one owner. */
const SINGLE_OWNER_RULES = [
  'with',
  'apart',
  'near',
  'prefer',
  'failback',
  'failover',
  'requires',
  'fence',
  'onStopFailure',
] as const;

/**
 * Reports exclusive resources and placement rules in a group with `everywhere: true`.
 * @param declared the declarations of each item of `resources`.
 */
function everywhereOf(
  { name, rules, needs, resources }: PartsOfGroup,
  declared: readonly (readonly ResourceDeclaration[])[],
  report: Report,
): Pick<GroupConfig, 'everywhere'> {
  if (rules.everywhere !== true) return {};
  declared.forEach(([resource], index) => {
    const what = resource && exclusivityOf(resource);
    if (resource === undefined || what === undefined) return;
    const path = ['groups', name, 'resources', index, resource.type];
    report.atKey(
      path,
      `${what} belongs to one node at a time, and this group runs everywhere: put it into a group of its own with \`with: ${name}\``,
    );
  });
  const used: string[] = SINGLE_OWNER_RULES.filter((key) => rules[key] !== undefined);
  if (needs.length > 0) used.push('needs');
  resources.forEach((resource, index) => {
    for (const { kind, risk } of acceptedRisks(resource))
      if (risk === TWICE_RISK)
        report.atKey(
          ['groups', name, 'resources', index, kind, 'acceptRisk'],
          'the group runs on several nodes on purpose (`everywhere`), so there is no risk to accept: leave it out',
        );
  });
  for (const key of used)
    report.atKey(
      ['groups', name, key],
      `the group runs on each node of \`on\` (\`everywhere\`), so \`${key}\` has no effect here; leave it out`,
    );
  return { everywhere: true };
}
