/** Finds the files that a workload needs and this node lacks. */
import { stat } from 'node:fs/promises';
import { isBelow, type ResourceDeclaration } from '../../../schemas/resources/index.ts';
import { errnoOf } from '../../system/index.ts';

interface Group {
  readonly name: string;
  readonly resources: readonly ResourceDeclaration[];
}

/**
 * True if the path may exist only where the group runs: it is on a `mount` or is a DRBD device, or an OCF agent or an
 * earlier unit may provide it. Other groups count, because this one may be colocated with them.
 */
export function mayProvidePath(groups: readonly Group[], group: string, id: string, path: string): boolean {
  const own = groups.find(({ name }) => name === group)?.resources ?? [];
  const earlier = own.slice(
    0,
    Math.max(
      0,
      own.findIndex((one) => one.id === id),
    ),
  );
  const others = groups.flatMap(({ name, resources }) => (name === group ? [] : resources));
  const provides = (one: ResourceDeclaration) =>
    one.type === 'ocf' ||
    (one.type === 'drbd' && path.startsWith('/dev/')) ||
    (one.type === 'mount' && isBelow(`${path}/`, one.directory));
  return earlier.some(({ type }) => type === 'service') || [...earlier, ...others].some(provides);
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
