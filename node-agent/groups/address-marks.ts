/** Marks leased addresses that an older agent added without a mark, so that they do not pass for the host's own. */
import type { GuardState } from '../guard/index.ts';
import { type Addresses, bootMs, type Log } from '../system/index.ts';

/** Must run before any probe. Every address that the guard holds was added under a lease. */
export async function markAddresses(
  found: GuardState,
  addresses: Pick<Addresses, 'read' | 'mark'>,
  log: Log,
): Promise<void> {
  const held = [...found.groups.values()].flatMap(({ state, deadlineMs, holdings }) =>
    state === 'armed' ? holdings.flatMap((one) => (one.kind === 'vip' ? [{ ...one, deadlineMs }] : [])) : [],
  );
  if (held.length === 0) return;
  const links = await addresses.read();
  for (const { interface: name, address: written, deadlineMs } of held) {
    const [address = '', length] = written.split('/');
    const prefixLength = Number(length);
    const entry = links
      .find((link) => link.name === name)
      ?.addresses.find((one) => one.address === address && one.prefixLength === prefixLength);
    if (entry === undefined || !entry.finite || entry.marked === true) continue;
    const remainingMs = deadlineMs - bootMs();
    // the lease expired during the read: `ip address change` would add the address again after the guard has removed it
    if (remainingMs <= 0) continue;
    const lifetimeSeconds = Math.floor(remainingMs / 1_000);
    const marked = await addresses.mark({ interface: name, address, prefixLength, lifetimeSeconds });
    if (!marked.ok) log.warn(`${address} on ${name} could not be marked as a leased address: ${marked.reason}`);
  }
}
