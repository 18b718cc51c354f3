/** Load balancing stays with keepalived, whose health checker runs on every node without VRRP. */
import { oneshotUnit, unitLine, unitPath } from '../commands.ts';
import type { DraftGroup, DraftResource } from '../draft.ts';
import type { DraftBuilder } from '../draft-builder.ts';
import { nameOf } from './bundles.ts';
import { instancesOf, type Machine, type Machines } from './machines.ts';
import { after, lastOf, type Statement, settingOf, written } from './syntax.ts';

const FILE = '/etc/keepalived/lvs.conf';
const CHECKER = 'keepalived-lvs';
const SYNC = 'keepalived-lvs-sync';

/** Separate pid files let the checker start while the old keepalived still runs. */
const CHECKER_UNIT = `[Unit]
Description=Virtual servers of keepalived, without VRRP
After=network-online.target
Wants=network-online.target

[Service]
ExecStart=keepalived --dont-fork --check --use-file ${FILE} --pid /run/${CHECKER}.pid --checkers_pid /run/${CHECKER}-checkers.pid
ExecReload=kill -HUP $MAINPID
`;

/** The second spelling is that of keepalived 1.1. */
export const isSyncDaemon = ({ word }: Statement) => /^lvs_sync_daemon(_interface|_inteface)?$/.test(word);

const isServer = ({ word }: Statement) => word === 'virtual_server';
const CHECKER_BLOCKS = /^(virtual_server(_group)?|SSL|net_namespace_ipvs|local_address_group)$/;
const CHECKER_GLOBALS =
  /^(router_id|notification_email.*|smtp_(?!alert_vrrp).*|script_user|enable_script_security|lvs_(?!sync_daemon).*|checker_.*|rs_init_notifies|no_checker_emails|nftables_ipvs.*|enable_snmp_checker|snmp_socket|umask)$/;

export interface Balancer {
  readonly group: DraftGroup;
  /** Statements that already have a verdict. */
  readonly reported: ReadonlySet<Statement>;
  /** True if a virtual server listens on this address. */
  readonly serves: (ip: string) => boolean;
}

export function readBalancer({ draft, machines, fileless }: Machines): Balancer | undefined {
  const balancing = machines.filter(({ top }) => top.some(isServer));
  const [first] = balancing;
  const at = first?.top.find(isServer)?.at;
  if (first === undefined || at === undefined) return undefined;
  const name = draft.groupNames.take('lvs');
  const reported = new Set<Statement>();
  const generate = (path: string, textOf: (machine: Machine) => string) => {
    const texts = new Map(balancing.map((machine) => [machine.node, textOf(machine)]));
    for (const node of fileless) texts.set(node, texts.get(first.node) ?? '');
    draft.file(path, texts);
    return texts;
  };
  const files = generate(FILE, (machine) => checkerFile(machine, reported, draft, name));
  generate(unitPath(CHECKER), () => CHECKER_UNIT);
  draft.step(`Keep the package keepalived: ${CHECKER} runs its health checks`);
  const resources: DraftResource[] = [
    { written: { service: CHECKER }, comment: `generated: keepalived --check with ${FILE}`, old: [], at },
  ];
  if (balancing.some((machine) => syncDaemonsOf(machine).length > 0)) {
    generate(unitPath(SYNC), (machine) => syncUnit(machine, reported, draft, name));
    draft.step(`Install ipvsadm: ${SYNC} uses it to start IPVS connection synchronisation`);
    resources.push({ written: { service: SYNC }, comment: 'generated: lvs_sync_daemon', old: [], at });
  }
  const ips = new Set(balancing.flatMap(({ top }) => top.filter(isServer).map(nameOf)));
  const on = files.size === draft.nodes.length ? {} : { on: [...files.keys()] };
  return {
    group: { name, comment: 'virtual_server', rules: { ...on, everywhere: true }, resources, at },
    reported,
    serves: (ip) => ips.has(ip) || ips.has('fwmark') || ips.has('group'),
  };
}

function checkerFile({ top, globals }: Machine, reported: Set<Statement>, draft: DraftBuilder, group: string): string {
  const servers = top.filter(({ word }) => CHECKER_BLOCKS.test(word));
  const body = written(servers);
  const used = new Set(body.map((line) => line.trim().split(' ')[0]));
  const defined = top.filter(
    ({ word }) =>
      (word.endsWith('track_file') && used.has('FILE_CHECK')) || (word === 'bfd_instance' && used.has('BFD_CHECK')),
  );
  const kept = globals.filter(({ word }) => CHECKER_GLOBALS.test(word));
  for (const statement of [...servers, ...defined]) {
    const what = `it stays with keepalived, in ${FILE}; the group ${group} runs \`keepalived --check\` with that on every node`;
    draft.note(statement.at, statement.text, 'differently', what, group);
    reported.add(statement);
  }
  for (const statement of kept) {
    draft.note(statement.at, statement.word, 'over', `in ${FILE}, for the virtual servers`, group);
    if (!/^(notification_email|smtp_|script_user|enable_script)/.test(statement.word)) reported.add(statement);
  }
  const head = kept.length === 0 ? [] : ['global_defs {', ...written(kept, '    '), '}'];
  return ['# The virtual servers. Holdfast moves the addresses.', ...head, ...written(defined), ...body, ''].join('\n');
}

function syncDaemonsOf({ top, globals }: Machine): { statement: Statement; instance: Statement | undefined }[] {
  const instances = instancesOf(top);
  const local = instances.flatMap((instance) =>
    (instance.block ?? []).filter(isSyncDaemon).map((statement) => ({ statement, instance })),
  );
  const global = lastOf(globals, 'lvs_sync_daemon');
  if (global === undefined) return local;
  const name = after(global.values, 'inst') ?? global.values[1];
  return [{ statement: global, instance: instances.find((one) => nameOf(one) === name) }, ...local];
}

/** Every node sends and receives. Only the address's owner has connections to send, so a failover changes nothing. */
function syncUnit(machine: Machine, reported: Set<Statement>, draft: DraftBuilder, group: string): string {
  const description = 'Synchronisation of IPVS connections';
  const daemons = syncDaemonsOf(machine);
  for (const { statement } of daemons) {
    const what = `the generated unit ${SYNC} runs both IPVS sync daemons on every node, with ipvsadm`;
    draft.note(statement.at, statement.text, 'differently', what, group);
    reported.add(statement);
  }
  const [first] = daemons;
  if (first === undefined) return oneshotUnit({ description, start: ['true'], stop: [] });
  const { values } = first.statement;
  const options = Object.entries({
    '--mcast-interface': values[0],
    '--syncid': after(values, 'id') ?? settingOf(first.instance?.block, 'virtual_router_id'),
    '--sync-maxlen': after(values, 'maxlen'),
    '--mcast-port': after(values, 'port'),
    '--mcast-ttl': after(values, 'ttl'),
    '--mcast-group': after(values, 'group'),
  }).flatMap(([option, value]) => (value === undefined ? [] : [option, value]));
  const states = ['master', 'backup'];
  const stop = states.map((state) => `-${unitLine(['ipvsadm', '--stop-daemon', state])}`);
  // a daemon that keepalived left in the kernel would make the start fail
  const start = [...stop, ...states.map((state) => unitLine(['ipvsadm', '--start-daemon', state, ...options]))];
  return oneshotUnit({ description, start, stop });
}
