/** A node without the lease may lack a workload's files or runtime, because other resources provide them at the start. */
import { stat } from 'node:fs/promises';
import { exclusivityOf, isBelow, type ResourceDeclaration } from '../../../schemas/resources/index.ts';
import { errnoOf } from '../../system/index.ts';
import type { Providers } from '../resource.ts';

export function providersOf(
  groups: readonly { readonly name: string; readonly resources: readonly ResourceDeclaration[] }[],
  group: string,
  id: string,
): Providers {
  const own = groups.find(({ name }) => name === group)?.resources ?? [];
  const at = own.findIndex((one) => one.id === id);
  return {
    earlier: at === -1 ? [] : own.slice(0, at),
    others: groups.flatMap(({ name, resources }) => (name === group ? [] : resources)),
  };
}

/** True if the path is on a `mount` or may be a DRBD device, or an earlier program or a storage agent may provide it. */
export function mayProvidePath({ earlier, others }: Providers, path: string): boolean {
  const provides = (one: ResourceDeclaration) =>
    (one.type === 'ocf' && (one.agent === 'heartbeat:Filesystem' || exclusivityOf(one) === 'a disk')) ||
    (one.type === 'drbd' && path.startsWith('/dev/')) ||
    (one.type === 'mount' && isBelow(`${path}/`, one.directory));
  return earlier.some(({ type }) => type === 'service' || type === 'ocf') || [...earlier, ...others].some(provides);
}

/** True if a group starts the runtime's daemon, as when its data is on a replicated disk. */
export function mayProvideRuntime({ earlier, others }: Providers, { type }: ResourceDeclaration): boolean {
  const units = type === 'vm' ? ['libvirtd.service', 'virtqemud.service'] : ['docker.service'];
  return [...earlier, ...others].some((one) => one.type === 'service' && units.includes(one.unit));
}

/** True if a missing path is no fault of this node. */
export type IsProvided = (path: string) => boolean;

export async function isMissing(path: string): Promise<boolean> {
  return await stat(path).then(
    () => false,
    (error: unknown) => errnoOf(error) === 'ENOENT',
  );
}

export async function firstMissing(paths: readonly string[], isProvided: IsProvided): Promise<string | undefined> {
  for (const path of paths) if (!isProvided(path) && (await isMissing(path))) return path;
  return undefined;
}
