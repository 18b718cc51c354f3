import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import type { Reason } from '../schemas/api/decisions.ts';
import { briefReason, clauses, quote, quotesRefusal, reasonFrom } from './reason-parts.ts';
import { refuses } from './refusals.ts';

const at = '2026-11-22T09:00:04.000Z';
const violations: [string, Reason][] = [
  ['alice', { rule: 'failed-here', resource: 'nginx', detail: 'exit 1', since: at, until: at }],
  ['bob', { ...refuses('need-unmet', 'link: eth0', 'no carrier'), since: at }],
  ['carol', refuses('resource-unavailable', 'nginx', 'no such unit')],
];
const table = violations.map(([node, reason]) => ({ node, eligible: false, chosen: false, reasons: [reason] }));
const refusal = { group: 'web', resource: 'nginx', reason: 'no such unit' };
const current = reasonFrom(...clauses(violations.map(([node, one]) => quote(`${node} `, one, { group: 'web', node }))));
const released = {
  reason: `alice failed to run nginx at ${at}: exit 1; it tries again at ${at}, or at once after \`holdfast group cleanup web\`; bob does not meet \`link: eth0\` since ${at}: no carrier; carol refuses nginx: no such unit`,
};

for (const [version, group] of Object.entries({ current, released })) {
  test(`a ${version} reason omits only the details that the table shows`, () => {
    const brief = `alice failed to run nginx at ${at}; bob does not meet \`link: eth0\`; carol refuses nginx: no such unit`;
    equal(briefReason(group, 'web', table), brief);
    equal(briefReason(group, 'web', table.slice(2)), group.reason);
  });

  test(`a ${version} reason quotes a refusal only for the node that refuses`, () => {
    deepEqual([quotesRefusal(group, 'carol', refusal), quotesRefusal(group, 'bob', refusal)], [true, false]);
  });
}

test('the text of a reason with parts is not searched', () => {
  const group = reasonFrom(released.reason);
  equal(quotesRefusal(group, 'carol', refusal), false);
  equal(briefReason(group, 'web', table), released.reason);
});
