/** The steps that end keepalived. */
import type { Sheet } from '../sheet.ts';
import { instancesOf, type Machine } from './machines.ts';

/** What a killed keepalived leaves behind, and nobody takes away when the group moves. */
const LEFT_BEHIND = /^(use_vmac(_addr)?|use_ipvlan|virtual_routes|virtual_rules|no_accept|vrrp_strict|strict_mode)$/;

export function tellHowToEnd(machines: readonly Machine[], hasAddresses: boolean, sheet: Sheet): void {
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
