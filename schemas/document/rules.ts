/**
 * The rules between groups (`after`, `with`, `apart`, `near`) and for their place (`prefer`, `failback`, `failover`): whatever can never
 * work is refused here, so that what is in force can be trusted to make sense.
 */
import { MAX_PREFERENCES, MAX_RELATED_GROUPS } from '../limits.ts';
import { namesText } from '../phrases.ts';
import { checkRange } from '../resources/conditions.ts';
import { nearest } from '../spelling.ts';
import { type GroupConfig, labelSchema, type Nearness, type Order } from './config.ts';
import type { Parts, PartsOfGroup, Report, WrittenRules } from './parts.ts';
import { holdsFor, waitedFor, writtenEntries } from './relations.ts';
import { type Path, property, type Source } from './source.ts';

const RELATIONS = ['after', 'with', 'apart', 'near'] as const;
type Relation = (typeof RELATIONS)[number];
const MIN_FAILBACK_MS = 1_000;
/** More names than this help nobody who mistyped one. */
const NAMES_SHOWN = 12;

interface Context {
  readonly groups: ReadonlyMap<string, GroupConfig>;
  readonly written: ReadonlyMap<string, WrittenRules>;
  readonly source: Source;
  readonly report: Report;
}

/** @param groups as far as they are well formed, with the defaults filled in. */
export function checkRules(parts: Parts, groups: Context['groups'], source: Source, report: Report): void {
  const written = new Map(parts.groups.map(({ name, rules }) => [name, rules]));
  const context: Context = { groups, written, source, report };
  for (const part of parts.groups) {
    for (const relation of RELATIONS) checkNames(part, relation, context);
    checkPlace(part, parts, context);
  }
  // what follows walks from group to group, and would say again of every walk what is wrong with a name
  const sound = new Map([...groups].map(([name, group]) => [name, withKnownNames(group, groups)]));
  const among: Context = { ...context, groups: sound };
  if (checkCycles(among)) return;
  checkTogether(among);
  checkApart(among);
  checkTogetherWithApart(among);
  checkGivingWay(among);
  checkNear(among);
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

/** Where an entry of a rule of the group stands; one entry may stand without a list. */
function placeOf({ name }: { name: string }, word: string, index: number, source: Source): Path {
  const path = ['groups', name, word];
  return Array.isArray(path.reduce<unknown>(property, source.value)) ? [...path, index] : path;
}

function placeOfName(name: string, relation: Relation, other: string, { written, source }: Context): Path {
  const index = writtenEntries(written.get(name) ?? {}, relation).findIndex(({ group }) => group === other);
  return placeOf({ name }, relation, Math.max(index, 0), source);
}

/** A group may stand twice in `after`: once for starts and once for stops. */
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
    const place = placeOf(part, relation, index, source);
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
      report.atValue(at, `\`${other}\` stands twice in \`${relation}\``);
  });
}

function known(others: readonly string[]): string {
  if (others.length === 0) return 'there is no other group';
  const more = others.length > NAMES_SHOWN ? ` and ${others.length - NAMES_SHOWN} more` : '';
  return `other groups: ${others.slice(0, NAMES_SHOWN).join(', ')}${more}`;
}

/** `prefer`, `failback` and `failover` of one group. */
function checkPlace(part: PartsOfGroup, { nodes, labels }: Pick<Parts, 'labels' | 'nodes'>, context: Context): void {
  const { report } = context;
  const { rules } = part;
  const path = (word: string) => ['groups', part.name, word];
  const failback = path('failback');
  checkRange(failback, rules.failback, MIN_FAILBACK_MS, report.atValue);
  if (rules.failback !== undefined && rules.failover === 'manual')
    report.atKey(failback, '`failback` moves the group by itself, `failover: manual` forbids that; keep one of them');
  // one that runs everywhere leaves a choice
  const leader = rules.with?.find((name) => context.groups.get(name)?.everywhere !== true);
  for (const word of ['failback', 'prefer', 'near'] as const)
    if (leader !== undefined && rules[word] !== undefined)
      report.atKey(
        path(word),
        `it runs where \`${leader}\` runs (\`with\`), so \`${word}\` decides nothing here; write it at \`${leader}\``,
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
    const at = placeOf(part, 'prefer', index, source);
    const say = (detail: string, suggestion?: string) => report.atValue(at, detail, suggestion);
    if (entries.indexOf(entry) !== index) say(`\`${entry}\` stands twice in \`prefer\``);
    else if (!entry.includes('=') && !on.includes(entry))
      say(
        `\`${entry}\` is neither a node of this group’s \`on\` list (${on.join(', ')}) nor a label (key=value)`,
        nearest(entry, [...on, ...carried]),
      );
    else if (entry.includes('=') && !labelSchema.safeParse(entry).success)
      say(`“${entry}” is not a label: key=value, the key in lower-case letters`, nearest(entry, carried));
    else if (entry.includes('=') && !carried.includes(entry))
      say(
        `no node of this group’s \`on\` list carries the label \`${entry}\`; ${carried.length === 0 ? 'they carry none' : `they carry ${carried.join(', ')}`}`,
        nearest(entry, carried),
      );
  });
}

/** A group must not, over others, wait for itself, neither to start nor to stop. @returns whether any does. */
function checkCycles(context: Context): boolean {
  const { groups, report } = context;
  const byName = Object.fromEntries(groups);
  return (['start', 'stop'] as const).some((direction) => {
    const circles = findCircles(groups.keys(), (name) => [
      ...waitedFor(byName, name, direction).map(({ group }) => ({ relation: 'after' as const, to: group })),
      ...(groups.get(name)?.with ?? []).map((to) => ({ relation: 'with' as const, to })),
    ]);
    for (const circle of circles) {
      const [{ from, relation, to }] = circle;
      const chain = [from, ...circle.map((step) => `${step.relation} ${step.to}`)].join(' ');
      const when = direction === 'stop' ? ' when they stop' : '';
      report.atValue(placeOfName(from, relation, to, context), `these wait for each other for ever${when}: ${chain}`);
    }
    return circles.length > 0;
  });
}

/** Of groups that give way to each other in a circle, each would drive out the next. */
function checkGivingWay(context: Context): void {
  const { groups, report } = context;
  const steps = (name: string) => [
    ...(groups.get(name)?.givesWayTo ?? []).map((to) => ({ to, yields: true })),
    ...(groups.get(name)?.with ?? []).map((to) => ({ to, yields: false })),
  ];
  for (const circle of findCircles(groups.keys(), steps)) {
    const [first, ...more] = circle.filter(({ yields }) => yields);
    // with one step alone the two can never be apart, which is told already
    if (first === undefined || more.length === 0) continue;
    const chain = circle.map(({ from, yields, to }) => `${from} ${yields ? 'gives way to' : 'runs with'} ${to}`);
    report.atValue(
      placeOfName(first.from, 'apart', first.to, context),
      `these give way to each other (${chain.join(', ')}); leave \`givesWay\` out at the one that is to keep its node`,
    );
  }
}

function checkNear(context: Context): void {
  for (const group of context.groups.values())
    for (const entry of group.near ?? []) {
      const problem = neverNear(group, entry, context.groups);
      if (problem !== undefined) context.report.atValue(placeOfName(group.name, 'near', entry.group, context), problem);
    }
}

/** @returns why this entry of `near` can never decide anything. */
function neverNear(group: GroupConfig, { group: other, not }: Nearness, groups: Context['groups']): string | undefined {
  const { name } = group;
  // told of the whole key already
  if (group.everywhere === true || leadersOf(name, groups).size > 1) return undefined;
  const nothing = (why: string) => `${why}, so \`near\` decides nothing here; leave it out`;
  const chain = leadersOf(other, groups).get(name);
  if (chain !== undefined) return nothing(`\`${other}\` follows this group (${chain})`);
  if (group.with.includes(other)) return nothing(`it runs only where \`${other}\` runs (\`with\`)`);
  if (group.apart.includes(other) || groups.get(other)?.apart.includes(name) === true)
    return nothing(`\`${name}\` and \`${other}\` never share a node (\`apart\`)`);
  const [mine, theirs] = [sharedNodes(name, groups), sharedNodes(other, groups)];
  if (mine.length === 1) return nothing(`it can run on ${mine[0]} only`);
  if (mine.length > 0 && theirs.length > 0 && !mine.some((node) => theirs.includes(node)))
    return nothing(`\`${name}\` and \`${other}\` have no node in common`);
  // without `failback` the other one comes only when it needs a node, as a primary goes to its replica
  const { near = [], failbackMs = null } = groups.get(other) ?? {};
  return not === true && failbackMs !== null && near.some((entry) => entry.group === name && entry.not !== true)
    ? `it avoids \`${other}\`, which seeks it (\`near\` and \`failback\` of ${other}); leave one of these out`
    : undefined;
}

/** The group and whatever decides over its node, each with the words that lead there: `web with app with db`. */
function leadersOf(name: string, groups: Context['groups']): Map<string, string> {
  const found = new Map([[name, name]]);
  for (const [group, chain] of found)
    for (const leader of groups.get(group)?.with ?? [])
      if (!found.has(leader) && groups.get(leader)?.everywhere !== true) found.set(leader, `${chain} with ${leader}`);
  return found;
}

/** Groups that run everywhere and that one of these runs with: they have no node, but are on some alone. */
function companionsOf(names: readonly string[], groups: Context['groups']): string[] {
  const leaders = new Set(names.flatMap((name) => groups.get(name)?.with ?? []));
  return [...leaders].filter((leader) => groups.get(leader)?.everywhere === true);
}

/** Nodes on which the group and everything it runs with may be. */
function sharedNodes(name: string, groups: Context['groups']): string[] {
  const together = [...leadersOf(name, groups).keys()];
  const lists = [...together, ...companionsOf(together, groups)].map((group) => groups.get(group)?.on ?? []);
  return (lists[0] ?? []).filter((node) => lists.every((on) => on.includes(node)));
}

function checkTogether({ groups, report }: Context): void {
  for (const group of groups.values()) {
    if (group.with.length === 0 || group.on.length === 0 || sharedNodes(group.name, groups).length > 0) continue;
    // one above it that has no place either is the mistake to mend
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

/** What runs with two that are kept apart runs nowhere. */
function checkTogetherWithApart({ groups, report }: Context): void {
  const torn = (name: string) => {
    const together = [...leadersOf(name, groups).keys()].slice(1);
    for (const one of together)
      for (const other of groups.get(one)?.apart ?? [])
        if (together.includes(other) && neverApart(one, other, groups) === undefined) return [one, other];
    return undefined;
  };
  for (const group of groups.values()) {
    const pair = torn(group.name);
    // one above it that is torn as well is the mistake to mend
    if (pair === undefined || group.with.some((leader) => torn(leader) !== undefined)) continue;
    report.atKey(
      ['groups', group.name, 'with'],
      `it has to run on the node of ${namesText(pair)}, which are kept apart (\`apart\` of ${pair[0]})`,
    );
  }
}

function checkApart(context: Context): void {
  const { groups, report } = context;
  const told = new Set<string>();
  for (const group of groups.values())
    for (const other of group.apart) {
      const pair = [group.name, other].sort().join(' ');
      if (told.has(pair)) continue;
      told.add(pair);
      const problem = neverApart(group.name, other, groups);
      if (problem !== undefined) report.atValue(placeOfName(group.name, 'apart', other, context), problem);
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

type Circle<Step> = readonly [Step & { from: string }, ...(Step & { from: string })[]];

/** @returns each circle that a depth-first walk meets, beginning with the step that closes it. */
function findCircles<Step extends { readonly to: string }>(
  names: Iterable<string>,
  stepsFrom: (name: string) => readonly Step[],
): Circle<Step>[] {
  const state = new Map<string, 'open' | 'done'>();
  const circles: Circle<Step>[] = [];
  const visit = (name: string, way: readonly (Step & { from: string })[]): void => {
    state.set(name, 'open');
    for (const step of stepsFrom(name)) {
      const taken = { ...step, from: name };
      if (state.get(step.to) === undefined) visit(step.to, [...way, taken]);
      else if (state.get(step.to) === 'open')
        circles.push([taken, ...way.slice(way.findIndex(({ from }) => from === step.to))]);
    }
    state.set(name, 'done');
  };
  for (const name of names) if (state.get(name) === undefined) visit(name, []);
  return circles;
}
