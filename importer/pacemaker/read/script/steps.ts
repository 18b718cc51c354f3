/** Splits a script, a crmsh listing or a terminal transcript into steps. */
import type { Span, Word } from '../../../source.ts';
import { continuesStatement, isCrmshWord } from '../crmsh/commands.ts';
import { OBJECT_STEPS } from '../limits.ts';
import { type Lines, lex, spanOf } from './lexer.ts';

export type Step = { readonly at: Span } & (
  | {
      readonly kind: 'shell';
      readonly words: readonly Word[];
      readonly here?: Lines & { readonly expands: boolean };
      readonly output?: string | undefined;
    }
  /** `level` is the level that the line's prompt shows. */
  | { readonly kind: 'crmsh'; readonly words: readonly Word[]; readonly level?: string | undefined }
  | { readonly kind: 'xml'; readonly text: string }
);

/** `[root@a ~]# `, `root@a:~# `, `a:~ # `, `a# `, `$ ` */
const SHELL_PROMPT = /^\s{0,40}(?:\[[^\]]{1,100}\] ?[#$] ?|[\w.@-]{1,80}(?::[^\s#$]{0,100} ?)?[#$](?: |$)|[$%] )/;
const CRM_PROMPT = /^\s{0,40}crm\([^)]{0,80}\) ?([a-z]{0,20})[^#]{0,40}# ?/;
const ROOT_PROMPT = /^\s{0,40}# (?=(?:sudo )?(?:pcs|crm) )/;
const CLUSTER_COMMAND = /^\s*(?:sudo\s+)?(?:pcs|crm)\s/;

/** A continuation line whose backslash was lost. */
const CONTINUATION =
  /^(?:(?:op|meta|params|clone|promotable|master)\s+\S*(?:\s+\S*)?=|--?[a-z]|[\w-]+=\S*\s+(?:op|meta)\s)/;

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

function crmshStep(source: Lines, index: number, from: number, level?: string): Step | undefined {
  if (firstWord(source.lines[index] ?? '', from) === 'xml') return xmlStep(source, index, from);
  const words: Word[] = [];
  let last = index - 1;
  do {
    const lexed = lex(source, last + 1, last < index ? from : 0, 'crmsh', from > 0);
    if (lexed.commands === undefined) break;
    for (const word of lexed.commands[0]?.words ?? []) words.push(word);
    last = lexed.last;
  } while (continuesStatement(source.lines[last + 1] ?? ''));
  if (last >= index) return { kind: 'crmsh', words, level, at: spanOf(source, index, last) };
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
function* shellSteps(source: Lines, index: number, from: number): Generator<Step, number> {
  const lexed = lex(source, index, from, 'shell', from > 0);
  let { last } = lexed;
  if (lexed.commands === undefined) unclosed(source, index);
  const whole = spanOf(source, index, last);
  if (lexed.commands?.length === 0) source.statements.frame(whole, 'line');
  for (const { words, here, output } of lexed.commands ?? []) {
    if (here === undefined) {
      yield { kind: 'shell', words, output, at: whole };
      continue;
    }
    const lines: string[] = [];
    const first = source.first + last + 1;
    while (last + 1 < source.lines.length) {
      const raw = source.lines[++last] ?? '';
      const line = from > 0 ? raw.replace(/^> ?/, '') : raw;
      if (line.trim() === here.end) break;
      lines.push(line);
    }
    const at = spanOf(source, index, last);
    yield { kind: 'shell', words, output, here: { ...source, lines, first, expands: here.expands }, at };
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
  let transcript = false;
  for (let index = 0; index < lines.length; index++) {
    const line = lines[index] ?? '';
    const content = line.trimStart();
    if (content === '') continue;
    const at = spanOf(source, index);
    statements.spend(OBJECT_STEPS, at);
    const crm = CRM_PROMPT.exec(line);
    const prompt = content.startsWith('#') && !rootPrompts ? undefined : (crm?.[0].length ?? promptLength(line));
    if (prompt === undefined && content.startsWith('#')) continue;
    transcript ||= prompt !== undefined;
    const word = prompt === undefined ? firstWord(content) : firstWord(line, prompt);
    if (crm !== null || (prompt === undefined && isCrmshWord(word))) {
      const step = crmshStep(source, index, prompt ?? 0, crm?.[1]);
      if (step === undefined) continue;
      index = step.at.lastLine - source.first;
      yield step;
    } else if (prompt === undefined && /^(?:WARNING|INFO):$/.test(word)) {
      statements.note(at, word, 'not needed', 'it is a message of crmsh');
    } else if (prompt === undefined && CONTINUATION.test(content.slice(0, 200))) {
      statements.note(
        at,
        'line',
        'not possible',
        'it seems to be a continuation: end the previous line with a backslash',
      );
    } else if (prompt === undefined && transcript && !CLUSTER_COMMAND.test(content) && !/^[\w-]+=/.test(word)) {
      if (/^error\b/i.test(word))
        statements.note(at, 'Error', 'differently', 'the command failed, but is imported anyway: check it');
      else statements.note(at, 'output', 'not needed', 'it is the output of a command, or text between commands');
    } else index = yield* shellSteps(source, index, prompt ?? 0);
  }
}
