/**
 * This version opens the data that each release has stored, and restores its backup. The data is beside the repository,
 * in a folder for each commit; `HOLDFAST_RELEASED_DATA` overrides the path. It has webhooks with pending notifications,
 * so a coordinator may open it only in its own network namespace.
 */
import { deepEqual, equal, match, ok, partialDeepStrictEqual } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { StateFile } from '../../node-agent/state/index.ts';
import type { Status } from '../../schemas/api/api.ts';
import { buildCoordinator } from '../../scripts/build-coordinator.ts';
import { FIRST_RELEASE, RELEASES } from '../lab/product/released.ts';
import { mustRun } from '../lab/tools/command.ts';
import { repoRoot } from '../lab/tools/paths.ts';

const ROOT = process.env.HOLDFAST_RELEASED_DATA ?? join(repoRoot, '../shared/released');
const IN_NAMESPACE = ['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
const noNamespace =
  spawnSync('unshare', [...IN_NAMESPACE, 'true']).status !== 0 && 'needs a network namespace: root, unshare and ip';

const scratch = mkdtempSync(join(tmpdir(), 'holdfast-released-'));
after(() => rmSync(scratch, { recursive: true }));

const jsonOf = (...path: readonly string[]) => JSON.parse(readFileSync(join(...path), 'utf8'));

async function unpacked(folder: string): Promise<string> {
  const dir = mkdtempSync(join(scratch, 'data-'));
  await mustRun(['tar', 'xzf', join(folder, 'data.tar.gz'), '--no-same-owner', '-C', dir]);
  return dir;
}

async function coordinatorDir(): Promise<string> {
  // `npm test` has built it
  const dir = process.env.HOLDFAST_TEST_WORKER ?? join(scratch, 'coordinator');
  if (!existsSync(dir)) await buildCoordinator(dir);
  return dir;
}

/** The part of the status that depends neither on the clock nor on node reports. */
const storedPartOf = ({ cluster, revision, groups, nodes }: Status) => ({
  cluster,
  revision,
  epochs: Object.fromEntries(Object.entries(groups).map(([name, { epoch }]) => [name, epoch])),
  nodes: Object.entries(nodes).map(([name, { joined, agentVersion, listens }]) => ({
    name,
    joined,
    agentVersion,
    listens,
  })),
});

/** Serves `dir/coordinator`, and compares the responses with those of the release in `folder`. */
async function assertServed(folder: string, dir: string, ...backup: readonly string[]): Promise<void> {
  const program = [process.execPath, join(import.meta.dirname, 'serve-isolated.ts'), await coordinatorDir()];
  await mustRun(
    ['unshare', ...IN_NAMESPACE, ...program, join(dir, 'coordinator'), join(dir, 'responses.json'), ...backup],
    { deadlineMs: 120_000 },
  );
  const { status, events, incidents, webhooks, overview } = jsonOf(dir, 'responses.json');
  const before: Status = jsonOf(folder, 'status.json');
  deepEqual(storedPartOf(status), storedPartOf(before));
  for (const [name, { paused }] of Object.entries(before.groups))
    if (paused !== undefined && paused.until > status.at) partialDeepStrictEqual(status.groups[name].paused, paused);
  const lines = readFileSync(join(folder, 'events.json'), 'utf8').trim().split('\n');
  partialDeepStrictEqual(
    events.events,
    // the command line has added `schema`
    lines.map((line) => JSON.parse(line)).map(({ schema: _, ...event }) => event),
  );
  partialDeepStrictEqual(incidents, jsonOf(folder, 'incidents.json'));
  equal(webhooks.webhooks.length, 1);
  const [{ name, level, cause = level }] = overview.clusters;
  match(`${name} ${cause}`, /^lab (starting|DEGRADED|DOWN)$/);
}

for (const release of RELEASES) {
  const folder = join(ROOT, release.commit);
  const absent = !existsSync(folder) && `${folder} does not exist`;
  const skip = absent || noNamespace;

  test(`the coordinator opens the data directory of ${release.name}`, { skip }, async () => {
    await assertServed(folder, await unpacked(folder));
  });

  if (release !== FIRST_RELEASE)
    test(`an empty coordinator restores a backup of ${release.name}`, { skip }, async () => {
      await assertServed(folder, mkdtempSync(join(scratch, 'empty-')), join(folder, 'lab.backup'));
    });

  test(`the agent reads the state directories of ${release.name}`, { skip: absent }, async () => {
    const dir = await unpacked(folder);
    for (const node of ['n1', 'n2', 'n3']) {
      const state = join(dir, `${node}-state`);
      const files = new StateFile(state);
      for (const name of ['epochs', 'peers', 'everywhere', 'spare'] as const)
        if (existsSync(join(state, `${name}.json`)))
          partialDeepStrictEqual(await files[name === 'spare' ? 'snapshot' : name](), jsonOf(state, `${name}.json`));
      const config = await files.config();
      ok(config !== undefined, node);
      const { revision, groups, everywhere = [] } = jsonOf(state, 'config.json');
      partialDeepStrictEqual(config, { revision, groups: [...groups, ...everywhere] });
    }
  });
}
