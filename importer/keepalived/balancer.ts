/** Load balancing stays with keepalived: its health checker runs alone on every node, with the rest of the file. */
import { oneshotUnit, unitLine, unitPath } from '../commands.ts';
import type { DraftGroup, DraftResource } from '../draft.ts';
import type { Sheet } from '../sheet.ts';
import { nameOf } from './bundles.ts';
import { instancesOf, type Machine, type Machines } from './machines.ts';
import { after, lastOf, type Statement, settingOf, written } from './syntax.ts';

const FILE = '/etc/keepalived/lvs.conf';
const CHECKER = 'keepalived-lvs';
const SYNC = 'keepalived-lvs-sync';

/** Its own pid files let it start while the old keepalived still runs. */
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
const OF_CHECKER = /^(virtual_server(_group)?|SSL|net_namespace_ipvs|local_address_group)$/;
const GLOBAL_OF_CHECKER =
  /^(router_id|notification_email.*|smtp_(?!alert_vrrp).*|script_user|enable_script_security|lvs_(?!sync_daemon).*|checker_.*|rs_init_notifies|no_checker_emails|nftables_ipvs.*|enable_snmp_checker|snmp_socket|umask)$/;

export interface Balancer {
  readonly group: DraftGroup;
  /** Statements that have their verdict. */
  readonly told: ReadonlySet<Statement>;
  /** Does a virtual server listen on this address? */
  readonly serves: (ip: string) => boolean;
}

export function readBalancer({ sheet, machines, unseen }: Machines): Balancer | undefined {
  const balancing = machines.filter(({ top }) => top.some(isServer));
  const [first] = balancing;
  const at = first?.top.find(isServer)?.at;
  if (first === undefined || at === undefined) return undefined;
  const name = sheet.groupNames.take('lvs');
  const told = new Set<Statement>();
  const generate = (path: string, textOf: (machine: Machine) => string) => {
    const texts = new Map(balancing.map((machine) => [machine.node, textOf(machine)]));
    for (const node of unseen) texts.set(node, texts.get(first.node) ?? '');
    sheet.file(path, texts);
    return texts;
  };
  const files = generate(FILE, (machine) => checkerFile(machine, told, sheet, name));
  generate(unitPath(CHECKER), () => CHECKER_UNIT);
  sheet.step(`Keep the package keepalived: ${CHECKER} runs its health checks`);
  const resources: DraftResource[] = [
    { written: { service: CHECKER }, comment: `generated: keepalived --check with ${FILE}`, old: [], at },
  ];
  if (balancing.some((machine) => syncDaemonsOf(machine).length > 0)) {
    generate(unitPath(SYNC), (machine) => syncUnit(machine, told, sheet, name));
    sheet.step(`Install ipvsadm: ${SYNC} starts the kernel’s synchronisation of connections with it`);
    resources.push({ written: { service: SYNC }, comment: 'generated: lvs_sync_daemon', old: [], at });
  }
  const ips = new Set(balancing.flatMap(({ top }) => top.filter(isServer).map(nameOf)));
  const on = files.size === sheet.nodes.length ? {} : { on: [...files.keys()] };
  return {
    group: { name, comment: 'virtual_server', rules: { ...on, everywhere: true }, resources, at },
    told,
    serves: (ip) => ips.has(ip) || ips.has('fwmark') || ips.has('group'),
  };
}

function checkerFile({ top, globals }: Machine, told: Set<Statement>, sheet: Sheet, group: string): string {
  const servers = top.filter(({ word }) => OF_CHECKER.test(word));
  const body = written(servers);
  const used = new Set(body.map((line) => line.trim().split(' ')[0]));
  const defined = top.filter(
    ({ word }) =>
      (word.endsWith('track_file') && used.has('FILE_CHECK')) || (word === 'bfd_instance' && used.has('BFD_CHECK')),
  );
  const kept = globals.filter(({ word }) => GLOBAL_OF_CHECKER.test(word));
  for (const statement of [...servers, ...defined]) {
    const what = `it stays with keepalived, in ${FILE}; the group ${group} runs \`keepalived --check\` with that on every node`;
    sheet.say(statement.at, statement.text, 'differently', what, group);
    told.add(statement);
  }
  for (const statement of kept) {
    sheet.say(statement.at, statement.word, 'over', `in ${FILE}, for the virtual servers`, group);
    if (!/^(notification_email|smtp_|script_user|enable_script)/.test(statement.word)) told.add(statement);
  }
  const head = kept.length === 0 ? [] : ['global_defs {', ...written(kept, '    '), '}'];
  return ['# The virtual servers. Holdfast moves the addresses.', ...head, ...written(defined), ...body, ''].join('\n');
}

function syncDaemonsOf({ top, globals }: Machine): { statement: Statement; instance: Statement | undefined }[] {
  const instances = instancesOf(top);
  const global = lastOf(globals, 'lvs_sync_daemon');
  const name = global && (after(global.values, 'inst') ?? global.values[1]);
  return [
    ...(global === undefined ? [] : [{ statement: global, instance: instances.find((one) => nameOf(one) === name) }]),
    ...instances.flatMap((instance) =>
      (instance.block ?? []).filter(isSyncDaemon).map((statement) => ({ statement, instance })),
    ),
  ];
}

/** Every node sends and receives. Only the node with the address has connections to send, so nothing has to change with a move. */
function syncUnit(machine: Machine, told: Set<Statement>, sheet: Sheet, group: string): string {
  const description = 'Synchronisation of IPVS connections';
  const daemons = syncDaemonsOf(machine);
  for (const { statement } of daemons) {
    const what = `the generated unit ${SYNC} has every node send and receive connections, with ipvsadm`;
    sheet.say(statement.at, statement.text, 'differently', what, group);
    told.add(statement);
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
