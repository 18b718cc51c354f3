/** What people do to the document, while some of the nodes hear of it late, or not at all. */
import { type Variant, VariedKind } from '../clusters.ts';
import { LEASES } from '../document.ts';
import { EditedKind } from '../editor.ts';
import type { Faults, Kinds } from './faults.ts';

/** The document says something else for a while. */
function variant(faults: Faults, meanMs: number, change: (kind: VariedKind) => Partial<Variant> | undefined): void {
  const { kind } = faults.cluster;
  if (!(kind instanceof VariedKind)) return;
  const changed = change(kind);
  if (changed !== undefined) faults.applyForAWhile(meanMs, kind.document({ ...kind.first, ...changed }));
}

/** Of a document that has variants. */
export const VARIANTS: Kinds = {
  'config-change': (faults) =>
    variant(faults, 20_000, ({ first, hosts }) => ({
      lease: faults.random.chance(0.5) ? first.lease : faults.random.pick(LEASES),
      other: faults.random.chance(0.5),
      requiresUplink: faults.random.chance(0.2),
      fewer: hosts.length > 2 && faults.random.chance(0.2),
    })),
  'resource-moved': (faults) => variant(faults, 8_000, () => ({ moved: true })),
  'group-renamed': (faults) =>
    variant(faults, 8_000, ({ ruleName }) => (ruleName === '' ? { renamed: true } : undefined)),
  // what is in no configuration any more is kept apart from nothing
  'group-removed': (faults) =>
    variant(faults, 8_000, ({ ruleName }) => (ruleName.includes('apart') ? undefined : { withoutLog: true })),
};

/** Between documents that come in a row, ms. */
const GAPS_MS = [5, 60, 600, 3_000];

/** An operator edits the document at random, up to four times in a row; now and then the coordinator starts anew meanwhile. */
export function edits({ cluster, random }: Faults): void {
  const { kind, world, coordinator } = cluster;
  if (!(kind instanceof EditedKind)) return;
  const gapMs = random.pick(GAPS_MS);
  const documents = random.pick([1, 1, 2, 3, 4]);
  for (let document = 0; document < documents; document++)
    world.after(document * gapMs, () => {
      if (world.quiet) return;
      const what = kind.edit();
      for (const edit of what) world.count(`edit: ${edit}`);
      world.note('EDITOR', () => `${what.join(', ')}: ${kind.text}`);
      cluster.apply();
    });
  if (random.chance(0.2))
    world.after(documents * gapMs * random.next(), () => {
      coordinator.crash();
      coordinator.begin();
    });
}
