import type { ClientRequest, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';

/**
 * Reads the body of an answer. One that is longer than `maxBytes` ends the connection.
 * @param what names the answer in an error.
 * @throws Error when it is longer, or cut off before its end.
 */
export function readAnswer(answer: IncomingMessage, maxBytes: number, what = 'the answer'): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    answer.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > maxBytes) answer.destroy(new Error(`${what} is too long`));
      else chunks.push(chunk);
    });
    answer.on('error', reject);
    answer.on('end', () => resolve(Buffer.concat(chunks)));
  });
}

/** Allows for three lost packets. */
const CONNECT_MS = 3_000;

/** Applies a connect timeout, independent of the timeout for the response. */
export function connectInTime(request: ClientRequest): void {
  request.once('socket', (socket: Socket) => {
    if (!socket.connecting) return;
    const tooLate = setTimeout(() => request.destroy(new Error(`no connection within ${CONNECT_MS} ms`)), CONNECT_MS);
    socket.once('connect', () => clearTimeout(tooLate)).once('close', () => clearTimeout(tooLate));
  });
}
