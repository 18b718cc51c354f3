/** Shared steps for scenarios with webhooks. */
import { join } from 'node:path';
import { type Cluster, repoRoot, until } from '../index.ts';
import type { Call } from '../services/webhook-receiver.ts';

/** Starts a receiver on the coordinator's machine. */
export async function receiverOf({ lab }: Cluster, port = '9000', address = '127.0.0.1') {
  const calls: Call[] = [];
  let listens = false;
  const script = join(repoRoot, 'test/lab/services/webhook-receiver.ts');
  const receiver = await lab.arbiter.spawn([process.execPath, script, port, address], {
    onLine: (line) => {
      const message = JSON.parse(line) as Call | string;
      if (typeof message === 'string') listens = true;
      else calls.push(message);
    },
  });
  await until(() => listens, { deadlineMs: 10_000, what: 'the receiver to listen' });
  return { calls, kill: (signal: NodeJS.Signals) => receiver.kill(signal) };
}
