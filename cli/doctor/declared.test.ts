import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { nodeRevision } from '../../schemas/wire/revisions.ts';
import { fromNodeConfig } from './declared.ts';

test('a saved configuration is shown with current group names and the document revision', () => {
  const group = { on: ['alice'], requiresUplink: false, fence: 'guard' as const, resources: [] };
  const { source, groups } = fromNodeConfig({
    revision: nodeRevision(11, 1),
    timing: LEASE_PROFILES.default,
    groups: [
      { ...group, name: 'two', label: 'web' },
      { ...group, name: 'db' },
    ],
  });
  deepEqual([source, groups.map(({ name }) => name)], ['revision 11', ['web', 'db']]);
});
