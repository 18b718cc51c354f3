/** A cluster whose document an operator edits at random: the names, resources and nodes of its groups. */
import { type ClusterKind, LOOSE } from './clusters.ts';
import {
  LEASES,
  type Document as Written,
  type WrittenGroup,
  type WrittenLease,
  type WrittenResource,
} from './document.ts';
import { PLAIN_AGENT } from './features.ts';
import type { Version } from './host.ts';
import type { Random } from './random.ts';

interface Group {
  name: string;
  on: readonly string[];
  readonly resources: string[];
}
type Document = readonly Group[];

/** More names than there can be groups. */
const NAMES = ['db', 'log', 'web', 'mail', 'shop', 'files', 'queue'];
/** A new group picks from only a few names, so that the names of earlier groups are reused. */
const NAMES_TRIED = 2;
/** How many documents an operator may go back. */
const HISTORY_LENGTH = 4;

/** An edit of two groups, of which the second may be new. A group that is left without resources is removed. */
type Edit = (group: Group, other: Group, unused: readonly string[]) => void;

const EDITS: Readonly<Record<string, Edit>> = {
  'swap names': (group, other) => {
    [group.name, other.name] = [other.name, group.name];
  },
  'swap nodes': (group, other) => {
    [group.on, other.on] = [other.on, group.on];
  },
  'move the first': (group, other) => {
    other.resources.push(...group.resources.splice(0, 1));
  },
  'move the last': (group, other) => {
    other.resources.unshift(...group.resources.splice(-1));
  },
  exchange: (group, other) => {
    const [given, taken] = [group.resources.splice(0, 1), other.resources.splice(0, 1)];
    group.resources.push(...taken);
    other.resources.push(...given);
  },
  merge: (group, other) => {
    other.resources.push(...group.resources.splice(0));
  },
  reorder: (group) => {
    group.resources.reverse();
  },
  add: (group, _other, unused) => {
    group.resources.push(...unused.slice(0, 1));
  },
  drop: (group) => {
    group.resources.pop();
  },
  remove: (group) => {
    group.resources.length = 0;
  },
};

/** The constraints of a group, derived from the document. */
const RULES: Readonly<Record<string, (group: Group, document: Document) => Partial<WrittenGroup>>> = {
  // ordered by resources, so that there is no cycle
  'one after the other': (group, document) => ({
    after: document.filter(({ resources }) => String(resources) < String(group.resources)).map(({ name }) => name),
  }),
  failback: ({ on }) => ({ prefer: on.slice(-1), failback: '3s' }),
};

export class EditedKind implements ClusterKind {
  readonly hosts: readonly string[];
  readonly #lease: WrittenLease;
  readonly ruleName: string;
  readonly #random: Random;
  readonly #versions: ReadonlyMap<string, Version>;
  #document: Document;
  /** The newest come last. */
  #documents: readonly Document[];

  constructor(random: Random) {
    this.#random = random;
    this.hosts = random.pick([
      ['a', 'b'],
      ['a', 'b', 'c'],
      ['a', 'b', 'c'],
    ]);
    this.#lease = random.pick(LEASES);
    this.ruleName = random.chance(0.3) ? random.pick(Object.keys(RULES)) : '';
    const versions: readonly Version[] = random.chance(0.5)
      ? ['new']
      : ['new', 'older guard', 'second release', 'older'];
    this.#versions = new Map(this.hosts.map((host) => [host, random.pick(versions)]));
    this.#document = [
      { name: 'db', on: this.#nodes(), resources: LOOSE.slice(0, 2) },
      { name: 'log', on: this.#nodes(), resources: LOOSE.slice(2, 4) },
      { name: 'web', on: this.#nodes(), resources: LOOSE.slice(4, 5) },
    ];
    this.#documents = [this.#document];
  }

  versionOf(host: string): Version {
    return this.#versions.get(host) ?? 'new';
  }

  document(): Written {
    const rules = RULES[this.ruleName];
    // released agents refuse timers, which could leave a group without a node
    const hasTimers = [...this.#versions.values()].every((version) => version === 'new' || version === 'older guard');
    const written = this.ruleName === 'one after the other' ? (id: string) => stacked(id, hasTimers) : vip;
    const groups = this.#document.map((group) => [
      group.name,
      { on: group.on, resources: group.resources.map(written), ...rules?.(group, this.#document) },
    ]);
    return { cluster: 'storm', nodes: [...this.hosts], lease: this.#lease, groups: Object.fromEntries(groups) };
  }

  otherDocument(): Written {
    const wanted = this.#document;
    this.edit();
    const other = this.document();
    this.#document = wanted;
    return other;
  }

  /** For the timeline. */
  get text(): string {
    return this.#document
      .map(({ name, on, resources }) => `${name} (${resources.join(' ')}) on ${on.join(' ')}`)
      .join(', ');
  }

  /** @returns the names of the edits made. */
  edit(): readonly string[] {
    const random = this.#random;
    if (random.chance(0.1)) {
      this.#document = random.pick(this.#documents);
      return ['go back'];
    }
    const editName = random.pick(Object.keys(EDITS));
    const edited = this.#edited(EDITS[editName]);
    if (edited.length > 0) this.#document = edited;
    this.#documents = [...this.#documents, this.#document].slice(-HISTORY_LENGTH);
    // one document often contains several edits
    return random.chance(0.3) ? [editName, ...this.edit()] : [editName];
  }

  #edited(edit: Edit | undefined): Document {
    const random = this.#random;
    const groups = this.#document.map((group) => ({ ...group, resources: [...group.resources] }));
    const names = NAMES.filter((name) => groups.every((group) => group.name !== name)).slice(0, NAMES_TRIED);
    const group = random.pick(groups);
    groups.push({ name: random.pick(names), on: this.#nodes(), resources: [] });
    const other = random.pick(groups.filter((one) => one !== group));
    const used = new Set(groups.flatMap(({ resources }) => resources));
    edit?.(
      group,
      other,
      LOOSE.filter((resource) => !used.has(resource)),
    );
    return groups.filter(({ resources }) => resources.length > 0);
  }

  /** A random subset of the nodes, in which each node is equally likely to come first. */
  #nodes(): readonly string[] {
    const { hosts } = this;
    const first = Math.floor(this.#random.between(0, hosts.length));
    const inOrder = [...hosts.slice(first), ...hosts.slice(0, first)];
    return inOrder.slice(0, 1 + Math.floor(this.#random.between(0, hosts.length)));
  }
}

/** A service and a timer, each on a volume, so that resources need their predecessors; the last two are addresses. */
function stacked(id: string, hasTimers: boolean): WrittenResource {
  const index = LOOSE.indexOf(id);
  if (index >= LOOSE.length - 2) return vip(id);
  if (index % 2 === 0) return { ocf: { agent: PLAIN_AGENT, params: { state: id } }, id };
  return { service: index === 1 || !hasTimers ? id : { unit: `${id}.timer`, triggers: 'job' }, id };
}

function vip(id: string): WrittenResource {
  return { vip: `192.0.2.${20 + LOOSE.indexOf(id)}/24`, id };
}
