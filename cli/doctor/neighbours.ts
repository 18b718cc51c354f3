/**
 * Asks the neighbours on the LAN who has an address. The doctor starts a guard of its own for that, in a directory of its own: the node's guard
 * sends probes for its agent alone, and would kill the agent if another process took its place.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { GuardClient } from '../../node-agent/guard/index.ts';
import type { Asked, Question } from '../../node-agent/resources/index.ts';
import { aborted, textOf } from '../../node-agent/system/index.ts';

/** Longer than the start of an address listens, since no service waits for the doctor. */
const LISTEN_MS = 500;
/** A guard without leases ends at once. */
const END_MS = 2_000;

/** @returns for each question, in order, the answer or why there is none. */
export async function askNeighbours(guardPath: string, questions: readonly Question[]): Promise<Asked[]> {
  if (questions.length === 0) return [];
  const directory = await mkdtemp(join(tmpdir(), 'holdfast-doctor-'));
  const ended = Promise.withResolvers<void>();
  try {
    const guard = await GuardClient.connect(directory, { spawn: guardPath, onLost: () => ended.resolve() });
    try {
      const { pid } = await guard.hello();
      const answers: Asked[] = [];
      // one after the other, because the guard takes only a few at once
      for (const question of questions) answers.push(await ask(guard, question));
      process.kill(pid, 'SIGTERM');
      await Promise.race([ended.promise, aborted(AbortSignal.timeout(END_MS))]);
      return answers;
    } finally {
      guard.close();
    }
  } catch (error) {
    return questions.map(() => ({ notAsked: textOf(error) }));
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

function ask(guard: GuardClient, { interface: name, address }: Question): Promise<Asked> {
  return guard.probe(name, address, LISTEN_MS).catch((error: unknown) => ({ notAsked: textOf(error) }));
}
