/** Splits a script, a crmsh listing or a terminal transcript into steps. */
import type { Span, Word } from '../../../source.ts';
import { continuesStatement, isCrmshWord, type Prompt } from '../crmsh/commands.ts';
import { OBJECT_STEPS } from '../limits.ts';
import { type Lines, lex, type Simple, spanOf } from './lexer.ts';

export interface ShellStep extends Omit<Simple, 'here' | 'operator'> {
  readonly kind: 'shell';
  readonly at: Span;
  readonly here?: Lines & { readonly expands: boolean };
  /** True if the command was typed at a prompt. */
  readonly isPrompted: boolean;
}

export type Step = { readonly at: Span } & (
  | ShellStep
  | { readonly kind: 'operator'; readonly text: string }
  | { readonly kind: 'crmsh'; readonly words: readonly Word[]; readonly prompt?: Prompt | undefined }
  | { readonly kind: 'xml'; readonly text: string }
);

/** `[root@a ~]# `, `root@a:~# `, `a:~ # `, `a# `, `$ ` */
const SHELL_PROMPT =
  /^\s{0,40}(?:\([\w.-]{1,40}\) )?(?:\[[^\s\]][^\]]{0,100}\] ?[#$] ?|[\w.@-]{1,80}(?::[~/]\S{0,100}>| [~/]\S{0,100} ?[#$%])(?= \w|\s*$) ?|[\w.@-]{1,80}(?::[^\s#$]{0,100} ?)?[#$](?: |$)|[$%] )/;
const CRM_PROMPT = /^\s{0,40}crm\(([^)/]{0,80})(?:\/[^)]{0,80})?\) ?([a-z]{0,20})[^#]{0,40}# ?/;
const ROOT_PROMPT = /^\s{0,40}# (?=(?:sudo )?(?:pcs|crm) )/;
const CLUSTER_COMMAND = /^\s*(?:sudo\s+)?(?:pcs|crm)\s/;

/** A continuation line whose backslash was lost. */
const CONTINUATION =
  /^(?:(?:op|meta|params|clone|promotable|master)\s+\S*(?:\s+\S*)?=|--?[a-z][^)]*$|[\w-]+=\S*\s+(?:op|meta)\s)/;

/** A line of a compound command. In a transcript it has no prompt, or `> `. */
const COMPOUND =
  /^(?:(?:if|elif|for|while|until) .*; *(?:then|do)\b|(?:if|elif|while|until) [[!]|for \w+ in |case .* in$|(?:then|else|fi|do|done|esac)$)/;
const FUNCTION = /^\s*(?:function +([\w-]+)|([\w-]+) *\( *\))/;

export function promptLength(line: string): number | undefined {
  return (SHELL_PROMPT.exec(line) ?? ROOT_PROMPT.exec(line))?.[0].length;
}

function firstWord(line: string, from = 0): string {
  return /\S+/.exec(line.slice(from, from + 200))?.[0] ?? '';
}

function unclosed(source: Lines, index: number): void {
  source.statements.note(spanOf(source, index), 'line', 'not possible', 'a quote is not closed: correct the line');
}

/** `xml <…>`: the quotes are those of XML. */
function xmlStep(source: Lines, index: number, from: number): Step {
  const parts: string[] = [];
  for (let row = index; row < source.lines.length; row++) {
    const whole = source.lines[row] ?? '';
    const line = (row === index ? whole.slice(whole.indexOf('xml', from) + 3) : whole).trimEnd();
    parts.push(line.endsWith('\\') ? line.slice(0, -1) : line);
    if (!line.endsWith('\\') && !/^\s*</.test(source.lines[row + 1] ?? '')) break;
  }
  return { kind: 'xml', text: parts.join('\n').trimEnd(), at: spanOf(source, index, index + parts.length - 1) };
}

function crmshStep(source: Lines, index: number, from: number, prompt?: Prompt): Step | undefined {
  if (firstWord(source.lines[index] ?? '', from) === 'xml') return xmlStep(source, index, from);
  const words: Word[] = [];
  let last = index - 1;
  do {
    const lexed = lex(source, last + 1, last < index ? from : 0, 'crmsh', from > 0);
    if (lexed.commands === undefined) break;
    for (const word of lexed.commands[0]?.words ?? []) words.push(word);
    last = lexed.last;
  } while (continuesStatement(source.lines[last + 1] ?? ''));
  if (last >= index) return { kind: 'crmsh', words, prompt, at: spanOf(source, index, last) };
  unclosed(source, index);
  return undefined;
}

/** Lines that crmsh reads itself, as in a here-document. */
export function* crmshSteps(source: Lines): Generator<Step> {
  for (let index = 0; index < source.lines.length; index++) {
    const word = firstWord(source.lines[index]?.trimStart() ?? '');
    if (word === '' || word.startsWith('#')) continue;
    const step = crmshStep(source, index, 0);
    if (step === undefined) continue;
    index = step.at.lastLine - source.first;
    yield step;
  }
}

/** @returns the index of the last line consumed. */
export function* shellSteps(source: Lines, index: number, from: number): Generator<Step, number> {
  const lexed = lex(source, index, from, 'shell', from > 0);
  let { last } = lexed;
  if (lexed.commands === undefined) unclosed(source, index);
  const whole = spanOf(source, index, last);
  if (lexed.commands?.every(({ words }) => words.length === 0)) source.statements.frame(whole, 'line');
  for (const { here, operator, ...command } of lexed.commands ?? []) {
    const step: ShellStep = { kind: 'shell', ...command, at: whole, isPrompted: from > 0 };
    if (here !== undefined) {
      const lines: string[] = [];
      const first = source.first + last + 1;
      let isClosed = false;
      while (!isClosed && last + 1 < source.lines.length) {
        const raw = source.lines[++last] ?? '';
        const line = from > 0 ? raw.replace(/^> ?/, '') : raw;
        isClosed = line.trim() === here.end;
        if (!isClosed) lines.push(line);
      }
      const at = spanOf(source, index, last);
      if (!isClosed) source.statements.unsupported(at, '<<', 'the here-document is not closed: correct the script');
      else if (step.words.length === 0)
        source.statements.unsupported(
          at,
          '<<',
          'the import does not follow a here-document into a block: attach it to a command',
        );
      yield { ...step, here: { ...source, lines, first, expands: here.expands }, at };
    } else if (step.words.length > 0) yield step;
    if (operator !== undefined) yield { kind: 'operator', text: operator, at: whole };
  }
  return last;
}

export function* stepsOf(source: Lines): Generator<Step> {
  const { lines, statements } = source;
  // `# pcs …` is a comment, unless all commands have that prompt.
  const rootPrompts = !lines.some((line) => {
    const start = line.slice(0, 400);
    return !/^\s*#/.test(start) && /(?:^|\s|\/)(?:pcs|crm) +[a-z<-]|^\s*primitive /.test(start);
  });
  const functions = new Set(lines.flatMap((line) => FUNCTION.exec(line)?.slice(1) ?? []));
  const variables = new Set(lines.flatMap((line) => line.match(/(?<=\$\{?)\w+/g) ?? []));
  /** The index of the line after the latest command that takes parameters. */
  let afterParameters = -1;
  let transcript = false;
  for (let index = 0; index < lines.length; index++) {
    const line = lines[index] ?? '';
    const content = line.trimStart();
    if (content === '') continue;
    const at = spanOf(source, index);
    statements.spend(OBJECT_STEPS, at);
    const crm = CRM_PROMPT.exec(line);
    const secondary: number | undefined = transcript && line.startsWith('> ') ? 2 : undefined;
    const prompt: number | undefined =
      content.startsWith('#') && !rootPrompts ? undefined : (crm?.[0].length ?? promptLength(line) ?? secondary);
    if (prompt === undefined && content.startsWith('#')) continue;
    transcript ||= prompt !== undefined;
    const word = prompt === undefined ? firstWord(content) : firstWord(line, prompt);
    const start = content.slice(0, 200).trimEnd();
    // Parameters after a lost backslash would pass for an assignment, or in a transcript for output.
    const assigned = /^([a-z][\w-]*)=(?!"?(?:\$\(|`))/.exec(word)?.[1];
    const isParameter =
      index === afterParameters &&
      (assigned === undefined
        ? transcript && /^[^A-Z].*(?:=| --[a-z])/.test(start) && !CLUSTER_COMMAND.test(start)
        : !variables.has(assigned));
    if (crm !== null || (prompt === undefined && isCrmshWord(word) && !functions.has(word))) {
      const step = crmshStep(
        source,
        index,
        prompt ?? 0,
        crm === null ? undefined : { cib: crm[1] ?? '', level: crm[2] ?? '' },
      );
      if (step === undefined) continue;
      index = step.at.lastLine - source.first;
      if (prompt === undefined) afterParameters = index + 1;
      yield step;
    } else if (prompt === undefined && /^(?:WARNING|INFO):$/.test(word)) {
      statements.note(at, word, 'not needed', 'it is a message of crmsh');
    } else if (prompt === undefined && (isParameter || CONTINUATION.test(start))) {
      statements.note(
        at,
        'line',
        'not possible',
        'it seems to be a continuation: end the previous line with a backslash',
      );
    } else if (
      prompt === undefined &&
      transcript &&
      !CLUSTER_COMMAND.test(content) &&
      !COMPOUND.test(start) &&
      !/^[\w-]+=/.test(word)
    ) {
      if (/^error\b/i.test(word))
        statements.unsupported(at, 'Error', 'the previous command failed, but is imported: remove it');
      else statements.note(at, 'output', 'not needed', 'it is the output of a command, or text between commands');
    } else {
      index = yield* shellSteps(source, index, prompt ?? 0);
      if (/\b(?:pcs|crm) .*\b(?:create|update|add|set|primitive|location|order)\b/.test(start))
        afterParameters = index + 1;
    }
  }
}
