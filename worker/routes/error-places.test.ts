import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { parseDocument } from '../../schemas/document/document.ts';
import { runToCompletion } from '../../schemas/document/incremental.ts';
import { withPositions } from './error-places.ts';

test('preflight errors of a group get its line number', () => {
  const lines = [
    'cluster: shop',
    'nodes: [alice]',
    'groups:',
    '  web:',
    '    onStart: announce',
    '    onStop: withdraw',
  ];
  const text = [...lines, '    resources:', '      - vip: 192.0.2.10/24', ''].join('\n');
  const parsed = parseDocument(text);
  if (!parsed.ok) throw new Error(parsed.errors[0]?.detail);
  const paths = ['groups.web', 'groups.web.onStart', 'groups.web.onStop', 'groups.web.resources[0]'];
  const errors = paths.map((path) => ({ path, detail: 'cannot run it' }));
  const found = runToCompletion(withPositions(errors, { text, config: parsed.config }));
  deepEqual(
    found.map(({ line }) => line),
    [4, 5, 6, 8],
  );
});
