/** Counts every request that a real transport sends to the real coordinator. The backoff runs in simulated time. */
import { equal, match, ok } from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { ran } from '../cli/testing/terminal.ts';
import { Backoff, type Rejection } from '../node-agent/link/backoff.ts';
import { type Identity, loadIdentity, Transport } from '../node-agent/link/index.ts';
import { PROTOCOL_MAJOR } from '../schemas/limits.ts';
import { ADMIN_TOKEN, startCoordinator } from './coordinator/harness.ts';
import { until } from './lab/tools/until.ts';

const coordinator = await startCoordinator();
const directory = await mkdtemp(join(tmpdir(), 'holdfast-rejected-'));
after(() => Promise.all([coordinator.close(), rm(directory, { recursive: true })]));

const HOUR_MS = 3_600_000;
const nothing = () => undefined;

async function cli(line: string): Promise<string> {
  const env = { HOLDFAST_URL: coordinator.origin, HOLDFAST_TOKEN: ADMIN_TOKEN };
  const { exit, out, err } = await ran(line.split(' '), { env });
  equal(exit, 0, err);
  return out.trim();
}

async function joined(cluster: string): Promise<Identity> {
  await coordinator.createCluster(cluster);
  const token = await cli(`node token create --node alice --cluster ${cluster}`);
  await cli(`join ${token} --state-dir ${join(directory, cluster)}`);
  return await loadIdentity(join(directory, cluster));
}

const remove = (cluster: string) => cli(`node remove alice --cluster ${cluster}`);
const destroy = (cluster: string) => cli(`cluster delete ${cluster} --confirm ${cluster}`);

/** An agent that starts now, and so has missed any earlier deletion. */
function agentOf(t: TestContext, identity: Identity, major = PROTOCOL_MAJOR) {
  const seen = { nowMs: 0, requests: 0, accepted: 0, reconnects: 0, rejections: [] as Rejection[] };
  const count = ({ request }) => {
    if (request.path.includes(`/${identity.cluster}/agent/`)) seen.requests += 1;
  };
  subscribe('http.client.request.created', count);
  const log = { info: nothing, warn: nothing };
  const backoff = new Backoff({ log, nowMs: () => seen.nowMs, backsLease: () => false, runsInstance: () => false });
  const onRejected = backoff.onRejected.bind(backoff);
  backoff.onRejected = (kind) => {
    seen.rejections.push(kind);
    onRejected(kind);
  };
  const transport = new Transport({
    identity,
    incarnation: 'a1',
    log,
    backoff,
    keys: async () => [],
    onRefused: nothing,
    onWake: nothing,
    // the report in flight may be lost
    onTransportChange: () => seen.reconnects++,
    onLost: nothing,
    onRenewals: nothing,
    onClusterKey: async () => undefined,
    onMember: async () => undefined,
    onReply: (reply) => {
      seen.accepted += reply.problem === undefined || reply.problem.code === 'gathering' ? 1 : 0;
      backoff.onReply(reply);
    },
  });
  t.after(() => {
    transport.close();
    unsubscribe('http.client.request.created', count);
  });
  /** One second passes, in which the reconnect timer fires and a report is due. */
  const tick = async () => {
    seen.nowMs += 1_000;
    const responses = () => seen.rejections.length + seen.accepted + seen.reconnects;
    const before = responses();
    transport.send(
      {
        type: 'report',
        version: [major, 1],
        id: `r${seen.nowMs}`,
        node: 'alice',
        incarnation: 'a1',
        agentVersion: '0',
        history: null,
        revision: 0,
        quarantineMs: 0,
        leaseMs: 4_000,
        leases: [],
        claims: [],
        releases: [],
      },
      0,
      60_000,
    );
    transport.start();
    if (backoff.remainingMs === 0)
      await until(() => responses() > before, { deadlineMs: 60_000, everyMs: 5, what: 'a response' });
  };
  return { seen, backoff, transport, tick };
}

const CASES: Record<string, (cluster: string) => Promise<unknown>> = {
  removed: remove,
  replaced: (cluster) => remove(cluster).then(() => coordinator.join(cluster, 'alice')),
  deleted: destroy,
  recreated: (cluster) => destroy(cluster).then(() => coordinator.createCluster(cluster)),
  repopulated: (cluster) => CASES.recreated(cluster).then(() => coordinator.join(cluster, 'alice')),
  incompatible: async () => undefined,
};

for (const [name, prepare] of Object.entries(CASES))
  test(`${name}: the agent backs off to a few requests in five minutes`, async (t) => {
    const identity = await joined(name);
    await prepare(name);
    const { seen, tick } = agentOf(t, identity, PROTOCOL_MAJOR + (name === 'incompatible' ? 1 : 0));
    while (seen.nowMs < HOUR_MS / 6) await tick();
    const first = seen.requests;
    while (seen.nowMs < HOUR_MS / 6 + HOUR_MS) await tick();
    const hourly = seen.requests - first;
    t.diagnostic(`${first} requests in the first ten minutes, then ${hourly} an hour`);
    ok(first < 200 && hourly > 0 && hourly <= 12 * 10, `${first}, then ${hourly}`);
  });

test('an unknown cluster proves no deletion, and neither does the tombstone of another cluster of its name', async (t) => {
  const identity = await joined('lost');
  await coordinator.createCluster('namesake');
  await destroy('namesake');
  for (const cluster of ['absent', 'namesake']) {
    const { seen, backoff, tick } = agentOf(t, { ...identity, cluster });
    while (seen.nowMs < 20_000) await tick();
    ok(seen.rejections.every((kind) => kind === 'unproven'));
    equal(backoff.remainingMs, 0);
  }
});

test('the next probe finds a deleted cluster that was restored', async (t) => {
  const { seen, backoff, transport, tick } = agentOf(t, await joined('undone'));
  const file = join(directory, 'undone.backup');
  await cli(`cluster backup ${file} --cluster undone`);
  await destroy('undone');
  while (backoff.remainingMs === 0) await tick();
  match(transport.trouble ?? '', /was deleted/);
  const env = { HOLDFAST_URL: coordinator.origin, HOLDFAST_TOKEN: ADMIN_TOKEN };
  await ran(['cluster', 'restore', file, '--wait', '0s'], { env });
  seen.nowMs += backoff.remainingMs;
  await tick();
  await until(() => seen.accepted > 0, { deadlineMs: 60_000, what: 'an accepted report' });
  equal(backoff.remainingMs, 0);
});
