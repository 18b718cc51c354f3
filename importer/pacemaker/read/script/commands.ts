/** Runs one external command of a script: `pcs`, `crm`, or a program that writes their input. */
import { isSameHost } from '../../../names.ts';
import { readCib } from '../cib/index.ts';
import { type Session, texts } from '../command.ts';
import { Crmsh, type Input } from '../crmsh/commands.ts';
import { cibStart } from '../kind.ts';
import { OBJECT_STEPS } from '../limits.ts';
import { runPcs } from '../pcs/index.ts';
import { type Cause, USE_THE_CIB } from '../statements.ts';
import { shown } from '../written.ts';
import { type Lines, spanOf } from './lexer.ts';
import { editsFiles, isAction, verdictOn } from './programs.ts';
import { crmshSteps, type ShellStep, type Step } from './steps.ts';
import { type Expanded, rejectUnknown, type Variables } from './variables.ts';

export const CLUSTER_TOOL = /\b(?:pcs|crm|cibadmin|crm_\w+)\s/;

export interface Call {
  readonly session: Session;
  readonly variables: Variables;
  readonly step: ShellStep;
  readonly name: string;
  readonly words: readonly Expanded[];
  /** True if the previous command's output is its input. */
  readonly isPiped: boolean;
}

export function runCrmsh({ statements }: Session, crmsh: Crmsh, step: Step): void {
  if (step.kind === 'xml') crmsh.submit({ at: step.at, apply: () => readCib(statements, step.text, step.at) });
  else if (step.kind === 'crmsh') crmsh.run(step.words, step.at, step.prompt);
}

/** @returns why a command on this host may have changed another cluster. */
export function foreignHost(
  { statements }: Session,
  host: string | undefined,
  words: readonly Expanded[],
): Cause | undefined {
  if (host === undefined || [...statements.nodes.keys(), ...texts(words)].some((node) => isSameHost(node, host)))
    return undefined;
  const what = `no earlier line declares this node, so its commands are not imported: write them without the host, or ${USE_THE_CIB}`;
  return { old: shown(host), what };
}

/** @returns true if the command is run for its effect, and false if it may be a test. */
export function runCommand(call: Call): boolean {
  const { session, variables, step, name, words } = call;
  const { statements, changes } = session;
  const { at, here } = step;
  const [input, output] = [step.input, step.output].map(
    (text) => text && variables.expand([{ text, at }], false)[0]?.text,
  );
  if (name === 'pcs') {
    if (input && input !== '/dev/null')
      statements.unsupported(at, '<', 'it is a placeholder or a redirection: fill it in');
    return runPcs(session, words, at, output);
  }
  if (name === 'crm') return runCrm(call, input);
  if (name === 'cibadmin' && runCibadmin(call, output)) return true;
  const file = output ?? words.at(-1)?.text ?? '';
  const lines = here?.lines ?? [];
  if ((name === 'cat' || name === 'tee') && lines.some((line) => CRMSH_LINE.test(line))) {
    readHere(call, new Crmsh(session, (name === 'tee' && words.at(-1)?.text) || file || name));
    statements.frame(at, name);
  } else if (here?.expands && lines.some((line) => /(?:\$\(|`)(?:sudo )?(?:pcs|crm) /.test(line)))
    statements.unsupported(at, shown(name), 'its here-document runs a cluster command: move that to a line of its own');
  else if ((output !== undefined || editsFiles(name)) && changes.isStaged(file))
    statements.unsupported(
      at,
      shown(name),
      `the import does not apply its changes to \`${shown(file)}\`: use pcs or crm`,
    );
  else {
    const isLookup = name === 'command' && words[0]?.text === '-v';
    const [verdict, what] = verdictOn(isLookup || (name === 'exec' && words.length === 0) ? ':' : name);
    if (verdict === 'not possible') statements.reject({ old: shown(name), what }, at);
    else statements.note(at, shown(name), verdict, what);
  }
  return isAction(name, texts(words));
}

const CRMSH_LINE = /^\s*(?:configure )?(?:primitive|colocation|rsc_defaults|(?:order|location) \S+ (?:\S+ )?\S+:) /;

function runCrm(call: Call, file: string | undefined): boolean {
  const { session, step, words, isPiped } = call;
  const readsInput = words.filter(({ text }) => !text.startsWith('-')).length < 2;
  if (file && file !== '/dev/null' && !readsInput && words.at(-1)?.text !== '-')
    session.statements.unsupported(step.at, '<', 'it is a placeholder or a redirection: fill it in');
  if (readsInput && step.here === undefined && (isPiped || file === ''))
    session.statements.unsupported(step.at, 'crm', 'the import does not read its input: use a here-document');
  const input: Input = step.here !== undefined ? 'lines' : file && file !== '/dev/null' ? { file } : undefined;
  const crmsh = new Crmsh(session);
  const isChange = crmsh.start(words, step.at, input);
  readHere(call, crmsh);
  return isChange;
}

/** @returns false unless the command copies the CIB, pushes a copy, or creates the elements of a here-document. */
function runCibadmin(call: Call, output: string | undefined): boolean {
  const { statements, changes } = call.session;
  const { at } = call.step;
  const options = texts(call.words).join(' ');
  const pushed = /^(?:-R|--replace) (?:-x |--xml-file[ =])(\S+)$/.exec(options)?.[1];
  if (/^(?:-Ql?|--query)$/.test(options) && output !== undefined) changes.copy(output);
  else if (pushed !== undefined) changes.push(pushed, at, 'replace');
  else {
    const creates = /^(?:-C|--create)$/.test(
      options.replace(/(?:^| )(?:-p|--xml-pipe|(?:-o|--scope)[ =]\w+)/g, '').trim(),
    );
    const here = creates ? expandHere(call) : undefined;
    const text = here?.lines.join('\n') ?? '';
    if (here === undefined || cibStart(text) === undefined) return false;
    changes.submit({ at, apply: () => readCib(statements, text, spanOf(here, 0)) });
  }
  statements.frame(at, 'cibadmin');
  return true;
}

function readHere(call: Call, crmsh: Crmsh): void {
  const here = expandHere(call);
  for (const step of here === undefined ? [] : crmshSteps(here)) runCrmsh(call.session, crmsh, step);
}

function expandHere({ session: { statements, changes }, variables, step: { here } }: Call): Lines | undefined {
  if (here === undefined || !here.expands) return here;
  const lines = here.lines.map((line, index) => {
    const at = spanOf(here, index);
    statements.spend(OBJECT_STEPS + line.length, at);
    // `$id=` and `$role=` are words of crmsh that many scripts forget to escape.
    const expanded = variables.expandLine(line.replace(/(?<!\\)\$(?=(?:id|id-ref|role)=)/g, '\\$'), at);
    if (changes.uncertainty === undefined) rejectUnknown(statements, [expanded], at);
    return expanded.text.replaceAll('\n', ' ');
  });
  return { ...here, lines };
}
