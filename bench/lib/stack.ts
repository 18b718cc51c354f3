/**
 * A cluster product under test. All use the same hosts, web server, address and client. The benchmark injects faults
 * through the hosts and measures at the client; a stack provides only setup, queries and commands.
 */
import { readFileSync } from 'node:fs';
import { Client, type Host, type Lab, monotonicMs, type Observer, until, VIP } from '../../test/lab/index.ts';

/** What answers the client: nginx on the node, or a web server in a Docker container. */
export type Service = 'nginx' | 'container';

export interface Stack {
  readonly name: string;
  readonly lab: Lab;
  readonly observer: Observer;
  readonly names: readonly string[];
  /** True if the stack monitors the service and recovers it after a kill. */
  readonly watchesService: boolean;
  /** Resolves when every node is up and could take over, and nothing is under way. */
  healthy(): Promise<void>;
  /** A planned move of all resources off this node. Resolves when it is requested or complete. */
  move(from: string, to: string): Promise<void>;
  /** Cleans up after an incident: clears move constraints and fail counts, and starts manually stopped daemons. */
  tidy(): Promise<void>;
  /** Switches everything on, as after a power failure of the whole room. All hosts are off. */
  coldStart(): Promise<void>;
  /** The duration of each resource's last start, ms, if the stack reports it. */
  ownStarts(): Promise<Readonly<Record<string, number>>>;
  close(): Promise<void>;
}

export const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

/** Starts a client that polls the virtual address every 20 ms, and waits for the first response. */
export async function startClient(lab: Lab): Promise<Client> {
  const client = await Client.start(lab.client, { kind: 'http', address: VIP });
  await client.nextAnswer(60_000);
  return client;
}

/** The host that serves now, as named in the response body. */
export async function servingHost(client: Client): Promise<string> {
  return (await client.nextAnswer(60_000)).text;
}

/** Waits for `steadyMs` of uninterrupted responses from any host but `not`. Throws after two minutes. */
export async function answersSteadily(client: Client, sinceMs: number, steadyMs: number, not?: string): Promise<void> {
  await until(
    () => {
      const last = client.lastAnswer;
      if (last === undefined || last.answeredMs < sinceMs || last.text === not) return false;
      const now = monotonicMs();
      const lastGapEnd = client.outages({ minMs: 100, sinceMs }).at(-1)?.endMs;
      if (now - last.answeredMs > 200) return false;
      return now - Math.max(lastGapEnd ?? sinceMs, sinceMs) > steadyMs;
    },
    { deadlineMs: 120_000, everyMs: 50, what: 'the service to answer steadily' },
  );
}

/** SIGKILL to every process of that name on a host, at once. */
export function killAll(host: Host, comm: string): number {
  const pids = host.processes().filter((pid) => commOf(pid) === comm);
  for (const pid of pids) process.kill(pid, 'SIGKILL');
  return pids.length;
}

/** The name of a process, by its PID outside the host; empty if it has exited. */
export function commOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/comm`, 'utf8').trim();
  } catch {
    return '';
  }
}

/** True for the command name of an agent: Node names its main thread, and thereby the process. Node 24 omits the prefix. */
export const isAgent = (comm: string) => /^(node-)?MainThread$/.test(comm);
