/** Names of the files that a node keeps under its state directory. */
import { join } from 'node:path';

export const DEFAULT_STATE_DIR = '/var/lib/holdfast';

export function identityFiles(stateDir: string) {
  return {
    node: join(stateDir, 'node.json'),
    key: join(stateDir, 'node.key'),
    /** Exists only during a key rotation. */
    nextKey: join(stateDir, 'node.key.next'),
    /** Exists only while a removed node rejoins, because the coordinator no longer accepts its old key. */
    joiningKey: join(stateDir, 'node.key.joining'),
    policy: join(stateDir, 'policy.yaml'),
  };
}

export function resetFile(stateDir: string): string {
  return join(stateDir, 'reset.env');
}
