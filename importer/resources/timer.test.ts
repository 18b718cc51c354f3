import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { fromUnit } from './index.ts';

test('a systemd timer is imported as a resource, with a note on the differences', () => {
  const translated = fromUnit('backup.timer', 'unit', { old: 'backup', at: { file: 'cib', line: 1 } });
  ok(JSON.stringify(translated).includes('{"service":"backup.timer"}'));
  deepEqual(
    translated.findings.map(({ verdict }) => verdict),
    ['differently'],
  );
});
