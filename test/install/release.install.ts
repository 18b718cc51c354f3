/** The release itself: that it is reproducible, and that its SBOM and its two kinds of packages agree. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import manifest from '../../package.json' with { type: 'json' };
import { PLATFORMS } from '../../scripts/packaging/platforms.ts';
import { mustRun, run } from '../lab/index.ts';
import { releaseDir, runDir } from './world/paths.ts';
import { releaseIn } from './world/release.ts';

const { version } = manifest;

test('a later build in another directory, with another umask, zone and locale, gives the same folder, byte for byte', async (t) => {
  const again = join(runDir, 'again');
  t.after(() => rm(again, { recursive: true, force: true }));
  await mkdir(join(again, 'tmp'), { recursive: true });
  const otherwise = `umask 077; export TZ=Pacific/Kiritimati LC_ALL=C.UTF-8 TMPDIR='${again}/tmp'`;
  await releaseIn(join(again, 'some/where else'), join(again, 'release'), otherwise);
  const { code, stdout } = await run(['diff', '--recursive', '--brief', releaseDir, join(again, 'release')]);
  equal(code, 0, stdout);
  equal(await mustRun(['find', join(again, 'release'), '-not', '-perm', '-o+r']), '', 'a web server can read it');
});

interface Component {
  readonly name: string;
  readonly licenses?: readonly unknown[];
  readonly hashes: readonly { readonly content: string }[];
}

for (const { architecture, cpu } of PLATFORMS) {
  test(`the SBOM for ${architecture} has both packages by their hashes, and a licence for every component`, () => {
    const read = (file: string) => readFileSync(join(releaseDir, file), 'utf8');
    const components: Component[] = JSON.parse(read(`holdfast_${version}_${architecture}.cdx.json`)).components;
    const debs = ['holdfast', 'holdfast-coordinator'];
    const expected = [...debs, 'node', 'workerd', ...Object.keys(manifest.dependencies)];
    deepEqual(components.map(({ name }) => name).toSorted(), expected.toSorted());
    for (const { name, licenses, hashes } of components) {
      ok(/"expression":"\S/.test(JSON.stringify(licenses)), `the licence of ${name}`);
      if (debs.includes(name))
        ok(read('SHA256SUMS').includes(`${hashes[0]?.content}  ${name}_${version}_${architecture}.deb\n`), name);
    }
  });

  test(`npm's package for ${cpu} has the programs of the Debian packages`, async (t) => {
    const work = join(runDir, `unpacked-${architecture}`);
    t.after(() => rm(work, { recursive: true, force: true }));
    for (const name of ['holdfast', 'holdfast-coordinator'])
      await mustRun(['dpkg-deb', '-x', join(releaseDir, `${name}_${version}_${architecture}.deb`), work]);
    await mustRun(['tar', '-xf', join(releaseDir, `npm/holdfast-linux-${cpu}-${version}.tgz`), '-C', work]);
    const { stdout } = await run(['diff', '--recursive', '--brief', 'usr/lib/holdfast', 'package'], { cwd: work });
    const more = stdout
      .trim()
      .split('\n')
      .map((line) => line.replace('Only in package: ', ''));
    deepEqual(more.toSorted(), ['LICENSE', 'copyright', 'package.json', 'units']);
  });
}
