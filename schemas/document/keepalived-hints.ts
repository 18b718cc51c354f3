/** Hints for keepalived keywords found in a document. */
import { suggestDuration } from '../duration.ts';
import type { Path } from './source.ts';

const ORDER = 'the order of `on` says which node is preferred';
const NEEDS = 'write `needs: [{ service: haproxy }]`';
const SCRIPT = 'write `needs: [{ script: probe }]`, and its command in the policy of each node';
const STAYS = 'groups do not fail back by default; leave it out';
const ADDRESS = 'write `resources: [{ vip: 192.0.2.10/24 }]`';
const SCRIPTS = '`onStart` and `onStop` name scripts, and a webhook sends notifications';
const NOTHING = 'nothing is needed in its place; leave it out';

const DOCUMENT_HINTS: Readonly<Record<string, string>> = {
  vrrp_instance: 'write `groups`, with its name and `resources: [{ vip: 192.0.2.10/24 }]`',
  vrrp_sync_group: 'write one group with all the addresses',
  vrrp_script: 'write `needs` in the group',
  global_defs: NOTHING,
  virtual_server: 'leave that to keepalived, without any `vrrp_instance`',
};
const GROUP_HINTS: Readonly<Record<string, string>> = {
  state: ORDER,
  priority: ORDER,
  nopreempt: STAYS,
  virtual_ipaddress: ADDRESS,
  virtual_ipaddress_excluded: ADDRESS,
  virtual_routes: 'write `route` inside `vip`',
  virtual_rules: 'write `rule` inside `vip`',
  track_script: NEEDS,
  track_process: NEEDS,
  track_interface: 'write `needs: [{ interface: eth1 }]`',
  track_file: SCRIPT,
  track_bfd: SCRIPT,
  advert_int: 'write `lease` at the top of the document',
  notify: SCRIPTS,
  notify_master: SCRIPTS,
  notify_backup: SCRIPTS,
  notify_fault: SCRIPTS,
  notify_stop: SCRIPTS,
  smtp_alert: 'send notifications with `holdfast webhook`',
  use_vmac: 'neighbours learn the MAC address of the new machine; leave it out',
  virtual_router_id: NOTHING,
  version: NOTHING,
  accept: NOTHING,
  strict_mode: NOTHING,
  dont_track_primary: NOTHING,
  authentication: NOTHING,
  unicast_peer: NOTHING,
  unicast_src_ip: NOTHING,
  mcast_src_ip: NOTHING,
};
const CONDITION_HINTS: Readonly<Record<string, string>> = {
  weight: 'a node meets a need or does not; leave it out',
  process: 'write `service` with its unit',
  init_fail: NOTHING,
  user: 'a script runs as root; its command in the policy may use `runuser`',
};
const ADDRESS_HINTS: Readonly<Record<string, string>> = {
  dev: 'write `interface`',
  brd: NOTHING,
  label: NOTHING,
  scope: NOTHING,
};

/** @returns a hint if this unknown key of the mapping at `parent` is a keepalived keyword. */
export function keepalivedHint(key: string, value: unknown, parent: Path): string | undefined {
  const isCondition = parent[2] === 'needs' || parent[4] === 'check';
  if (isCondition && key === 'interval') return hint(key, `write \`every: ${timeOf(value, '5s')}\``);
  if (parent.length === 2 && key === 'preempt' && value === false) return hint(key, STAYS);
  if (parent.length === 2 && /^garp_/.test(key)) return hint(key, NOTHING);
  if (parent.length === 2 && (key === 'preempt_delay' || key === 'preempt'))
    return hint(key, `write \`failback: ${timeOf(value, '1m')}\``);
  if (parent[2] === 'resources' && /^virtual_ipaddress/.test(key)) return hint(key, 'write `vip`');
  if (parent[4] === 'vip' && Object.hasOwn(ADDRESS_HINTS, key)) return hint(key, ADDRESS_HINTS[key] ?? '');
  const hints = isCondition ? CONDITION_HINTS : parent.length === 0 ? DOCUMENT_HINTS : GROUP_HINTS;
  return Object.hasOwn(hints, key) ? hint(key, hints[key] ?? '') : undefined;
}

/** Common `vrrp_script` commands and their equivalent needs. */
const COMMANDS: readonly (readonly [RegExp, (found: string, more: string) => string])[] = [
  [/^(?:\S*\/)?(?:killall -0|pidof|pgrep|systemctl is-active)(?: -\S+)* ([\w@.-]+)$/, (unit) => `service: ${unit}`],
  [/^<\/dev\/tcp\/([\d.]+)\/(\d+)$/, (address, port) => `tcp: ${address}:${port}`],
  [/^(?:\S*\/)?curl .*?(https?:\/\/[^\s"']+)/, (url) => `http: ${url}`],
  [/^(?:\S*\/)?ping .*?(\d+(?:\.\d+){3})$/, (address) => `ping: ${address}`],
];

/** @returns the equivalent need for a well-known command written in place of a script name. */
export function equivalentNeed(command: string): string | undefined {
  for (const [pattern, write] of COMMANDS) {
    const [, found, more = ''] = pattern.exec(command.trim()) ?? [];
    if (found !== undefined) return write(found, more);
  }
  return undefined;
}

const hint = (key: string, advice: string) => `\`${key}\` is a keepalived keyword: ${advice}`;

/** keepalived counts in seconds. */
function timeOf(value: unknown, example: string): string {
  if (typeof value !== 'number' || value <= 0) return example;
  return suggestDuration(String(value)) ?? example;
}
