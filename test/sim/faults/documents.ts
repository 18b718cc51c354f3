/** Document changes, which some nodes receive late or never. */
import { type Variant, VariedKind } from '../clusters.ts';
import { LEASES } from '../document.ts';
import { EditedKind } from '../editor.ts';
import type { Faults, Kinds } from './faults.ts';

/** Applies a different document for a while. */
function variant(faults: Faults, meanMs: number, change: (kind: VariedKind) => Partial<Variant> | undefined): void {
  const { kind } = faults.cluster;
  if (!(kind instanceof VariedKind)) return;
  const changed = change(kind);
  if (changed !== undefined) faults.applyForAWhile(meanMs, kind.document({ ...kind.first, ...changed }));
}

/** The changes for a document with variants. */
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
  // `apart` no longer applies to a removed group
  'group-removed': (faults) =>
    variant(faults, 8_000, ({ ruleName }) => (ruleName.includes('apart') ? undefined : { withoutLog: true })),
};

/** Gaps between consecutive documents. */
const GAPS_MS = [5, 60, 600, 3_000];

/** An operator makes up to four random edits in a row; sometimes the coordinator restarts meanwhile. */
export function edits({ cluster, random }: Faults): void {
  const { kind, world, coordinator } = cluster;
  if (!(kind instanceof EditedKind)) return;
  const gapMs = random.pick(GAPS_MS);
  const documents = random.pick([1, 1, 2, 3, 4]);
  for (let document = 0; document < documents; document++)
    world.after(document * gapMs, () => {
      if (world.quiet) return;
      const names = kind.edit();
      for (const edit of names) world.count(`edit: ${edit}`);
      world.note('EDITOR', () => `${names.join(', ')}: ${kind.text}`);
      cluster.apply();
    });
  if (random.chance(0.2))
    world.after(documents * gapMs * random.next(), () => {
      coordinator.crash();
      coordinator.begin();
    });
}
