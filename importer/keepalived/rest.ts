/** Gives a verdict to every statement that no group has taken. */
import type { Judgement } from '../draft.ts';
import type { Sheet } from '../sheet.ts';
import { isSyncDaemon } from './balancer.ts';
import { type Bundle, membersOf, nameOf } from './bundles.ts';
import { DEFINED_BY } from './checks.ts';
import { isOfHost } from './host.ts';
import { instancesOf, type Machine } from './machines.ts';
import { NOTIFY_WORDS } from './notify.ts';
import { entriesOf, type Statement } from './syntax.ts';
import { atTop, inGlobals, inInstance } from './words.ts';

const TRACKS = ['track_interface', ...Object.keys(DEFINED_BY)];
const LISTS = ['virtual_ipaddress', 'virtual_ipaddress_excluded', 'virtual_routes', 'virtual_rules'];
const PLACES = ['interface', 'priority', 'nopreempt', 'preempt', 'preempt_delay'];
const DEFINITIONS = Object.values(DEFINED_BY).flat();
const NO_SERVER: Judgement = ['not needed', 'the file has no virtual_server'];

/** @param told statements that have their verdict. */
export function tellOfRest(machine: Machine, bundles: readonly Bundle[], told: ReadonlySet<Statement>, sheet: Sheet) {
  const mail = mailOf(machine, sheet);
  const names = new Set(instancesOf(machine.top).map(nameOf));
  const grouped = new Set(
    bundles.flatMap(({ parts }) => parts.flatMap((one) => [...one.instances, ...one.syncGroups])),
  );
  // only the word is repeated: what follows it may be a password
  const say = ({ at, word }: Statement, said: Judgement) => sheet.say(at, word, ...said);
  const inside = (statement: Statement, isInstance: boolean) => {
    const { word, block } = statement;
    if (told.has(statement) || NOTIFY_WORDS.includes(word) || (isInstance && PLACES.includes(word))) return;
    if (TRACKS.includes(word) || (isInstance && LISTS.includes(word))) {
      if (block !== undefined) say(statement, ['over', 'see its entries']);
      else say(statement, ['differently', 'keepalived wants braces here; the line is read as it was meant']);
    } else if (isSyncDaemon(statement)) say(statement, NO_SERVER);
    else say(statement, isAboutMail(statement) ? mail : inInstance(statement));
  };
  for (const statement of machine.top) {
    const { word, block = [] } = statement;
    if (told.has(statement) || isOfHost(statement)) continue;
    if (word === 'global_defs') {
      say(statement, ['not needed', 'see its settings']);
      for (const one of block.filter((one) => !told.has(one) && !isOfHost(one)))
        say(one, isAboutMail(one) ? mail : isSyncDaemon(one) ? NO_SERVER : inGlobals(one));
    } else if (word === 'vrrp_sync_group' && grouped.has(statement)) {
      const members = tellOfMembers(statement, names, sheet);
      for (const one of block) if (one.word !== 'group' && !members.has(one)) inside(one, false);
    } else if (grouped.has(statement)) for (const one of block) inside(one, true);
    else say(statement, unusedAtTop(statement));
  }
}

/** @returns the statements that name members. */
function tellOfMembers(syncGroup: Statement, instances: ReadonlySet<string>, sheet: Sheet): Set<Statement> {
  const direct = new Set(syncGroup.block);
  const members = new Set<Statement>();
  for (const { name, entry } of membersOf(syncGroup)) {
    if (!instances.has(name)) {
      if (!direct.has(entry)) sheet.say(entry.at, name, 'not needed', 'there is no such instance');
      continue;
    }
    members.add(entry);
    if (direct.has(entry))
      sheet.say(entry.at, name, 'differently', 'it moves with the others; keepalived 2 ignores it outside `group { }`');
  }
  return members;
}

function unusedAtTop(statement: Statement): Judgement {
  const { word } = statement;
  if (DEFINITIONS.includes(word)) return ['not needed', 'no group tracks it'];
  if (word === 'vrrp_sync_group') return ['not needed', 'it has no instance that becomes a group'];
  if (word === 'vrrp_instance' && statement.block !== undefined)
    return ['not needed', 'it has no address, route or script that a group could carry'];
  if (word === 'vrrp_instance') return ['not possible', 'it has no block; add the braces and import again'];
  if (word === 'virtual_server_group' || word === 'SSL') return NO_SERVER;
  if (word === 'net_namespace')
    return [
      'not possible',
      'Holdfast puts addresses into the network namespace of its agent; run the agent in that one',
    ];
  return atTop(statement);
}

const isAboutMail = ({ word }: Statement): boolean => /^(notification_email|smtp_|no_email_faults$)/.test(word);

/** The verdict on every statement about mail in the machine's file. */
function mailOf({ top, globals }: Machine, sheet: Sheet): Judgement {
  const isAlert = ({ word, values: [value = 'on'] }: Statement) =>
    (word === 'smtp_alert' || word === 'smtp_alert_vrrp') && !/^(off|false|no)$/.test(value);
  const alerts = top.some(({ word, block = [] }) => /^(vrrp_|global_defs)/.test(word) && block.some(isAlert));
  const entries = globals.flatMap((one) => (one.word === 'notification_email' ? entriesOf(one) : []));
  const people = [...new Set(entries.map(({ word }) => word))].slice(0, 10).join(', ');
  if (!alerts || people === '')
    return ['not needed', 'keepalived sent no mail about addresses: that takes both notification_email and smtp_alert'];
  sheet.step(`Holdfast sends no mail: add a webhook that tells ${people} (docs/webhooks.md)`);
  return ['differently', `a webhook tells of every change in place of mail to ${people}; add one`];
}
