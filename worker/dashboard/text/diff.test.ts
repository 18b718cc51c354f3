import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { diffLines } from './diff.ts';

const texts = (hunks: string, lines = 1) =>
  diffLines(`===\n--- revision 1\n+++ new\n${hunks}`, 'a\n'.repeat(lines)).map(({ text }) => text);

test('a removed YAML document marker is not taken for a header', () => {
  deepEqual(texts('@@ -1,2 +1,1 @@\n----\n a\n\\ No newline at end of file\n'), ['----', ' a']);
});

test('omitted lines are counted around hunks, and a first document has none', () => {
  deepEqual(texts('@@ -1,0 +2 @@\n+a\n@@ -7,0 +9,1 @@\n+b\n', 11), [
    '… 1 unchanged line',
    '+a',
    '… 6 unchanged lines',
    '+b',
    '… 2 unchanged lines',
  ]);
  deepEqual(texts('@@ -0,0 +1,1 @@\n+a\n'), ['+a']);
});
