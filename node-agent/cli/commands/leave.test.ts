import { match } from 'node:assert/strict';
import { test } from 'node:test';
import { leftText } from './leave.ts';

test('leave warns of a second copy, also when it repeats a run after which the guard knows no group', () => {
  const first = leftText({ groups: [{ group: 'db', pauseLeftMs: 2 * 86_400_000 + 5 }], addresses: [] });
  match(first, /^db goes on running; its pause ends in (2d|48h)$/m);
  for (const text of [first, leftText({ groups: [], addresses: [] })])
    match(text, /second copy .* when its pause ends, or earlier if you confirm this node dead/);
});
