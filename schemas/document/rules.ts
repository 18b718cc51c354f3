/**
 * Validates the rules between groups (`after`, `with`, `apart`, `near`) and for placement (`prefer`, `failback`,
 * `failover`). Unsatisfiable rules are rejected here, so that placement can trust the configuration.
 */
import { MAX_PREFERENCES, MAX_RELATED_GROUPS } from '../limits.ts';
import { firstNames, namesText } from '../phrases.ts';
import { checkRange } from '../resources/conditions.ts';
import { nearest } from '../spelling.ts';
import { type GroupConfig, labelSchema, type Nearness, type Order } from './config.ts';
import type { Parts, PartsOfGroup, Report, WrittenRules } from './parts.ts';
import { holdsFor, waitedFor, writtenEntries } from './relations.ts';
import { type Path, property, type Source } from './source.ts';

const RELATIONS = ['after', 'with', 'apart', 'near'] as const;
type Relation = (typeof RELATIONS)[number];
const MIN_FAILBACK_MS = 1_000;
/** The most group names listed after a typo. */
const NAMES_SHOWN = 12;

interface Context {
  readonly groups: ReadonlyMap<string, GroupConfig>;
  readonly written: ReadonlyMap<string, WrittenRules>;
  readonly source: Source;
  readonly report: Report;
}

/** @param groups the well-formed parts of each group, with defaults filled in. */
export function checkRules(parts: Parts, groups: Context['groups'], source: Source, report: Report): void {
  const written = new Map(parts.groups.map(({ name, rules }) => [name, rules]));
  const context: Context = { groups, written, source, report };
  for (const part of parts.groups) {
    for (const relation of RELATIONS) checkNames(part, relation, context);
    checkPlacement(part, parts, context);
  }
  // drop invalid names, or each of the following graph walks would report them again
  const valid = new Map([...groups].map(([name, group]) => [name, withKnownNames(group, groups)]));
  const validContext: Context = { ...context, groups: valid };
  if (checkCycles(validContext)) return;
  checkTogether(validContext);
  checkApart(validContext);
  checkTogetherWithApart(validContext);
  checkPreemptionCycles(validContext);
  checkNear(validContext);
}

function withKnownNames(group: GroupConfig, groups: Context['groups']): GroupConfig {
  const isKnown = (name: string) => name !== group.name && groups.has(name);
  const known = (names: readonly string[] = []) => [...new Set(names.filter(isKnown))];
  return {
    ...group,
    after: known(group.after),
    looselyAfter: group.looselyAfter?.filter((order) => isKnown(order.group)) ?? [],
    with: known(group.with),
    apart: known(group.apart),
    givesWayTo: known(group.givesWayTo),
    near: group.near?.filter((entry) => isKnown(entry.group)) ?? [],
  };
}

/** The path of an entry of a rule. A single entry may be written without a list. */
function entryPath({ name }: { name: string }, key: string, index: number, source: Source): Path {
  const path = ['groups', name, key];
  return Array.isArray(path.reduce<unknown>(property, source.value)) ? [...path, index] : path;
}

function namePath(name: string, relation: Relation, other: string, { written, source }: Context): Path {
  const index = writtenEntries(written.get(name) ?? {}, relation).findIndex(({ group }) => group === other);
  return entryPath({ name }, relation, Math.max(index, 0), source);
}

/** A group may appear twice in `after`: once for starts and once for stops. */
function overlap(one: Order, other: Order): boolean {
  return one.group === other.group && (one.only === undefined || holdsFor(other, one.only));
}

function checkNames(part: PartsOfGroup, relation: Relation, { groups, source, report }: Context): void {
  const names = writtenEntries(part.rules, relation);
  const path = ['groups', part.name, relation];
  if (names.length > MAX_RELATED_GROUPS)
    report.atValue(path, `${names.length} groups; \`${relation}\` takes at most ${MAX_RELATED_GROUPS}`);
  names.forEach((entry, index) => {
    const other = entry.group;
    const place = entryPath(part, relation, index, source);
    // at the name itself, which a suggestion replaces
    const at = source.writtenAt(place) === undefined ? [...place, entry.not === true ? 'not' : 'group'] : place;
    const others = [...groups.keys()].filter((name) => name !== part.name);
    if (other === part.name)
      report.atValue(at, `\`${other}\` is this group itself; \`${relation}\` names other groups`);
    else if (!groups.has(other))
      report.atValue(at, `there is no group \`${other}\`; ${known(others)}`, nearest(other, others));
    else if (relation === 'apart' && groups.get(other)?.everywhere === true)
      report.atValue(
        at,
        `\`${other}\` runs on each of its nodes (\`everywhere\`); keep this group off them by its \`on\``,
      );
    else if (names.findIndex((each) => overlap(each, entry)) !== index)
      report.atValue(at, `\`${other}\` appears twice in \`${relation}\``);
  });
}

function known(others: readonly string[]): string {
  return others.length === 0 ? 'there is no other group' : `other groups: ${firstNames(others, NAMES_SHOWN)}`;
}

/** `prefer`, `failback` and `failover` of one group. */
function checkPlacement(part: PartsOfGroup, { nodes, labels }: Parts, context: Context): void {
  const { report } = context;
  const { rules } = part;
  const path = (key: string) => ['groups', part.name, key];
  const failback = path('failback');
  checkRange(failback, rules.failback, MIN_FAILBACK_MS, report.atValue);
  if (rules.failback !== undefined && rules.failover === 'manual')
    report.atKey(failback, '`failback` moves the group automatically, `failover: manual` forbids that; keep only one');
  // a leader that runs everywhere still leaves a choice of nodes
  const leader = rules.with?.find((name) => context.groups.get(name)?.everywhere !== true);
  for (const key of ['failback', 'prefer', 'near'] as const)
    if (leader !== undefined && rules[key] !== undefined)
      report.atKey(
        path(key),
        `it runs where \`${leader}\` runs (\`with\`), so \`${key}\` has no effect here; write it at \`${leader}\``,
      );
  if (nodes !== undefined) checkPrefer(part, labels, context);
}

function checkPrefer(part: PartsOfGroup, labels: Parts['labels'], { groups, source, report }: Context): void {
  const entries = part.rules.prefer ?? [];
  const on = groups.get(part.name)?.on ?? [];
  const carried = [...new Set(on.flatMap((node) => labels[node] ?? []))].filter((label) => label !== undefined);
  const path = ['groups', part.name, 'prefer'];
  if (entries.length > MAX_PREFERENCES)
    report.atValue(
      path,
      `${entries.length} entries; \`prefer\` takes at most ${MAX_PREFERENCES}: the order of \`on\` ranks the others`,
    );
  entries.forEach((entry, index) => {
    const at = entryPath(part, 'prefer', index, source);
    const reject = (detail: string, suggestion?: string) => report.atValue(at, detail, suggestion);
    if (entries.indexOf(entry) !== index) reject(`\`${entry}\` appears twice in \`prefer\``);
    else if (!entry.includes('=') && !on.includes(entry))
      reject(
        `\`${entry}\` is neither a node of this group’s \`on\` list (${on.join(', ')}) nor a label (key=value)`,
        nearest(entry, [...on, ...carried]),
      );
    else if (entry.includes('=') && !labelSchema.safeParse(entry).success)
      reject(`“${entry}” is not a label: key=value, the key in lower-case letters`, nearest(entry, carried));
    else if (entry.includes('=') && !carried.includes(entry))
      reject(
        `no node of this group’s \`on\` list carries the label \`${entry}\`; ${carried.length === 0 ? 'they carry none' : `they carry ${carried.join(', ')}`}`,
        nearest(entry, carried),
      );
  });
}

/** Reports cycles in the start or stop order. @returns true if there is one. */
function checkCycles(context: Context): boolean {
  const { groups, report } = context;
  const byName = Object.fromEntries(groups);
  return (['start', 'stop'] as const).some((direction) => {
    const cycles = findCycles(groups.keys(), (name) => [
      ...waitedFor(byName, name, direction).map(({ group }) => ({ relation: 'after' as const, to: group })),
      ...(groups.get(name)?.with ?? []).map((to) => ({ relation: 'with' as const, to })),
    ]);
    for (const cycle of cycles) {
      const [{ from, relation, to }] = cycle;
      const chain = [from, ...cycle.map((step) => `${step.relation} ${step.to}`)].join(' ');
      const when = direction === 'stop' ? ' when they stop' : '';
      report.atValue(namePath(from, relation, to, context), `these wait for each other for ever${when}: ${chain}`);
    }
    return cycles.length > 0;
  });
}

/** Reports cycles of `givesWay`, in which each group would preempt the next. */
function checkPreemptionCycles(context: Context): void {
  const { groups, report } = context;
  const steps = (name: string) => [
    ...(groups.get(name)?.givesWayTo ?? []).map((to) => ({ to, yields: true })),
    ...(groups.get(name)?.with ?? []).map((to) => ({ to, yields: false })),
  ];
  for (const cycle of findCycles(groups.keys(), steps)) {
    const [first, ...more] = cycle.filter(({ yields }) => yields);
    // with a single `givesWay` the groups can never be apart, which `checkApart` reports
    if (first === undefined || more.length === 0) continue;
    const chain = cycle.map(({ from, yields, to }) => `${from} ${yields ? 'gives way to' : 'runs with'} ${to}`);
    report.atValue(
      namePath(first.from, 'apart', first.to, context),
      `these give way to each other (${chain.join(', ')}); remove \`givesWay\` from the group that should keep its node`,
    );
  }
}

function checkNear(context: Context): void {
  for (const group of context.groups.values())
    for (const entry of group.near ?? []) {
      const problem = neverNear(group, entry, context.groups);
      if (problem !== undefined) context.report.atValue(namePath(group.name, 'near', entry.group, context), problem);
    }
}

/** @returns why this entry of `near` can have no effect. */
function neverNear(group: GroupConfig, { group: other, not }: Nearness, groups: Context['groups']): string | undefined {
  const { name } = group;
  // already reported for the whole key
  if (group.everywhere === true || leadersOf(name, groups).size > 1) return undefined;
  const noEffect = (why: string) => `${why}, so \`near\` has no effect here; leave it out`;
  const chain = leadersOf(other, groups).get(name);
  if (chain !== undefined) return noEffect(`\`${other}\` follows this group (${chain})`);
  if (group.with.includes(other)) return noEffect(`it runs only where \`${other}\` runs (\`with\`)`);
  if (group.apart.includes(other) || groups.get(other)?.apart.includes(name) === true)
    return noEffect(`\`${name}\` and \`${other}\` never share a node (\`apart\`)`);
  const [mine, theirs] = [sharedNodes(name, groups), sharedNodes(other, groups)];
  if (mine.length === 1) return noEffect(`it can run on ${mine[0]} only`);
  if (mine.length > 0 && theirs.length > 0 && !mine.some((node) => theirs.includes(node)))
    return noEffect(`\`${name}\` and \`${other}\` have no node in common`);
  // without `failback` the other group moves here only when it needs a node, as a primary fails over to its replica
  const { near = [], failbackMs = null } = groups.get(other) ?? {};
  return not === true && failbackMs !== null && near.some((entry) => entry.group === name && entry.not !== true)
    ? `it avoids \`${other}\`, which seeks it (\`near\` and \`failback\` of ${other}); leave one of these out`
    : undefined;
}

/** The group and all groups that determine its node, each with the chain that leads to it: `web with app with db`. */
function leadersOf(name: string, groups: Context['groups']): Map<string, string> {
  const found = new Map([[name, name]]);
  for (const [group, chain] of found)
    for (const leader of groups.get(group)?.with ?? [])
      if (!found.has(leader) && groups.get(leader)?.everywhere !== true) found.set(leader, `${chain} with ${leader}`);
  return found;
}

/** The `everywhere` groups that these groups run with. They restrict the nodes without selecting one. */
function companionsOf(names: readonly string[], groups: Context['groups']): string[] {
  const leaders = new Set(names.flatMap((name) => groups.get(name)?.with ?? []));
  return [...leaders].filter((leader) => groups.get(leader)?.everywhere === true);
}

/** The nodes allowed for the group and for all groups that it runs with. */
function sharedNodes(name: string, groups: Context['groups']): string[] {
  const together = [...leadersOf(name, groups).keys()];
  const lists = [...together, ...companionsOf(together, groups)].map((group) => groups.get(group)?.on ?? []);
  return (lists[0] ?? []).filter((node) => lists.every((on) => on.includes(node)));
}

function checkTogether({ groups, report }: Context): void {
  for (const group of groups.values()) {
    if (group.with.length === 0 || group.on.length === 0 || sharedNodes(group.name, groups).length > 0) continue;
    // if a leader has no node either, report only the leader
    if (group.with.some((leader) => sharedNodes(leader, groups).length === 0)) continue;
    const together = [...leadersOf(group.name, groups).keys()];
    const leaders = [...together.slice(1), ...companionsOf(together, groups)];
    const lists = [group.name, ...leaders].map((name) => `${name} on ${groups.get(name)?.on.join(', ') ?? 'none'}`);
    report.atKey(
      ['groups', group.name, 'with'],
      `it has to run on the node of ${namesText(leaders)}, but their \`on\` lists share no node: ${lists.join('; ')}`,
    );
  }
}

/** Reports a group that runs with two groups that are kept apart. */
function checkTogetherWithApart({ groups, report }: Context): void {
  const conflictOf = (name: string) => {
    const together = [...leadersOf(name, groups).keys()].slice(1);
    for (const one of together)
      for (const other of groups.get(one)?.apart ?? [])
        if (together.includes(other) && neverApart(one, other, groups) === undefined) return [one, other];
    return undefined;
  };
  for (const group of groups.values()) {
    const pair = conflictOf(group.name);
    // if a leader has such a conflict too, report only the leader
    if (pair === undefined || group.with.some((leader) => conflictOf(leader) !== undefined)) continue;
    report.atKey(
      ['groups', group.name, 'with'],
      `it has to run on the node of ${namesText(pair)}, which are kept apart (\`apart\` of ${pair[0]})`,
    );
  }
}

function checkApart(context: Context): void {
  const { groups, report } = context;
  const reported = new Set<string>();
  for (const group of groups.values())
    for (const other of group.apart) {
      const pair = [group.name, other].sort().join(' ');
      if (reported.has(pair)) continue;
      reported.add(pair);
      const problem = neverApart(group.name, other, groups);
      if (problem !== undefined) report.atValue(namePath(group.name, 'apart', other, context), problem);
    }
}

/** @returns why these two can never both run while they are kept apart. */
function neverApart(group: string, other: string, groups: Context['groups']): string | undefined {
  const mine = leadersOf(group, groups);
  const theirs = leadersOf(other, groups);
  const common = [...mine.keys()].find((leader) => theirs.has(leader));
  if (common !== undefined) {
    const chains = [group, other].filter((name) => name !== common).map((name) => leadersOf(name, groups).get(common));
    return `\`${group}\` and \`${other}\` can never be apart, they run on one node: ${chains.join('; ')}`;
  }
  const [only, ...more] = sharedNodes(group, groups);
  const [otherOnly, ...otherMore] = sharedNodes(other, groups);
  if (only === undefined || only !== otherOnly || more.length > 0 || otherMore.length > 0) return undefined;
  return `\`${group}\` and \`${other}\` can run on ${only} only: one of them would wait for ever; give one of them another node in \`on\``;
}

type Cycle<Step> = readonly [Step & { from: string }, ...(Step & { from: string })[]];

/** @returns each cycle that a depth-first search finds, beginning with the step that closes it. */
function findCycles<Step extends { readonly to: string }>(
  names: Iterable<string>,
  stepsFrom: (name: string) => readonly Step[],
): Cycle<Step>[] {
  const state = new Map<string, 'open' | 'done'>();
  const cycles: Cycle<Step>[] = [];
  const visit = (name: string, trail: readonly (Step & { from: string })[]): void => {
    state.set(name, 'open');
    for (const step of stepsFrom(name)) {
      const taken = { ...step, from: name };
      if (state.get(step.to) === undefined) visit(step.to, [...trail, taken]);
      else if (state.get(step.to) === 'open')
        cycles.push([taken, ...trail.slice(trail.findIndex(({ from }) => from === step.to))]);
    }
    state.set(name, 'done');
  };
  for (const name of names) if (state.get(name) === undefined) visit(name, []);
  return cycles;
}
