import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { textOf, tolerating } from './errors.ts';
import { IpBatch, type IpOutcome, type Within } from './ip-batch.ts';
import { IpMonitor, readIp } from './ip-read.ts';
import type { Log } from './log.ts';
import { namesIn } from './machine.ts';

/** The protocol number that distinguishes the routes and rules of a managed address from the host's own. */
const PROTOCOL = '74';
/** Precedes the table `main`. With a fixed priority, the kernel rejects a duplicate rule. */
const RULE_PRIORITY = 7480;
/** The error of `ip` for an unknown table name. */
const NO_TABLE = /is wrong: (invalid table ID|table id value is invalid)/;
/** Includes syntax errors: `ip` cannot have added a route that it does not parse. */
const NOT_THERE =
  /No such (process|file or directory)|FIB table does not exist|Cannot find device|argument .* is wrong: /;

/** The arguments of `ip route` or `ip rule`, without the verb. */
export interface RoutingEntry {
  readonly kind: 'route' | 'rule';
  readonly words: readonly string[];
}

function commandOf(verb: string, { kind, words }: RoutingEntry): string[] {
  if (kind === 'route') return ['route', verb, ...words, 'proto', PROTOCOL];
  const priority = words.includes('priority') ? [] : ['priority', `${RULE_PRIORITY}`];
  return ['rule', verb, ...words, ...priority, 'protocol', PROTOCOL];
}

function wordAfter(words: readonly string[], key: string): string | undefined {
  const at = words.indexOf(key);
  return at < 0 ? undefined : words[at + 1];
}

/** Routes and rules that come and go with addresses. */
export class Routing {
  readonly #ip: string;
  readonly #listeners = new Set<(dev: string | undefined) => void>();
  readonly #monitor: IpMonitor;

  constructor(ip: string, log: Log) {
    this.#ip = ip;
    this.#monitor = new IpMonitor(ip, ['route', 'rule'], log, {
      onLine: (line) => {
        if (!line.startsWith('Deleted ') || !/ proto (74|kernel scope link) /.test(`${line} `)) return;
        this.#notify(/ dev (\S+)/.exec(line)?.[1]);
      },
      onGap: () => this.#notify(),
    });
  }

  /** Each address has its own batch, because one bad argument, such as an unknown table, aborts a whole batch. */
  of(address: string): AddressRouting {
    return new AddressRouting(this.#ip, address);
  }

  /**
   * Notifies when a route or rule of any address may be gone, deleted directly or along with a kernel route.
   * @param changed receives the route's interface; undefined if it has none, or if events were missed.
   * @returns a function that ends the watch.
   */
  watch(changed: (dev: string | undefined) => void): () => void {
    const listener = (dev: string | undefined) => changed(dev);
    this.#listeners.add(listener);
    this.#monitor.setRunning(true);
    return () => {
      this.#listeners.delete(listener);
      this.#monitor.setRunning(this.#listeners.size > 0);
    };
  }

  #notify(dev?: string): void {
    for (const listener of [...this.#listeners]) listener(dev);
  }
}

export class AddressRouting {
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
   * Adds the missing routes and rules. A route of the host to the same destination is left alone, and is a failure.
   * @param known true in a repair: the entries were added before, so an existing one is ours.
   * @returns for each entry, whether it was missing.
   */
  async put(
    entries: readonly RoutingEntry[],
    known: boolean,
    within: Within,
  ): Promise<(IpOutcome & { added?: boolean })[]> {
    return await Promise.all(
      entries.map(async (entry) => {
        const verb = known && entry.kind === 'route' ? 'append' : 'add';
        const added = await this.#changes.run(commandOf(verb, entry), within);
        if (added.ok || !/File exists/.test(added.reason)) return { ...added, added: added.ok };
        if (known || entry.kind === 'rule') return { ok: true };
        const ours = await this.#routesTo(entry, 'proto', PROTOCOL);
        if (ours.length === 0) return { ok: false, reason: 'the host has such a route of its own' };
        // the existing route belongs to another address, or to an earlier start
        const beside = await this.#changes.run(commandOf('append', entry), within);
        return beside.ok || /File exists/.test(beside.reason) ? { ok: true } : beside;
      }),
    );
  }

  /** @returns the first error; undefined if all entries are gone. */
  async remove(entries: readonly RoutingEntry[], signal: AbortSignal): Promise<string | undefined> {
    const outcomes = await Promise.all(entries.map((one) => this.#changes.run(commandOf('delete', one), { signal })));
    return outcomes.flatMap((one) => (one.ok || NOT_THERE.test(one.reason) ? [] : [one.reason]))[0];
  }

  /** Deletes the orphaned routes and rules that an earlier document declared for this source address. */
  async removeOrphans(entries: readonly RoutingEntry[], signal: AbortSignal): Promise<void> {
    const rules = await this.#read(['rule', 'show']);
    const routes = await this.#read(['route', 'show', 'table', 'all', 'proto', PROTOCOL]);
    const numbers = numbersOfTables();
    const keyOf = ({ kind, words }: RoutingEntry) => {
      const table = wordAfter(words, 'table') ?? 'main';
      const to = kind === 'rule' ? '' : words[0]?.replace(/^(0\.0\.0\.0|::)\/0$/, 'default');
      // the document may give the table's number while `ip` prints its name, or the reverse
      return [kind, to, numbers.get(table) ?? table, wordAfter(words, 'via') ?? ''].join(' ');
    };
    const known = new Set(entries.map(keyOf));
    const left = [
      ...rules
        .filter(({ protocol, src }) => protocol === PROTOCOL && src === this.#address)
        .map(({ priority, table }): RoutingEntry => {
          return { kind: 'rule', words: ['from', this.#address, 'priority', `${priority}`, 'table', `${table}`] };
        }),
      ...routes
        .filter(({ prefsrc }) => prefsrc === this.#address)
        .map(({ dst, gateway, table = 'main' }): RoutingEntry => {
          const via = gateway === undefined ? [] : ['via', `${gateway}`];
          return { kind: 'route', words: [`${dst}`, ...via, 'src', this.#address, 'table', `${table}`] };
        }),
    ].filter((entry) => !known.has(keyOf(entry)));
    if (left.length > 0) await this.remove(left, signal);
  }

  /** @returns the first entry that `put` could not add now, and why. */
  async firstConflict<Kind extends RoutingEntry>(
    entries: readonly Kind[],
  ): Promise<{ readonly entry: Kind; readonly why: string } | undefined> {
    for (const entry of entries) {
      const why = await this.#conflict(entry);
      if (why !== undefined) return { entry, why };
    }
    return undefined;
  }

  async #conflict(entry: RoutingEntry): Promise<string | undefined> {
    const table = wordAfter(entry.words, 'table') ?? 'main';
    const isRoute = entry.kind === 'route';
    if (!isRoute && /^\d+$/.test(table)) return undefined;
    try {
      const there = await (isRoute ? this.#routesTo(entry) : this.#read(['rule', 'show', 'table', table]));
      const usual = this.#family === '-6' ? 1024 : 0;
      const metric = Number(wordAfter(entry.words, 'metric') ?? usual);
      const isTaken = there.some((one) => one.protocol !== PROTOCOL && (one.metric ?? 0) === metric);
      return isRoute && isTaken ? 'the host has such a route of its own' : undefined;
    } catch (error) {
      // `ip` also fails for an empty table, which is usable
      const isUnknown = NO_TABLE.test(textOf(error));
      return isUnknown ? `this node has no table ${table}; name it in /etc/iproute2/rt_tables` : undefined;
    }
  }

  /** True if the gateway is on-link on this interface, as the kernel requires for a route in this table. */
  async isNeighbour(gateway: string, interfaceName: string, table = 'main'): Promise<boolean> {
    const commands = [
      ['get', 'fibmatch', gateway, 'oif', interfaceName],
      ['show', 'match', gateway, 'table', table, 'dev', interfaceName],
    ];
    for (const command of commands) {
      const found = await this.#read(['route', ...command]).catch(() => []);
      if (found.some((route) => route.gateway === undefined && route.via === undefined)) return true;
    }
    return false;
  }

  #routesTo({ words }: RoutingEntry, ...only: readonly string[]) {
    const table = wordAfter(words, 'table') ?? 'main';
    return this.#read(['route', 'show', 'exact', words[0] ?? '', 'table', table, ...only]);
  }

  async #read(args: readonly string[]): Promise<readonly Readonly<Record<string, unknown>>[]> {
    const command = [this.#family, '-j', ...args];
    const result = await readIp([this.#ip, ...command]);
    if (!result.ok) throw new Error(`ip ${command.join(' ')}: ${result.reason}`);
    return JSON.parse(result.stdout || '[]') as Readonly<Record<string, unknown>>[];
  }
}

/** Where the versions of iproute2 keep routing table names. Later directories take precedence. */
const TABLE_DIRECTORIES = ['/usr/lib/iproute2', '/usr/share/iproute2', '/etc/iproute2'];

/** Maps routing table names to numbers. `ip` accepts both, and prints the name if there is one. */
function numbersOfTables(): ReadonlyMap<string, string> {
  const numbers = new Map<string, string>();
  for (const place of TABLE_DIRECTORIES) {
    const more = namesIn(join(place, 'rt_tables.d'));
    const files = ['rt_tables', ...more.filter((name) => name.endsWith('.conf')).map((name) => `rt_tables.d/${name}`)];
    for (const file of files) {
      const text = tolerating(['ENOENT'], () => readFileSync(join(place, file), 'utf8'), '');
      for (const [, number = '', name = ''] of text.matchAll(/^\s*(\w+)\s+([^\s#]+)/gm))
        numbers.set(name, `${Number(number)}`);
    }
  }
  return numbers;
}
