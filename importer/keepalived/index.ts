/** keepalived.conf, one for each node, as a draft. */

import type { Draft } from '../draft.ts';
import type { DraftBuilder } from '../draft-builder.ts';
import { type Given, ImportError, type Source } from '../source.ts';
import { readBalancer } from './balancer.ts';
import { type Bundle, bundlesOf, type Context } from './bundles.ts';
import { addGroup, type Shared } from './groups.ts';
import { readHosts } from './host.ts';
import { instancesOf, type Machine, readMachines } from './machines.ts';
import { Definitions } from './needs.ts';
import { ranking } from './placement.ts';
import { reportRemaining } from './remaining.ts';

const FIRST_WORDS =
  /^[ \t]{0,80}(?:@\S{1,80}[ \t]{1,80})?(?:(?:global_defs|vrrp_(?:instance|script|sync_group|track_process)|virtual_server(?:_group)?|static_(?:ipaddress|routes|rules))(?![^\s{])|include[rmwba]?[ \t]{1,80}\S{1,200}(?:\.conf|\*)"?[ \t\r]{0,80}$)/m;

export function isKeepalived(text: string): boolean {
  return FIRST_WORDS.test(text);
}

/** @throws {ImportError} when a file cannot be read, is beyond a limit, or has nothing to import. */
export function importKeepalived(sources: readonly Source[], given: Given): Draft {
  const read = readMachines(sources, given);
  const { draft, machines } = read;
  const bundles = bundlesOf(machines);
  const rank = ranking(read);
  const balancer = readBalancer(read);
  if (bundles.length === 0 && balancer === undefined)
    throw new ImportError(
      `${sources[0]?.name} has no vrrp_instance and no virtual_server`,
      'name the keepalived.conf of each node, and copy the files that it includes beside it',
    );
  if (balancer !== undefined) draft.group(balancer.group);
  const shared: Shared = {
    definitions: new Definitions(),
    balancer,
    addresses: new Map(),
    units: new Set(),
    routes: new Map(),
  };
  const carried: Bundle[] = [];
  for (const bundle of bundles) {
    const group = draft.groupNames.take(bundle.old);
    const note: Context['note'] = ({ at, text }, verdict, what, old = text) =>
      draft.note(at, old, verdict, what, group);
    if (addGroup({ draft, bundle, group, on: rank(bundle), note }, shared)) carried.push(bundle);
  }
  addShutdownStep(machines, shared.addresses.size > 0, draft);
  readHosts(read);
  const reported = new Set([...shared.definitions.reported, ...(balancer?.reported ?? [])]);
  for (const machine of machines) reportRemaining(machine, carried, reported, draft);
  return draft.build();
}

/** Settings whose kernel state outlives a killed keepalived, and is not removed on failover. */
const LEFT_BEHIND = /^(use_vmac(_addr)?|use_ipvlan|virtual_routes|virtual_rules|no_accept|vrrp_strict|strict_mode)$/;

/** Adds the step that stops keepalived. */
function addShutdownStep(machines: readonly Machine[], hasAddresses: boolean, draft: DraftBuilder): void {
  const settings = machines.flatMap(({ top, globals }) => [
    ...globals,
    ...instancesOf(top).flatMap(({ block = [] }) => block),
  ]);
  const left = [...new Set(settings.map(({ word }) => word).filter((word) => LEFT_BEHIND.test(word)))];
  const gap = 'The addresses are down until `apply` has started the groups';
  const more =
    left.length > 0
      ? `${gap}. Do not kill it: the kernel state for ${left.join(', ')} would remain on that node`
      : hasAddresses
        ? `${gap}; docs/migrate.md#from-keepalived shows how to stop it on the last node without that outage`
        : 'It must not run alongside Holdfast';
  draft.step(
    `Stop keepalived right before \`apply\`, on the backups first. ${more}`,
    'systemctl disable --now keepalived',
  );
}
