/** keepalived.conf, one for each node, as a draft. */

import type { Draft } from '../draft.ts';
import type { Sheet } from '../sheet.ts';
import { type Given, ImportError, type Source } from '../source.ts';
import { readBalancer } from './balancer.ts';
import { type Bundle, bundlesOf, type Context } from './bundles.ts';
import { addGroup, type Shared } from './groups.ts';
import { readHosts } from './host.ts';
import { instancesOf, type Machine, readMachines } from './machines.ts';
import { Definitions } from './needs.ts';
import { ranking } from './placement.ts';
import { tellOfRest } from './rest.ts';

const FIRST_WORDS =
  /^[ \t]{0,80}(?:@\S{1,80}[ \t]{1,80})?(?:(?:global_defs|vrrp_(?:instance|script|sync_group|track_process)|virtual_server(?:_group)?|static_(?:ipaddress|routes|rules))(?![^\s{])|include[rmwba]?[ \t]{1,80}\S{1,200}(?:\.conf|\*)"?[ \t\r]{0,80}$)/m;

export function isKeepalived(text: string): boolean {
  return FIRST_WORDS.test(text);
}

/** @throws {ImportError} when a file cannot be read, is beyond a limit, or has nothing to import. */
export function importKeepalived(sources: readonly Source[], given: Given): Draft {
  const read = readMachines(sources, given);
  const { sheet, machines } = read;
  const bundles = bundlesOf(machines);
  const rank = ranking(read);
  const balancer = readBalancer(read);
  if (bundles.length === 0 && balancer === undefined)
    throw new ImportError(
      `${sources[0]?.name} has no vrrp_instance and no virtual_server`,
      'name the keepalived.conf of each node, and copy the files that it includes beside it',
    );
  if (balancer !== undefined) sheet.group(balancer.group);
  const shared: Shared = {
    definitions: new Definitions(),
    balancer,
    addresses: new Map(),
    units: new Set(),
    routes: new Map(),
  };
  const carried: Bundle[] = [];
  for (const bundle of bundles) {
    const group = sheet.groupNames.take(bundle.old);
    const say: Context['say'] = ({ at, text }, verdict, what, old = text) => sheet.say(at, old, verdict, what, group);
    if (addGroup({ sheet, bundle, group, on: rank(bundle), say }, shared)) carried.push(bundle);
  }
  tellHowToEnd(machines, shared.addresses.size > 0, sheet);
  readHosts(read);
  const told = new Set([...shared.definitions.told, ...(balancer?.told ?? [])]);
  for (const machine of machines) tellOfRest(machine, carried, told, sheet);
  return sheet.draft();
}

/** What a killed keepalived leaves behind, and nobody takes away when the group moves. */
const LEFT_BEHIND = /^(use_vmac(_addr)?|use_ipvlan|virtual_routes|virtual_rules|no_accept|vrrp_strict|strict_mode)$/;

/** Adds the step that stops keepalived. */
function tellHowToEnd(machines: readonly Machine[], hasAddresses: boolean, sheet: Sheet): void {
  const settings = machines.flatMap(({ top, globals }) => [
    ...globals,
    ...instancesOf(top).flatMap(({ block = [] }) => block),
  ]);
  const left = [...new Set(settings.map(({ word }) => word).filter((word) => LEFT_BEHIND.test(word)))];
  const gap = 'The addresses are away from then until `apply` has started the groups';
  const more =
    left.length > 0
      ? `${gap}. Do not kill it: what it made for ${left.join(', ')} would stay on that node`
      : hasAddresses
        ? `${gap}; docs/keepalived.md shows how to end it on the last node without that outage`
        : 'It must not act beside Holdfast';
  sheet.step(
    `End keepalived right before \`apply\`, on the backups first. ${more}`,
    'systemctl disable --now keepalived',
  );
}
