/** Names of the files that a node keeps under its state directory. */
import { createHash } from 'node:crypto';
import { join, resolve } from 'node:path';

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

/** The socket of `holdfast owns`. It is outside the state directory, which only root may enter. */
export function ownsSocket(stateDir: string): string {
  const path = resolve(stateDir);
  const suffix = path === DEFAULT_STATE_DIR ? '' : `-${createHash('sha256').update(path).digest('hex').slice(0, 16)}`;
  return `/run/holdfast/owns${suffix}.sock`;
}

export function resetFile(stateDir: string): string {
  return join(stateDir, 'reset.env');
}
