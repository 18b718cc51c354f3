import { textOf } from './errors.ts';
import { type Followed, followLines } from './follow.ts';
import { IpBatch, type IpOutcome, type Within } from './ip-batch.ts';
import { readIp } from './ip-read.ts';
import type { Log } from './log.ts';
import { numbersOfTables } from './route-tables.ts';

/** What the kernel writes beside every route and rule that belongs to an address, so that it is never taken for the host's own. */
const PROTOCOL = '74';
/** Before the table `main`; with a number of its own a rule is never added twice. */
const RULE_PRIORITY = 7480;
/** How `ip` refuses a name that stands in none of its files. */
const NO_TABLE = /is wrong: (invalid table ID|table id value is invalid)/;
/** Also what `ip` does not understand: it has never added that. */
const NOT_THERE =
  /No such (process|file or directory)|FIB table does not exist|Cannot find device|argument .* is wrong: /;

/** Words of `ip route` or `ip rule`, without the verb. */
export interface Way {
  readonly kind: 'route' | 'rule';
  readonly words: readonly string[];
}

const commandOf = (verb: string, { kind, words }: Way) =>
  kind === 'route'
    ? ['route', verb, ...words, 'proto', PROTOCOL]
    : [
        'rule',
        verb,
        ...words,
        ...(words.includes('priority') ? [] : ['priority', `${RULE_PRIORITY}`]),
        'protocol',
        PROTOCOL,
      ];

function wordAfter(words: readonly string[], key: string): string | undefined {
  const at = words.indexOf(key);
  return at < 0 ? undefined : words[at + 1];
}

/** Routes and rules that come and go with addresses. */
export class Ways {
  readonly #ip: string;
  readonly #log: Log;
  readonly #listeners = new Set<(dev: string | undefined) => void>();
  #monitor: Followed | undefined;

  constructor(ip: string, log: Log) {
    this.#ip = ip;
    this.#log = log;
  }

  /** Commands for one address: a word that `ip` does not know, such as the name of a table, ends the process of all that share it. */
  of(address: string): WaysOfAddress {
    return new WaysOfAddress(this.#ip, address);
  }

  /**
   * Tells when one of them may have gone: deleted, or with what the kernel removes of its own. Whose it was is not said.
   * @param changed with the interface of the route; undefined: of none, or events were missed.
   * @returns a function that ends it.
   */
  watch(changed: (dev: string | undefined) => void): () => void {
    const listener = (dev: string | undefined) => changed(dev);
    this.#listeners.add(listener);
    this.#monitor ??= followLines([this.#ip, '-o', 'monitor', 'route', 'rule'], {
      env: { LC_ALL: 'C' },
      onLine: (line) => {
        if (!line.startsWith('Deleted ') || !/ proto (74|kernel scope link) /.test(`${line} `)) return;
        this.#tell(/ dev (\S+)/.exec(line)?.[1]);
      },
      onError: () => this.#tell(),
      onEnd: (why) => this.#log.warn(`ip monitor ended (${why}); it is started again`),
      onStart: () => {
        // not at the first start
        if (this.#monitor !== undefined) this.#tell();
      },
    });
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      this.#monitor?.end();
      this.#monitor = undefined;
    };
  }

  #tell(dev?: string): void {
    for (const listener of [...this.#listeners]) listener(dev);
  }
}

export class WaysOfAddress {
  readonly #ip: string;
  readonly #address: string;
  readonly #family: '-4' | '-6';
  readonly #changes: IpBatch;

  constructor(ip: string, address: string) {
    this.#ip = ip;
    this.#address = address;
    this.#family = address.includes(':') ? '-6' : '-4';
    this.#changes = new IpBatch(ip, this.#family);
  }

  /**
   * Adds what is not there. A route of the host to the same place is not touched, and is a failure.
   * @param known they were there before, so whatever exists is one of them.
   * @returns for each, whether it was missing.
   */
  async put(
    ways: readonly Way[],
    known: boolean,
    within: Within,
  ): Promise<readonly (IpOutcome & { added?: boolean })[]> {
    return await Promise.all(
      ways.map(async (way) => {
        const added = await this.#changes.run(commandOf(known && way.kind === 'route' ? 'append' : 'add', way), within);
        if (added.ok || !/File exists/.test(added.reason)) return { ...added, added: added.ok };
        if (known || way.kind === 'rule') return { ok: true };
        if (!(await this.#isOurs(way))) return { ok: false, reason: 'the host has such a route by itself' };
        // of another address, or left by an earlier start
        const beside = await this.#changes.run(commandOf('append', way), within);
        return beside.ok || /File exists/.test(beside.reason) ? { ok: true } : beside;
      }),
    );
  }

  /** @returns why something is still there. */
  async remove(ways: readonly Way[], signal: AbortSignal): Promise<string | undefined> {
    const outcomes = await Promise.all(ways.map((way) => this.#changes.run(commandOf('delete', way), { signal })));
    return outcomes.flatMap((one) => (one.ok || NOT_THERE.test(one.reason) ? [] : [one.reason]))[0];
  }

  /** Deletes what goes out from the address by routes and rules that a start by an earlier document has left. */
  async tidy(ways: readonly Way[], signal: AbortSignal): Promise<void> {
    const rules = await this.#read([this.#family, '-j', 'rule', 'show']);
    const routes = await this.#read([this.#family, '-j', 'route', 'show', 'table', 'all', 'proto', PROTOCOL]);
    const numbers = numbersOfTables();
    const keyOf = ({ kind, words }: Way) => {
      const table = wordAfter(words, 'table') ?? 'main';
      const to = kind === 'rule' ? '' : words[0]?.replace(/^(0\.0\.0\.0|::)\/0$/, 'default');
      // a document may have its number, and `ip` prints its name, or the reverse
      return [kind, to, numbers.get(table) ?? table, wordAfter(words, 'via') ?? ''].join(' ');
    };
    const known = new Set(ways.map(keyOf));
    const left = [
      ...rules
        .filter(({ protocol, src }) => protocol === PROTOCOL && src === this.#address)
        .map(({ priority, table }): Way => {
          return { kind: 'rule', words: ['from', this.#address, 'priority', `${priority}`, 'table', `${table}`] };
        }),
      ...routes
        .filter(({ prefsrc }) => prefsrc === this.#address)
        .map(({ dst, gateway, table = 'main' }): Way => {
          const via = gateway === undefined ? [] : ['via', `${gateway}`];
          return { kind: 'route', words: [`${dst}`, ...via, 'src', this.#address, 'table', `${table}`] };
        }),
    ].filter((way) => !known.has(keyOf(way)));
    if (left.length > 0) await this.remove(left, signal);
  }

  /** @returns the first one that `put` could not add now, and why. */
  async obstacle<Kind extends Way>(
    ways: readonly Kind[],
  ): Promise<{ readonly way: Kind; readonly why: string } | undefined> {
    for (const way of ways) {
      const why = await this.#objection(way);
      if (why !== undefined) return { way, why };
    }
    return undefined;
  }

  async #objection(way: Way): Promise<string | undefined> {
    const table = wordAfter(way.words, 'table') ?? 'main';
    if (way.kind === 'rule' && /^\d+$/.test(table)) return undefined;
    try {
      const there = await (way.kind === 'route'
        ? this.#routesTo(way)
        : this.#read([this.#family, '-j', 'rule', 'show', 'table', table]));
      const usual = this.#family === '-6' ? 1024 : 0;
      const metric = Number(wordAfter(way.words, 'metric') ?? usual);
      const isTaken = there.some((one) => one.protocol !== PROTOCOL && (one.metric ?? 0) === metric);
      return way.kind === 'route' && isTaken ? 'the host has such a route by itself' : undefined;
    } catch (error) {
      // a table without a route is none for `ip` either, but can be had
      const isUnknown = NO_TABLE.test(textOf(error));
      return isUnknown ? `this node has no table ${table}; name it in /etc/iproute2/rt_tables` : undefined;
    }
  }

  /** Is the gateway a neighbour on this interface, as the kernel demands of that of a route in this table? */
  async isNeighbour(gateway: string, interfaceName: string, table = 'main'): Promise<boolean> {
    const commands = [
      ['get', 'fibmatch', gateway, 'oif', interfaceName],
      ['show', 'match', gateway, 'table', table, 'dev', interfaceName],
    ];
    for (const command of commands) {
      const found = await this.#read([this.#family, '-j', 'route', ...command]).catch(() => []);
      if (found.some((route) => route.gateway === undefined && route.via === undefined)) return true;
    }
    return false;
  }

  async #isOurs(way: Way): Promise<boolean> {
    return (await this.#routesTo(way, 'proto', PROTOCOL)).length > 0;
  }

  #routesTo({ words }: Way, ...only: readonly string[]) {
    const table = wordAfter(words, 'table') ?? 'main';
    return this.#read([this.#family, '-j', 'route', 'show', 'exact', words[0] ?? '', 'table', table, ...only]);
  }

  async #read(command: readonly string[]): Promise<readonly Readonly<Record<string, unknown>>[]> {
    const result = await readIp([this.#ip, ...command]);
    if (!result.ok) throw new Error(`ip ${command.join(' ')}: ${result.reason}`);
    return JSON.parse(result.stdout || '[]') as Readonly<Record<string, unknown>>[];
  }
}
