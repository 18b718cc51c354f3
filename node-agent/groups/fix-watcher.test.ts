import { deepEqual } from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { silent } from '../system/index.ts';
import { changesBelow, FixWatcher } from './fix-watcher.ts';

const failure = { resource: 'nginx', severity: 'soft', reason: 'no' } as const;
const cleared = [{ group: 'web', resource: 'nginx' }];

function scratch(): string {
  const path = mkdtempSync(join(tmpdir(), 'holdfast-fixed-'));
  after(() => rmSync(path, { recursive: true }));
  return path;
}

async function failing(reason = 'no') {
  const etc = scratch();
  const site = join(etc, 'nginx/conf.d/site');
  mkdirSync(join(site, '..'), { recursive: true });
  writeFileSync(site, 'sever {}');
  const fixes = new FixWatcher({ log: silent, files: changesBelow(etc), onChange: () => undefined });
  after(() => fixes.end());
  await fixes.failed('web', { ...failure, reason });
  await fixes.poll();
  deepEqual(fixes.cleared, [], 'nothing was changed');
  return { fixes, etc, site };
}

for (const [what, change] of [
  ['written', (site) => writeFileSync(site, 'server {}')],
  ['added', (site) => writeFileSync(`${site}-2`, '')],
  ['removed', (site) => rmSync(site)],
] satisfies [string, (site: string) => void][])
  test(`a failure is cleared when a file was ${what}, until the group fails again`, async () => {
    const { fixes, site } = await failing();
    change(site);
    await fixes.poll();
    deepEqual(fixes.cleared, cleared);
    await fixes.failed('web', failure);
    deepEqual(fixes.cleared, [], 'it has failed with the files as they are now');
  });

test('a file that the failure names counts in any directory', async () => {
  const elsewhere = join(scratch(), 'site.conf');
  const { fixes } = await failing(`cannot read ${elsewhere}: no such file`);
  writeFileSync(elsewhere, '');
  await fixes.poll();
  deepEqual(fixes.cleared, cleared);
});

test('editor files, system-written files and constant changes do not count as a fix', async () => {
  const { fixes, etc, site } = await failing();
  for (const name of ['.site.swp', 'site~', 'resolv.conf']) writeFileSync(join(etc, name), '');
  await fixes.poll();
  deepEqual(fixes.cleared, []);
  const counted: number[] = [];
  for (let n = 0; n < 8; n++) {
    writeFileSync(`${site}-${n}`, '');
    await fixes.poll();
    counted.push(fixes.cleared.length);
    await fixes.failed('web', failure);
  }
  deepEqual(counted, [1, 1, 1, 1, 1, 0, 0, 0]);
});

test('a file change retries a non-critical resource, once for each failure', async () => {
  const { fixes, site } = await failing();
  fixes.forget('web');
  const tried: string[] = [];
  const waiting = (...untilMs: number[]) =>
    fixes.waiting(
      'web',
      untilMs.map((at) => ({ key: 'log', resource: 'log', reason: 'no', untilMs: at })),
      (key) => tried.push(key),
    );
  await waiting(1_000);
  await waiting(1_000);
  deepEqual(tried, []);
  writeFileSync(site, 'server {}');
  await fixes.poll();
  await fixes.poll();
  deepEqual(tried, ['log']);
  deepEqual(fixes.cleared, [], 'the coordinator has no failure to clear');
  await waiting();
  await waiting(2_000);
  writeFileSync(`${site}-2`, '');
  await fixes.poll();
  deepEqual(tried, ['log', 'log']);
  await waiting(3_000);
  await waiting();
  writeFileSync(`${site}-3`, '');
  await fixes.poll();
  deepEqual(tried, ['log', 'log'], 'it runs');
});

test('a group that runs again is forgotten', async () => {
  const { fixes, site } = await failing();
  fixes.forget('web');
  writeFileSync(site, 'server {}');
  await fixes.poll();
  deepEqual(fixes.cleared, []);
});
