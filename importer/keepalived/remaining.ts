/** Gives a verdict to every statement that went into no group. */
import type { Judgement } from '../draft.ts';
import type { DraftBuilder } from '../draft-builder.ts';
import { isSyncDaemon } from './balancer.ts';
import { type Bundle, membersOf, nameOf } from './bundles.ts';
import { DEFINED_BY, verdictInDefinition } from './checks.ts';
import { checkGrammar } from './grammar.ts';
import { isOfHost } from './host.ts';
import { atTop, inGlobals, inInstance, unknownKeyword } from './keywords.ts';
import { instancesOf, type Machine } from './machines.ts';
import { NOTIFY_WORDS } from './notify.ts';
import { entriesOf, type Statement } from './syntax.ts';

const TRACKS = ['track_interface', ...Object.keys(DEFINED_BY)];
const LISTS = ['virtual_ipaddress', 'virtual_ipaddress_excluded', 'virtual_routes', 'virtual_rules'];
const PLACEMENT = ['interface', 'priority', 'nopreempt', 'preempt', 'preempt_delay'];
const DEFINITIONS = Object.values(DEFINED_BY).flat();
const NO_SERVER: Judgement = ['not needed', 'the file has no virtual_server'];

/** @param reported statements that already have a verdict. */
export function reportRemaining(
  machine: Machine,
  bundles: readonly Bundle[],
  reported: ReadonlySet<Statement>,
  draft: DraftBuilder,
) {
  checkGrammar(machine.top, draft);
  const mail = mailOf(machine, draft);
  const names = new Set(instancesOf(machine.top).map(nameOf));
  const grouped = new Set(
    bundles.flatMap(({ parts }) => parts.flatMap((one) => [...one.instances, ...one.syncGroups])),
  );
  // Quote only the keyword, because its value may be a password.
  const note = ({ at, word }: Statement, judgement: Judgement) => draft.note(at, word, ...judgement);
  const inside = (statement: Statement, isInstance: boolean) => {
    const { word, block } = statement;
    if (reported.has(statement) || NOTIFY_WORDS.includes(word) || (isInstance && PLACEMENT.includes(word))) return;
    if (TRACKS.includes(word) || (isInstance && LISTS.includes(word))) {
      if (block !== undefined) note(statement, ['over', 'see its entries']);
      else note(statement, ['differently', 'keepalived requires braces here; the line is read as if it had them']);
    } else if (isSyncDaemon(statement)) note(statement, NO_SERVER);
    else note(statement, isAboutMail(statement) ? mail : inInstance(statement));
  };
  for (const statement of machine.top) {
    const { word, block = [] } = statement;
    for (const one of DEFINITIONS.includes(word) ? block : [])
      if (one.word !== 'weight' && verdictInDefinition(word, one) === undefined) note(one, unknownKeyword(one));
    if (reported.has(statement) || isOfHost(statement)) continue;
    if (word === 'global_defs') {
      note(statement, ['not needed', 'see its settings']);
      for (const one of block.filter((one) => !reported.has(one) && !isOfHost(one)))
        note(one, isAboutMail(one) ? mail : isSyncDaemon(one) ? NO_SERVER : inGlobals(one));
    } else if (word === 'vrrp_sync_group' && grouped.has(statement)) {
      const members = reportMembers(statement, names, draft, machine);
      for (const one of block) if (one.word !== 'group' && !members.has(one)) inside(one, false);
    } else if (grouped.has(statement)) for (const one of block) inside(one, true);
    else {
      note(statement, unusedAtTop(statement));
      // An instance may be empty only because a keyword is misspelt.
      for (const one of word === 'vrrp_instance' ? block : [])
        if (![...TRACKS, ...LISTS].includes(one.word) && inInstance(one)[0] === 'not possible') inside(one, true);
    }
  }
}

/** @returns the statements that name members. */
function reportMembers(
  syncGroup: Statement,
  instances: ReadonlySet<string>,
  draft: DraftBuilder,
  { missingInclude }: Machine,
): Set<Statement> {
  const direct = new Set(syncGroup.block);
  const members = new Set<Statement>();
  for (const { name, entry } of membersOf(syncGroup)) {
    if (!instances.has(name)) {
      if (!direct.has(entry))
        draft.note(
          entry.at,
          name,
          'not possible',
          missingInclude ?? 'there is no such instance: add it, or remove its name',
        );
      continue;
    }
    members.add(entry);
    if (direct.has(entry))
      draft.note(
        entry.at,
        name,
        'differently',
        'it moves with the others; keepalived 2 ignores it outside `group { }`',
      );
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
    return ['not possible', 'addresses go into the agent’s network namespace; run the agent in this one'];
  return atTop(statement);
}

const isAboutMail = ({ word }: Statement): boolean => /^(notification_email|smtp_|no_email_faults$)/.test(word);

/** The verdict on every statement about mail in the machine's file. */
function mailOf({ top, globals }: Machine, draft: DraftBuilder): Judgement {
  const isAlert = ({ word, values: [value = 'on'] }: Statement) =>
    (word === 'smtp_alert' || word === 'smtp_alert_vrrp') && !/^(off|false|no)$/.test(value);
  const alerts = top.some(({ word, block = [] }) => /^(vrrp_|global_defs)/.test(word) && block.some(isAlert));
  const entries = globals.flatMap((one) => (one.word === 'notification_email' ? entriesOf(one) : []));
  const recipients = [...new Set(entries.map(({ word }) => word))].slice(0, 10).join(', ');
  if (!alerts || recipients === '')
    return ['not needed', 'keepalived sent no VRRP mail: that requires both notification_email and smtp_alert'];
  draft.step(`Holdfast sends no mail: add a webhook that notifies ${recipients} (docs/integrate.md#webhooks)`);
  return ['differently', `add a webhook, which reports every change, to replace the mail to ${recipients}`];
}
