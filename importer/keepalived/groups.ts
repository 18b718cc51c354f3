/** One bundle as a group. */

import { MAX_RESOURCES_PER_GROUP } from '../../schemas/limits.ts';
import { oneOrList } from '../collections.ts';
import type { DraftGroup, DraftResource } from '../draft.ts';
import { type Address, readAddresses } from './addresses.ts';
import type { Balancer } from './balancer.ts';
import { addressesOf, type Context, nameOf, oneOrEach } from './bundles.ts';
import { type Definitions, readNeeds } from './needs.ts';
import { notifiedService, notifies, readNotify, stoppedUnits } from './notify.ts';
import { placementOf } from './placement.ts';
import { type Routing, readRouting } from './routing.ts';
import { lastOf, type Statement } from './syntax.ts';

/** State shared by all groups of one document. */
export interface Shared {
  readonly definitions: Definitions;
  readonly balancer: Balancer | undefined;
  /** The group of each address. */
  readonly addresses: Map<string, string>;
  /** The units that groups run or need. */
  readonly units: Set<string>;
  /** How many groups have each route. */
  readonly routes: Map<string, number>;
}

/** Reserves two resources: the route unit, and the notify scripts or their service. */
const MAX_ADDRESSES = MAX_RESOURCES_PER_GROUP - 2;

/** @returns false if the bundle has no address, route or script. */
export function addGroup(context: Context, shared: Shared): boolean {
  const { bundle, group: name, on, draft, note } = context;
  const addresses = readAddresses(context, shared.addresses);
  const routing = readRouting(context, addresses.slice(0, MAX_ADDRESSES), shared.routes);
  if (addresses.length === 0 && routing.unit === undefined && !bundle.parts.some(notifies)) return false;
  const { failback, why } = placementOf(context);
  const service = notifiedService(context, shared.units);
  const own = { addresses, units: stoppedUnits(bundle), service: service?.old[0] };
  const { needs, checks } = readNeeds(context, own, shared.definitions);
  // a unit that is a need runs on every node, so no group can own it
  for (const need of needs) if (need.service !== undefined) shared.units.add(need.service);
  const checked = (resource: DraftResource, subject = ''): DraftResource => {
    const check = checks.get(subject);
    return check === undefined ? resource : { ...resource, written: { ...resource.written, check } };
  };
  const scripts = service === undefined ? readNotify(context, addresses.length > 0) : {};
  const vips = addresses.map((address) => checked(vipOf(address, routing), address.ip));
  const resources = [...vips.slice(0, MAX_ADDRESSES), routing.unit, service && checked(service, own.service)].filter(
    (one) => one !== undefined,
  );
  const absent = draft.nodes.filter((node) => !on.has(node.name)).map((node) => node.name);
  for (const { instances, syncGroups } of bundle.parts)
    for (const statement of [...syncGroups, ...instances]) {
      const where = absent.length === 0 ? '' : `; the file of ${absent.join(', ')} lacks it, so it does not run there`;
      const what = `${syncGroups.length > 0 && statement.word === 'vrrp_instance' ? 'part of ' : ''}the group ${name}`;
      note(statement, 'over', what + where);
    }
  const { balancer } = shared;
  const balanced =
    balancer !== undefined &&
    addresses.some(({ ip }) => balancer.serves(ip)) &&
    [...on.keys()].every((node) => balancer.group.rules.on?.includes(node) ?? true);
  const namespace = bundle.parts.map(({ machine }) => lastOf(machine.top, 'net_namespace')).find(Boolean);
  const lacksAddress =
    addresses.length === 0 && bundle.parts.some(({ instances }) => instances.flatMap(addressesOf).some(isRoutable));
  const common: Pick<DraftGroup, 'at' | 'leftOut'> = {
    at: bundle.head.at,
    ...(lacksAddress && { leftOut: 'none of its addresses can be carried over' }),
    ...(namespace && { leftOut: `its addresses belong into the network namespace ${nameOf(namespace)}` }),
  };
  draft.group({
    name,
    comment: `${bundle.head.word} ${bundle.old}`,
    resources,
    ...common,
    rules: {
      on: [...on.keys()],
      failback,
      with: balanced ? balancer.group.name : undefined,
      needs: needs.length === 0 ? undefined : needs,
      ...scripts,
    },
    comments: {
      on: 'by priority',
      failback: why,
      with: 'where the virtual servers work',
      onStop: 'it does not run on a node that loses its lease',
    },
  });
  for (let start = MAX_ADDRESSES; start < vips.length; start += MAX_RESOURCES_PER_GROUP) {
    const more = draft.groupNames.take(name);
    const what = `a group has at most ${MAX_RESOURCES_PER_GROUP} resources, so ${more} has further addresses and follows ${name}`;
    note(bundle.head, 'differently', what);
    draft.group({
      name: more,
      comment: `further addresses of ${name}`,
      ...common,
      rules: { on: [...on.keys()], with: name },
      resources: vips.slice(start, start + MAX_RESOURCES_PER_GROUP),
    });
  }
  return true;
}

/** A loopback or link-local address may be a placeholder, because keepalived requires an address. */
const isRoutable = ({ word }: Statement) => !/^(127\.|169\.254\.|0\.0\.0\.0|fe80:)/i.test(word);

function vipOf(one: Address, { ofAddress }: Routing): DraftResource {
  const { ip, prefix, interfaces, isUntracked, old, at } = one;
  const { route, rule } = ofAddress(one);
  const address = `${ip}/${prefix}`;
  const more = {
    interface: interfaces && oneOrEach(interfaces),
    patience: isUntracked ? '1d' : undefined,
    route: oneOrList(route),
    rule: oneOrList(rule),
  };
  return { written: { vip: Object.values(more).some(Boolean) ? { address, ...more } : address }, old: [old], at };
}
