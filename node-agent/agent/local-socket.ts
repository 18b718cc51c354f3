/** STATE_DIR/agent.sock: serves the local command line, and keeps a second agent off the same state directory. */
import { chmodSync, rmSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import * as z from 'zod';
import { isPublicKey } from '../../schemas/wire/session.ts';
import type { Place } from '../link/index.ts';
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

export interface LocalAnswers {
  status(): Record<string, unknown>;
  /** Switches to a replacement coordinator. @returns the problem, if any. */
  follow?(place: Place): Promise<string | undefined>;
  /** The same coordinator has another URL. @returns as `follow`. */
  setUrl?(url: string): Promise<string | undefined>;
  /** DRBD's handlers, with the name of the resource: `fence-peer` may take some seconds. */
  drbd?(handler: DrbdHandler, resource: string): Promise<Record<string, unknown>>;
}

export type DrbdHandler = 'fence-peer' | 'unfence-peer';

const requestSchema = z.union([
  z.strictObject({ query: z.literal('status') }),
  z.strictObject({ query: z.literal('follow'), url: z.url(), clusterKey: z.string().refine(isPublicKey) }),
  z.strictObject({ query: z.literal('set-url'), url: z.url() }),
  z.strictObject({ query: z.enum(['fence-peer', 'unfence-peer']), resource: z.string().min(1).max(64) }),
]);

/** @throws {AgentRunning} */
export async function listenLocally(stateDir: string, answers: LocalAnswers): Promise<Server> {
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
        void respond(socket, line, answers);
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

async function respond(socket: Socket, line: string, answers: LocalAnswers): Promise<void> {
  try {
    socket.end(`${JSON.stringify(await answer(line, answers))}\n`);
  } catch (error) {
    socket.end(`${JSON.stringify({ error: textOf(error) })}\n`);
  }
}

async function answer(line: string, answers: LocalAnswers): Promise<Record<string, unknown>> {
  const { data: request } = requestSchema.safeParse(parseJson(line));
  if (request === undefined) return { error: 'ask {"query":"status"}' };
  if (request.query === 'status') return answers.status();
  if (request.query === 'follow' || request.query === 'set-url') {
    const moving = request.query === 'follow' ? answers.follow?.(request) : answers.setUrl?.(request.url);
    const problem = moving === undefined ? 'the agent is starting' : await moving;
    return problem === undefined ? {} : { error: problem };
  }
  return (await answers.drbd?.(request.query, request.resource)) ?? { error: 'the agent is starting' };
}

function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path);
    const done = (result: boolean) => {
      clearTimeout(timer);
      socket.destroy();
      resolve(result);
    };
    const timer = setTimeout(() => done(true), CONNECT_MS);
    socket.on('connect', () => done(true));
    socket.on('error', () => done(false));
  });
}
