/** Which clusters there are, asked before any object of a cluster is addressed. */
import type { Registry } from './object.ts';

export { Registry } from './object.ts';

/** What the runtime binds (worker/env.ts). */
export interface RegistryEnv {
  readonly REGISTRY: DurableObjectNamespace<Registry>;
}

const REGISTRY_NAME = 'registry';

/**
 * A name once seen needs no second question. Of this isolate: another one may have deleted the cluster since, and then the cluster's own object says that there
 * is none.
 */
const registered = new Set<string>();

export function registryOf(env: RegistryEnv): DurableObjectStub<Registry> {
  return env.REGISTRY.get(env.REGISTRY.idFromName(REGISTRY_NAME));
}

export async function register(env: RegistryEnv, name: string, createdAt = Date.now()): Promise<void> {
  await registryOf(env).add(name, createdAt);
  registered.add(name);
}

export async function unregister(env: RegistryEnv, name: string, who: string) {
  const deletion = await registryOf(env).remove(name, Date.now(), who);
  registered.delete(name);
  return deletion;
}

/**
 * Is there a cluster of this name? A registry that fails must not cut off clusters that work: then the answer is yes, and the cluster's
 * own object says what it is.
 */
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
