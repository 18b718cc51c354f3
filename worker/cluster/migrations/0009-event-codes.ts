import type { Migration } from './migrate.ts';

/** The code of an event, and its parameters as JSON. Both are null in existing rows. */
export const eventCodes: Migration = {
  version: 9,
  statements: ['ALTER TABLE event ADD COLUMN code TEXT', 'ALTER TABLE event ADD COLUMN params TEXT'],
};
