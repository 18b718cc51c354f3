/** The simulated operator's documents. The product's parser reads them, so seeds run only valid documents. */
import type * as z from 'zod';
import type { Config, documentSchema } from '../../schemas/document/config.ts';
import { parseDocument } from '../../schemas/document/document.ts';

export type Document = Omit<z.input<typeof documentSchema>, 'groups'> & { readonly groups: Groups };
type Groups = NonNullable<z.input<typeof documentSchema>['groups']>;
export type WrittenGroup = Groups[string];
export type WrittenResource = NonNullable<WrittenGroup['resources']>[number];
export type WrittenLease = NonNullable<Document['lease']>;

/** Repeats act as weights. A storm's length and the gaps between its faults scale with the lease. */
export const LEASES: readonly WrittenLease[] = [
  ...new Array<WrittenLease>(8).fill('default'),
  ...new Array<WrittenLease>(7).fill('wan'),
  ...new Array<WrittenLease>(3).fill({ ttl: '30s', renew: '6s' }),
  'fast',
  'lan',
];

const parsed = new Map<string, Config>();
const CACHE_SIZE = 200;

/** @throws if the product rejects the document. */
export function configOf(document: Document): Config {
  const text = JSON.stringify(document);
  const known = parsed.get(text);
  if (known !== undefined) return known;
  const result = parseDocument(text);
  if (!result.ok) throw new Error(`the simulator has written ${text}: ${JSON.stringify(result.errors)}`);
  if (parsed.size >= CACHE_SIZE) parsed.clear();
  parsed.set(text, result.config);
  return result.config;
}

/** Mappings whose keys are names that people choose. */
const BY_NAME = ['nodes', 'groups', 'groups.resources.ocf.params'];

/** The keys that a document uses, as paths such as `groups.after.optional`. */
export function keysOf(value: unknown, path = '', isByName = false): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => keysOf(item, path));
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, below]) => {
    if (isByName) return keysOf(below, path);
    const own = path === '' ? key : `${path}.${key}`;
    return [own, ...keysOf(below, own, BY_NAME.includes(own))];
  });
}
