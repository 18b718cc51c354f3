/** STATE_DIR/agent.sock: serves the local command line, and keeps a second agent off the same state directory. */
import { chmodSync, rmSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import * as z from 'zod';
import { isPublicKey } from '../../schemas/wire/session.ts';
import { parseJson, textOf } from '../system/index.ts';

const CONNECT_MS = 1_000;
/** Timeout for a response that depends on the coordinator. */
const RESPONSE_TIMEOUT_MS = 30_000;
const MAX_REQUEST_BYTES = 4_096;

/** Another agent is listening in this state directory. */
export class AgentRunning extends Error {
  constructor(path: string) {
    super(
      `an agent already runs on this state directory (it answers on ${path}); stop it first, or give --state-dir for a second node`,
    );
    this.name = 'AgentRunning';
  }
}

const requestSchema = z.union([
  z.strictObject({ query: z.literal('status') }),
  z.strictObject({ query: z.literal('follow'), url: z.url(), clusterKey: z.string().refine(isPublicKey) }),
  z.strictObject({ query: z.literal('set-url'), url: z.url() }),
  z.strictObject({ query: z.enum(['fence-peer', 'unfence-peer']), resource: z.string().min(1).max(64) }),
]);

export type LocalHandler = (request: z.infer<typeof requestSchema>) => Promise<object>;

/** @throws {AgentRunning} */
export async function listenLocally(stateDir: string, handle: LocalHandler): Promise<Server> {
  const path = join(stateDir, 'agent.sock');
  if (await isListening(path)) throw new AgentRunning(path);
  rmSync(path, { force: true });
  const server = createServer((socket) => {
    let line = '';
    socket.setEncoding('utf8');
    socket.setTimeout(CONNECT_MS * 5, () => socket.destroy());
    socket.on('error', () => socket.destroy());
    socket.on('data', (text: string) => {
      line += text;
      if (line.length > MAX_REQUEST_BYTES) socket.destroy();
      else if (line.includes('\n')) {
        socket.removeAllListeners('data');
        socket.setTimeout(RESPONSE_TIMEOUT_MS);
        void respond(socket, line, handle);
      }
    });
  });
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(path, resolve);
  });
  chmodSync(path, 0o600);
  return server;
}

async function respond(socket: Socket, line: string, handle: LocalHandler): Promise<void> {
  try {
    const { data: request } = requestSchema.safeParse(parseJson(line));
    const response = request === undefined ? { error: 'ask {"query":"status"}' } : await handle(request);
    socket.end(`${JSON.stringify(response)}\n`);
  } catch (error) {
    socket.end(`${JSON.stringify({ error: textOf(error) })}\n`);
  }
}

async function isListening(path: string): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = connect(path);
  using _timer = setTimeout(() => resolve(true), CONNECT_MS);
  socket.on('connect', () => resolve(true));
  socket.on('error', () => resolve(false));
  return await promise.finally(() => socket.destroy());
}
