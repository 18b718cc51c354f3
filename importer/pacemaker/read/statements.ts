/** The configuration read so far. Declarations add to it, commands change it, and undone lines become findings. */
import type { Finding, Verdict } from '../../draft.ts';
import { ImportError, type Span } from '../../source.ts';
import type { Level, Other, Pair } from '../model.ts';
import { MAX_CONSTRAINTS, MAX_RESOURCES, MAX_STEPS, OBJECT_STEPS } from './limits.ts';
import {
  encloses,
  type PairSet,
  shown,
  Unreadable,
  type WrittenConstraint,
  type WrittenNode,
  type WrittenResource,
  type WrittenRule,
} from './written.ts';

export const USE_THE_CIB = 'import the output of `cibadmin --query` instead';

/** The options of a constraint that name a resource. */
export const RESOURCE_OPTIONS = ['rsc', 'with-rsc', 'first', 'then'] as const;

export const lineKey = ({ file, line }: Span) => `${file}:${line}`;

export const isHostName = (name: string) => /^[\p{L}\w][\p{L}\w.:-]*$/u.test(name);

export function tooMany(what: string, at: Span): ImportError {
  return new ImportError(`the configuration has more than ${what}`, 'import it in parts', at);
}

/** One reason why any number of lines are not possible. */
export interface Cause {
  readonly old: string;
  readonly what: string;
  /** The line that causes it, such as an `if`. */
  readonly at?: Span;
}

export class Statements {
  /** The base names of the files of this import. */
  readonly files = new Set<string>();
  name: string | undefined;
  /** True once `pcs cluster setup` has named every node. */
  hasAllNodes = false;
  readonly nodes = new Map<string, WrittenNode>();
  readonly properties: PairSet[] = [];
  readonly resourceDefaults: PairSet[] = [];
  readonly operationDefaults: PairSet[] = [];
  readonly resources = new Map<string, WrittenResource>();
  readonly constraints = new Map<string, WrittenConstraint>();
  /** Location constraints of `pcs` by resource and node, because a new one replaces the old one. */
  readonly locationsByNode = new Map<string, WrittenConstraint>();
  readonly tags = new Map<string, string[]>();
  levels: Level[] = [];
  readonly others: Other[] = [];
  readonly findings: Finding[] = [];
  /** The cause of each rejected line, by `lineKey`. */
  readonly causes = new Map<string, Cause>();

  /** What an `id-ref` can name. */
  readonly named = {
    sets: new Map<string, PairSet>(),
    pairs: new Map<string, Pair>(),
    rules: new Map<string, WrittenRule>(),
    operations: new Map<string, WrittenResource>(),
  };

  readonly #parents = new Map<string, WrittenResource>();
  readonly #idCounts = new Map<string, number>();
  #steps = 0;

  /** @throws ImportError once the work exceeds `MAX_STEPS`. */
  spend(steps: number, at: Span): void {
    this.#steps += steps;
    if (this.#steps > MAX_STEPS)
      throw new ImportError(
        'the configuration is too large after its commands, templates and references are expanded',
        'import it in parts',
        at,
      );
  }

  note(at: Span, old: string, verdict: Verdict, what: string): void {
    this.spend(2 * OBJECT_STEPS, at);
    this.findings.push({ at, old, verdict, what });
  }

  /** Records a statement that cannot be imported as written, and offers the CIB as an alternative. */
  unsupported(at: Span, old: string, advice: string): void {
    this.note(at, old, 'not possible', `${advice}, or ${USE_THE_CIB}`);
  }

  /** Makes the lines not possible. The cause also explains whatever else fails on them. */
  reject(cause: Cause, affected: Span): void {
    for (const at of new Set([cause.at ?? affected, affected])) {
      this.spend(OBJECT_STEPS * (1 + at.lastLine - at.line), at);
      if (this.causes.get(lineKey(at))?.old === cause.old && at.line === at.lastLine) continue;
      this.note(at, cause.old, 'not possible', cause.what);
      for (let { line } = at; line <= at.lastLine; line++) this.causes.set(lineKey({ ...at, line }), cause);
    }
  }

  /** Reports a word that the import does not understand. The rest of the statement is still imported. */
  unknown(at: Span, kind: string, word: string): void {
    this.note(
      at,
      shown(word),
      'not possible',
      `the import does not understand this ${kind} here: correct or remove it`,
    );
  }

  /** Records a purely structural line, such as a heading. */
  frame(at: Span, old: string): void {
    this.note(at, old, 'not needed', 'it only structures the file');
  }

  /** Runs `read`. If the statement is unreadable, the result is a finding and undefined. */
  attempt<Result>(at: Span, old: string, read: () => Result): Result | undefined {
    try {
      return read();
    } catch (thrown) {
      if (!(thrown instanceof Unreadable)) throw thrown;
      this.spend(20 * OBJECT_STEPS, at);
      this.unsupported(at, old, `${thrown.reason}: correct the line`);
      return undefined;
    }
  }

  undone(at: Span, old: string, by: Span): void {
    const line = by.file === at.file ? `line ${by.line}` : `${by.file}:${by.line}`;
    this.note(at, old, 'not needed', `${line} replaces or removes it`);
  }

  /** Finds or adds the node, without declaring it. */
  node(name: string, at: Span): WrittenNode {
    const node = this.nodes.get(name) ?? { name, type: 'member', declared: false, attributes: [], utilization: [], at };
    this.spend(5 * OBJECT_STEPS, at);
    this.nodes.set(name, node);
    return node;
  }

  /** @returns undefined for an invalid name, and for the type `ping`, which is not a cluster node. */
  declareNode(name: string, at: Span, type?: string): WrittenNode | undefined {
    if (!isHostName(name)) {
      // An unknown variable has its own finding.
      if (!name.includes('$')) this.unsupported(at, shown(name), 'it is not a node name: correct it');
      return undefined;
    }
    const node = type === 'ping' ? undefined : this.node(name, at);
    if (node === undefined)
      this.note(at, `node ${name}`, 'not needed', 'it is an address to ping, and runs no resources');
    else if (node.declared) this.note(at, `node ${name}`, 'not needed', 'the node is declared already');
    else Object.assign(node, { declared: true, at });
    if (!/^(?:member|normal|remote|ping)$/.test(type ?? 'member')) this.unknown(at, 'node type', type ?? '');
    if (node !== undefined && type === 'remote') node.type = type;
    return node;
  }

  removeNode(name: string, by: Span): void {
    const node = this.nodes.get(name);
    if (node === undefined) return;
    this.nodes.delete(name);
    for (const { at } of [node, ...[...node.attributes, ...node.utilization].flatMap((set) => set.pairs)])
      this.undone(at, `node ${name}`, by);
  }

  /** Returns the id, with a numeric suffix like that of `pcs` if a constraint already has it. */
  freeId(id: string): string {
    let free = id;
    let count = this.#idCounts.get(id) ?? 0;
    while (this.constraints.has(free)) free = `${id}-${++count}`;
    if (count > 0) this.#idCounts.set(id, count);
    return free;
  }

  tag(id: string, members: string[], at: Span): void {
    this.tags.set(id, members);
    this.note(at, `tag ${id}`, 'not needed', 'a constraint on the tag applies to each of its resources');
  }

  /** Keeps only the host of a URL, because the rest is often a secret. */
  alert(name: string, recipients: readonly string[], at: Span): void {
    const named = recipients.map((recipient) =>
      recipient.includes('://') ? (URL.parse(recipient)?.host ?? 'a URL') : recipient,
    );
    this.others.push({ kind: 'alert', text: `alert ${name}${named.length > 0 ? ` to ${named.join(', ')}` : ''}`, at });
  }

  /** Replaces a resource of the same id. */
  declare(resource: WrittenResource): void {
    const earlier = this.resources.get(resource.id);
    if (earlier !== undefined) this.#retire(earlier, resource.at);
    this.spend(OBJECT_STEPS * (5 + resource.members.length + 4 * resource.operations.length), resource.at);
    this.resources.set(resource.id, resource);
    if (this.resources.size > MAX_RESOURCES) throw tooMany(`${MAX_RESOURCES} resources`, resource.at);
    for (const member of resource.members) this.#parents.set(member, resource);
  }

  /** Replaces a constraint of the same id. */
  constrain(constraint: WrittenConstraint): void {
    this.removeConstraint(constraint.id, constraint.at);
    this.spend(5 * OBJECT_STEPS, constraint.at);
    this.constraints.set(constraint.id, constraint);
    if (this.constraints.size > MAX_CONSTRAINTS) throw tooMany(`${MAX_CONSTRAINTS} constraints`, constraint.at);
  }

  /** @throws Unreadable */
  resource(id: string): WrittenResource {
    const resource = this.resources.get(id);
    if (resource === undefined) throw new Unreadable(`no earlier line declares the resource \`${shown(id)}\``);
    return resource;
  }

  parentOf(id: string): WrittenResource | undefined {
    return this.#parents.get(id);
  }

  /** Gives each name its value, as a command does. An empty value removes the name. */
  assign(sets: PairSet[], pairs: readonly Pair[]): void {
    for (const pair of pairs) {
      let target: PairSet | undefined;
      for (const set of sets) {
        this.spend(1 + set.pairs.length, pair.at);
        if (set.rule !== undefined || set.ref !== undefined) continue;
        target ??= set;
        const index = set.pairs.findIndex(({ name }) => name === pair.name);
        for (const earlier of index < 0 ? [] : set.pairs.splice(index, 1))
          this.undone(earlier.at, shown(earlier.name), pair.at);
      }
      if (pair.value === '') this.note(pair.at, shown(pair.name), 'not needed', 'it restores the default');
      else if (target === undefined) sets.push({ pairs: [pair], at: pair.at });
      else target.pairs.push(pair);
    }
  }

  /** Moves a resource into a group, clone or bundle. */
  adopt(parent: WrittenResource, id: string, at: Span, beside?: { readonly id: string; readonly after: boolean }) {
    this.release(id, at, parent);
    this.spend(beside === undefined ? 1 : parent.members.length, at);
    const index = beside === undefined ? -1 : parent.members.indexOf(beside.id);
    parent.members.splice(index < 0 ? parent.members.length : index + Number(beside?.after), 0, id);
    this.#parents.set(id, parent);
  }

  /** Removes a resource from its parent. An emptied group or clone is removed too, unless it is `kept`. */
  release(id: string, by: Span, kept?: WrittenResource): void {
    const parent = this.#parents.get(id);
    if (parent === undefined) return;
    this.#parents.delete(id);
    this.spend(parent.members.length, by);
    parent.members = parent.members.filter((member) => member !== id);
    if (parent.members.length === 0 && parent !== kept && parent.kind !== 'bundle') this.removeResource(parent.id, by);
  }

  /** Also removes the resource from its parent and from constraints. Its members remain. */
  removeResource(id: string, by: Span): void {
    const resource = this.resources.get(id);
    if (resource === undefined) return;
    this.resources.delete(id);
    this.#retire(resource, by);
    this.release(id, by);
    for (const constraint of this.searchConstraints(by)) {
      const hadSets = constraint.sets.length > 0;
      for (const set of constraint.sets) set.members = set.members.filter((member) => member !== id);
      if (hadSets) constraint.sets = constraint.sets.filter((set) => set.members.length > 0);
      const names = RESOURCE_OPTIONS.some((option) => constraint.options.get(option) === id);
      if (names || (hadSets && constraint.sets.length === 0)) this.removeConstraint(constraint.id, by);
    }
  }

  removeConstraint(id: string, by: Span): boolean {
    const constraint = this.constraints.get(id);
    if (constraint === undefined) return false;
    for (const at of [constraint.at, ...constraint.rules.map((rule) => rule.at)])
      if (at === constraint.at || !encloses(constraint.at, at)) this.undone(at, `${constraint.kind} ${id}`, by);
    return this.constraints.delete(id);
  }

  /** Iterates over all constraints and charges the work to the budget. */
  *searchConstraints(at: Span): Generator<WrittenConstraint> {
    for (const constraint of this.constraints.values()) {
      const steps = constraint.sets.reduce((sum, set) => sum + 8 + set.members.length, 8);
      this.spend(steps, at);
      yield constraint;
    }
  }

  #retire(resource: WrittenResource, by: Span): void {
    const old = `${resource.kind} ${resource.id}`;
    this.undone(resource.at, old, by);
    const sets = [...resource.params, ...resource.meta, ...resource.utilization];
    for (const { at } of [...sets.flatMap((set) => set.pairs), ...resource.operations, ...resource.changes])
      if (!encloses(resource.at, at)) this.undone(at, old, by);
    for (const member of resource.members) if (this.#parents.get(member) === resource) this.#parents.delete(member);
  }
}
