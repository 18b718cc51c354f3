/** What keepalived set up for the machine itself. It belongs to no group, and may be the way to the coordinator, so a unit does it at boot. */
import { oneshotUnit, unitLine, unitPath } from '../commands.ts';
import type { Sheet } from '../sheet.ts';
import type { Machine, Machines } from './machines.ts';
import { commandOf, runnerOf } from './scripts.ts';
import { entriesOf, lastOf, type Statement, settingOf } from './syntax.ts';
import { addLine, ipLine, ipWords, MALFORMED } from './ways.ts';

const UNIT = 'keepalived-static';

export const isOfHost = ({ word }: Statement): boolean =>
  /^(static_(ipaddress|routes|rules)|(startup|shutdown)_script)$/.test(word);

export function readHosts({ sheet, machines, unseen }: Machines): void {
  const units = new Map<string, string>();
  const others = unseen.length === 0 ? '' : `; import the file of ${unseen.join(', ')} to get one there`;
  for (const machine of machines) {
    const what = `keepalived set it up when it started; now the generated unit ${UNIT} does on ${machine.node} at boot, until the host’s network configuration has it${others}`;
    const start = [...scriptLine(machine, 'startup_script', sheet), ...staticLines(machine, what, sheet)];
    const stop = scriptLine(machine, 'shutdown_script', sheet);
    const description = 'What keepalived set up on this machine';
    if (start.length + stop.length > 0)
      units.set(machine.node, oneshotUnit({ description, start, stop, atBoot: true }));
  }
  if (units.size === 0) return;
  sheet.file(unitPath(UNIT), units);
  const ifThere = units.size === sheet.nodes.length ? '' : `[ ! -e ${unitPath(UNIT)} ] || `;
  sheet.step(
    `keepalived takes its static addresses, routes and rules along when it ends. On ${[...units.keys()].join(', ')}, right after that`,
    `${ifThere}systemctl enable --now ${UNIT}`,
  );
}

function scriptLine(machine: Machine, word: string, sheet: Sheet): string[] {
  for (const { at } of machine.globals.filter((one) => one.word === word))
    sheet.say(at, word, 'differently', `the generated unit ${UNIT} runs it when the machine starts or shuts down`);
  const [command, ...user] = lastOf(machine.globals, word)?.values ?? [];
  return command === undefined ? [] : [`-${unitLine(['sh', '-c', commandOf(command, runnerOf(user, machine))])}`];
}

function staticLines({ top, globals }: Machine, what: string, sheet: Sheet): string[] {
  const usual = settingOf(globals, 'default_interface') ?? 'eth0';
  const kinds = { static_ipaddress: 'address', static_routes: 'route', static_rules: 'rule' } as const;
  return Object.entries(kinds).flatMap(([word, kind]) =>
    top
      .filter((list) => list.word === word)
      .flatMap((list) => {
        sheet.say(list.at, word, 'differently', what);
        return entriesOf(list).flatMap((entry) => {
          const words = ipWords(kind === 'route' ? kind : 'rule', entry);
          if (words === undefined) sheet.say(entry.at, entry.text, 'not needed', MALFORMED);
          if (words === undefined) return [];
          if (kind !== 'address') return [addLine(kind, entry, words)];
          const flags = words.map((one) => (one === '-nodad' ? 'nodad' : one));
          return [ipLine(kind, 'replace', words.includes('dev') ? flags : [...flags, 'dev', usual])];
        });
      }),
  );
}
