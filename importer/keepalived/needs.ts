/** The `track_…` lists of a group as its `needs`. */

import { formatDuration } from '../../schemas/duration.ts';
import { MAX_NEEDS, NEED_PACE } from '../../schemas/limits.ts';
import { memoized } from '../collections.ts';
import { type Judgement, overUnless, type WrittenNeed } from '../draft.ts';
import { ImportError } from '../source.ts';
import type { Address } from './addresses.ts';
import { byNode, type Context, isInterfaceName, nameOf, oneOrEach, type Part, statementsOf } from './bundles.ts';
import { type Check, checkOf, DEFINED_BY, type Pace, verdictInDefinition } from './checks.ts';
import { MAX_TRACKED } from './limits.ts';
import type { Machine } from './machines.ts';
import { OWNER, preempts, priorityIn } from './placement.ts';
import { after, entriesOf, lastOf, type Statement, settingOf } from './syntax.ts';
import { unknownWord } from './words.ts';

export type ScriptCheck = Pace & { readonly script: string };

/** The blocks that a `track_…` list can name. */
export class Definitions {
  readonly #byName = memoized(({ top }: Machine) => Map.groupBy(top, nameOf));
  /** The definitions that already have a verdict. */
  readonly told = new Set<Statement>();

  find(machine: Machine, list: string, name: string): Statement | undefined {
    const named = this.#byName(machine).get(name);
    return named?.findLast(({ word }) => DEFINED_BY[list]?.includes(word));
  }
}

interface Tracked {
  readonly entry: Statement;
  readonly definition: Statement;
  readonly weight: number;
  readonly check: Check;
}

const TOO_MANY = `a group has at most ${MAX_NEEDS} needs; put several checks into one script`;

/** What is there only on the node that has the group. No other node could meet a need that looks at it. */
export interface Own {
  readonly addresses: readonly Address[];
  /** Stopped on a backup. */
  readonly units: readonly string[];
  /** The one of them that is a resource. */
  readonly service: string | undefined;
}

/** @returns the needs, and the checks of the group's own resources by address or unit. */
export function readNeeds(context: Context, own: Own, definitions: Definitions) {
  const { addresses } = own;
  const needs = new Map<string, WrittenNeed>();
  const checks = new Map<string, ScriptCheck>();
  const add = (make: () => WrittenNeed) => {
    const need = needs.size < MAX_NEEDS ? make() : undefined;
    if (need !== undefined) needs.set(JSON.stringify(need), need);
    return need;
  };
  for (const ofPart of matchTracked(context, definitions)) {
    const subject = [...ofPart.values()].map((tracked) => subjectOf(tracked, own)).find(Boolean);
    if (subject !== undefined) {
      const [verdict, what] = checkOwn(subject, ofPart, own, checks, context);
      for (const { entry, definition } of ofPart.values()) {
        definitions.told.add(definition);
        for (const statement of [entry, definition]) context.say(statement, verdict, what);
      }
      continue;
    }
    const need = add(() => needOf(ofPart, context));
    for (const [part, tracked] of ofPart) {
      const { entry, definition, weight } = tracked;
      if (need === undefined) context.say(entry, 'not possible', TOO_MANY);
      else {
        tellOfNeed(need, tracked, ofPart, addresses, context);
        tellOfDefinition(tracked, definitions, context);
        const weighted = entry.values.includes('weight') ? entry : (lastOf(definition.block, 'weight') ?? entry);
        if (weight !== 0 && !definition.word.endsWith('track_file')) tellOfWeight(weighted, weight, part, context);
      }
    }
  }
  linkNeeds(context, addresses, add);
  if (needs.size > 0)
    context.sheet.step(
      'A group starts only on a node that meets all its `needs`. See that each node does now, also a backup; what a notify script stops there has to be a resource instead',
    );
  return { needs: [...needs.values()], checks };
}

/** @returns the group's own address or unit that the check looks at. */
function subjectOf({ definition, weight, check }: Tracked, { addresses, units }: Own): string | undefined {
  const words = new Set(`${nameOf(definition)} ${check.command}`.toLowerCase().split(/[^a-z\d]+/));
  const unit = units.find((one) => one === check.target?.service || words.has(one.toLowerCase()));
  // without a weight keepalived could not have started either, so such a script must do without the address
  return unit ?? (weight === 0 ? undefined : addressIn(check.command, addresses)?.ip);
}

function addressIn(command: string, addresses: readonly Address[]): Address | undefined {
  const named = new Set(command.match(/[\da-f.:]{7,}/g)?.flatMap((text) => [text, text.split(':')[0]]));
  return addresses.find(({ ip }) => named.has(ip));
}

function checkOwn(
  subject: string,
  ofPart: ReadonlyMap<Part, Tracked>,
  { units, service }: Own,
  checks: Map<string, ScriptCheck>,
  context: Context,
): Judgement {
  const why = `it looks at ${subject}, which a backup does not have, so it is no need`;
  const then = 'when it fails, the resource is restarted, then the group moves';
  const [first] = ofPart.values();
  if (units.includes(subject) && subject !== service)
    return ['not possible', `${why}; write \`service: ${subject}\` among the resources, in place of the scripts`];
  if (first === undefined || first.check.target?.service === subject)
    return ['differently', `${why}; Holdfast watches the resource: ${then}`];
  if (checks.has(subject)) return ['not possible', `${why}; a resource has one \`check\`: put both into one script`];
  const commands = byNode(context, (part) => ofPart.get(part)?.check.command ?? 'true');
  const script = context.sheet.script(first.entry.word, commands);
  const [every, timeout] = [formatDuration(NEED_PACE.everyMs), formatDuration(NEED_PACE.timeoutMs)];
  checks.set(subject, { script, every, timeout, rise: NEED_PACE.rise, ...first.check.pace });
  return ['differently', `${why}, but its \`check\`: ${then}`];
}

function entriesIn(part: Part, list: string): Statement[] {
  const entries = statementsOf(part, list).flatMap(entriesOf);
  // the instances of a sync group often repeat each other
  if (new Set(entries.map(({ word }) => word)).size > MAX_TRACKED)
    throw new ImportError(`${list} has more than ${MAX_TRACKED} entries`, TOO_MANY, entries[0]?.at);
  return entries;
}

/** The same check in the files of all nodes: that of the same name, or else of the same command. */
function matchTracked(context: Context, definitions: Definitions): Set<Map<Part, Tracked>> {
  const known = new Map<string, Map<Part, Tracked>>();
  const all = new Set<Map<Part, Tracked>>();
  for (const part of context.bundle.parts)
    for (const list of Object.keys(DEFINED_BY))
      for (const entry of entriesIn(part, list)) {
        const name = `${list} ${entry.word}`;
        if (known.get(name)?.has(part) === true) {
          context.say(entry, 'not needed', 'the group has this need already');
          continue;
        }
        const tracked = trackedOf(entry, definitions.find(part.machine, list, entry.word), part);
        if (tracked === undefined) {
          const why = `no ${DEFINED_BY[list]?.[0]} of this name says what to look at, so keepalived ignored it`;
          context.say(entry, 'not needed', why);
          continue;
        }
        const alike = known.get(tracked.check.command);
        const same = known.get(name) ?? (alike?.has(part) === false ? alike : new Map<Part, Tracked>());
        all.add(same.set(part, tracked));
        known.set(name, same).set(tracked.check.command, same);
      }
  return all;
}

function trackedOf(entry: Statement, definition: Statement | undefined, { machine }: Part): Tracked | undefined {
  if (definition === undefined) return undefined;
  const [stated, way] = lastOf(definition.block, 'weight')?.values ?? [];
  const usual = definition.word.endsWith('track_file') ? 1 : 0;
  const weight = Number(after(entry.values, 'weight') ?? stated ?? usual) || 0;
  const isReverse = (entry.values.find((word) => word.endsWith('reverse')) ?? way) === 'reverse';
  const check = checkOf(definition, weight, isReverse, machine);
  return check && { entry, definition, weight, check };
}

function needOf(ofPart: ReadonlyMap<Part, Tracked>, context: Context): WrittenNeed {
  const [first] = ofPart.values();
  const { target, pace = {} } = first?.check ?? {};
  const { fall, ...others } = pace;
  const paced = fall === NEED_PACE.fall ? others : pace;
  const isSame = (part: Part) => JSON.stringify(ofPart.get(part)?.check.target) === JSON.stringify(target);
  if (target === undefined || !context.bundle.parts.every(isSame)) {
    const commands = byNode(context, (part) => ofPart.get(part)?.check.command ?? 'true');
    return { script: context.sheet.script(first?.entry.word ?? '', commands), ...paced };
  }
  if (target.service === undefined) return { ...target, ...paced };
  // systemd tells of a change at once, so the pace matters only where several looks in a row count
  const { timeout: _timeout, ...counted } = pace;
  return fall === 1 && (pace.rise ?? NEED_PACE.rise) === 1 ? target : { ...target, ...counted };
}

function tellOfNeed(
  need: WrittenNeed,
  { entry, definition, check }: Tracked,
  ofPart: ReadonlyMap<Part, Tracked>,
  addresses: readonly Address[],
  { bundle, say, sheet }: Context,
): void {
  const [kind, value] = Object.entries(need)[0] ?? [];
  const without = bundle.parts.filter((part) => !ofPart.has(part)).map(({ machine }) => machine.node);
  const own = addressIn(check.command, addresses);
  const [first] = ofPart.values();
  const differences = [
    ...check.differences,
    kind === 'service' &&
      !/systemctl|service /.test(check.command) &&
      'systemd is asked for the unit, not for the process, so it has to run as that unit; it keeps running on every node',
    without.length > 0 && `the file of ${without.join(', ')} lacks it, so the script is \`true\` there`,
    JSON.stringify(first?.check.pace) !== JSON.stringify(check.pace) &&
      'the files differ in its times, and the first counts',
    own !== undefined && `it asks ${own.ip}, which nobody has before the group starts: let it ask 127.0.0.1`,
  ];
  const as = `needs: ${kind}: ${value}${kind === 'script' ? `; the policy has the command and runs it ${check.who ?? 'as root'}` : ''}`;
  say(entry, 'over', `needs: ${kind}: ${value}; where no node meets it, the owner keeps the group`);
  say(definition, ...overUnless(as, differences));
  if (kind === 'script' && definition.word === 'vrrp_script')
    sheet.step(
      'Read the check scripts: only their exit code counts now. One that stops keepalived to give up the address has to end with 1 instead',
    );
}

function tellOfDefinition({ definition, weight }: Tracked, definitions: Definitions, { sheet }: Context): void {
  if (definitions.told.has(definition)) return;
  definitions.told.add(definition);
  for (const statement of definition.block ?? []) {
    const { word, at } = statement;
    const [verdict, what] =
      word === 'weight'
        ? (['over', weight === 0 ? 'a node that fails it is unfit' : 'part of the need'] as const)
        : (verdictInDefinition(definition.word, statement) ?? unknownWord(statement));
    // a command may hold a password
    if (word !== 'weight' || weight === 0 || definition.word.endsWith('track_file')) sheet.say(at, word, verdict, what);
  }
}

function tellOfWeight(statement: Statement, weight: number, part: Part, { bundle, on, say }: Context): void {
  const [best = 0, next = 0] = bundle.parts.map(priorityIn).sort((a, b) => b - a);
  const size = Math.abs(weight);
  const then = () => {
    if (part.syncGroups.length > 0 && statementsOf(part, 'sync_group_tracking_weight', 'global_tracking').length === 0)
      return 'keepalived applies no weights in a sync group';
    if (best === OWNER) return `it never moved the address: no weight changes priority ${OWNER}`;
    if (!bundle.parts.some(preempts)) return 'it never moved the address: with nopreempt a lower priority keeps it';
    if (bundle.parts.length < Math.min(on.size, 2))
      return `it moved the address only if the priorities differ by less than ${size}, and never otherwise`;
    if (size > best - next) return `it moved the address, as the priorities differ by ${best - next}`;
    const never = size === best - next ? 'alone it only made a tie' : 'alone it never moved the address';
    return `${never}: the priorities differ by ${best - next}`;
  };
  const now = 'now a node that fails this gives the group to one that does not, and does not start it';
  say(statement, 'differently', `${then()}; ${now}; take the need out if that is not wanted`, `weight ${weight}`);
}

/** An instance also went into FAULT without its own `interface`. The link of an address counts without a need. */
function linkNeeds(
  context: Context,
  addresses: readonly Address[],
  add: (make: () => WrittenNeed) => WrittenNeed | undefined,
): void {
  const { bundle, say } = context;
  const columns = new Map<Part, [name: string, statements: Statement[]][]>();
  for (const part of bundle.parts) {
    const carrying = new Set(addresses.map((one) => (one.isUntracked ? '' : one.interfaces?.get(part.machine.node))));
    const own = new Map<string, Statement[]>();
    const track = (name: string, statement: Statement) => {
      if (carrying.has(name)) say(statement, 'not needed', 'an address of the group is on it, and fails with its link');
      else if (!isInterfaceName(name)) say(statement, 'not possible', 'it is not the name of an interface: correct it');
      else if (statement.values.includes('reverse'))
        say(statement, 'not possible', 'a need cannot ask for a link that is down; write a `script` that does');
      else if (own.has(name)) own.get(name)?.push(statement);
      else own.set(name, [statement]);
    };
    for (const entry of entriesIn(part, 'track_interface')) track(entry.word, entry);
    for (const { block = [] } of part.instances)
      for (const statement of block.filter(({ word }) => word === 'interface')) {
        const [name = ''] = statement.values;
        if (carrying.has(name)) say(statement, 'over', 'the interface of the addresses');
        else if (addresses.length > 0 && lastOf(block, 'dont_track_primary') === undefined) track(name, statement);
        else say(statement, 'not needed', 'no advertisements are sent; a node that is cut off loses its lease');
      }
    columns.set(part, [...own]);
  }
  const count = Math.max(...[...columns.values()].map(({ length }) => length));
  for (let index = 0; index < count; index++) {
    // a node that tracks fewer links is asked for the one that it needs anyway
    const names = byNode(
      context,
      (part) => columns.get(part)?.[index]?.[0] ?? settingOf(part.instances[0]?.block, 'interface') ?? 'lo',
    );
    const need = [...names.values()].every(isInterfaceName) ? add(() => ({ interface: oneOrEach(names) })) : undefined;
    for (const [part, column] of columns) {
      const [name, statements = []] = column[index] ?? [];
      for (const statement of statements) {
        say(statement, need === undefined ? 'not possible' : 'over', need ? `needs: interface: ${name}` : TOO_MANY);
        const weight = Number(after(statement.values, 'weight')) || 0;
        if (need !== undefined && weight !== 0) tellOfWeight(statement, weight, part, context);
      }
    }
  }
}
