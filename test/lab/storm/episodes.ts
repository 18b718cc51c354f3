/** Plans the episodes of a storm: which faults come together, when, and where. */
import type { Random } from '../../sim/random.ts';
import type { Host } from '../hosts/host.ts';
import { type Fault, hostFaults, otherFaults } from './faults.ts';
import type { Field } from './field.ts';
import { members } from './members.ts';
import { operations } from './operations.ts';
import { replacements } from './replacement.ts';

const catalog: readonly Fault[] = [...hostFaults, ...otherFaults, ...operations, ...members, ...replacements];

/** The kinds that a storm may be limited to. */
export const kinds: readonly string[] = catalog.map(({ kind }) => kind);

/** One fault of an episode, with all random choices drawn in advance. */
export interface Planned {
  readonly fault: Fault;
  /** 0 ≤ n < 1: which host, see `hostFor`. */
  readonly place: number;
  readonly delayMs: number;
  readonly lastsMs: number;
  readonly draw: Random;
}

export interface Episode {
  readonly planned: readonly Planned[];
  /** True if the next episode starts without waiting for the cluster to settle. */
  readonly hasty: boolean;
}

/** Depends only on the random generator, so the same seed plans the same episodes. */
export function nextEpisode(random: Random, newRandom: (seed: number) => Random, takeoverMs: number): Episode {
  const outage = random.chance(0.25) ? [pickKind(random, 'coordinator-away')] : [];
  const count = outage.length > 0 ? 1 : random.chance(0.5) ? 1 : random.chance(0.7) ? 2 : 3;
  const faults = [...outage, ...Array.from({ length: count }, () => pickFault(random))];
  const planned = faults.map((fault, index): Planned => {
    const [low, high] = fault.lasts ?? [0, 0];
    const delay = index === 0 ? 0 : outage.length > 0 ? random.between(0.3, 2.5) : random.between(0, 1.5);
    const lasts = random.between(low, high);
    return {
      fault,
      place: random.next(),
      delayMs: delay * takeoverMs,
      lastsMs: lasts * takeoverMs,
      draw: newRandom(Math.floor(random.next() * 2 ** 31)),
    };
  });
  return { planned, hasty: random.chance(0.3) && !faults.some(({ exclusive }) => exclusive) };
}

function pickFault(random: Random): Fault {
  let left = random.next() * catalog.reduce((sum, { weight }) => sum + weight, 0);
  for (const fault of catalog) {
    left -= fault.weight;
    if (left < 0) return fault;
  }
  return random.pick(catalog);
}

function pickKind(random: Random, wanted: string): Fault {
  return catalog.find(({ kind }) => kind === wanted) ?? pickFault(random);
}

/** Mostly the owner of the web server, else another owner, or any host. */
export function hostFor(
  { cluster, addresses, names }: Field,
  place: number,
  taken: ReadonlySet<string>,
): Host | undefined {
  const owners = [...addresses.values()].flatMap((address) => cluster.observer.holders(address));
  const candidates = (place < 0.6 ? owners.slice(0, 1) : place < 0.8 ? owners : [...names]).filter(
    (name) => !taken.has(name),
  );
  const free = candidates.length > 0 ? candidates : names.filter((name) => !taken.has(name));
  const name = free[Math.floor(((place * 997) % 1) * free.length)];
  return name === undefined ? undefined : cluster.host(name);
}
