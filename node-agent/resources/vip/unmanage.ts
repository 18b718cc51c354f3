/** Hands a leased address over to its next manager. */
import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import type { Addresses } from '../../system/index.ts';
import { holdersOf, isLeased, parseVipAddress } from './place.ts';

/**
 * Makes the address permanent, with the declared prefix length: heartbeat:IPaddr2 does not recognise it with another one. The guard must have
 * forgotten it, or it would get a lifetime again. May be repeated after a failure.
 * @returns what is there now, as `192.0.2.10/24 on eth0`; nothing where this node does not have the address.
 * @throws when the kernel refuses.
 */
export async function unmanageAddress(declared: DeclarationOf<'vip'>, addresses: Addresses): Promise<string[]> {
  const vip = parseVipAddress(declared.address);
  if ('problem' in vip) return [];
  const { address, prefixLength } = vip;
  const left: string[] = [];
  // on `lo` too, if a lease has put it there
  for (const { interface: name, entry } of holdersOf(await addresses.read(), address, 'lo').filter(isLeased)) {
    const keep = () => addresses.keep(name, address, prefixLength);
    const remove = () => addresses.delete(name, address, entry.prefixLength);
    // IPv6 allows an address only once, so it is briefly absent
    const reshape = entry.family === 6 ? [remove, keep] : [keep, remove];
    for (const change of entry.prefixLength === prefixLength ? [keep] : reshape) {
      const changed = await change();
      if (!changed.ok) throw new Error(`${address}/${prefixLength} on ${name}: ${changed.reason}`);
    }
    left.push(`${address}/${prefixLength} on ${name}`);
  }
  return left;
}
