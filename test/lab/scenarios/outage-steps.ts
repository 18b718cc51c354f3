/** Shared steps for outage tests: a client that must see no downtime, nodes' local status, and the outage forecast. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import type { Status } from '../../../schemas/api/api.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { ABSTAIN_AFTER_MS } from '../../../schemas/limits.ts';
import type { Host } from '../hosts/host.ts';
import type { Client } from '../observers/client.ts';
import { type Cluster, documentOf, resources, VIP } from '../product/cluster.ts';
import { monotonicMs, until } from '../tools/until.ts';
import { lasting, names, pidsOf, stateDir, webClient } from './steps.ts';

export const { leaseMs, renewMs, takeoverMs } = LEASE_PROFILES.default;
/** Long enough for any automatic reaction to finish. */
export const SETTLED_MS = 2 * takeoverMs;

/** The baseline period before a fault, for comparing the client's results. */
const REFERENCE_MS = 5_000;

/** For scenarios that need abstentions often, and whose subject is not their delay. */
export const NO_DELAY = { abstainAfter: '0s' } as const;

/** One group `web` on these nodes: the address, and nginx by an agent that takes no time. */
export function served(hosts: readonly string[] = names, options: { lease?: string; abstainAfter?: string } = {}) {
  return {
    hosts,
    services: ['server'] as const,
    document: documentOf(hosts, [resources.vip, resources.server], options),
  };
}

/** The fields of the agent's local status that tests read. */
export interface LocalStatus {
  readonly incarnation: string;
  readonly connected: boolean;
  readonly peersHeardMs: Readonly<Record<string, number | null>>;
  readonly groups: readonly {
    readonly group: string;
    readonly state: string;
    readonly phase: string | null;
    readonly resources: readonly { readonly state: string }[];
    readonly epoch: number;
    readonly voters: readonly string[];
    readonly livesOnPromises: boolean;
    readonly leaseRemainingMs: number | null;
  }[];
}

/**
 * Queries the agent's local socket from this process: a process per poll would take CPU time from a restarting agent.
 * @returns undefined if no agent replies, or the agent is still starting.
 */
export async function localStatus(host: Host): Promise<LocalStatus | undefined> {
  const path = `/proc/${host.initPid}/root${stateDir}/agent.sock`;
  const socket = connect({ path, signal: AbortSignal.timeout(60_000) });
  socket.write('{"query":"status"}\n');
  const reply = await text(socket).catch(() => '');
  if (reply === '') return undefined;
  const status = JSON.parse(reply) as LocalStatus | { error: string };
  return 'error' in status ? undefined : status;
}

/** Waits until this node runs the group on promises, without the coordinator. */
export async function livesOnPromises(host: Host, group = 'web', deadlineMs = 15_000): Promise<void> {
  const lives = async () =>
    (await localStatus(host))?.groups.some((known) => known.group === group && known.livesOnPromises);
  await until(lives, {
    deadlineMs,
    everyMs: 100,
    what: `${group} to keep running on ${host.name} without the coordinator`,
  });
}

/** The guard's reply to `state`. */
export async function guardState(host: Host): Promise<string> {
  const script = `const s=require('net').connect('${stateDir}/guard.sock',()=>s.write('state\\n'));let t='';s.on('data',(d)=>{t+=d;if(/^end$/m.test(t)){console.log(t);process.exit()}})`;
  return await host.mustExec([process.execPath, '-e', script]);
}

/** Waits until these voters abstain and the owner has recorded it: from then on their loss costs nothing. Allows for the default delay. */
export async function goesOnWithout(owner: Host, names: readonly string[], group = 'web'): Promise<void> {
  let state = '';
  const without = async () => {
    state = await guardState(owner);
    const voters = new RegExp(`^group ${group} .*`, 'm').exec(state)?.[0] ?? '';
    return names.every((name) => voters.includes(`~${name}`));
  };
  const what = `${group} on ${owner.name} to need neither the coordinator nor ${names.join(' nor ')}`;
  await until(without, { deadlineMs: ABSTAIN_AFTER_MS + 15_000, everyMs: 100, what }).catch((error) => {
    throw new Error(`${String(error)}; its guard says\n${state}`, { cause: error });
  });
}

/** Asserts that only `owner` has the address and the server. Probes each running host, to cross-check the observer. */
export async function runsOnlyOn(cluster: Cluster, owner: string): Promise<void> {
  for (const host of cluster.lab.hosts.values()) {
    if (host.state.is === 'off') continue;
    const shown = await host.mustExec(['ip', '-o', 'addr', 'show', 'to', VIP]);
    const found = { address: shown.trim() !== '', server: pidsOf(host, 'nginx').length > 0 };
    deepEqual(found, { address: host.name === owner, server: host.name === owner }, `on ${host.name}`);
  }
}

/** One of the group's current voters, other than the owner. */
export async function anotherVoter(owner: Host, group = 'web'): Promise<string> {
  const known = (await localStatus(owner))?.groups.find((one) => one.group === group);
  return known?.voters.findLast((name) => name !== owner.name) ?? '';
}

type Outage = NonNullable<Status['groups'][string]['outage']>;

/** Waits until the status has an outage forecast that satisfies the predicate. @returns the forecast. */
export async function waitForForecast(
  cluster: Cluster,
  is: (outage: Outage) => boolean,
  what: string,
  options: { readonly group?: string; readonly deadlineMs?: number } = {},
): Promise<Outage> {
  const { group = 'web', deadlineMs = 20_000 } = options;
  let last: Outage | undefined;
  try {
    return await until(
      async () => {
        const result = await cluster.product.cli(['status', '--json']);
        if (result.code !== 0) return undefined;
        last = (JSON.parse(result.stdout) as Status).groups[group]?.outage;
        return last !== undefined && is(last) ? last : undefined;
      },
      { deadlineMs, everyMs: 100, what },
    );
  } catch (error) {
    throw new Error(`${String(error)}; the status says ${JSON.stringify(last)}`, { cause: error });
  }
}

/** Waits until the status forecasts that the group would survive an outage. */
export async function safe(cluster: Cluster, group = 'web'): Promise<Outage> {
  return await waitForForecast(cluster, ({ survives }) => survives, `${group} to be safe from an outage`, { group });
}

/** As `safe`, with another voter beside the owner. @returns both. */
export async function safeByAnother(cluster: Cluster): Promise<{ owner: string; voter: string }> {
  const { voters } = await waitForForecast(
    cluster,
    (outage) => outage.survives && outage.voters.length > 1,
    'web to be safe from an outage by the promise of another node',
    { deadlineMs: 40_000 },
  );
  const owner = (await cluster.status()).groups.web?.owner ?? '';
  return { owner, voter: voters.findLast((name) => name !== owner) ?? '' };
}

/** Waits until the group runs in an epoch above this one: a coordinator that has just started shows it as it was. */
export async function runsAbove(cluster: Cluster, epoch: number, deadlineMs = 30_000): Promise<string> {
  return await until(
    async () => {
      const result = await cluster.product.cli(['status', '--json']);
      if (result.code !== 0) return undefined;
      const { web } = (JSON.parse(result.stdout) as Status).groups;
      return web?.state === 'running' && web.epoch > epoch ? web.owner : undefined;
    },
    { deadlineMs, everyMs: 50, what: `web to run in an epoch above ${epoch}` },
  );
}

/** A client that uses the group continuously. */
export class Watch {
  readonly client: Client;
  readonly #cluster: Cluster;

  private constructor(cluster: Cluster, client: Client) {
    this.#cluster = cluster;
    this.client = client;
  }

  static async start(cluster: Cluster): Promise<Watch> {
    return new Watch(cluster, await webClient(cluster));
  }

  /**
   * Runs `body`, and asserts that the service was uninterrupted: no failed request (see `Client.missed`), no address
   * change in the kernel's events, and the same processes. Reports the longest gap between responses, and that of the
   * preceding 5 s.
   */
  async unnoticed(t: TestContext, what: string, on: string, body: () => Promise<void>): Promise<void> {
    const { observer } = this.#cluster;
    const host = this.#cluster.host(on);
    const [nginx, history] = [pidsOf(host, 'nginx'), await observer.history(VIP)];
    const sinceMs = monotonicMs();
    await body();
    const took = monotonicMs() - sinceMs;
    await this.client.nextAnswer(5_000);
    const { unanswered, downtimeMs, pauseMs } = this.client.missed(sinceMs);
    const usual = this.client.missed(sinceMs - REFERENCE_MS, sinceMs);
    t.diagnostic(
      `${what}, ${(took / 1_000).toFixed(0)} s: ${unanswered} requests unanswered, ${downtimeMs.toFixed(0)} ms of downtime; longest pause between two answers ${pauseMs.toFixed(0)} ms (before it ${usual.pauseMs.toFixed(0)} ms)`,
    );
    deepEqual(this.client.failures.filter(({ sentMs }) => sentMs >= sinceMs).slice(0, 3), [], `${what}: all answered`);
    deepEqual(await observer.history(VIP), history, `${what}: the address never left`);
    deepEqual(pidsOf(host, 'nginx'), nginx, `${what}: the very same processes`);
  }

  async stop(): Promise<void> {
    await this.client.stop();
  }
}

/** Asserts that the owner stops the group by the expiry of its unrenewed lease. @returns the time taken, ms. */
export async function stopsInTime(cluster: Cluster, owner: Host, sinceMs: number): Promise<number> {
  await until(() => !cluster.observer.holders(VIP).includes(owner.name), {
    deadlineMs: leaseMs + 10_000,
    everyMs: 2,
    what: `${owner.name} to release the address`,
  });
  const tookMs = monotonicMs() - sinceMs;
  ok(tookMs <= leaseMs + 500, `down by the deadline of the lease: ${tookMs.toFixed(0)} ms`);
  await until(() => pidsOf(owner, 'nginx').length === 0, { deadlineMs: 20_000, what: 'nginx to end' });
  return tookMs;
}

/**
 * Asserts why the agent lost the lease, from its log: on a slow machine a forced stop may overrun, and the guard then
 * kills the agent before it has reported the reason.
 */
export async function assertLossReason(cluster: Cluster, owner: Host, why: RegExp): Promise<void> {
  const log = await readFile(cluster.product.agent(owner).logFile ?? '', 'utf8');
  match([...log.matchAll(/^warning: web: lease of epoch \d+ lost: (.*)$/gm)].at(-1)?.[1] ?? '', why);
}

/** Asserts that no node runs any of the group after enough time for a takeover. */
export async function nobodyStarts(cluster: Cluster): Promise<void> {
  await lasting(SETTLED_MS, 'two takeovers');
  deepEqual(cluster.observer.holders(VIP), [], 'no node starts the group without a grant');
  for (const host of cluster.lab.hosts.values()) deepEqual(pidsOf(host, 'nginx'), [], `nginx on ${host.name}`);
}

/** Restarts the coordinator with its data, and asserts the same owner and epoch. */
export async function backAsBefore(cluster: Cluster, on: string, epoch: number): Promise<void> {
  await cluster.product.startCoordinator();
  await cluster.settled('running', { on, deadlineMs: 20_000 });
  equal((await cluster.status()).groups.web?.epoch, epoch, 'the same epoch');
}
