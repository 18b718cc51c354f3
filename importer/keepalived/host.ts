/**
 * Static addresses, routes and rules, and the startup and shutdown scripts. They belong to no group and may be needed
 * to reach the coordinator, so a unit sets them up at boot.
 */
import { oneshotUnit, unitLine, unitPath } from '../commands.ts';
import type { DraftBuilder } from '../draft-builder.ts';
import type { Machine, Machines } from './machines.ts';
import { addLine, ipLine, ipWords, MALFORMED } from './routing.ts';
import { commandOf, runnerOf } from './scripts.ts';
import { entriesOf, lastOf, type Statement, settingOf } from './syntax.ts';

const UNIT = 'keepalived-static';

export const isOfHost = ({ word }: Statement): boolean =>
  /^(static_(ipaddress|routes|rules)|(startup|shutdown)_script)$/.test(word);

export function readHosts({ draft, machines, fileless }: Machines): void {
  const units = new Map<string, string>();
  const others = fileless.length === 0 ? '' : `; import the file of ${fileless.join(', ')} to get one there`;
  for (const machine of machines) {
    const what = `keepalived set it up at startup; the generated unit ${UNIT} now does so when ${machine.node} boots, until you move it to the host’s network configuration${others}`;
    const start = [...scriptLine(machine, 'startup_script', draft), ...staticLines(machine, what, draft)];
    const stop = scriptLine(machine, 'shutdown_script', draft);
    const description = 'What keepalived set up on this machine';
    if (start.length + stop.length > 0)
      units.set(machine.node, oneshotUnit({ description, start, stop, atBoot: true }));
  }
  if (units.size === 0) return;
  draft.file(unitPath(UNIT), units);
  const ifExists = units.size === draft.nodes.length ? '' : `[ ! -e ${unitPath(UNIT)} ] || `;
  draft.step(
    `keepalived removes its static addresses, routes and rules when it stops. Restore them at once on ${[...units.keys()].join(', ')}`,
    `${ifExists}systemctl enable --now ${UNIT}`,
  );
}

function scriptLine(machine: Machine, word: string, draft: DraftBuilder): string[] {
  for (const { at } of machine.globals.filter((one) => one.word === word))
    draft.note(at, word, 'differently', `the generated unit ${UNIT} runs it when the machine starts or shuts down`);
  const [command, ...user] = lastOf(machine.globals, word)?.values ?? [];
  return command === undefined ? [] : [`-${unitLine(['sh', '-c', commandOf(command, runnerOf(user, machine))])}`];
}

function staticLines({ top, globals }: Machine, what: string, draft: DraftBuilder): string[] {
  const usual = settingOf(globals, 'default_interface') ?? 'eth0';
  const kinds = { static_ipaddress: 'address', static_routes: 'route', static_rules: 'rule' } as const;
  return Object.entries(kinds).flatMap(([word, kind]) =>
    top
      .filter((list) => list.word === word)
      .flatMap((list) => {
        draft.note(list.at, word, 'differently', what);
        return entriesOf(list).flatMap((entry) => {
          const words = ipWords(kind === 'route' ? kind : 'rule', entry);
          if (words === undefined) draft.note(entry.at, entry.text, 'not possible', MALFORMED);
          if (words === undefined) return [];
          if (kind !== 'address') return [addLine(kind, entry, words)];
          const flags = words.map((one) => (one === '-nodad' ? 'nodad' : one));
          return [ipLine(kind, 'replace', words.includes('dev') ? flags : [...flags, 'dev', usual])];
        });
      }),
  );
}
