/**
 * What a type of resource needs from the node's policy, and how entries of the policy match values. Parameters of a
 * program are as powerful as a command line, so everything that is not plainly harmless is refused.
 */
import type { DeclarationOf, ResourceKind } from '../../schemas/resources/index.ts';

/** Keys below `allow` that hold a list. `ocf` holds parameters instead; scripts have their own section. */
export type ListName = Exclude<ResourceKind, 'ocf' | 'promote' | 'script'> | 'check' | 'route';

/** For each list, the entries that this node allows if the policy omits the list. */
export type NodeDefaults = Readonly<Partial<Record<ListName, readonly string[]>>>;

/** One list of policy.yaml. */
export interface AllowList {
  /** The option `KEY=VALUE` of `policy allow` and `join --allow`: VALUE in the help, and the hint of the completion. */
  readonly option: { readonly value: string; readonly hint?: string };
  /** Both for the commented file that `holdfast join` writes. */
  readonly meaning: string;
  readonly example: string;
  /** What is allowed while the policy lacks the list. `fixed`: the same on every node. Absent: nothing is allowed. */
  readonly defaults?: { readonly are: string; readonly fixed?: readonly string[]; read(): Promise<readonly string[]> };
  /** @returns why the policy cannot have such an entry. */
  entryProblem(entry: string): string | undefined;
}

export const fixedDefaults = (are: string, fixed: readonly string[]) => ({ are, fixed, read: async () => fixed });

/** One grant that a declaration needs from the policy. */
export type Permission = ListPermission | AgentPermission | { readonly script: string };
export type AgentPermission = Pick<DeclarationOf<'ocf'>, 'agent' | 'params'>;

export interface ListPermission {
  readonly list: ListName;
  /** The narrowest entry that grants it. */
  readonly entry: string;
  /** Why it is refused whatever the policy lists. */
  readonly danger?: string | undefined;
  /** @returns the entry that grants it, or why none does. */
  find(entries: readonly string[], node: NodeDefaults): { readonly by: string } | { readonly problem: string };
}

/** A permission that the first matching entry grants. @param what the subject's name in a refusal. */
export function listPermission(
  list: ListName,
  entry: string,
  what: string,
  fits = (one: string) => one === entry,
): ListPermission {
  const find = (entries: readonly string[]) => {
    const by = entries.find(fits);
    if (by !== undefined) return { by };
    return { problem: `${what} is not allowed on this node: ${list} allows ${entries.join(', ') || 'nothing'}` };
  };
  return { list, entry, find };
}

/** A list of names, whose entries may contain `*`. @param what the subject in messages. @param valid the form of a name. */
export function namedList(list: ListName, what: string, valid: RegExp) {
  const problem = (name: string, written = name) =>
    valid.test(name) ? undefined : `${JSON.stringify(written)} is not the name of a ${what}`;
  return {
    entryProblem: (entry: string) => problem(entry.replaceAll('*', 'x'), entry) ?? patternProblem(entry),
    permission: (name: string): ListPermission => ({
      ...listPermission(list, name, `${what} ${JSON.stringify(name)}`, (entry) => matches(entry, name)),
      danger: problem(name),
    }),
  };
}

/** @returns why no pattern with `*` may match a value: it has unusual characters, or a path leads upwards. An exact entry may still allow it. */
export function valueDanger(value: string): string | undefined {
  const bad = /[^A-Za-z0-9_./:@%+=,-]/.exec(value);
  if (bad !== null)
    return `${JSON.stringify(bad[0])} in a value is only taken when the policy lists exactly that value`;
  if (value.split('/').some((segment) => segment === '..' || segment === '.'))
    return 'a path with . or .. in it could lead anywhere';
  return undefined;
}

/** The entry that allows exactly this value. */
export const literalEntry = (value: string) => value.replaceAll('*', '\\*');

/** `*` stands for anything within one segment of a path. An entry with `\*` is a literal, in which that is an asterisk. */
export function matches(pattern: string, value: string): boolean {
  if (pattern.includes('\\*')) return pattern === literalEntry(value);
  if (!pattern.includes('*')) return pattern === value;
  if (valueDanger(value) !== undefined) return false;
  // a `*` does not allow options of a command line
  if (pattern.startsWith('*') && value.startsWith('-')) return false;
  const expression = pattern.split('*').map((part) => part.replace(/[.*+?^${}()|[\]\\/]/g, '\\$&'));
  return new RegExp(`^${expression.join('[^/]*')}$`).test(value);
}

/** @returns why a pattern cannot be an entry of the policy. */
export function patternProblem(pattern: string): string | undefined {
  if (pattern.includes('**')) return '** is not known; * stands for one segment of a path, so list each level';
  if (/[\0\n\r]/.test(pattern)) return 'a line end or a NUL cannot be in a value';
  if (pattern.includes('*') && !pattern.includes('\\*') && pattern.split('/').includes('..'))
    return '.. cannot be in a path with *';
  return undefined;
}

export function isPlainPath(path: string): boolean {
  return path.startsWith('/') && !path.endsWith('/') && !path.includes('//') && valueDanger(path) === undefined;
}

/** @returns why a list of paths cannot have this entry. */
export function pathEntryProblem(entry: string): string | undefined {
  return isPlainPath(entry.replaceAll('*', 'x'))
    ? patternProblem(entry)
    : `${JSON.stringify(entry)} is not a plain absolute path`;
}
