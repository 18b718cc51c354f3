/** Shared helpers for the doctor's tests. */
import assert from 'node:assert/strict';
import { parseDocument } from '../../../schemas/document/document.ts';
import { type Declared, fromDocument } from '../declared.ts';
import type { Finding } from '../finding.ts';

/** The declarations for alice from a document with these resources in group `web`. */
export function declaredBy(resources: readonly string[], lease = 'default'): Declared {
  const lines = resources.map((resource) => `      - ${resource}`).join('\n');
  const parsed = parseDocument(
    `cluster: shop\nnodes: [alice, bob]\nlease: ${lease}\ngroups:\n  web:\n    resources:\n${lines}\n`,
  );
  assert.ok(parsed.ok, parsed.ok ? '' : JSON.stringify(parsed.errors));
  return fromDocument(parsed.config, 'alice', 'the test');
}

/** `error web/nginx: …` */
export function findingLines(findings: readonly Finding[]): string[] {
  return findings.map(({ level, subject, detail }) => `${level} ${subject}: ${detail}`);
}

export function expectFindings(
  findings: readonly Finding[],
  expected: readonly (readonly [text: RegExp, fix?: RegExp])[],
): void {
  assert.equal(findings.length, expected.length, findingLines(findings).join('\n'));
  expected.forEach(([text, fix], index) => {
    const finding = findings[index];
    assert.match(findingLines(findings)[index] ?? '', text);
    if (fix === undefined) assert.equal(finding?.fix, undefined);
    else assert.match(finding?.fix ?? '', fix);
  });
}
