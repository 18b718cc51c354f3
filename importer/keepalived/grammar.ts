/** Checks the arguments of every statement, so that no translator can skip a word. Source: keepalived.conf(5). */
import { keywordMap } from '../collections.ts';
import type { DraftBuilder } from '../draft-builder.ts';
import { entriesOf, type Statement } from './syntax.ts';

/** Matches the arguments, each with a space in front. */
const shape = (pattern: string) => new RegExp(`^(?:${pattern})$`);
const WORD = ' \\S*';
const NUMBER = ' [-+]?\\d*\\.?\\d+';
const WEIGHT = `${NUMBER}(?: (?:no)?reverse)?`;
const NONE = shape('');
const ANY = shape('.*');

/** A keyword that is not listed takes at most one number or switch. */
const USUAL = shape(`(?:${NUMBER}| on| off| true| false| yes| no)?`);
const ARGUMENTS = keywordMap({
  'global_defs authentication init_fail full_command': NONE,
  'nopreempt preempt dont_track_primary': shape('(?: 1| on| true| yes)?'),
  'priority preempt_delay interval timeout fall rise quorum quorum_max delay fork_delay terminate_delay': shape(NUMBER),
  [`vrrp_instance vrrp_sync_group vrrp_script vrrp_track_process vrrp_track_file track_file bfd_instance interface vrf file
    mcast_src_ip mcast_dst_ip unicast_src_ip neighbor_ip source_ip router_id lvs_id default_interface auth_type instance
    net_namespace net_namespace_ipvs vrrp_mcast_group4 vrrp_mcast_group6 smtp_helo_name snmp_socket dbus_service_name umask
    tmp_config_directory config_save_dir vmac_prefix vmac_addr_prefix dynamic_interfaces old_unicast_checksum nftables
    nftables_ipvs process_name vrrp_process_name checker_process_name bfd_process_name reload_check_config reload_file
    reload_time_file vrrp_rx_bufs_policy`]: shape(`(?:${WORD})?`),
  'user script_user vrrp_iptables': shape(`(?:${WORD}){0,2}`),
  'notify notify_master notify_backup notify_fault notify_stop startup_script shutdown_script': shape(
    `(?:${WORD}){0,3}`,
  ),
  state: /^ (?:MASTER|BACKUP|SLAVE|EQUAL)$/i,
  weight: shape(WEIGHT),
  smtp_server: shape(`${WORD}(?:${NUMBER})?`),
  param_match: shape('(?: initial| partial| exact)?'),
  init_file: shape(`(?:${NUMBER})?(?: overwrite)?`),
  // The whole line is carried over, or has a verdict that no argument changes.
  [`script process auth_pass use_vmac use_ipvlan notification_email_from include_check vrrp_ipsets vrrp_cpu_affinity
    checker_cpu_affinity bfd_cpu_affinity garp_extra_if vrrp_garp_extra_if notify_deleted notify_master_rx_lower_pri`]:
    ANY,
});

/** The words that may follow the first one in the entries of each list. */
const ENTRIES = keywordMap({
  'virtual_ipaddress virtual_ipaddress_excluded': shape(
    `(?: (?:dev|label|brd|broadcast|scope|peer|preferred_lft|track_group)${WORD}| (?:home|-nodad|mngtmpaddr|noprefixroute|autojoin|no_track|use_vmac))*`,
  ),
  'track_script track_process track_file track_bfd track_interface': shape(`(?: weight${WEIGHT})?`),
  unicast_peer: shape(`(?: m(?:in|ax)_ttl${NUMBER})*`),
  'group notification_email virtual_routes virtual_rules static_ipaddress static_routes static_rules': ANY,
});

const WITH_SETTINGS =
  /^(?:global_defs|authentication|track_file|bfd_instance|vrrp_(?:instance|sync_group|script|track_\w+))$/;
/** keepalived keeps running these, or they have one verdict as a whole. */
const OPAQUE =
  /^(?:virtual_server|SSL$|lvs_|garp_group$|linkbeat_interfaces$|interface_up_down_delays$|track_group$)|notify_fifo/;

export const NOT_UNDERSTOOD =
  'the import does not understand this line: correct or remove it; `keepalived -t` shows whether keepalived ignores it';

export function checkGrammar(statements: readonly Statement[], draft: DraftBuilder, parent?: string): void {
  const check = ({ word, values, block, at }: Statement, expected: RegExp, mayHaveBlock: boolean) => {
    const fits = expected.test(values.map((value) => ` ${value.replace(/\s/g, '_')}`).join(''));
    // Quote only the keyword, because its value may be a password.
    if (!fits || (block !== undefined && !mayHaveBlock))
      draft.note({ ...at, lastLine: at.line }, word, 'not possible', NOT_UNDERSTOOD);
  };
  for (const statement of statements) {
    const { word, block } = statement;
    if (OPAQUE.test(word)) continue;
    const entries = parent === undefined && word === 'track_file' ? undefined : ENTRIES.get(word);
    if (parent === 'authentication' && !/^auth_(?:type|pass)$/.test(word))
      draft.note(statement.at, parent, 'not possible', NOT_UNDERSTOOD);
    else if (entries === undefined) {
      check(statement, ARGUMENTS.get(word) ?? USUAL, WITH_SETTINGS.test(word));
      if (WITH_SETTINGS.test(word)) checkGrammar(block ?? [], draft, word);
    } else {
      if (block !== undefined) check(statement, NONE, true);
      for (const entry of entriesOf(statement))
        if (word === 'unicast_peer' && !/^[\da-f.:/]+$/i.test(entry.word))
          draft.note(entry.at, word, 'not possible', NOT_UNDERSTOOD);
        else check(entry, entries, false);
    }
  }
}
