/** The launcher of the npm package, with a shell script in place of the executable. */
import { equal, match } from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { launcherPackage } from './npm.ts';

const PREBUILT = `holdfast-linux-${process.arch}`;
const STAND_IN = '#!/bin/sh\necho "$$ $# $1"\nexit 7\n';
const json = (value: unknown) => `${JSON.stringify(value, null, 2)}\n`;

/** An installation below a directory with a space in its name. */
function installed(t: TestContext, files: Readonly<Record<string, string | Buffer>>) {
  const prefix = mkdtempSync(join(tmpdir(), 'holdfast npm-'));
  t.after(() => rmSync(prefix, { recursive: true }));
  const launcher = 'node_modules/holdfast/packaging/npm/holdfast';
  cpSync(join(import.meta.dirname, '../../packaging/npm/holdfast'), join(prefix, launcher));
  const all = { 'node_modules/holdfast/package.json': json(launcherPackage('1.2.3').manifest), ...files };
  for (const [path, content] of Object.entries(all)) {
    mkdirSync(dirname(join(prefix, path)), { recursive: true });
    writeFileSync(join(prefix, path), content, { mode: 0o755 });
  }
  symlinkSync(launcher, join(prefix, 'holdfast'));
  const env = { PATH: `${prefix}/tools:${process.env.PATH}` };
  return spawnSync(join(prefix, 'holdfast'), ['two words', ''], { encoding: 'utf8', env });
}

const prebuiltIn = (directory: string, version = '1.2.3') => ({
  [`${directory}/${PREBUILT}/holdfast`]: STAND_IN,
  [`${directory}/${PREBUILT}/package.json`]: json({ name: PREBUILT, version, license: '' }),
});

describe('the launcher', { skip: process.platform === 'linux' ? false : 'Holdfast runs on Linux' }, () => {
  const PLACES = {
    'nested, as npm -g installs it': prebuiltIn('node_modules/holdfast/node_modules'),
    'beside it, as in a project': prebuiltIn('node_modules'),
    'built from git': { 'node_modules/holdfast/dist/holdfast': STAND_IN },
  };
  for (const [place, files] of Object.entries(PLACES))
    test(`becomes the executable that is ${place}`, (t) => {
      const { pid, status, stdout } = installed(t, files);
      equal(stdout, `${pid} 2 two words\n`);
      equal(status, 7);
    });

  const REFUSALS: readonly (readonly [string, Record<string, string>, RegExp])[] = [
    [
      'an optional package that was left out',
      {},
      /1\.2\.3, which has the programs, is not installed.*\nNext: npm install/,
    ],
    ['programs of another version', prebuiltIn('node_modules', '1.2.2'), /1\.2\.3, which has the programs, is not/],
    ['sources that were not built', { 'node_modules/holdfast/package.json': '{}' }, /not built.*\n.*--ignore-scripts/],
    ['another platform', { 'tools/uname': '#!/bin/sh\necho Linux armv7l\n' }, /and this is Linux armv7l/],
  ];
  for (const [what, files, message] of REFUSALS)
    test(`explains ${what}`, (t) => {
      const { status, stderr } = installed(t, files);
      match(stderr, message);
      equal(status, 78);
    });

  test('explains a missing libatomic', (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'holdfast-libatomic-'));
    t.after(() => rmSync(directory, { recursive: true }));
    const program = join(directory, 'program');
    // With nodefaultlib, the loader does not search the system's directories.
    const link = ['-Wl,--no-as-needed,-z,nodefaultlib', '-l:libatomic.so.1'];
    execFileSync('gcc', ['-x', 'c', '-', '-o', program, ...link], { input: 'int main(void) { return 0; }' });
    const { status, stderr } = installed(t, { 'node_modules/holdfast/dist/holdfast': readFileSync(program) });
    match(stderr, /needs libatomic\.so\.1.*\nNext: install the package libatomic1/);
    equal(status, 78);
  });
});
