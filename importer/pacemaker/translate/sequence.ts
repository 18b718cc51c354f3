/** The order in which the parts of one group start. */
import type { WrittenResource } from '../../draft.ts';
import type { Link, OrderLink } from './links.ts';
import type { Part } from './parts.ts';

/** Where the constraints leave it open: storage from the bottom up, then addresses, then services. */
function layerOf(written: WrittenResource | undefined): number {
  const agent = written?.ocf?.agent ?? '';
  if (written?.drbd !== undefined) return 0;
  if (/:(?:iscsi|Raid1|mdraid|crypt|LVM|LVM-activate|ZFS)$/.test(agent)) return 1;
  if (written?.mount !== undefined || agent.endsWith(':Filesystem')) return 2;
  if (written?.promote !== undefined) return 3;
  return written?.vip === undefined ? 5 : 4;
}

/** A mount comes before those inside it. */
function depthOf(written: WrittenResource | undefined): number {
  const { mount } = written ?? {};
  return (typeof mount === 'string' ? mount.split(' ')[1] : mount?.directory)?.split('/').length ?? 0;
}

/** Of two orders that contradict each other the earlier kind is kept. */
function weakness({ optional, only }: OrderLink): number {
  return (only === 'stop' ? 2 : 0) + (optional ? 1 : 0);
}

/** @param links between these parts. */
export function sequenceOf(
  parts: readonly Part[],
  links: readonly Link[],
  written: (part: Part) => WrittenResource | undefined,
): Part[] {
  const before = Map.groupBy(
    links.filter(({ dependent, on }) => dependent !== on),
    ({ dependent }) => dependent,
  );
  const left = new Set(parts);
  const sequence: Part[] = [];
  /** The lowest goes next. */
  const keyOf = (part: Part): number[] => {
    const open = (before.get(part) ?? []).filter(({ on }) => left.has(on));
    const orders = open.filter((link): link is OrderLink => link.kind === 'order' && link.mixed !== true);
    const continuesGroup = part.group !== undefined && part.group === sequence.at(-1)?.group;
    return [
      orders.reduce((most, order) => Math.max(most, 4 - weakness(order)), 0),
      layerOf(written(part)),
      depthOf(written(part)),
      continuesGroup ? 0 : 1,
      open.length > 0 ? 1 : 0,
      part.group === undefined ? 1 : 0,
    ];
  };
  while (left.size > 0) {
    const { part } = [...left]
      .map((one) => ({ part: one, key: keyOf(one) }))
      .reduce((best, one) => (isLower(one.key, best.key) ? one : best));
    left.delete(part);
    sequence.push(part);
  }
  return sequence;
}

function isLower(one: readonly number[], other: readonly number[]): boolean {
  const index = one.findIndex((value, at) => value !== other[at]);
  return (one[index] ?? 0) < (other[index] ?? 0);
}
