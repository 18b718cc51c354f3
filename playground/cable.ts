/**
 * A machine's cable to the coordinator: a local port that forwards to it while the cable is plugged in. As with TCP,
 * data in flight at a pull arrives after the cable is plugged in again, and so does the close of a connection.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

/** One connection, from the machine to the coordinator. */
interface Line {
  readonly near: Socket;
  readonly far: Socket;
}

export class Cable {
  readonly #server: Server;
  readonly #lines = new Set<Line>();
  /** Connections opened while the cable was pulled. */
  readonly #waiting = new Set<Socket>();
  readonly #port: () => number | undefined;
  #isIn = true;

  private constructor(server: Server, port: () => number | undefined) {
    this.#server = server;
    this.#port = port;
    server.on('connection', (near) => {
      near.on('error', () => undefined);
      if (this.#isIn) this.#join(near);
      else this.#waiting.add(near.pause());
    });
  }

  /** @param port where the coordinator listens now; undefined: it is off. */
  static async lay(port: () => number | undefined): Promise<Cable> {
    const server = createServer({ noDelay: true });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    return new Cable(server, port);
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`;
  }

  pull(): void {
    this.#isIn = false;
    for (const { near, far } of this.#lines) for (const end of [near, far]) end.pause();
  }

  plugIn(): void {
    this.#isIn = true;
    for (const line of this.#lines) {
      for (const end of [line.near, line.far]) end.resume();
      this.#hangUp(line);
    }
    for (const near of this.#waiting) if (!near.destroyed) this.#join(near.resume());
    this.#waiting.clear();
  }

  close(): void {
    this.#server.close();
    for (const { near, far } of this.#lines) for (const end of [near, far]) end.destroy();
    for (const near of this.#waiting) near.destroy();
  }

  #join(near: Socket): void {
    const port = this.#port();
    if (port === undefined) {
      near.destroy();
      return;
    }
    const far = connect({ host: '127.0.0.1', port, noDelay: true });
    const line = { near, far };
    this.#lines.add(line);
    far.on('error', () => undefined);
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('data', (data) => to.write(data));
      from.on('close', () => this.#hangUp(line));
    }
  }

  /** Propagates a close to the other end, if the cable is plugged in. */
  #hangUp(line: Line): void {
    const { near, far } = line;
    if (!this.#isIn || !(near.destroyed || far.destroyed)) return;
    this.#lines.delete(line);
    near.destroySoon();
    far.destroySoon();
  }
}
