/** Writes numbered rows to MariaDB all the time, as an application would, and remembers which were acknowledged. */
import type { Host } from '../hosts/host.ts';
import type { HostProcess } from '../hosts/process.ts';
import { monotonicMs, until } from '../tools/until.ts';

const client = (address: string) => ['mariadb', '-h', address, '-u', 'lab', '--connect-timeout=1', '-BN', 'lab'];

export class Writer {
  /** Rows that the server has committed, and when the acknowledgement arrived. */
  readonly acknowledged: { readonly row: number; readonly atMs: number }[] = [];
  readonly failedAtMs: number[] = [];
  readonly #host: Host;
  readonly #address: string;
  #process: HostProcess | undefined;

  private constructor(host: Host, address: string) {
    this.#host = host;
    this.#address = address;
  }

  /** Each row has a connection of its own. Resolves when the first is written. */
  static async start(host: Host, address: string): Promise<Writer> {
    const writer = new Writer(host, address);
    await host.mustExec([...client(address), '-e', 'CREATE TABLE written (id INT PRIMARY KEY)']);
    const insert = `timeout 10 ${client(address).join(' ')} -e "INSERT INTO written VALUES ($row)"`;
    const script = `for row in $(seq 20000); do if ${insert}; then echo $row; else echo failed; fi; sleep 0.1; done`;
    const onLine = (line: string) => {
      if (line === 'failed') writer.failedAtMs.push(monotonicMs());
      else writer.acknowledged.push({ row: Number(line), atMs: monotonicMs() });
    };
    writer.#process = await host.spawn(['sh', '-c', script], { onLine });
    await writer.nextRow(20_000);
    return writer;
  }

  /** Waits for a row that was sent from now on. */
  async nextRow(deadlineMs: number): Promise<void> {
    const before = this.acknowledged.length;
    await until(() => this.acknowledged.length > before + 1, { deadlineMs, what: 'a row to be written' });
  }

  /** The longest time between two acknowledgements that ended after `sinceMs`. */
  longestGap(sinceMs: number): number {
    const times = this.acknowledged.map(({ atMs }) => atMs);
    return Math.max(0, ...times.map((atMs, index) => (atMs > sinceMs ? atMs - (times[index - 1] ?? atMs) : 0)));
  }

  /** Rows that were acknowledged and are not in the database. */
  async lost(): Promise<number[]> {
    const promised = this.acknowledged.map(({ row }) => row);
    const stored = await this.#host.mustExec([...client(this.#address), '-e', 'SELECT id FROM written']);
    const there = new Set(stored.split('\n').map(Number));
    return promised.filter((row) => !there.has(row));
  }

  async stop(): Promise<void> {
    this.#process?.kill('SIGKILL');
    await this.#process?.exited;
  }
}
