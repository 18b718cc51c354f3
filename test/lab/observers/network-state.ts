/** A host's network state according to `ip`, as comparable lines without volatile values. */
import type { Host } from '../hosts/host.ts';
import { DeadlineError, until } from '../tools/until.ts';

/** One line for each address, route and rule, in the kernel's order. */
export type NetworkState = readonly string[];

/** The table `local` has the routes derived from the addresses, and IPv6's multicast routes. */
const SHOW_NETWORK = `ip -o address show
ip -4 route show table all | sed 's/^/ipv4 route /'
ip -6 route show table all | sed 's/^/ipv6 route /'
ip -4 rule show | sed 's/^/ipv4 rule /'
ip -6 rule show | sed 's/^/ipv6 rule /'
`;

export async function networkState(host: Host): Promise<NetworkState> {
  const text = await host.mustExec(['sh', '-ec', SHOW_NETWORK]);
  return (
    text
      .split('\n')
      .map((line) =>
        line
          .replace(/^\d+: (\S+) +(inet6?) /, 'address $1 $2 ')
          // lifetimes count down and are renewed
          .replaceAll(/\b(valid_lft|preferred_lft|expires) [1-9]\d*sec/g, '$1 …')
          .replaceAll(/ tentative\b|\\/g, '')
          .replaceAll(/\s+/g, ' ')
          .trim(),
      )
      // the kernel no longer uses a route that has expired; it sweeps it away within a minute
      .filter((line) => line !== '' && !/ expires (?:0|-\d+)sec/.test(line))
  );
}

/** @returns a line per difference: `-` removed, `+` added. If only the order differs, the moved lines. */
export function differences(before: NetworkState, after: NetworkState): string[] {
  const without = (lines: NetworkState, others: NetworkState) => {
    const left = [...others];
    return lines.filter((line) => {
      const at = left.indexOf(line);
      if (at >= 0) left.splice(at, 1);
      return at < 0;
    });
  };
  const changed = [
    ...without(before, after).map((line) => `- ${line}`),
    ...without(after, before).map((line) => `+ ${line}`),
  ];
  if (changed.length > 0) return changed;
  const moved = before.filter((line, index) => line !== after[index]);
  return moved.length === 0 ? [] : ['in another order:', ...moved.map((line) => `  ${line}`)];
}

export interface Expected {
  /** The preceding action, for the error message. */
  readonly after: string;
  /** Selects the differences that count. Default: all. */
  readonly counts?: (difference: string) => boolean;
  readonly deadlineMs?: number;
}

/** Waits until the host's network is as it was. @throws with the differences. */
export async function assertAsBefore(host: Host, before: NetworkState, expected: Expected): Promise<void> {
  const { after, deadlineMs = 10_000, counts = () => true } = expected;
  let differ: string[] = [];
  const same = async () => {
    differ = differences(before, await networkState(host)).filter(counts);
    return differ.length === 0;
  };
  await until(same, { deadlineMs, everyMs: 200, what: 'the network to be as before' }).catch((error: unknown) => {
    if (!(error instanceof DeadlineError) || differ.length === 0) throw error;
    throw new Error(`${host.name} has another network after ${after}:\n${differ.join('\n')}`);
  });
}
