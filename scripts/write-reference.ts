/**
 * Generates docs/reference/ and the generated tables of other pages from the product's code. A test fails when a
 * committed page is out of date.
 *
 * @example npm run schema
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { commandReference } from './reference/commands.ts';
import { configurationReference } from './reference/configuration.ts';
import { errorReference } from './reference/errors.ts';
import { eventReference } from './reference/events.ts';
import { exitCodeReference } from './reference/exit-codes.ts';
import { findingReference } from './reference/findings.ts';
import { metricReference } from './reference/metrics.ts';
import { reasonReference } from './reference/reasons.ts';
import { routeReference } from './reference/routes.ts';
import { writeTeardownTables } from './reference/teardowns.ts';

export const referenceDirectory = resolve(import.meta.dirname, '../docs/reference');

export const referencePages: Readonly<Record<string, () => string>> = {
  'configuration.md': configurationReference,
  'commands.md': commandReference,
  'events.md': eventReference,
  'reasons.md': reasonReference,
  'findings.md': findingReference,
  'errors.md': errorReference,
  'exit-codes.md': exitCodeReference,
  'routes.md': routeReference,
  'metrics.md': metricReference,
};

if (import.meta.main) {
  mkdirSync(referenceDirectory, { recursive: true });
  for (const [name, text] of Object.entries(referencePages)) writeFileSync(join(referenceDirectory, name), text());
  writeTeardownTables();
}
