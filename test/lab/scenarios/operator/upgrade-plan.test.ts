/**
 * `holdfast upgrade` leads from the first release to this one.
 * Covers: cli/doctor/upgrade cli/commands/upgrade cli/text/upgrade worker/routes/status
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import type { UpgradePlan } from '../../../../cli/doctor/index.ts';
import { Cluster, documentOf, labUnavailable, repoRoot, resources, until } from '../../index.ts';
import { releasedBinary, releaseUnavailable } from '../../product/released.ts';
import { names, runningOnAlice } from '../steps.ts';

const skip = labUnavailable() ?? releaseUnavailable() ?? false;
const binary = join(repoRoot, 'dist/holdfast');

test('each step that `upgrade` names is gone when it is done', { skip, timeout: 240_000 }, async () => {
  const document = documentOf(names, [resources.vip, resources.server]);
  await using cluster = await Cluster.start({ binary: await releasedBinary(), services: ['server'], document });
  const { product, lab } = cluster;
  await runningOnAlice(cluster);
  const where = ['--url', product.url, '--cluster', 'lab', '--token-file', `${product.dataDir}/admin.token`];
  const cli = (...words: readonly string[]) => lab.arbiter.exec([binary, ...words, ...where]);
  const plan = async () => JSON.parse((await cli('upgrade', '--json')).stdout) as UpgradePlan;
  const stepsAre = async (...wanted: readonly string[]) => {
    const steps = async () => (await plan()).steps.map(({ kind, name }) => name ?? kind);
    await until(async () => isDeepStrictEqual(await steps(), wanted), {
      deadlineMs: 30_000,
      what: `the steps ${wanted}`,
    });
  };

  await stepsAre('backup', 'coordinator', 'bob', 'carol', 'alice');
  const first = (await cli('upgrade')).stdout;
  match(first, /too old for `cluster backup`.*cp -a.*web keeps running if the new agent starts within 2\.5s/s);
  match(
    (await cli('cluster', 'backup', '/srv/lab.backup')).stderr,
    /older than this command, and does not support backups/,
  );
  match((await cli('doctor', '--cluster-only')).stdout, /WARNING +the coordinator: is too old to report its version/);

  await product.upgrade(product.coordinator, binary);
  await stepsAre('bob', 'carol', 'alice');
  await cluster.healthy();
  deepEqual((await plan()).waiting.find(({ ability }) => ability === 'checks')?.nodes, names);

  await product.mustCli(['group', 'pause', 'web', '--reason', 'an inspection']);
  deepEqual(
    (await plan()).obstacles.map(({ fix }) => fix),
    ['holdfast group resume web'],
  );
  await product.mustCli(['group', 'resume', 'web']);

  await product.upgrade(product.agent(cluster.host('bob')), binary);
  await stepsAre('carol', 'alice');
  deepEqual((await plan()).waiting.find(({ ability }) => ability === 'checks')?.nodes, ['alice', 'carol']);
  for (const name of ['carol', 'alice']) await product.upgrade(product.agent(cluster.host(name)), binary);
  const isUpToDate = async () => {
    const { parts, upToDate } = await plan();
    deepEqual(
      parts.filter(({ state }) => state !== 'current'),
      [],
    );
    return upToDate;
  };
  await until(isUpToDate, { deadlineMs: 30_000, what: 'every part to be current' });
  match((await cli('doctor', '--cluster-only')).stdout, /\nversions\n +ok +all parts: are /);
  equal(await cluster.settled('running'), 'alice');
});
