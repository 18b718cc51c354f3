/** Seeded random Pacemaker configurations. */
import { type Element, element, xmlText } from '../../importer/compare/xml.ts';
import { random } from '../../worker/decide/testing/random.ts';

type Values = Record<string, string | false>;

export function randomCib(seed: number): string {
  return xmlText(new Generator(seed).cib()).replaceAll('><', '>\n<');
}

class Generator {
  readonly #next: () => number;
  readonly #nodes: readonly string[];
  readonly #members: string[] = [];
  readonly #promotable = new Set<string>();
  #ids = 0;

  constructor(seed: number) {
    this.#next = random(Math.imul(seed, 0x9e3779b1) >>> 0);
    this.#nodes = ['alice', 'bob', 'carol'].slice(0, this.#pick(2, 3));
  }

  #chance(probability: number): boolean {
    return this.#next() < probability;
  }

  #pick<Item>(first: Item, ...others: Item[]): Item {
    return others[Math.floor(this.#next() * (others.length + 1))] ?? first;
  }

  #shuffled(items: readonly string[]): string[] {
    const keyed = items.map((item) => ({ item, key: this.#next() }));
    return keyed.sort((a, b) => a.key - b.key).map(({ item }) => item);
  }

  #maybe(probability: number, first: string, ...others: string[]): string | false {
    return this.#chance(probability) && this.#pick(first, ...others);
  }

  #element(name: string, values: Values, children: Element[] = []): Element {
    const given = Object.entries(values).flatMap(([key, value]) => (value === false ? [] : [[key, value]]));
    return element(name, { id: `id${++this.#ids}`, ...Object.fromEntries(given) }, children);
  }

  #pairs(set: string, values: Values): Element[] {
    const pairs = Object.entries(values).flatMap(([name, value]) =>
      value === false ? [] : [this.#element('nvpair', { name, value })],
    );
    return pairs.length === 0 ? [] : [this.#element(set, {}, pairs)];
  }

  #meta(more: Values = {}): Element[] {
    return this.#pairs('meta_attributes', {
      'target-role': this.#maybe(0.07, 'Stopped', 'Started'),
      'resource-stickiness': this.#maybe(0.1, '0', '60', '500', 'INFINITY'),
      priority: this.#maybe(0.04, '10'),
      critical: this.#maybe(0.02, 'false'),
      ...more,
    });
  }

  #unit(id: string): Element {
    return this.#element('primitive', { id, class: 'systemd', type: id }, this.#meta());
  }

  #agent(id: string, provider: string, type: string, params: Values = {}): Element {
    return this.#element('primitive', { id, class: 'ocf', provider, type }, this.#pairs('instance_attributes', params));
  }

  #group(id: string): Element {
    const members = Array.from({ length: this.#pick(2, 2, 3) }, (_, index) => this.#unit(`${id}${index}`));
    return this.#element('group', { id }, [...this.#meta(), ...members]);
  }

  #resource(id: string): Element {
    const kind = this.#pick('unit', 'unit', 'unit', 'group', 'group', 'group', 'clone', 'clone', 'drbd', 'promotable');
    if (kind === 'unit') return this.#unit(id);
    if (kind === 'group') {
      this.#members.push(`${id}0`, `${id}1`);
      return this.#group(id);
    }
    const options = { interleave: this.#maybe(0.5, 'true'), 'clone-max': this.#maybe(0.15, '1', '2', '3') };
    if (kind === 'clone') {
      const child = this.#chance(0.2) ? this.#group(`${id}g`) : this.#unit(`${id}0`);
      return this.#element('clone', { id }, [...this.#meta(options), child]);
    }
    this.#promotable.add(id);
    const child =
      kind === 'drbd'
        ? this.#agent(`${id}0`, 'linbit', 'drbd', { drbd_resource: id })
        : this.#agent(`${id}0`, 'heartbeat', 'redis');
    return this.#element('clone', { id }, [...this.#meta({ ...options, promotable: 'true' }), child]);
  }

  #role(id: string): string | false {
    return this.#promotable.has(id) && this.#maybe(0.75, 'Promoted');
  }

  #expression(): Element {
    const order = this.#pick('lt', 'gt', 'lte', 'gte', 'eq', 'ne');
    const values = this.#pick<Values>(
      { attribute: '#uname', operation: this.#pick('eq', 'ne'), value: this.#pick('alice', 'bob') },
      { attribute: 'rank', operation: this.#pick('defined', 'not_defined') },
      {
        attribute: 'rank',
        operation: order,
        value: this.#pick('9', '20', '20.9'),
        type: this.#maybe(0.6, 'string', 'integer', 'number', 'version'),
      },
    );
    return this.#element('expression', values);
  }

  #location(rsc: string): Element {
    const score = this.#pick('-INFINITY', '-INFINITY', '-30', '0', '50', '200', 'INFINITY');
    const role = this.#role(rsc);
    if (this.#chance(0.6)) {
      const id = `${this.#pick('location', score.startsWith('-') ? 'cli-ban' : 'cli-prefer')}-${this.#ids}`;
      return this.#element('rsc_location', { id, rsc, role, score, node: this.#shuffled(this.#nodes)[0] ?? false });
    }
    const scored = this.#chance(0.2) ? { 'score-attribute': 'rank' } : { score };
    const expressions = Array.from({ length: this.#pick(1, 1, 2) }, () => this.#expression());
    const rule = this.#element('rule', { ...scored, role, 'boolean-op': this.#maybe(0.4, 'or') }, expressions);
    return this.#element('rsc_location', { rsc }, [rule]);
  }

  /** A different score on each node, so that there is no tie. */
  #ranking(rsc: string): Element[] {
    const step = this.#pick(7, 45, 110, 400);
    return this.#shuffled(this.#nodes).map((node, index) =>
      this.#element('rsc_location', { rsc, node, score: `${index * step}` }),
    );
  }

  #sets(ids: readonly string[], options: (id: string) => Values): Element[] {
    const cut = this.#pick(0, 1, 2);
    return [ids.slice(0, cut), ids.slice(cut, 3)]
      .filter((members) => members.length > 0)
      .map((members) =>
        this.#element(
          'resource_set',
          { sequential: this.#maybe(0.3, 'false'), ...(members.length === 1 && options(members.join())) },
          members.map((id) => element('resource_ref', { id })),
        ),
      );
  }

  #relation(ids: readonly string[]): Element {
    const score = this.#pick('INFINITY', 'INFINITY', '-INFINITY', '-INFINITY', '-INFINITY', '30', '-30', '1000');
    return this.#chance(0.6) ? this.#colocation(ids, score) : this.#order(ids);
  }

  #colocation(ids: readonly string[], score: string): Element {
    const [one = '', other = ''] = ids;
    const isSet = this.#chance(0.2);
    const pair = { rsc: one, 'rsc-role': this.#role(one), 'with-rsc': other, 'with-rsc-role': this.#role(other) };
    const sets = isSet ? this.#sets(ids, (id) => ({ role: this.#role(id) })) : [];
    return this.#element('rsc_colocation', { score, influence: this.#maybe(0.05, 'false'), ...(!isSet && pair) }, sets);
  }

  #order(ids: readonly string[]): Element {
    const [one = '', other = ''] = ids;
    const action = (id: string) => (this.#role(id) ? 'promote' : 'start');
    const isSet = this.#chance(0.2);
    const pair = Object.fromEntries(
      [
        ['first', other],
        ['then', one],
      ].flatMap(([side, id = '']) => [
        [side, id],
        [`${side}-action`, action(id)],
      ]),
    );
    const options = { kind: this.#maybe(0.3, 'Optional'), symmetrical: this.#maybe(0.1, 'false') };
    const sets = isSet ? this.#sets(ids.toReversed(), (id) => ({ action: action(id) })) : [];
    return this.#element('rsc_order', { ...options, ...(!isSet && pair) }, sets);
  }

  /** The usual shape of a real cluster: each resource runs with and after the one before it. */
  #stack(ids: readonly string[]): Element[] {
    return ids
      .slice(1)
      .flatMap((id, index) => [
        this.#colocation([id, ids[index] ?? ''], 'INFINITY'),
        this.#order([id, ids[index] ?? '']),
      ]);
  }

  cib(): Element {
    const top = ['a', 'b', 'c', 'd'].slice(0, this.#pick(1, 2, 2, 2, 2, 3, 3, 4));
    const resources = top.map((id) => this.#resource(id));
    const subjects = () => this.#shuffled(this.#chance(0.2) ? [...top, ...this.#members] : top);
    const clonesFirst = resources
      .toSorted((a, b) => a.name.localeCompare(b.name))
      .map(({ attributes }) => attributes.id ?? '');
    const constraints = [
      ...top.flatMap((id) => (this.#chance(0.75) ? this.#ranking(id) : [])),
      ...Array.from({ length: this.#pick(0, 1, 1, 2) }, () => this.#location(subjects()[0] ?? '')),
      ...(this.#chance(0.4)
        ? this.#stack(clonesFirst)
        : Array.from({ length: top.length > 1 ? this.#pick(1, 1, 2, 3) : 0 }, () => this.#relation(subjects()))),
    ];
    const hasRank = constraints.some((one) => xmlText(one).includes('"rank"'));
    const nodes = this.#nodes.map((uname) => {
      const rank = hasRank && this.#maybe(0.8, '9', '20', '20.10', '100');
      const attributes = this.#pairs('instance_attributes', { rank, standby: this.#maybe(0.06, 'on') });
      return this.#element('node', { uname }, attributes);
    });
    const stickiness = this.#maybe(0.6, '1', '50', '100', 'INFINITY');
    const configuration = element('configuration', {}, [
      element(
        'crm_config',
        {},
        this.#pairs('cluster_property_set', { 'symmetric-cluster': this.#maybe(0.15, 'false') }),
      ),
      element('nodes', {}, nodes),
      element('resources', {}, resources),
      element('constraints', {}, constraints),
      element('rsc_defaults', {}, this.#pairs('meta_attributes', { 'resource-stickiness': stickiness })),
    ]);
    if (this.#chance(0.1)) resources.push(this.#element('primitive', { class: 'stonith', type: 'fence_ipmilan' }));
    return element('cib', { 'validate-with': 'pacemaker-3.7' }, [configuration, element('status')]);
  }
}
