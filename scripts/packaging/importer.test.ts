/** The built executable, which `npm test` makes first. */
import { deepEqual, match } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { test } from 'node:test';

const executable = resolve(import.meta.dirname, '../../dist/holdfast');
const skip = existsSync(executable) ? false : 'dist/holdfast is not built';

const imported = (input: string) => spawnSync(executable, ['import', '-'], { input, encoding: 'utf8' });

test('the executable loads the importer, and recognises its errors', { skip }, () => {
  match(imported('node alice\nnode bob\nprimitive web systemd:nginx\n').stdout, /service: nginx/);
  const { status, stderr } = imported('');
  deepEqual([status, stderr.split('\n')[0]], [65, 'Error: standard input is empty.']);
});
