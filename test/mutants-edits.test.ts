import { equal, throws } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { preview, resolveEdit } from './mutants/source/changes.ts';
import { type Edit, force, keep, move, remove, set } from './mutants/source/edits.ts';
import { markersIn, parse } from './mutants/source/markers.ts';

for (const [file, keyword] of [
  ['a.ts', 'function'],
  ['a.c', 'int'],
] as const)
  describe(`an edit of ${file}`, () => {
    function mutate(body: string, edit: Edit): string {
      const text = `/* ’ */ ${keyword} other() { hidden = 1; }\n${keyword} marked() {\n${body}\n}`;
      return preview(resolveEdit(markersIn(parse(file, text)), 'm', edit)).after;
    }
    const CHECK = 'if (a || b < c) return f(")", d + 1); // mutant: m';

    test('gives the same result wherever the marker and the line breaks are', () => {
      const wrapped = 'if (a || /* ( */\n b < c)\n return f(")",\n d + 1);';
      for (const body of [CHECK, `${wrapped} // mutant: other, m`, `g();\n// mutant: m\n${wrapped}`]) {
        equal(mutate(body, remove()), '');
        equal(mutate(body, force(false)), 'if (false) return f(")", d + 1);');
        equal(mutate(body, remove('operand 1')), 'if (b < c) return f(")", d + 1);');
        equal(mutate(body, remove('operand 2')), 'if (a) return f(")", d + 1);');
        equal(mutate(body, keep('then > value', 'argument 2')), 'if (a || b < c) return d + 1;');
      }
    });

    test('preserves precedence and the structure of branches', () => {
      equal(mutate(CHECK, set('argument 2', '$() * c')), 'if (a || b < c) return f(")", (d + 1) * c);');
      equal(mutate(CHECK, remove('then')), 'if (a || b < c) {}');
    });

    test('moves a statement', () => {
      const body = 'a();\nb(); // mutant: m\nc();';
      equal(mutate(body, move(1)), 'c(); b();');
      equal(mutate(body, move(-1)), 'b(); a();');
      throws(() => mutate(body, move(2)), /cannot move/);
    });

    test('is rejected if the replacement has a stale name', () => {
      for (const code of ['renamed', 'hidden', 'a.renamed', '"renamed"'])
        throws(() => mutate(`${CHECK}\n// renamed`, set('condition', code)), /names "?(renamed|hidden)/);
    });

    test('is rejected if the marker or the path does not fit', () => {
      throws(() => mutate('f("// mutant: m");', remove()), /missing/);
      throws(() => mutate(`${CHECK}\n${CHECK}`, remove()), /more than once/);
      throws(() => mutate('// mutant: m', remove()), /anchors no code/);
      throws(() => mutate(CHECK, remove('operand 3')), /no operand 3/);
      throws(() => mutate(CHECK, keep('condition', '')), /changes nothing/);
    });
  });
