/**
 * Machines are upgraded one by one: each release and this version work together, whichever part is upgraded first, and clients notice nothing.
 * Covers: schemas worker/decide/reply worker/cluster/migrations node-agent/agent node-agent/groups node-agent/leases node-agent/link node-agent/peers node-agent/policy node-agent/state node-agent/guard
 */
import { deepEqual } from 'node:assert/strict';
import { readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import {
  assertNeverTwo,
  Client,
  Cluster,
  documentOf,
  type Host,
  labUnavailable,
  monotonicMs,
  repoRoot,
  resources,
  until,
  VIP,
} from '../../index.ts';
import { RELEASES, type Release, releasedBinary, releaseUnavailable } from '../../product/released.ts';
import { names, nothingLeft, pidsOf, runningOnAlice } from '../steps.ts';

const skipOf = (release?: Release) => labUnavailable() ?? releaseUnavailable(release) ?? false;
const document = documentOf(names, [resources.vip, resources.server]);
const binary = join(repoRoot, 'dist/holdfast');
type Part = 'coordinator' | (typeof names)[number];

const orders: Readonly<Record<string, readonly Part[]>> = {
  'the coordinator first': ['coordinator', ...names],
  'the nodes first': [...names, 'coordinator'],
};

/** The programs of the guards on a host. */
const guardsOf = (host: Host) =>
  pidsOf(host, 'holdfast-guard').flatMap((pid) => {
    try {
      return [readlinkSync(`/proc/${pid}/exe`)];
    } catch {
      return []; // It ended in the meantime.
    }
  });

/** The lease, and the processes that run by it. */
async function runs(cluster: Cluster) {
  const { owner, epoch } = await cluster.why();
  return { owner, epoch, processes: pidsOf(cluster.host(owner ?? ''), 'nginx') };
}

const upgrades = RELEASES.flatMap((release) => Object.entries(orders).map(([how, parts]) => ({ release, how, parts })));

for (const { release, how, parts } of upgrades)
  test(`an upgrade from ${release.name}, ${how}`, { skip: skipOf(release), timeout: 300_000 }, async (t) => {
    await using cluster = await Cluster.start({
      binary: await releasedBinary(release),
      services: ['server'],
      document,
      observe: { processes: ['nginx'] },
    });
    const { product, lab } = cluster;
    await runningOnAlice(cluster);
    const client = await Client.start(lab.client, { kind: 'http', address: VIP });
    for (const part of parts) {
      const unit = part === 'coordinator' ? product.coordinator : product.agent(cluster.host(part));
      await t.test(`${part} is upgraded: the group keeps running`, async () => {
        await client.nextAnswer(10_000);
        const sinceMs = monotonicMs();
        const before = await runs(cluster);
        await product.upgrade(unit, binary);
        if (part !== 'coordinator') {
          await cluster.heard(part, sinceMs);
          // a guard that starts has a parent for a moment
          await until(() => isDeepStrictEqual(guardsOf(cluster.host(part)), [join(repoRoot, 'dist/holdfast-guard')]), {
            deadlineMs: 10_000,
            what: `one guard on ${part}, of this version`,
          });
        }
        deepEqual(await runs(cluster), before);
        await cluster.healthy();
        await client.nextAnswer(10_000);
        deepEqual(client.failures.filter(({ sentMs }) => sentMs >= sinceMs).slice(0, 3), []);
      });
      if (part === (await cluster.why()).owner)
        await t.test('the guard that took over fences the group when its agent dies', async () => {
          await unit.stop('SIGKILL');
          await nothingLeft(cluster, cluster.host(part));
          while ((await cluster.settled('running', { deadlineMs: 30_000 })) === part);
          const sinceMs = monotonicMs();
          await unit.start();
          await cluster.heard(part, sinceMs);
          await cluster.healthy();
        });
      await t.test('then the group moves, and its owner fails', async () => {
        const owner = await cluster.settled('running');
        const next = names.find((name) => name !== owner) ?? '';
        await product.mustCli(['move', 'web', '--to', next]);
        await cluster.settled('running', { on: next });
        await cluster.healthy();
        await cluster.host(next).powerCut();
        const gone = monotonicMs();
        while ((await cluster.settled('running', { deadlineMs: 30_000 })) === next);
        await cluster.host(next).boot();
        await cluster.heard(next, gone);
        await cluster.healthy();
      });
    }
    await t.test('everything is of this version: a group is renamed without downtime', async () => {
      const renamed = documentOf(names, [resources.vip, resources.server], { group: 'shop' });
      await client.nextAnswer(10_000);
      const sinceMs = monotonicMs();
      await product.apply(renamed);
      await cluster.settled('running', { group: 'shop' });
      await cluster.healthy('shop');
      await client.nextAnswer(10_000);
      deepEqual(client.failures.filter(({ sentMs }) => sentMs >= sinceMs).slice(0, 3), []);
    });
    await client.stop();
    await assertNeverTwo(cluster);
  });

test('an agent of the first release in a cluster with leases of 0.7 s', {
  skip: skipOf(),
  timeout: 180_000,
}, async (t) => {
  await using cluster = await Cluster.start({ binary: await releasedBinary(), services: ['server'], document });
  const { product } = cluster;
  await runningOnAlice(cluster);
  for (const unit of [product.coordinator, ...['alice', 'bob'].map((name) => product.agent(cluster.host(name)))])
    await product.upgrade(unit, binary);
  await cluster.healthy();
  await product.apply(documentOf(names, [resources.vip, resources.server], { lease: 'lan' }));
  await cluster.healthy();
  for (const from of ['alice', 'carol'])
    await t.test(`${from} loses power, and another node takes over`, async () => {
      if ((await cluster.settled('running')) !== from)
        await product.mustCli(['move', 'web', '--to', from, '--wait', '30s']);
      await cluster.healthy();
      await cluster.host(from).powerCut();
      await until(async () => (await cluster.settled('running')) !== from, { deadlineMs: 20_000, what: 'a takeover' });
      const gone = monotonicMs();
      await cluster.host(from).boot();
      await cluster.heard(from, gone);
      await cluster.healthy();
    });
  await assertNeverTwo(cluster);
});
