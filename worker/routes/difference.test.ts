import { equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { difference } from './difference.ts';

test('two documents are compared line by line; blanks around them do not count', async () => {
  match(await difference(3, 'a: 1\nb: 2\n', 'a: 1\nb: 3\n'), /--- revision 3\n\+\+\+ new\n[\s\S]*-b: 2\n\+b: 3\n/);
  equal(await difference(3, 'a: 1\n', 'a: 1'), '');
});

test('each step of a comparison waits for a timer, which lets workerd serve renewals', async (t) => {
  const timer = t.mock.method(globalThis, 'setTimeout');
  const lines = Array.from({ length: 50 }, (_, n) => `# ${n}\n`);
  await difference(1, lines.join(''), lines.toReversed().join(''));
  ok(timer.mock.callCount() >= lines.length, `${timer.mock.callCount()} timers`);
});

test('documents that have too little in common are not compared to the end', async () => {
  const lines = (word: string) => Array.from({ length: 5_000 }, (_, n) => `# ${word} ${n}`).join('\n');
  match(await difference(1, lines('old'), lines('new')), /too little in common/);
});
