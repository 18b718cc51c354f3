/**
 * Machines are upgraded one by one, and back: the first release reads what today's agents and coordinators say, and the files that they leave.
 * compatibility/ has the tests of the second release, and those that apply to every release.
 */
import { deepEqual, equal } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { StateFile } from '../node-agent/state/state-file.ts';
import { LEASE_PROFILES } from '../schemas/lease-timing.ts';
import { declare } from '../schemas/resources/index.ts';
import { SUPPORTS_LINK_GRACE } from '../schemas/wire/capabilities.ts';
import type { NodeConfig } from '../schemas/wire/reply.ts';
import type { Report } from '../schemas/wire/report.ts';
import { config, TestCluster } from '../worker/decide/testing/cluster.ts';
import { releaseUnavailable } from './lab/product/released.ts';
import { released, sent } from './released.ts';

const skip = releaseUnavailable() ?? false;

/** A cluster whose document has every key that came later. */
function newest(): TestCluster {
  const plain = config({ db: ['alice', 'bob', 'carol'] });
  const { db } = plain.groups;
  if (db === undefined) throw new Error('no group');
  const resources = [
    declare({ type: 'vip', id: 'ip', address: '192.0.2.10/24', patienceMs: 5_000 }),
    declare({ type: 'vip', id: 'other', address: '192.0.2.11/24', interface: 'eth0' }),
  ];
  return new TestCluster({ ...plain, groups: { db: { ...db, resources, resetAlways: true } } });
}

function configSent(cluster: TestCluster, capabilities?: readonly string[]): NodeConfig {
  const reply = cluster.report('bob', {
    revision: 0,
    ...(capabilities === undefined ? {} : { abilities: [...capabilities] }),
  });
  if (reply.config === undefined) throw new Error('bob was not sent the configuration');
  return reply.config;
}

test('an agent of the first release reads a document with keys that it does not know', { skip }, async () => {
  const { wire } = await released();
  const cluster = newest();
  const { config: read } = wire.replySchema.parse(sent(cluster.report('bob', { revision: 0 })));
  deepEqual(
    read?.groups[0]?.resources.map(({ id }) => id),
    ['ip', 'other'],
  );
});

test('an agent of the first release is sent a timing that it accepts, where the others have shorter leases', {
  skip,
}, async () => {
  const { wire } = await released();
  const cluster = new TestCluster(config({ db: ['alice', 'bob', 'carol'] }, LEASE_PROFILES.lan));
  const { config: read } = wire.replySchema.parse(sent(cluster.report('bob', { revision: 0 })));
  equal(read?.timing.leaseMs, LEASE_PROFILES.fast.leaseMs);
});

test('an agent that goes back to the first release knows its groups by the files of the newer one', {
  skip,
}, async (t) => {
  const { stateFile } = await released();
  const dir = mkdtempSync(join(tmpdir(), 'holdfast-back-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const written = configSent(newest(), [SUPPORTS_LINK_GRACE]);
  equal(written.groups[0]?.resources[0]?.type === 'vip' && written.groups[0].resources[0].patienceMs, 5_000);
  const files = new StateFile(dir);
  await files.saveConfig(written);
  await files.saveEpochs({ history: 'h1', epochs: { db: 3 }, promiseMs: 0, coordinator: null, abstentions: {} });
  deepEqual(await files.config(), written, 'the newer one itself misses nothing');

  const before = new stateFile.StateFile(dir);
  const found = await before.config();
  equal(found?.revision, written.revision);
  deepEqual(
    found?.groups[0]?.resources.map(({ id }) => id),
    ['ip', 'other'],
  );
  deepEqual((await before.epochs()).epochs, { db: 3 });
});

test('a coordinator of the first release reads what newer agents report', { skip }, async () => {
  const { wire } = await released();
  const about = { group: 'db', resource: 'ip', reason: 'the link of eth0 is down' };
  const report: Report = {
    type: 'report',
    version: [1, 0],
    id: 'r1',
    node: 'alice',
    incarnation: 'alice-1',
    agentVersion: '0.1.0',
    history: 'h1',
    revision: 1,
    quarantineMs: 0,
    leaseMs: 4_000,
    claims: [],
    leases: [{ group: 'db', epoch: 1, rest: { forMs: 1_000, isKept: true } }],
    releases: [
      {
        group: 'mail',
        epoch: 1,
        stops: [{ resource: 'ip', ms: 20 }],
        failure: { ...about, severity: 'soft', obstacle: true },
      },
    ],
    groups: [
      {
        group: 'db',
        epoch: 1,
        state: 'starting',
        forMs: 0,
        reason: 'ip: recovering',
        revision: 1,
        resources: [{ id: 'ip', state: 'starting', reason: 'recovering', outside: true, stopMs: 20 }],
      },
    ],

    refusals: [{ ...about, ofNode: true }],
    hindered: [about],
    leftovers: [about],
    mended: [{ group: 'db', resource: 'ip' }],
    lacks: [{ group: 'db', parts: [{ resource: 'ip', reason: about.reason }] }],
    disks: [{ device: '/dev/sdb', ids: ['wwn:1'] }],
    found: [{ group: 'db', resources: [] }],
    newestOnly: true,
    things: [{ group: 'db', things: { 'address 192.0.2.10': 'ip' } }],
    abilities: [SUPPORTS_LINK_GRACE],
    examined: { id: 'q', judged: 1, refusals: [{ ...about, meant: 'eth1' }] },
  };
  const read = wire.reportSchema.parse(sent(report));
  deepEqual([read.refusals, read.releases[0]?.failure?.severity], [[about], 'soft']);
});
