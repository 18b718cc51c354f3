/** The table of mutants fits the source. Whether something notices when a guard goes: `npm run mutants`. */
import { deepEqual } from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { EXEMPT, MUTANTS } from './mutants/all.ts';
import { changesOf, editsOf, guardOf } from './mutants/mutant.ts';
import { parseC } from './mutants/source/c.ts';
import { applyChanges } from './mutants/source/changes.ts';
import { findMarkers } from './mutants/source/markers.ts';
import { checkSyntax } from './mutants/source/typescript.ts';
import { root } from './mutants/workspace.ts';
import { GUARD_NAMES } from './sim/model/guards.ts';

describe('the table of mutants', () => {
  const markers = findMarkers(root);

  test('uses every marker', () => {
    const used = new Set(MUTANTS.flatMap((mutant) => [...editsOf(mutant).keys()]));
    deepEqual(
      markers.filter(({ name }) => !used.has(name)).map(({ name, source }) => `${source.file}: ${name}`),
      [],
    );
  });

  test('has only edits that apply at one marker and leave code that parses', () => {
    const problems = MUTANTS.flatMap((mutant) => {
      try {
        for (const [{ file }, text] of applyChanges(changesOf(mutant, markers)))
          if (file.endsWith('.c')) parseC(text);
          else checkSyntax(text);
        return [];
      } catch (error) {
        return [`${mutant.name}: ${error}`];
      }
    });
    deepEqual(problems, []);
  });

  test('names each mutant once, and a test that is there', () => {
    const names = MUTANTS.map(({ name }) => name);
    deepEqual(
      names.filter((name, index) => names.indexOf(name) !== index || /[^a-z0-9/-]/.test(name)),
      [],
    );
    const textOf = (file: string) => (existsSync(join(root, file)) ? readFileSync(join(root, file), 'utf8') : '');
    // in the file or the scenarios beside it, as text or as a template that gives the name
    const has = (file: string, name: string) => {
      const text = textOf(file) + textOf(file.replace(/test\.ts$/, 'scenarios.ts'));
      const templates = text.matchAll(/`([^`]*\$\{[^`]*)`/g).map(([, template = '']) => template.split(/\$\{[^}]*\}/));
      return (
        text.includes(name) ||
        templates.some((parts) => new RegExp(`^${parts.map(RegExp.escape).join('.+')}$`).test(name))
      );
    };
    deepEqual(
      MUTANTS.filter(({ check: [file, name] }) => !has(file, name)).map(({ name }) => name),
      [],
    );
  });

  test('has every guard of the model, or says why not', () => {
    const covered = new Set(MUTANTS.map(guardOf));
    deepEqual(
      GUARD_NAMES.filter((name) => !covered.has(name) && !Object.hasOwn(EXEMPT, name)),
      [],
    );
    deepEqual(
      MUTANTS.filter(({ name }) => Object.hasOwn(EXEMPT, name)).map(({ name }) => name),
      [],
    );
  });
});
