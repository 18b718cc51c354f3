/**
 * Continuously sends ARP requests for the virtual address and records the replies, as a switch or client would see
 * them. Each request is a broadcast, so two holders would both reply.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { monotonicMs } from '../../lab/index.ts';
import type { Network } from '../machines/network.ts';
import type { Tools } from '../machines/tools.ts';

export interface Reply {
  readonly mac: string;
  readonly atMs: number;
}

export class AddressWatch {
  readonly replies: Reply[] = [];
  readonly #process: ChildProcess;
  #problem: string | undefined;

  private constructor(child: ChildProcess) {
    this.#process = child;
  }

  static start(network: Network, tools: Tools, address: string): AddressWatch {
    const [program = '', ...args] = network.inside([tools.path('arping'), '-b', '-I', 'lan', address]);
    const child = spawn(program, args, { env: tools.qemuEnv, stdio: ['ignore', 'pipe', 'pipe'] });
    const watch = new AddressWatch(child);
    let stderr = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      stderr += text;
    });
    child.once('exit', (code, signal) => {
      watch.#problem = `arping ended (${signal ?? code}): ${stderr.trim()}`;
    });
    createInterface(child.stdout).on('line', (line) => {
      const mac = /reply from \S+ \[([0-9A-F:]{17})\]/i.exec(line)?.[1];
      if (mac !== undefined) watch.replies.push({ mac: mac.toLowerCase(), atMs: monotonicMs() });
    });
    for (const stream of [child.stdout, child.stderr])
      if ('unref' in stream && typeof stream.unref === 'function') stream.unref();
    child.unref();
    return watch;
  }

  /** The MAC addresses that replied since `sinceMs`, one entry per change. Throws if arping has exited. */
  holders(sinceMs: number): string[] {
    if (this.#problem !== undefined) throw new Error(`the address was not watched to the end: ${this.#problem}`);
    const macs = this.replies.filter(({ atMs }) => atMs >= sinceMs).map(({ mac }) => mac);
    return macs.filter((mac, index) => mac !== macs[index - 1]);
  }

  /** Removes the matching replies from the record, and returns them. */
  discard(matches: (reply: Reply) => boolean): Reply[] {
    const all = this.replies.splice(0);
    this.replies.push(...all.filter((reply) => !matches(reply)));
    return all.filter(matches);
  }

  stop(): void {
    this.#process.kill('SIGKILL');
  }
}
