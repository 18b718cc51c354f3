/**
 * A cluster to play with, and for tests of its clients: the product's coordinator with its page, and a machine for each node of the document,
 * whose agent is real and whose services are simulated. It needs neither root nor a compiler, and nothing of it leaves this computer.
 *
 * @example
 * const shop = await startPlayground();
 * after(() => shop.close());
 * await shop.runs({ web: 'alice', db: 'bob', reports: 'carol' });    // waits for it
 * shop.machines.alice.powerOff();                                    // powerOn(), pullCable(), plugInCable()
 * await shop.runs({ web: 'bob' });
 * shop.machines.bob.break('nginx');                                  // fails there until repair('nginx'); crash('nginx'): once
 * await shop.until(({ groups }) => groups.web?.owner === 'carol', 'web to leave bob');
 * await shop.coordinator.powerOff();                                 // powerOn() brings it back with its data
 *
 * `shop.url` answers as the coordinator does, to `shop.token` as to its administrator; its page is at `${shop.url}/#/${shop.cluster}`.
 * `startPlayground({ document })` starts another cluster than first.yaml, with as many machines as `nodes` names; `lease: fast` in it halves every wait.
 */
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Status } from '../schemas/api/status.ts';
import type { Wires } from '../test/sim/host.ts';
import { Api } from './api.ts';
import { Cable } from './cable.ts';
import { Coordinator } from './coordinator.ts';
import { Machine } from './machine.ts';
import { RealTime } from './real-time.ts';

export type { Machine };

/** Waits normally take seconds; the margin is for a busy computer. */
const DEADLINE_MS = 60_000;
const POLL_MS = 50;

export interface PlaygroundOptions {
  /** The initial document. Default: first.yaml. */
  readonly document?: string;
  /** The Cloudflare plan that the coordinator assumes. Default: self-hosted. */
  readonly plan?: 'free' | 'paid';
}

export class Playground {
  /** The coordinator's URL, without a trailing slash. It stays the same across restarts. */
  readonly url: string;
  readonly token: string;
  /** Name of the cluster. */
  readonly cluster: string;
  readonly coordinator: Pick<Coordinator, 'isOn' | 'powerOn' | 'powerOff'>;
  /** By their names. */
  readonly machines: Readonly<Record<string, Machine>>;
  /** Calls the API as the administrator: `call('POST', 'groups/web/stop')`. */
  readonly call: Api['call'];
  readonly status: Api['status'];
  /** Stops the coordinator and the machines, and deletes their data. */
  readonly close: () => Promise<void>;

  constructor(parts: Pick<Playground, 'url' | 'token' | 'cluster' | 'coordinator' | 'machines' | 'close'>, api: Api) {
    const { url, token, cluster, coordinator, machines, close } = parts;
    this.url = url;
    this.token = token;
    this.cluster = cluster;
    this.coordinator = coordinator;
    this.machines = machines;
    this.close = close;
    this.call = (...args) => api.call(...args);
    this.status = () => api.status();
  }

  /** Waits until the status satisfies the predicate. @param what completes "timed out waiting for …". */
  async until(predicate: (status: Status) => boolean, what: string): Promise<Status> {
    const deadline = performance.now() + DEADLINE_MS;
    for (;;) {
      // the coordinator may be off for now
      const status = await this.status().catch((error: unknown) => String(error));
      if (typeof status !== 'string' && predicate(status)) return status;
      if (performance.now() > deadline)
        throw new Error(`timed out waiting for ${what}; last seen: ${JSON.stringify(status, null, 1)}`);
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }

  /** Waits until each of these groups runs on its node. */
  runs(wanted: Readonly<Record<string, string>>): Promise<Status> {
    const places = Object.entries(wanted);
    return this.until(
      ({ groups }) => places.every(([name, node]) => groups[name]?.state === 'running' && groups[name].owner === node),
      places.map(([name, node]) => `${name} on ${node}`).join(', '),
    );
  }
}

export async function startPlayground({ document, plan }: PlaygroundOptions = {}): Promise<Playground> {
  const first = document ?? (await readFile(join(import.meta.dirname, 'first.yaml'), 'utf8'));
  const cluster = /^cluster: *([\w-]+)/m.exec(first)?.[1] ?? 'shop';
  const token = randomBytes(32).toString('base64url');
  const coordinator = await Coordinator.start(token, plan);
  const cables: Cable[] = [];
  const lay = async () => {
    const cable = await Cable.lay(() => coordinator.port);
    cables.push(cable);
    return cable;
  };
  const world = new RealTime();
  const machines: Record<string, Machine> = {};
  // hours of missed renewals cannot be replayed, so the machines count as powered off meanwhile
  world.onSlept = (pass) => {
    const on = Object.values(machines).filter(({ powered }) => powered);
    for (const machine of on) machine.powerOff();
    pass();
    for (const machine of on) machine.powerOn();
  };
  const close = async () => {
    for (const machine of Object.values(machines)) machine.powerOff();
    world.end();
    for (const cable of cables) cable.close();
    await coordinator.close();
  };
  const lan: Wires['lan'] = (from, address, message) => {
    const [sender, receiver] = [from.address, address].map((one) =>
      Object.values(machines).find((machine) => machine.address === one),
    );
    if (sender?.isReachable === true)
      world.after(1, () => receiver?.isReachable === true && receiver.receiveFromPeer(message));
  };
  try {
    const { url } = await lay();
    const origin = url.replace(/\/$/, '');
    const api = new Api(origin, token, cluster);
    await api.createCluster(first);
    const nodes = Object.keys((await api.status()).nodes);
    const identities = await Promise.all(
      nodes.map(async (node) => {
        const { privateKey: key } = generateKeyPairSync('ed25519');
        const [cable, { clusterKey, history }] = await Promise.all([lay(), api.join(node, key)]);
        return { cable, identity: { url: cable.url, cluster, node, clusterKey, history, key } };
      }),
    );
    for (const [index, { cable, identity }] of identities.entries())
      machines[identity.node] = new Machine({ world, identity, address: `192.0.2.${index + 1}`, cable, lan });
    for (const machine of Object.values(machines)) machine.powerOn();
    return new Playground({ url: origin, token, cluster, coordinator, machines, close }, api);
  } catch (error) {
    await close();
    throw error;
  }
}
