import { deepEqual, equal } from 'node:assert/strict';
import { mkdtemp, readFile, rm, watch } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { MAX_GROUPS, MAX_RESOURCES_PER_GROUP } from '../../schemas/limits.ts';
import { declare } from '../../schemas/resources/index.ts';
import { type NodeGroup, nodeConfigSchema } from '../../schemas/wire/reply.ts';
import { StateFile } from './state-file.ts';

test('two hundred concurrent saves take two writes, and each resolves after its epoch is on disk', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'holdfast-state-'));
  try {
    const files = new StateFile(dir);
    let writes = 0;
    const ending = new AbortController();
    const watching = (async () => {
      for await (const { filename } of watch(dir, { signal: ending.signal }))
        if (filename === 'epochs.json') writes += 1;
    })().catch((error: Error) => equal(error.name, 'AbortError'));
    const epochs: Record<string, number> = {};
    const saved = Array.from({ length: 200 }, async (_, index) => {
      epochs[`g${index}`] = 1;
      await files.saveEpochs({
        history: 'h',
        epochs: { ...epochs },
        promiseMs: 0,
        coordinator: null,
        frees: false,
        abstentions: {},
      });
      const onDisk = JSON.parse(await readFile(join(dir, 'epochs.json'), 'utf8')) as { epochs: object };
      equal(Object.hasOwn(onDisk.epochs, `g${index}`), true);
    });
    await Promise.all(saved);
    await files.saveEpochs({
      history: 'h',
      epochs: { ...epochs, last: 2 },
      promiseMs: 0,
      coordinator: null,
      frees: false,
      abstentions: {},
    });
    deepEqual((await files.epochs()).epochs.last, 2);
    ending.abort();
    await watching;
    equal(writes <= 3, true, `${writes} writes`);
  } finally {
    await rm(dir, { recursive: true });
  }
});

test('an everywhere group is stored out of sight of older agents, which would stop it', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'holdfast-state-'));
  try {
    const files = new StateFile(dir);
    const group: NodeGroup = { name: 'db', on: ['alice'], requiresUplink: false, fence: 'guard', resources: [] };
    const web: NodeGroup = { ...group, name: 'web', everywhere: true };
    const config = { revision: 3, timing: LEASE_PROFILES.default, groups: [group, web] };
    await files.saveConfig(config);
    const onDisk = JSON.parse(await readFile(join(dir, 'config.json'), 'utf8')) as { groups: unknown };
    deepEqual(onDisk.groups, [group]);
    deepEqual(await files.config(), config);
    const kept = [{ group: web, revision: 2, order: 'stop' as const, restarts: 1 }];
    await files.saveEverywhere(kept);
    deepEqual(await files.everywhere(), kept);
    // a new cluster does not manage the old cluster's everywhere groups
    await files.enter('another');
    deepEqual([(await files.config())?.groups, await files.everywhere()], [[group], []]);
  } finally {
    await rm(dir, { recursive: true });
  }
});

test('an agent of the first release can read the stored configuration, without the newer keys', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'holdfast-state-'));
  try {
    const files = new StateFile(dir);
    const resources = [
      declare({ type: 'script' as const, id: 'first', onStart: 'announce' }),
      declare({ type: 'service' as const, unit: 'nginx.service' }),
      declare({ type: 'script' as const, id: 'last', onStop: 'withdraw' }),
    ];
    const group = { name: 'web', on: ['alice'], requiresUplink: false, fence: 'guard' as const, resources };
    const config = { revision: 3, timing: LEASE_PROFILES.default, groups: [group] };
    await files.saveConfig(config);
    const onDisk = JSON.parse(await readFile(join(dir, 'config.json'), 'utf8')) as typeof config;
    deepEqual(
      onDisk.groups[0]?.resources.map(({ type }) => type),
      ['service'],
    );
    deepEqual(await files.config(), config);
  } finally {
    await rm(dir, { recursive: true });
  }
});

test('during an abstention, only agents that support abstentions can read the epochs', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'holdfast-state-'));
  try {
    const files = new StateFile(dir);
    const abstention = { owner: 'alice', incarnation: 'alice-1', epoch: 3, number: 7 };
    const seen = {
      history: 'h',
      epochs: { db: 3 },
      promiseMs: 0,
      coordinator: null,
      frees: true,
      abstentions: { db: abstention },
    };
    await files.saveEpochs(seen);
    equal(typeof JSON.parse(await readFile(join(dir, 'epochs.json'), 'utf8')).epochs, 'string');
    deepEqual(await files.epochs(), seen);
    await files.saveEpochs({ ...seen, abstentions: {} });
    deepEqual(JSON.parse(await readFile(join(dir, 'epochs.json'), 'utf8')).epochs, { db: 3 });
  } finally {
    await rm(dir, { recursive: true });
  }
});

const vip = (id, number) => declare({ type: 'vip', id, address: `10.0.${number >> 8}.${number & 255}/16` });
const groupOf = (name, resources) => ({ name, on: ['alice'], requiresUplink: false, fence: 'guard', resources });
const numbered = (length, make) => Array.from({ length }, (_, number) => make(`n${number}`, number));

for (const [what, groups] of Object.entries({
  'more groups than a document': numbered(MAX_GROUPS + 1, (name, number) => groupOf(name, [vip('ip', number)])),
  'more resources than a group': [groupOf('db', numbered(MAX_RESOURCES_PER_GROUP + 1, vip))],
  'one id twice': [groupOf('db', [vip('ip', 1), vip('ip', 2)])],
}))
  test(`a configuration with ${what}, as during a change, is read back whole, and older agents can read the file`, async () => {
    let text = '';
    const files = new StateFile('/', {
      read: async () => text,
      write: async (_, written) => {
        text = written;
      },
    });
    const config = { revision: 1, timing: LEASE_PROFILES.default, groups };
    await files.saveConfig(config);
    deepEqual(await files.config(), config);
    equal(nodeConfigSchema.safeParse(JSON.parse(text)).success, true);
  });
