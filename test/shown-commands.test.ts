/** The commands and options that the coordinator, the dashboard and the manual show exist. */
import { deepEqual, ok } from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { childCalled, defaultChild, lineage } from '../cli/completion/index.ts';
import { buildProgram } from '../cli/program.ts';
import { repoRoot } from './lab/tools/paths.ts';

/** Stands for whatever is filled in. */
const FILLED = 'X';

/** The commands in a source file, up to the end of the text or sentence. */
function shownIn(source: string): readonly string[] {
  const filled = source.replaceAll(/\$\{[^{}]*\}/g, FILLED).replaceAll(/\$\{[^{}]*\}/g, FILLED);
  return [...filled.matchAll(/\bholdfast [a-z][^`'"\n;|()]*/g)].map(([command]) => command.replaceAll('\\', '').trim());
}

/** @returns what is wrong with a command; undefined: nothing. */
function errorIn(shown: string): string | undefined {
  const words = shown
    .split(/\s+/)
    .slice(1)
    .map((word) => word.replace(/[.,:]$/, ''));
  let command = buildProgram({ env: {} } as never);
  while (words[0] !== undefined) {
    const child = childCalled(command, words[0]);
    if (child === undefined) break;
    command = child;
    words.shift();
  }
  const [next] = words;
  command = defaultChild(command) ?? command;
  if (command.commands.length > 0 && next !== undefined && next !== FILLED) return `${shown}: no command ${next}`;
  const options = lineage(command).flatMap((one) => one.options.map(({ long }) => long));
  const strange = words.flatMap((word) => /^--[a-z-]+/.exec(word) ?? []).find((flag) => !options.includes(flag));
  return strange === undefined ? undefined : `${shown}: no option ${strange}`;
}

test('every command that the coordinator and its page show exists', () => {
  const files = globSync('{schemas,messages,worker}/**/*.{ts,tsx}', { cwd: repoRoot }).filter(
    (file) => !file.includes('test'),
  );
  const shown = files.flatMap((file) => shownIn(readFileSync(join(repoRoot, file), 'utf8')));
  ok(shown.length > 50);
  deepEqual(
    shown.flatMap((one) => errorIn(one) ?? []),
    [],
  );
  deepEqual(['holdfast grouip stop', 'holdfast move X --into X'].map(errorIn), [
    'holdfast grouip stop: no command grouip',
    'holdfast move X --into X: no option --into',
  ]);
});

test('every command in the manual exists', () => {
  const shown = globSync('{README.md,docs/*.md}', { cwd: repoRoot }).flatMap((page) => {
    const text = readFileSync(join(repoRoot, page), 'utf8').replaceAll('\\\n', '');
    return text.match(/(?<=^ *|`|&& |\$\()holdfast [a-z][^\n`#|&;)]*/gm) ?? [];
  });
  ok(shown.length > 50);
  deepEqual(
    shown.flatMap((one) => errorIn(one.trim().replace(' --help', '')) ?? []),
    [],
  );
});
