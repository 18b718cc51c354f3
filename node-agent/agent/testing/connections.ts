/** The fake machine's connections. None reaches the network; a fake web server redirects to another machine. */
import { Duplex } from 'node:stream';

export type Connected =
  | { readonly kind: 'connect'; readonly host: string; readonly port: number; readonly from: string | undefined }
  | { readonly kind: 'send'; readonly text: string };

const READY = 'HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nready';
/** The response on port 8081. */
const ELSEWHERE = 'HTTP/1.1 302 Found\r\nLocation: http://198.51.100.7/\r\nContent-Length: 0\r\n\r\n';

/** The options that the product passes to `connect` of node:net and node:tls. */
export interface Wanted {
  readonly host?: string;
  readonly port?: number;
  readonly localAddress?: string;
}

export class FakeSocket extends Duplex {
  readonly localPort = 40_000;
  readonly remotePort: number;
  readonly #note: (noted: Connected) => void;
  readonly #answer: string;

  constructor({ host = '', port = 0, localAddress }: Wanted, note: (noted: Connected) => void) {
    super();
    this.#note = note;
    this.remotePort = port;
    this.#answer = port === 8081 ? ELSEWHERE : READY;
    note({ kind: 'connect', host, port, from: localAddress });
    setImmediate(() => {
      if (this.destroyed) return;
      this.emit('connect');
      this.emit('secureConnect');
    });
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, next: () => void): void {
    this.#note({ kind: 'send', text: chunk.toString('latin1') });
    this.push(this.#answer);
    next();
  }
}
