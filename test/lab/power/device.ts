/**
 * A fence device on the LAN. Its network side runs on the laboratory's client, and calls this process through a Unix
 * socket to read or switch the power.
 */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Host } from '../hosts/host.ts';
import type { Lab } from '../hosts/lab.ts';
import type { Unit } from '../hosts/unit.ts';
import { until } from '../tools/until.ts';
import type { PowerSwitch } from './switch.ts';

export const USERNAME = 'fencer';
/** IPMI allows 16 characters. The punctuation tests the quoting on the way to the device. */
export const PASSWORD = 'Zq7vK4x&w=;(p';
export const PASSWORD_FILE = '/etc/holdfast/bmc.password';

/** A device in the `power` section of a node's policy. */
export interface PolicyDevice {
  readonly agent: string;
  readonly params: Readonly<Record<string, string | number | boolean>>;
  readonly secrets: Readonly<Record<string, string>>;
  readonly powerOn?: boolean;
  readonly neverSaved?: boolean;
}

export interface Endpoint {
  readonly address: string;
  readonly port: number;
  /** The device's directory on the client. */
  readonly dir: string;
  /** The Unix socket on which `Protocol.respond` serves HTTP. */
  readonly socket: string;
}

export interface Protocol {
  readonly agent: string;
  /** The fence agent's parameters beside address and credentials. */
  params(target: Host): PolicyDevice['params'];
  /** Writes the server's files. @returns its command line. */
  install(client: Host, endpoint: Endpoint, target: Host): Promise<string[]>;
  respond(power: PowerSwitch, request: IncomingMessage, body: string): [status: number, body: string];
}

const FIRST_PORT = 6230;

export class FenceDevice {
  readonly power: PowerSwitch;
  readonly entry: PolicyDevice;
  readonly #client: Host;
  readonly #unit: Unit;

  private constructor(power: PowerSwitch, entry: PolicyDevice, client: Host, unit: Unit) {
    this.power = power;
    this.entry = entry;
    this.#client = client;
    this.#unit = unit;
  }

  /** Starts a device that ends with the laboratory. Create devices one at a time. */
  static async create(lab: Lab, protocol: Protocol, power: PowerSwitch): Promise<FenceDevice> {
    const { client } = lab;
    const port = FIRST_PORT + client.units.length;
    const dir = `/srv/device-${port}`;
    const endpoint = { address: client.address('lan'), port, dir, socket: `/run/device-${port}.sock` };
    const argv = await protocol.install(client, endpoint, power.host);
    const server = createServer(async (request, response) => {
      const [status, body] = protocol.respond(power, request, await text(request));
      response.writeHead(status).end(body);
    });
    await once(server.listen(await client.path(endpoint.socket)).unref(), 'listening');
    lab.onClose(async () => {
      server.close();
      await power.idle();
    });
    const params = { ip: endpoint.address, ipport: port, username: USERNAME, ...protocol.params(power.host) };
    const entry = { agent: protocol.agent, params, secrets: { password: PASSWORD_FILE } };
    const device = new FenceDevice(power, entry, client, client.unit(`device-${port}`, argv, { restart: 'no' }));
    await device.start();
    return device;
  }

  async start(): Promise<void> {
    await this.#unit.start();
    const sockets = ['ss', '-Hlntu', `sport = :${this.entry.params.ipport}`];
    const { name, logFile = '' } = this.#unit;
    const hasExited = () => this.#unit.process === undefined;
    await until(async () => hasExited() || (await this.#client.mustExec(sockets)), {
      deadlineMs: 20_000,
      what: `${name} to listen`,
    });
    if (hasExited()) throw new Error(`${name} exited: ${await readFile(logFile, 'utf8')}`);
  }

  /** The device no longer responds. The host's power is unchanged. */
  async stop(): Promise<void> {
    await this.#unit.stop('SIGKILL');
  }
}
