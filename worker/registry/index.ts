/** The registry of cluster names. It is checked before a cluster's object is addressed. */
import type { Tombstone } from '../../schemas/wire/session.ts';
import { REGISTRY_NAME } from '../cluster/index.ts';
import type { Registry } from './object.ts';

export { Registry } from './object.ts';

/** The registry's bindings (worker/env.ts). */
export interface RegistryEnv {
  readonly REGISTRY: DurableObjectNamespace<Registry>;
}

/** This isolate's cache. If another isolate deletes a cached cluster, its object responds with `cluster-unknown`. */
const registered = new Set<string>();

export function registryOf(env: RegistryEnv): DurableObjectStub<Registry> {
  return env.REGISTRY.getByName(REGISTRY_NAME);
}

export async function register(env: RegistryEnv, name: string, createdAt = Date.now()): Promise<void> {
  await registryOf(env).add(name, createdAt);
  registered.add(name);
}

export async function unregister(env: RegistryEnv, name: string, who: string, tombstone: Tombstone | null) {
  const deletion = await registryOf(env).remove(name, Date.now(), who, tombstone);
  registered.delete(name);
  return deletion;
}

/** Also true if the registry fails, so that healthy clusters stay reachable: their own object then decides. */
export async function isRegistered(env: RegistryEnv, name: string): Promise<boolean> {
  if (registered.has(name)) return true;
  try {
    if (!(await registryOf(env).has(name))) return false;
  } catch {
    return true;
  }
  registered.add(name);
  return true;
}
