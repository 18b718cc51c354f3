/**
 * Probes the LAN for holders of an address. This uses a temporary guard in a temporary directory: the node's guard
 * probes only for its agent, and would kill the agent if another client replaced it.
 */
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { GuardClient } from '../../node-agent/guard/index.ts';
import type { ConflictProbe, ConflictProbeResult } from '../../node-agent/resources/index.ts';
import { aborted, textOf } from '../../node-agent/system/index.ts';

/** Longer than the probe before an address starts, because no service waits for the doctor. */
const LISTEN_MS = 500;
/** A guard without leases exits at once. */
const END_MS = 2_000;

/** @returns the result of each probe, in order, or why it could not be sent. */
export async function askNeighbours(
  guardPath: string,
  questions: readonly ConflictProbe[],
): Promise<ConflictProbeResult[]> {
  if (questions.length === 0) return [];
  await using directory = await mkdtempDisposable(join(tmpdir(), 'holdfast-doctor-'));
  const ended = Promise.withResolvers<void>();
  try {
    const guard = await GuardClient.connect(directory.path, { spawn: guardPath, onLost: () => ended.resolve() });
    try {
      const { pid } = await guard.hello();
      const answers: ConflictProbeResult[] = [];
      // sequential, because the guard limits concurrent probes
      for (const question of questions) answers.push(await probe(guard, question));
      process.kill(pid, 'SIGTERM');
      await Promise.race([ended.promise, aborted(AbortSignal.timeout(END_MS))]);
      return answers;
    } finally {
      guard.close();
    }
  } catch (error) {
    return questions.map(() => ({ notAsked: textOf(error) }));
  }
}

function probe(guard: GuardClient, { interface: name, address }: ConflictProbe): Promise<ConflictProbeResult> {
  return guard.probe(name, address, LISTEN_MS).catch((error: unknown) => ({ notAsked: textOf(error) }));
}
