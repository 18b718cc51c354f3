/**
 * Terminates TLS in front of workerd. workerd needs a restart to change its certificate, and cannot serve TLS and plain
 * HTTP on one port, which nodes need while they switch from one to the other.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import {
  createSecureContext,
  createServer as createTlsServer,
  type TLSSocket,
  type Server as TlsServer,
} from 'node:tls';
import { textOf } from '../../../node-agent/system/index.ts';
import { protocolOfPin } from '../../../schemas/wire/pin.ts';
import type { KeyPair, OwnCertificate } from './own-certificate.ts';

/** The first byte of a TLS connection; no HTTP method begins with it. */
const HANDSHAKE = 0x16;
/** The timeout for the first byte, and again for the handshake. */
const OPENING_MS = 15_000;
/** After so much silence the kernel checks whether the client still exists. */
const KEEP_ALIVE_MS = 60_000;
/** The same as workerd's: all nodes of all clusters may connect at once. */
const BACKLOG = 4_096;

export interface FrontOptions {
  /** For clients that pin none of `pinnable`. */
  readonly pair: KeyPair;
  readonly pinnable: readonly OwnCertificate[];
  /** workerd's Unix sockets for plain and for TLS connections. */
  readonly behind: { readonly plain: string; readonly tls: string };
  readonly log: (text: string) => void;
}

export class Front {
  readonly #options: FrontOptions;
  readonly #listener: Server;
  readonly #tls: TlsServer;
  readonly #clients = new Set<Socket>();

  constructor(options: FrontOptions) {
    this.#options = options;
    const contexts = new Map(
      options.pinnable.map(({ pin, key, cert }) => [protocolOfPin(pin), createSecureContext({ key, cert })]),
    );
    function choose(this: TLSSocket, { protocols }: { readonly protocols: readonly string[] }): string | undefined {
      const pinned = protocols.map((protocol) => contexts.get(protocol)).find((context) => context !== undefined);
      if (pinned !== undefined) this.setKeyCert(pinned);
      return protocols.find((protocol) => protocol.startsWith('http/1.'));
    }
    this.#tls = createTlsServer({ ...options.pair, handshakeTimeout: OPENING_MS, ALPNCallback: choose }, (client) =>
      relay(client, options.behind.tls),
    );
    this.#tls.on('tlsClientError', (_, client) => client.destroy());
    this.#listener = createServer(
      { allowHalfOpen: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS },
      (client) => this.#accept(client),
    );
  }

  /** @returns the port. @throws the system's error. */
  async listen(host: string, port: number): Promise<number> {
    // `*` is workerd's wildcard address
    await once(this.#listener.listen({ ...(host === '*' ? {} : { host }), port, backlog: BACKLOG }), 'listening');
    this.#listener.on('error', (error) => this.#options.log(`cannot accept a connection: ${textOf(error)}`));
    return (this.#listener.address() as AddressInfo).port;
  }

  /** Changes the certificate for new connections. Open ones are unaffected. */
  use(pair: KeyPair): void {
    this.#tls.setSecureContext(pair);
  }

  close(): void {
    this.#listener.close();
    for (const client of this.#clients) client.destroy();
  }

  #accept(client: Socket): void {
    this.#clients.add(client);
    const silent = setTimeout(() => client.destroy(), OPENING_MS);
    client.on('error', () => client.destroy());
    client.once('close', () => {
      clearTimeout(silent);
      this.#clients.delete(client);
    });
    client.once('readable', () => {
      clearTimeout(silent);
      const first: Buffer | null = client.read();
      if (first === null) return void client.destroy();
      client.unshift(first);
      if (first[0] === HANDSHAKE) this.#tls.emit('connection', client);
      else relay(client, this.#options.behind.plain);
    });
  }
}

function relay(client: Socket, path: string): void {
  const workerd = connect({ path });
  client.pipe(workerd).pipe(client);
  // an error is followed by `close`
  client.on('error', () => client.destroy()).on('close', () => workerd.destroy());
  workerd.on('error', () => workerd.destroy()).on('close', () => client.destroySoon());
}
