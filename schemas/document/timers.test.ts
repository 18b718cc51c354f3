import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { exclusiveKeyNames } from '../resources/index.ts';
import { withGroups } from '../testing/document.ts';
import { knowsType, RUNS_TIMERS } from '../wire/capabilities.ts';
import { parseDocument } from './document.ts';

const parse = (resources: string) => parseDocument(withGroups(`  jobs: { resources: [${resources}] }\n`));

test('a timer also claims its service, and is withheld from an agent that could not fence it', () => {
  const parsed = parse('service: systemd:backup@db.timer');
  const timer = parsed.ok && parsed.config.groups.jobs?.resources[0];
  ok(timer);
  deepEqual(exclusiveKeyNames(timer), ['unit backup@db.timer', 'unit backup@db.service']);
  equal(knowsType([], timer), false);
  equal(knowsType([RUNS_TIMERS], timer), true);
});

for (const [resources, error] of [
  ['service: a.timer, service: a', /a\.service is already used/],
  ['service: a.timer, service: { unit: b.timer, triggers: a }', /a\.service is already used/],
  ['service: a@.timer', /an instance/],
  ['service: /etc/a.timer', /without a path/],
  ['service: { unit: a, triggers: b }', /not a timer/],
  ['service: { unit: a.timer, triggers: b.target }', /is a target/],
  ['service: { unit: a.timer, acceptRisk: may-run-twice }', /remove `acceptRisk`/],
] as const)
  test(`a document is refused: ${resources}`, () => {
    const parsed = parse(resources);
    match(parsed.ok ? 'accepted' : (parsed.errors[0]?.detail ?? ''), error);
  });
