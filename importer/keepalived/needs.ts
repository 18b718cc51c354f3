/** The `track_…` lists of a group as its `needs`. */

import { formatDuration } from '../../schemas/duration.ts';
import { MAX_NEEDS, NEED_PACE } from '../../schemas/limits.ts';
import { memoized } from '../collections.ts';
import { type Judgement, overUnless, type WrittenNeed } from '../draft.ts';
import { ImportError } from '../source.ts';
import type { Address } from './addresses.ts';
import { byNode, type Context, isInterfaceName, nameOf, oneOrEach, type Part, statementsOf } from './bundles.ts';
import { type Check, checkOf, DEFINED_BY, type Timing, verdictInDefinition } from './checks.ts';
import { MAX_TRACKED } from './limits.ts';
import type { Machine } from './machines.ts';
import { after, entriesOf, lastOf, type Statement, settingOf } from './syntax.ts';
import { type Outcome, type Weighted, weigh } from './weights.ts';

export type ScriptCheck = Timing & { readonly script: string };

/** The blocks that a `track_…` list can name. */
export class Definitions {
  readonly #byName = memoized(({ top }: Machine) => Map.groupBy(top, nameOf));
  /** The definitions that already have a verdict. */
  readonly reported = new Set<Statement>();

  find(machine: Machine, list: string, name: string): Statement | undefined {
    const named = this.#byName(machine).get(name);
    return named?.findLast(({ word }) => DEFINED_BY[list]?.includes(word));
  }
}

interface Tracked {
  readonly entry: Statement;
  readonly definition: Statement;
  readonly weight: number;
  readonly isReverse: boolean;
  readonly check: Check;
}

const TOO_MANY = `a group has at most ${MAX_NEEDS} needs; put several checks into one script`;

/** Resources that exist only on the group's owner. No other node could meet a need that probes them. */
export interface Own {
  readonly addresses: readonly Address[];
  /** Units that are stopped on a backup. */
  readonly units: readonly string[];
  /** The unit among them that became a resource. */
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
  const matched = new Map([...matchTracked(context, definitions)].map((ofPart) => [ofPart, weightedOf(ofPart)]));
  const links = weightedLinks(context);
  const all = [...matched.values(), ...links.values()];
  for (const [ofPart, weighted] of matched) {
    const subject = [...ofPart.values()].map((tracked) => subjectOf(tracked, own)).find(Boolean);
    const outcome =
      subject === undefined
        ? weigh(weighted, all, context)
        : { isNeed: false, judgement: checkOwn(subject, ofPart, own, checks, context) };
    if (outcome?.isNeed === false) {
      for (const { entry, definition } of ofPart.values()) {
        definitions.reported.add(definition);
        for (const statement of [entry, definition])
          context.note(statement, outcome.judgement[0], outcome.judgement[1]);
      }
      continue;
    }
    const need = add(() => needOf(ofPart, context));
    for (const tracked of ofPart.values()) {
      const { entry, definition, weight } = tracked;
      if (need === undefined) context.note(entry, 'not possible', TOO_MANY);
      else {
        reportNeed(need, tracked, ofPart, addresses, context);
        reportDefinition(tracked, definitions, context);
        const stated = entry.values.includes('weight') ? entry : (lastOf(definition.block, 'weight') ?? entry);
        if (outcome !== undefined) context.note(stated, 'differently', outcome.judgement[1], `weight ${weight}`);
      }
    }
  }
  linkNeeds(context, addresses, add, (name) => {
    const link = links.get(name);
    return link && weigh(link, all, context);
  });
  if (needs.size > 0)
    context.draft.step(
      'A group starts only on a node that meets all its `needs`. Check that every node does, including the backups; a service that a notify script stops there must become a resource',
    );
  return { needs: [...needs.values()], checks };
}

/** @returns the group's own address or unit that the check probes. */
function subjectOf({ definition, weight, check }: Tracked, { addresses, units }: Own): string | undefined {
  const words = new Set(`${nameOf(definition)} ${check.command}`.toLowerCase().split(/[^a-z\d]+/));
  const unit = units.find((one) => one === check.target?.service || words.has(one.toLowerCase()));
  // An unweighted script cannot depend on the address, or keepalived would never have become MASTER.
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
  const why = `it probes ${subject}, which a backup does not have, so it cannot be a need`;
  const then = 'when it fails, the resource is restarted, then the group moves';
  const [first] = ofPart.values();
  if (units.includes(subject) && subject !== service)
    return ['not possible', `${why}; write \`service: ${subject}\` among the resources, in place of the scripts`];
  if (first === undefined || first.check.target?.service === subject)
    return ['differently', `${why}; Holdfast monitors the resource: ${then}`];
  if (checks.has(subject)) return ['not possible', `${why}; a resource has one \`check\`: put both into one script`];
  const commands = byNode(context, (part) => ofPart.get(part)?.check.command ?? 'true');
  const script = context.draft.script(first.entry.word, commands);
  const [every, timeout] = [formatDuration(NEED_PACE.everyMs), formatDuration(NEED_PACE.timeoutMs)];
  checks.set(subject, { script, every, timeout, rise: NEED_PACE.rise, ...first.check.timing });
  return ['differently', `${why}; it becomes the resource’s \`check\`: ${then}`];
}

function entriesIn(part: Part, list: string): Statement[] {
  const entries = statementsOf(part, list).flatMap(entriesOf);
  // the instances of a sync group often repeat each other
  if (new Set(entries.map(({ word }) => word)).size > MAX_TRACKED)
    throw new ImportError(`${list} has more than ${MAX_TRACKED} entries`, TOO_MANY, entries[0]?.at);
  return entries;
}

/** Matches checks across the nodes' files by name, or else by command. */
function matchTracked(context: Context, definitions: Definitions): Set<Map<Part, Tracked>> {
  const known = new Map<string, Map<Part, Tracked>>();
  const all = new Set<Map<Part, Tracked>>();
  for (const part of context.bundle.parts)
    for (const list of Object.keys(DEFINED_BY))
      for (const entry of entriesIn(part, list)) {
        const name = `${list} ${entry.word}`;
        if (known.get(name)?.has(part) === true) {
          context.note(entry, 'not needed', 'the group has this need already');
          continue;
        }
        const tracked = trackedOf(entry, definitions.find(part.machine, list, entry.word), part);
        if (tracked === undefined) {
          const why = `its ${DEFINED_BY[list]?.[0]} is missing or has no target: add that, or remove this entry`;
          context.note(entry, 'not possible', part.machine.missingInclude ?? why);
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
  const [stated, direction] = lastOf(definition.block, 'weight')?.values ?? [];
  const usual = definition.word.endsWith('track_file') ? 1 : 0;
  const weight = Number(after(entry.values, 'weight') ?? stated ?? usual) || 0;
  const isReverse = (entry.values.find((word) => word.endsWith('reverse')) ?? direction) === 'reverse';
  const check = checkOf(definition, weight, isReverse, machine);
  return check && { entry, definition, weight, isReverse, check };
}

function needOf(ofPart: ReadonlyMap<Part, Tracked>, context: Context): WrittenNeed {
  const [first] = ofPart.values();
  const { target, timing = {} } = first?.check ?? {};
  const { fall, ...others } = timing;
  const timed = fall === NEED_PACE.fall ? others : timing;
  const isSame = (part: Part) => JSON.stringify(ofPart.get(part)?.check.target) === JSON.stringify(target);
  if (target === undefined || !context.bundle.parts.every(isSame)) {
    const commands = byNode(context, (part) => ofPart.get(part)?.check.command ?? 'true');
    return { script: context.draft.script(first?.entry.word ?? '', commands), ...timed };
  }
  if (target.service === undefined) return { ...target, ...timed };
  // systemd reports changes at once, so the timing matters only if `fall` or `rise` is above 1.
  const { timeout: _timeout, ...counted } = timing;
  return fall === 1 && (timing.rise ?? NEED_PACE.rise) === 1 ? target : { ...target, ...counted };
}

function reportNeed(
  need: WrittenNeed,
  { entry, definition, check }: Tracked,
  ofPart: ReadonlyMap<Part, Tracked>,
  addresses: readonly Address[],
  { bundle, note, draft }: Context,
): void {
  const [kind, value] = Object.entries(need)[0] ?? [];
  const without = bundle.parts.filter((part) => !ofPart.has(part)).map(({ machine }) => machine.node);
  const own = addressIn(check.command, addresses);
  const [first] = ofPart.values();
  const differences = [
    ...check.differences,
    kind === 'service' &&
      !/systemctl|service /.test(check.command) &&
      'the unit is probed instead of the process, so the process must run in that unit; it keeps running on every node',
    without.length > 0 && `the file of ${without.join(', ')} lacks it, so the script is \`true\` there`,
    JSON.stringify(first?.check.timing) !== JSON.stringify(check.timing) &&
      'the files disagree on its timing; the first file wins',
    own !== undefined && `it probes ${own.ip}, which no node has before the group starts: probe 127.0.0.1`,
  ];
  const as = `needs: ${kind}: ${value}${kind === 'script' ? `; the policy has the command and runs it ${check.who ?? 'as root'}` : ''}`;
  note(entry, 'over', `needs: ${kind}: ${value}; where no node meets it, the owner keeps the group`);
  note(definition, ...overUnless(as, differences));
  if (kind === 'script' && definition.word === 'vrrp_script')
    draft.step(
      'Review the check scripts: only the exit code matters now. A script that stops keepalived to release the address must exit with 1 instead',
    );
}

function reportDefinition({ definition, weight }: Tracked, definitions: Definitions, { draft }: Context): void {
  if (definitions.reported.has(definition)) return;
  definitions.reported.add(definition);
  for (const statement of definition.block ?? []) {
    const { word, at } = statement;
    // Quote only the keyword, because a command may hold a password.
    const judgement = verdictInDefinition(definition.word, statement);
    if (word !== 'weight') {
      if (judgement !== undefined) draft.note(at, word, ...judgement);
    } else if (weight === 0) draft.note(at, word, 'over', 'a failing node is ineligible');
    else if (definition.word.endsWith('track_file')) draft.note(at, word, 'over', 'part of the need');
  }
}

function weightedOf(ofPart: ReadonlyMap<Part, Tracked>): Weighted {
  const all = [...ofPart.values()];
  return {
    // The command of a reversed check is negated, which turns a bonus into a penalty.
    weights: new Map([...ofPart].map(([part, { weight, isReverse }]) => [part, isReverse ? -weight : weight])),
    isHealth: all.every(({ check: { target } }) => target !== undefined && target.http === undefined),
    isScaled: all.some(({ definition }) => definition.word.endsWith('track_file')),
  };
}

function weightedLinks({ bundle }: Context): Map<string, Weighted> {
  const entries = bundle.parts.flatMap((part) => entriesIn(part, 'track_interface').map((entry) => ({ part, entry })));
  const links = new Map<string, Weighted>();
  for (const [name, same] of Map.groupBy(entries, ({ entry }) => entry.word)) {
    const weights = new Map(same.map(({ part, entry }) => [part, Number(after(entry.values, 'weight')) || 0]));
    links.set(name, { weights, isHealth: true });
  }
  return links;
}

/** Tracked links, including the instance's own `interface`. A link that carries an address is monitored anyway. */
function linkNeeds(
  context: Context,
  addresses: readonly Address[],
  add: (make: () => WrittenNeed) => WrittenNeed | undefined,
  outcomeOf: (name: string) => Outcome | undefined,
): void {
  const { bundle, note } = context;
  const columns = new Map<Part, [name: string, statements: Statement[]][]>();
  for (const part of bundle.parts) {
    const carrying = new Set(addresses.map((one) => (one.isUntracked ? '' : one.interfaces?.get(part.machine.node))));
    const own = new Map<string, Statement[]>();
    const track = (name: string, statement: Statement) => {
      const outcome = statement.word === name && !carrying.has(name) ? outcomeOf(name) : undefined;
      if (outcome !== undefined) note(statement, outcome.judgement[0], outcome.judgement[1]);
      if (outcome?.isNeed === false) return;
      if (carrying.has(name))
        note(statement, 'not needed', 'an address of the group is on it, and fails with its link');
      else if (!isInterfaceName(name))
        note(statement, 'not possible', 'it is not the name of an interface: correct it');
      else if (statement.values.includes('reverse'))
        note(statement, 'not possible', 'a need cannot require a link to be down; write a `script` for that');
      else if (own.has(name)) own.get(name)?.push(statement);
      else own.set(name, [statement]);
    };
    for (const entry of entriesIn(part, 'track_interface')) track(entry.word, entry);
    for (const { block = [] } of part.instances)
      for (const statement of block.filter(({ word }) => word === 'interface')) {
        const [name = ''] = statement.values;
        if (carrying.has(name)) note(statement, 'over', 'the interface of the addresses');
        else if (addresses.length > 0 && lastOf(block, 'dont_track_primary') === undefined) track(name, statement);
        else note(statement, 'not needed', 'no advertisements are sent; a node that is cut off loses its lease');
      }
    columns.set(part, [...own]);
  }
  const count = Math.max(...[...columns.values()].map(({ length }) => length));
  for (let index = 0; index < count; index++) {
    // A node that tracks fewer links gets its instance's interface, which it needs anyway.
    const names = byNode(
      context,
      (part) => columns.get(part)?.[index]?.[0] ?? settingOf(part.instances[0]?.block, 'interface') ?? 'lo',
    );
    const need = [...names.values()].every(isInterfaceName) ? add(() => ({ interface: oneOrEach(names) })) : undefined;
    for (const column of columns.values()) {
      const [name, statements = []] = column[index] ?? [];
      for (const statement of statements) {
        note(statement, need === undefined ? 'not possible' : 'over', need ? `needs: interface: ${name}` : TOO_MANY);
      }
    }
  }
}
