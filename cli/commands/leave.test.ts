import { match } from 'node:assert/strict';
import { test } from 'node:test';
import { leftText } from './leave.ts';

const groups = [{ group: 'db', pauseLeftMs: 2 * 86_400_000 + 5 }];

test('after an acknowledged report a second copy needs an operator', () => {
  const text = leftText({ groups, addresses: [] });
  match(text, /^db keeps running; its pause ends in (2d|48h)$/m);
  match(text, /second copy .* if you confirm this node dead/);
});

test('without an acknowledgement a second copy starts when the pause ends, even if the guard had no group', () => {
  match(
    leftText({ groups, addresses: [], reportError: 'no answer' }),
    /\(no answer\).*second copy .* when its pause ends/,
  );
  match(leftText({ groups: [], addresses: [] }), /second copy .* when its pause ends/);
});
