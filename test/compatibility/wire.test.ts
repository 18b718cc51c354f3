/** For rolling upgrades and downgrades, this version and the releases read each other's messages and state files. */
import { deepEqual, equal, match, ok, partialDeepStrictEqual } from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import * as z from 'zod';
import { capabilitiesWith } from '../../node-agent/leases/index.ts';
import { type Epochs, type KeptGroup, StateFile } from '../../node-agent/state/index.ts';
import { parseDocument } from '../../schemas/document/document.ts';
import { peerMessageSchema } from '../../schemas/wire/peer.ts';
import type { RecoverySnapshot } from '../../schemas/wire/recovery-snapshot.ts';
import { downMessageSchema, type Reply, replySchema } from '../../schemas/wire/reply.ts';
import { type Report, reportSchema, versionProblem } from '../../schemas/wire/report.ts';
import type { AttributeWrite, Role } from '../../schemas/wire/roles.ts';
import { statusOf, whyOf } from '../../worker/decide/index.ts';
import { ClusterWithAgents, SOON_MS } from '../../worker/decide/testing/cluster-with-agents.ts';
import { RELEASES, releaseUnavailable, SECOND_RELEASE } from '../lab/product/released.ts';
import { released, releasedModule, sent } from '../released.ts';
import { rejections, type Schema } from './json-schema.ts';
import { FULL_REPORT } from './report.ts';

const skip = releaseUnavailable(SECOND_RELEASE) ?? false;
const document = readFileSync(join(import.meta.dirname, 'second-release.yaml'), 'utf8');
const plain = { paint: (_: unknown, text: string) => text };

const today = {
  abilitiesWith: capabilitiesWith,
  ClusterWithAgents,
  downMessageSchema,
  parseDocument,
  peerMessageSchema,
  replySchema,
  reportSchema,
  versionProblem,
};
type Version = typeof today;

const second = () =>
  releasedModule<Version>(
    SECOND_RELEASE,
    'node-agent/leases/fencing.ts',
    'schemas/document/document.ts',
    'schemas/wire/peer.ts',
    'schemas/wire/reply.ts',
    'schemas/wire/report.ts',
    'worker/decide/testing/cluster-with-agents.ts',
  );

/** The second release's `StateFile`, with the current names of its methods. */
async function secondStateFile(dir: string): Promise<StateFile> {
  const files = new (await released(SECOND_RELEASE)).stateFile.StateFile(dir);
  return Object.assign(files, { snapshot: Reflect.get(files, 'spare'), saveSnapshot: Reflect.get(files, 'saveSpare') });
}

function configOf(version: Version) {
  const parsed = version.parseDocument(document);
  ok(parsed.ok, JSON.stringify(parsed));
  return parsed.config;
}

/**
 * A coordinator of one version serves agents with the capabilities of another, through a promotion, a pause and a move
 * of the primary.
 */
function exchange(coordinator: Version, agents: Version) {
  const replies: Reply[] = [];
  const cluster = new coordinator.ClusterWithAgents(configOf(coordinator));
  const handleReport = cluster.report.bind(cluster);
  cluster.report = (node, fields) => {
    const reply = handleReport(node, fields);
    replies.push(reply);
    return reply;
  };
  const common: Partial<Report> = {
    abilities: agents.abilitiesWith({ resets: true, passes: true, rests: true }, false),
    fuse: { kind: 'watchdog', timeoutMs: 1_000 },
    standings: [{ group: 'web', revision: 1, sinceMs: 0, unmet: [] }],
  };
  const reportRole = (node: string, role: Role, writes: AttributeWrite[] = []) => {
    const reportFields = { ...common, roles: [{ group: 'postgres', session: 's1', role, prepared: 0, writes }] };
    // the second release's simulated agent names this property `told`
    Object.assign(cluster.agent(node), { reportFields, told: reportFields });
  };
  let number = 0;
  const write = (node: string | null, name: string, value: string): AttributeWrite => {
    const { life = '', version = 0 } = cluster.group('postgres').roles ?? {};
    return { number: ++number, node, name, value, forever: node === null, seen: { life, version } };
  };

  for (const node of cluster.agents.keys()) reportRole(node, 'unpromoted');
  cluster.runFor(SOON_MS);
  reportRole('alice', 'unpromoted', [write('alice', 'master-pgsql', '1000')]);
  cluster.runFor(SOON_MS);
  equal(cluster.place('primary'), 'alice');
  reportRole('alice', 'promoted', [
    write('bob', 'master-pgsql', '100'),
    write('bob', 'pgsql-data-status', 'STREAMING|SYNC'),
    write(null, 'timeline', '2'),
  ]);
  cluster.handle({ type: 'pause', group: 'archive', forMs: 60_000, reason: 'a new disk' });
  cluster.runFor(SOON_MS);
  cluster.handle({ type: 'move', group: 'primary', to: 'bob', operation: 'm1' });
  cluster.runFor(SOON_MS);
  equal(cluster.place('primary'), 'bob');

  const config = replies.findLast((reply) => reply.config?.groups.some(({ name }) => name === 'files'))?.config;
  ok(config !== undefined);
  deepEqual(config.groups.map(({ name }) => name).toSorted(), Object.keys(configOf(coordinator).groups).toSorted());
  ok(replies.some(({ roles }) => roles?.some(({ attributes }) => attributes.length === 4)));
  return { cluster, replies, config };
}

const jsonSchema = (schema: z.ZodType) => z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }) as Schema;

test('the document of the second release means the same to this version', { skip }, async () => {
  const released = sent(configOf(await second()));
  // after a list of addresses, that release applies `acceptRisk` to the wrong resource
  deepEqual(released.groups.web.mayRunTwice, ['server', 'scripts']);
  released.groups.web.mayRunTwice = ['docker', 'scripts'];
  partialDeepStrictEqual(sent(configOf(today)), released);
});

test('an agent of the second release reads the replies of this coordinator', { skip }, async () => {
  const old = await second();
  for (const reply of exchange(today, old).replies) {
    const read = old.replySchema.parse(sent(reply));
    equal(old.versionProblem(read.version), undefined);
    partialDeepStrictEqual(sent(reply), sent(read));
  }
});

test('this agent reads the replies of a coordinator of the second release, and drops nothing', { skip }, async () => {
  for (const reply of exchange(await second(), today).replies) {
    const read = replySchema.parse(sent(reply));
    equal(versionProblem(read.version), undefined);
    partialDeepStrictEqual(read, sent(reply));
  }
});

for (const release of RELEASES)
  test(`${release.name} and this version read each other's reports`, {
    skip: releaseUnavailable(release) ?? false,
  }, async () => {
    const { wire } = await released(release);
    // without the fields that the release does not know, it is a report that the release could send
    const known = wire.reportSchema.parse(sent(FULL_REPORT));
    partialDeepStrictEqual(reportSchema.parse(sent(known)), known);
  });

test('the schemas of this version accept every message that the second release can send', { skip }, async () => {
  const old = await second();
  for (const name of ['reportSchema', 'downMessageSchema', 'peerMessageSchema'] as const)
    deepEqual(rejections(jsonSchema(old[name]), jsonSchema(today[name]), 'forbidden', name), []);
});

// replies are not compared, because a coordinator adapts them to the agent's capabilities
test('the schemas of the second release accept every report and peer message that this agent can send', {
  skip,
}, async () => {
  const old = await second();
  for (const name of ['reportSchema', 'peerMessageSchema'] as const)
    deepEqual(rejections(jsonSchema(today[name]), jsonSchema(old[name]), 'dropped', name), []);
});

test('the command line of the second release reads status and why of a cluster with every feature', {
  skip,
}, async () => {
  const { api, statusText, whyText } = await released(SECOND_RELEASE);
  const { state, now } = exchange(today, today).cluster;
  const status = api.statusSchema.parse(sent(statusOf(state, now)));
  partialDeepStrictEqual(status.groups.postgres?.everywhere?.nodes.bob, { score: '100' });
  match(statusText.statusText(status, plain), /^primary .*\bbob\b/m);
  for (const group of Object.keys(status.groups))
    match(
      whyText.whyText(
        api.whySchema.parse(sent(whyOf(state, group, now, { lastGrant: null, refusals: [] }))),
        undefined,
        plain,
      ),
      new RegExp(`^${group} `),
    );
});

for (const direction of ['downgrade', 'upgrade'] as const)
  test(`the state files of an agent are read after the ${direction} between this version and the second release`, {
    skip,
  }, async (t) => {
    const dir = mkdtempSync(join(tmpdir(), 'holdfast-state-'));
    t.after(() => rmSync(dir, { recursive: true }));
    const [current, old] = [new StateFile(dir), await secondStateFile(dir)];
    const [writer, reader] = direction === 'downgrade' ? [current, old] : [old, current];
    const { config } = direction === 'downgrade' ? exchange(today, today) : exchange(await second(), await second());
    const epochs: Epochs = {
      history: 'h1',
      epochs: { primary: 3 },
      promiseMs: 4_000,
      coordinator: { generation: 2, instance: 'i2' },
      frees: true,
      abstentions: { files: { owner: 'alice', incarnation: 'alice-1', epoch: 2, number: 7 } },
    };
    const everywhere = config.groups
      .filter((group) => group.everywhere === true)
      .map((group): KeptGroup => ({ group, revision: 1, order: 'run', restarts: 1 }));
    const peers = {
      version: 'p1',
      list: [{ node: 'alice', addresses: ['192.0.2.2'], port: 7480, key: 'k'.repeat(43) }],
    };
    const snapshot: RecoverySnapshot = {
      version: `1.1.${'0'.repeat(16)}`,
      cluster: 'shop',
      history: 'h1',
      revision: 1,
      document,
      tokens: [],
      webhooks: true,
      nodes: [{ name: 'alice', publicKey: 'key', mode: 'ready' }],
      groups: [{ name: 'archive', desired: 'started', pause: { since: 1, until: 2, reason: 'a new disk' } }],
    };
    await Promise.all([
      writer.saveConfig(config),
      writer.saveEpochs(epochs),
      writer.saveEverywhere(everywhere),
      writer.savePeers(peers),
      writer.saveSnapshot(snapshot),
    ]);

    const read = (files: StateFile) =>
      Promise.all([files.config(), files.epochs(), files.everywhere(), files.peers(), files.snapshot()]);
    const found = await read(reader);
    const resourcesOf = ({ groups }: typeof config) =>
      Object.fromEntries(groups.map(({ name, resources }) => [name, resources.map(({ id }) => id)]));
    deepEqual(found[0] && resourcesOf(found[0]), resourcesOf(config));
    equal(found[2].length, 3);
    partialDeepStrictEqual([found[1], found[3], found[4]], [epochs, peers, snapshot]);
    // this version may know more fields
    partialDeepStrictEqual(await read(current), await read(old));
  });
