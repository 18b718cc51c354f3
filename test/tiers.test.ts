/** The commands that run tests: every file has one, a change finds its files, and the closing lines tell what happened. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import { concerned, coveredBy } from './lab/changed.ts';
import { repoRoot } from './lab/tools/paths.ts';
import { ACCEPTANCE, batchesOf, filesOf, INTEGRATION, LAB, LINT, SIMULATION, SLOW, UNIT } from './tiers.ts';

test('every test file is run by one command', () => {
  const run = [LINT, UNIT, SIMULATION, INTEGRATION, SLOW, ACCEPTANCE, LAB].flatMap(batchesOf).flat();
  const there = globSync(
    '{schemas,messages,scripts,worker,node-agent,cli,importer,playground,test,bench}/**/*.test.ts',
    { cwd: repoRoot },
  );
  deepEqual(run.toSorted(), there.toSorted());
});

test('every pattern of a tier matches a file', () => {
  const patterns = [LINT, UNIT, SIMULATION, INTEGRATION, SLOW, ACCEPTANCE, LAB].flatMap(({ files }) => files);
  const stale = patterns.filter((pattern) => filesOf({ files: [pattern] }).length === 0);
  deepEqual(stale, []);
});

test('every file of the laboratory names what it covers, and that is there', () => {
  for (const file of filesOf(LAB))
    for (const start of coveredBy(file)) {
      const found = existsSync(join(repoRoot, start)) || globSync(`${start}*`, { cwd: repoRoot }).length > 0;
      ok(found, `${file} covers ${start}, which is not there`);
    }
});

test('a change finds the files that name it most exactly, and every file where none does', () => {
  const covers: Record<string, readonly string[]> = {
    'test/lab/a.test.ts': ['worker/decide/forecast'],
    'test/lab/b.test.ts': ['worker/decide', 'docs/recipes.md'],
    'test/lab/c.test.ts': ['worker/decide'],
  };
  const all = Object.keys(covers);
  const chosen = (...changed: string[]) =>
    concerned(changed, all, (file) => covers[file] ?? [])
      .chosen.map((file) => file.slice('test/lab/'.length, -8))
      .join('');
  equal(chosen('worker/decide/forecast/world.ts'), 'a');
  equal(chosen('worker/decide/leases/lease.ts'), 'bc');
  equal(chosen('docs/recipes.md'), 'b');
  equal(
    chosen('docs/integrate.md', 'README.md', 'schemas/wire/report.test.ts', 'test/sim/world.ts'),
    '',
    'nothing of it is built',
  );
  equal(chosen('test/lab/c.test.ts', 'docs/recipes.md'), 'bc', 'and itself');
  equal(chosen('docs/recipes.md', 'schemas/wire/report.ts'), 'abc', 'nobody names it');
  equal(chosen('test/lab/hosts/host.ts'), 'abc', 'the laboratory itself');
  equal(chosen('package-lock.json'), 'abc');
});

const noGit = spawnSync('git', ['rev-parse'], { cwd: repoRoot }).status === 0 ? false : 'needs a git checkout';

test('test:lab --changed goes by git: what is committed since, what is not, and new files', { skip: noGit }, () => {
  const list = (...args: string[]) =>
    spawnSync(process.execPath, [join(repoRoot, 'test/lab/run.ts'), '--list', ...args], {
      cwd: repoRoot,
      encoding: 'utf8',
    });
  const empty = execFileSync('git', ['hash-object', '-t', 'tree', '/dev/null'], {
    cwd: repoRoot,
    encoding: 'utf8',
  }).trim();
  const all = list('--changed', empty);
  equal(all.status, 0, all.stderr);
  match(all.stdout, /^all \d+ files: \S+ has changed\n/);
  deepEqual(all.stdout.trimEnd().split('\n').slice(1), filesOf(LAB));
  const unknown = list('--changed', 'no-such-commit');
  equal(unknown.status, 2);
  match(unknown.stderr, /^no-such-commit: /);
});

test('closing lines: counts, what was skipped and why, and failures by the file that ran, not by the helper that has the test', (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'holdfast-closing-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const write = (name: string, text: string) =>
    writeFileSync(join(dir, name), `import { describe, test } from 'node:test';\n${text}`);
  write('helper.mjs', 'export const shared = (name, body) => test(name, body);');
  write(
    'a.mjs',
    `import { shared } from './helper.mjs';\nshared('well', () => {});\ntest('later', { skip: 'no root' }, () => {});`,
  );
  write(
    'b.mjs',
    `import { shared } from './helper.mjs';\nshared('ill', () => { throw new Error('first\\n\\nsecond'); });\ndescribe('in', () => { test('well', () => {}); });`,
  );
  write('unloadable.mjs', "throw new Error('no module');");
  write('exits.mjs', 'process.exit(0);');
  write('c.mjs', 'process.exit(3);');
  write('endless.mjs', `test('well', () => {});\nsetInterval(() => {}, 1_000);`);
  write(
    'run.mjs',
    `const { concluded, runFiles } = await import(${JSON.stringify(join(repoRoot, 'test/runner.ts'))});
     const of = (...names) => names.map((name) => ${JSON.stringify(dir)} + '/' + name + '.mjs');
     const tallies = [await runFiles(of('a', 'b'), { atOnce: 2 }), await runFiles(of('c')), await runFiles([])];
     tallies.push(await runFiles([of('b', 'unloadable', 'a'), of('exits', 'b')]));
     process.env.HOLDFAST_TEST_LIMIT_MS = '2000';
     tallies.push(await runFiles(of('endless')));
     process.stdout.write('\\n---\\n');
     process.exitCode = concluded(tallies);`,
  );
  // without the mark of the run that this test is part of, which would have the files report to that
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  const { status, stdout, stderr } = spawnSync(process.execPath, [join(dir, 'run.mjs')], { env, encoding: 'utf8' });
  match(stdout, /endless\.mjs does not end within 2 s; still open: .*1 Timeout/);
  const pathOf = (name: string) => relative(repoRoot, join(dir, name));
  equal(
    stdout.split('\n---\n').at(-1),
    [
      'skipped: later: no root',
      'skipped: later: no root',
      `failed: ${pathOf('b.mjs')}: ill`,
      '  because first | second',
      `failed: ${pathOf('c.mjs')}`,
      '  because test failed',
      `failed: ${pathOf('b.mjs')}: ill`,
      '  because first | second',
      `failed: ${pathOf('unloadable.mjs')}`,
      '  because no module',
      `failed: ${pathOf('exits.mjs')}`,
      '  because its batch ended before it had finished',
      `failed: ${pathOf('b.mjs')}`,
      '  because its batch ended before it had finished',
      `failed: ${pathOf('endless.mjs')}`,
      '  because test failed',
      '6 passed, 7 failed, 2 skipped',
      '',
    ].join('\n'),
    stderr,
  );
  equal(status, 1);
});
