/** The steps that scenarios share, and a test with a cluster of its own. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { epochsIn } from '../../../node-agent/state/index.ts';
import { labUnavailable } from '../hosts/available.ts';
import type { Host } from '../hosts/host.ts';
import { networks } from '../hosts/network.ts';
import { Client } from '../observers/client.ts';
import { Cluster, type ClusterOptions, documentOf, resources, VIP } from '../product/cluster.ts';
import { everyEvent } from '../product/memory.ts';
import { monotonicMs, until } from '../tools/until.ts';

export const names = ['alice', 'bob', 'carol'] as const;
export const stateDir = '/var/lib/holdfast';
export const VIP6 = '2001:db8:10::10';

export interface ScenarioOptions extends ClusterOptions {
  readonly timeoutMs?: number;
  /** The skip reason. */
  readonly skip?: string | undefined;
  /** The final assertion. Default: `assertIntact`. */
  readonly check?: (cluster: Cluster) => Promise<void>;
}

/** A test with a cluster of its own. When it fails, the newest events and the logs of all units are in its message. */
export function clusterTest(
  name: string,
  options: ScenarioOptions,
  body: (cluster: Cluster, t: TestContext) => Promise<void>,
): void {
  test(name, { skip: options.skip ?? labUnavailable() ?? false, timeout: options.timeoutMs ?? 120_000 }, async (t) => {
    await using cluster = await Cluster.start(options);
    try {
      await body(cluster, t);
      await (options.check ?? assertIntact)(cluster);
    } catch (error) {
      const history = await cluster.observer.history(VIP).catch(String);
      const events = await cluster.product.mustCli(['events']).catch(String);
      throw new Error(
        `${error instanceof Error ? error.message : String(error)}\n${VIP}: ${String(history)}\n${events}\n${await cluster.lab.logs()}`,
        { cause: error },
      );
    }
  });
}

/**
 * A subtest on a shared cluster, which it must leave as it found it. The first failure ends the whole test, because
 * later steps would start from an unexpected state.
 */
export async function step(t: TestContext, name: string, body: (t: TestContext) => Promise<void>): Promise<void> {
  let failure: { readonly error: unknown } | undefined;
  await t.test(name, async (inner) => {
    try {
      await body(inner);
    } catch (error) {
      failure = { error };
      throw error;
    }
  });
  if (failure !== undefined) throw failure.error;
}

/** Asserts no overlaps, no missing events, increasing epochs, and that no node stores an epoch never granted. */
async function assertIntact(cluster: Cluster): Promise<void> {
  deepEqual(await cluster.observer.overlaps({ sinceMs: 0 }), [], 'never two holders of an address');
  for (const comm of ['nginx', 'mariadbd'])
    deepEqual(await cluster.observer.processOverlaps(comm), [], `never two nodes that run ${comm}`);
  // a group may be granted during this check
  const before = (await cluster.status()).groups;
  const events = await everyEvent(cluster);
  deepEqual(
    events.map((event) => event.seq),
    events.map((_, index) => (events[0]?.seq ?? 1) + index),
    'no event is missing',
  );
  const { groups } = await cluster.status();
  const highest = new Map<string, number>();
  for (const { kind, group = '', epoch = 0 } of events) {
    if (kind !== 'group.granted') continue;
    ok(epoch > (highest.get(group) ?? 0), `epoch ${epoch} of ${group} was granted after ${highest.get(group)}`);
    highest.set(group, epoch);
  }
  for (const [group, { epoch }] of Object.entries(groups)) {
    const granted = highest.get(group) ?? 0;
    ok(
      (before[group]?.epoch ?? 0) <= granted && granted <= epoch,
      `epoch ${granted} of ${group} is in the events, the status has ${epoch}`,
    );
  }
  for (const host of cluster.lab.hosts.values()) {
    const called = await groupsByLease(host);
    for (const [lease, epoch] of Object.entries(await rememberedEpochs(host))) {
      const group = called.get(lease) ?? lease;
      ok(
        epoch <= (groups[group]?.epoch ?? highest.get(group) ?? 0),
        `${host.name} remembers epoch ${epoch} of ${group}, never granted`,
      );
    }
  }
}

/** The group name of each lease that a node knows. The two differ after a rename. */
async function groupsByLease(host: Host): Promise<ReadonlyMap<string, string>> {
  const text = await host.readFile(`${stateDir}/config.json`).catch(() => '{"groups":[]}');
  const { groups } = JSON.parse(text) as { groups: { name: string; label?: string }[] };
  return new Map(groups.map(({ name, label = name }) => [name, label]));
}

/** The highest epochs that a node has on disk. */
export async function rememberedEpochs(host: Host): Promise<Record<string, number>> {
  const text = await host.readFile(`${stateDir}/epochs.json`).catch(() => '{"epochs":{}}');
  return epochsIn(text)?.epochs ?? {};
}

function parentOf(pid: number): number | undefined {
  try {
    return Number(/^PPid:\s*(\d+)$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  } catch {
    return undefined; // The process has exited.
  }
}

/**
 * The PIDs, as seen from outside the host, of its processes that have this name (`comm`). A server's main process comes before its workers, also
 * when PIDs have wrapped around.
 */
export function pidsOf(host: Host, comm: string): number[] {
  const hasName = (pid: number) => {
    try {
      // an OCF agent's script briefly has the name of its service, and heartbeat:nginx runs nginx to get its version
      const cmdline = readFileSync(`/proc/${pid}/cmdline`, 'utf8');
      // (an exiting process has a name, but an empty command line)
      return (
        cmdline !== '' &&
        !/\/usr\/lib\/ocf\/|\0-[tvV]\0/.test(cmdline) &&
        readFileSync(`/proc/${pid}/comm`, 'utf8').trim() === comm
      );
    } catch {
      return false; // The process has exited.
    }
  };
  const pids = host
    .processes()
    .filter(hasName)
    .sort((a, b) => a - b);
  const workers = pids.filter((pid) => pids.includes(parentOf(pid) ?? 0));
  return [...pids.filter((pid) => !workers.includes(pid)), ...workers];
}

/** The pid of the guard of a node. */
export function guardPid(host: Host): number {
  const [pid] = pidsOf(host, 'holdfast-guard');
  if (pid === undefined) throw new Error(`no guard runs on ${host.name}`);
  return pid;
}

/** Waits until the group runs on alice and every other node can take over. */
export async function runningOnAlice(cluster: Cluster): Promise<Host> {
  equal(await cluster.settled('running'), 'alice', 'the first of the `on` list');
  await cluster.healthy();
  return cluster.host('alice');
}

/** Starts a client that polls the virtual address, and waits for the first response. */
export async function webClient(cluster: Cluster): Promise<Client> {
  const client = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
  await client.nextAnswer(10_000);
  return client;
}

/** Waits until nothing of the group is on this host. */
export async function nothingLeft(cluster: Cluster, host: Host, deadlineMs = 10_000): Promise<void> {
  await until(() => !cluster.observer.holders(VIP).includes(host.name) && pidsOf(host, 'nginx').length === 0, {
    deadlineMs,
    what: `the address and nginx to be gone from ${host.name}`,
  });
}

/** Waits until the node is `ready` again. */
export async function backAndReady(cluster: Cluster, node: string, deadlineMs = 20_000): Promise<void> {
  await until(async () => (await cluster.status()).nodes[node]?.state === 'ready', {
    deadlineMs,
    what: `${node} to be ready again`,
  });
}

/** How long nobody held the address, from its loss by one host to its arrival at the next, in ms. */
export async function addressGaps(cluster: Cluster, address = VIP): Promise<string[]> {
  const spans = (await cluster.observer.history(address)).map((line) => {
    const [, host = '', from = '', to = ''] = /^(\S+): (\S+) to (\S+)$/.exec(line) ?? [];
    return { host, from: Number(from), to: Number(to) };
  });
  return spans
    .slice(1)
    .map(
      (span, index) => `${spans[index]?.host} → ${span.host} ${(span.from - (spans[index]?.to ?? 0)).toFixed(1)} ms`,
    );
}

/** Waits for `ms` on the observer's clock, for faults that must last. */
export async function lasting(ms: number, what: string): Promise<void> {
  const since = monotonicMs();
  await until(() => monotonicMs() - since >= ms, { deadlineMs: ms + 5_000, what, everyMs: 50 });
}

/** One group on the nodes named, with the address and one test agent. */
export function withTestAgent(
  agent: string,
  options: { hosts?: readonly string[]; more?: string; lease?: string } = {},
): string {
  const line = `      - { ocf: { agent: "holdfast-test:${agent}" }${options.more === undefined ? '' : `, ${options.more}`} }`;
  return documentOf(options.hosts ?? names, [resources.vip, line], {
    ...(options.lease === undefined ? {} : { lease: options.lease }),
  });
}

/** Restarts the agent as an upgrade does, and waits until the new agent has reported. */
export async function restartAgent(cluster: Cluster, host: Host): Promise<void> {
  const agent = cluster.product.agent(host);
  const since = (await cluster.events()).at(-1)?.seq ?? 0;
  await agent.stop('SIGTERM');
  await agent.start();
  await until(
    async () =>
      (await cluster.events()).some(
        ({ kind, seq, node }) => kind === 'agent.started' && seq > since && node === host.name,
      ),
    { deadlineMs: 10_000, what: `the new agent of ${host.name} to report` },
  );
}

/** The exit code and output of `status --check`, as a monitoring system gets them. */
export async function statusCheck(cluster: Cluster): Promise<{ code: number | null; line: string }> {
  const { code, stdout } = await cluster.product.cli(['status', '--check']);
  return { code, line: stdout.trim() };
}

export async function assertStatusOk(cluster: Cluster): Promise<void> {
  const { code, line } = await statusCheck(cluster);
  equal(code, 0, line);
}

export const lanInterface = networks.lan.interface;
