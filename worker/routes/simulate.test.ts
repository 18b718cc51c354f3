import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import {
  type Failures,
  failuresSchema,
  problemSchema,
  type Simulation,
  simulationSchema,
} from '../../schemas/api/api.ts';
import { MAX_GROUPS, MAX_NODES } from '../../schemas/limits.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import { type Answer, documentOf, PATIENT_MS, startCoordinator } from '../../test/coordinator/harness.ts';
import type { TestNode, TestSocket } from '../../test/coordinator/node.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());

const lease = { leaseMs: PATIENT_MS };

async function ask(cluster: string, whatIf: unknown): Promise<Answer> {
  return await coordinator.admin('POST', `/v1/clusters/${cluster}/simulate`, whatIf);
}

async function simulated(cluster: string, whatIf: unknown): Promise<Simulation> {
  const answer = await ask(cluster, whatIf);
  assert.equal(answer.status, 200, JSON.stringify(answer.body).slice(0, 500));
  return simulationSchema.parse(answer.body);
}

async function failures(cluster: string): Promise<Failures> {
  const path = `/v1/clusters/${cluster}/simulate`;
  const answer = await coordinator.admin('GET', path);
  assert.equal(answer.status, 200, JSON.stringify(answer.body).slice(0, 500));
  return failuresSchema.parse(answer.body);
}

interface Member {
  readonly node: TestNode;
  readonly socket: TestSocket;
  readonly leases: Reply['grants'];
}

/** Joins a node that uses the newest revision. */
async function joined(cluster: string, name: string): Promise<Omit<Member, 'leases'>> {
  const node = await coordinator.join(cluster, name);
  const socket = await node.connect();
  node.revision = (await socket.ask(node.report(lease))).config?.revision ?? 0;
  return { node, socket };
}

/** Takes these groups and reports them running. */
async function runs({ node, socket }: Omit<Member, 'leases'>, groups: readonly string[]): Promise<Member> {
  const claims = groups.map((group) => ({ group, renewal: null, seenForMs: 0 }));
  const { grants } = await socket.ask(node.report({ ...lease, claims }));
  const reported = { state: 'running' as const, forMs: 0, resources: [] };
  const leases = grants.map(({ group, epoch, voters }) => ({ group, epoch, voters: voters.version }));
  const running = grants.map(({ group, epoch }) => ({ group, epoch, ...reported }));
  await socket.ask(node.report({ ...lease, leases, groups: running }));
  return { node, socket, leases: grants };
}

async function smallCluster(name: string): Promise<Member[]> {
  await coordinator.createCluster(name, `lease: wan\n${documentOf(name, ['alice', 'bob'])}`);
  const [alice, bob] = [await joined(name, 'alice'), await joined(name, 'bob')];
  return [await runs(alice, ['web']), await runs(bob, [])];
}

test('a simulation changes and stores nothing', async () => {
  const members = await smallCluster('asked');
  const path = '/v1/clusters/asked';
  const state = async () => {
    const { body } = await coordinator.admin('GET', `${path}/status`);
    const { groups, revision } = body;
    return { groups, revision, events: (await coordinator.admin('GET', `${path}/events?after=0`)).body.events };
  };
  const before = await state();
  const dead = await simulated('asked', { down: ['alice'] });
  assert.deepEqual(dead.groups.web?.after, { state: 'running', owner: 'bob' });
  assert.deepEqual([dead.groups.web?.how, dead.down, dead.settled], ['fails-over', [], true]);
  assert.deepEqual((await simulated('asked', { down: ['alice', 'bob'] })).down, ['web']);
  assert.equal((await simulated('asked', { standby: ['alice'] })).groups.web?.how, 'moves');
  assert.deepEqual((await simulated('asked', { coordinatorDown: true })).absence, {
    unnoticedMs: 7_000,
    stoppedMs: 10_000,
    goesOn: [],
    windows: { voterTimeoutMs: 30_000, abstainAfterMs: null, failoverWithinMs: null, unable: ['alice', 'bob'] },
  });
  const document = documentOf('asked', ['bob']);
  assert.equal((await simulated('asked', { document })).groups.web?.after?.owner, 'bob');
  assert.deepEqual(await state(), before);
  const { node, socket, leases } = members[0] ?? assert.fail();
  const held = leases.map(({ group, epoch }) => ({ group, epoch }));
  const { leases: renewed } = await socket.ask(node.report({ ...lease, leases: held }));
  assert.deepEqual(
    renewed.map((answer) => answer.verdict === 'renewed' && answer.order),
    ['run'],
  );
  for (const one of members) one.socket.close();
});

test('predicts each single failure, before and after a change', async () => {
  const members = await smallCluster('each');
  const of = (found: Failures) =>
    found.failures.map(({ node, groups }) => [node, Object.entries(groups).map(([name, { to }]) => [name, to])]);
  const interrupted = [
    ['alice', [['web', 'bob']]],
    ['bob', []],
    [null, [['web', null]]],
  ];
  const asked = await Promise.all([failures('each'), failures('each'), failures('each')]);
  for (const found of asked) assert.deepEqual(of(found), interrupted);
  assert.equal(new Set(asked.map(({ at }) => at)).size, 1, 'worked out once');
  await coordinator.admin('POST', '/v1/clusters/each/nodes/bob/standby');
  assert.deepEqual(of(await failures('each'))[0], ['alice', [['web', null]]]);
  for (const { socket } of members) socket.close();
});

test('simulates a move and a stop, and explains an impossible move', async () => {
  const members = await smallCluster('orders');
  const web = async (whatIf: unknown) => (await simulated('orders', whatIf)).groups.web;
  const moved = await web({ move: [{ group: 'web' }] });
  assert.deepEqual([moved?.how, moved?.after?.owner], ['moves', 'bob']);
  assert.equal((await web({ stop: ['web'] }))?.how, 'stops');
  const impossible = await ask('orders', { move: [{ group: 'web', to: 'bob' }], standby: ['bob'] });
  assert.deepEqual([impossible.status, impossible.body.code], [409, 'not-possible']);
  assert.match(impossible.body.detail, /^bob cannot take web: it is drained/);
  for (const { socket } of members) socket.close();
});

test('an invalid assumption is refused with the reason, and a bad document with its lines', async () => {
  const members = await smallCluster('refused');
  const refused = async (whatIf: unknown, status: number, code: string) => {
    const answer = await ask('refused', whatIf);
    assert.equal(answer.status, status, JSON.stringify(answer.body));
    const problem = problemSchema.parse(answer.body);
    assert.equal(problem.code, code);
    return problem;
  };
  assert.match((await refused({}, 422, 'invalid-value')).detail, /say what to assume: down, standby/);
  assert.match((await refused({ down: ['alcie'] }, 404, 'node-unknown')).detail, /did you mean alice\?/);
  await refused({ down: ['alice'], restart: true }, 422, 'invalid-value');
  await refused({ down: 'alice' }, 422, 'invalid-value');
  const bad = await refused(
    { document: 'cluster: refused\nnodes: [alice]\ngruops: {}\n' },
    422,
    'invalid-configuration',
  );
  assert.equal(bad.errors?.[0]?.line, 3);
  await refused({ document: documentOf('another', ['alice']) }, 422, 'invalid-configuration');
  for (const { socket } of members) socket.close();
});

test('while the largest cluster is simulated, renewals are answered in between', async (t) => {
  await coordinator.createCluster('large');
  const names = Array.from({ length: MAX_NODES }, (_, index) => `n${index}`);
  const groups = Array.from({ length: MAX_GROUPS }, (_, index) => `g${index}`);
  const on = (group: number) => names.map((_, index) => names[(group + index) % MAX_NODES]).join(', ');
  const lines = groups.map(
    (name, index) => `  ${name}: {on: [${on(index)}], resources: [vip: 192.0.2.${index + 1}/24]}`,
  );
  const applied = await coordinator.apply(
    'large',
    `cluster: large\nlease: wan\nnodes: [${names.join(', ')}]\ngroups:\n${lines.join('\n')}\n`,
  );
  assert.equal(applied.status, 200, JSON.stringify(applied.body));
  const all: Omit<Member, 'leases'>[] = [];
  for (const name of names) all.push(await joined('large', name));
  const members: Member[] = [];
  for (const [index, one] of all.entries()) {
    const mine = groups.filter((_, group) => group % MAX_NODES === index);
    members.push(await runs(one, mine));
  }
  let turn = 0;
  const renew = async () => {
    turn += 1;
    const { node, socket, leases } = members[turn % MAX_NODES] ?? assert.fail();
    const held = leases.map(({ group, epoch }) => ({ group, epoch }));
    const beganAt = performance.now();
    // a report that repeats itself is not kept waiting for others
    await socket.ask(node.report({ ...lease, leases: held }));
    return performance.now() - beganAt;
  };
  const idle: number[] = [];
  for (let n = 0; n < 20; n++) idle.push(await renew());
  const beganAt = performance.now();
  let tookMs = 0;
  const running = simulated('large', { down: ['n0'] }).then((simulation) => {
    tookMs = performance.now() - beganAt;
    return simulation;
  });
  const busy: number[] = [await renew()];
  while (tookMs === 0) busy.push(await renew());
  const simulation = await running;
  assert.deepEqual([simulation.settled, simulation.down], [true, []]);
  assert.equal(Object.values(simulation.groups).filter(({ how }) => how === 'fails-over').length, 13);
  const most = (times: readonly number[]) => Math.max(...times).toFixed(1);
  const median = (times: readonly number[]) => times.toSorted((a, b) => a - b)[times.length >> 1]?.toFixed(1);
  t.diagnostic(
    `took ${tookMs.toFixed(0)} ms; a renewal meanwhile (${busy.length}): median ${median(busy)} ms, at most ${most(busy)} ms; otherwise median ${median(idle)} ms, at most ${most(idle)} ms`,
  );
  assert.ok(busy.length > 3, 'several renewals were answered while it ran');

  // as open pages and a person ask at the same time
  const { secret } = (await coordinator.admin('POST', '/v1/clusters/large/tokens', { name: 'page', role: 'viewer' }))
    .body;
  const closed = new AbortController();
  const headers = { authorization: `Bearer ${secret}` };
  const gone = fetch(`${coordinator.origin}/v1/clusters/large/simulate`, { headers, signal: closed.signal });
  const times: number[] = [await renew()];
  closed.abort();
  await gone.catch(() => undefined);
  const askedAt = performance.now();
  let eachMs = 0;
  const firstAttempts = new Set<string>();
  // read only afterwards, so that it is not measured
  const page = async (isRetry = false): Promise<string> => {
    const answer = await fetch(`${coordinator.origin}/v1/clusters/large/simulate`, { headers });
    const text = await answer.text();
    // on a busy machine the largest cluster takes its time; clients ask again
    if (answer.status === 429) return await page(true);
    if (!isRetry) firstAttempts.add(text);
    return text;
  };
  const pages = Promise.all(Array.from({ length: 20 }, () => page())).then((answers) => {
    eachMs = performance.now() - askedAt;
    return answers;
  });
  const person = simulated('large', { down: ['n1'] });
  while (eachMs === 0) times.push(await renew());
  const [text = '', ...others] = await pages;
  // simultaneous requests share one run; only a retry may start another
  assert.ok(firstAttempts.size <= 1);
  for (const other of new Set(others))
    assert.equal(failuresSchema.parse(JSON.parse(other)).failures.length, MAX_NODES + 1);
  const first = failuresSchema.parse(JSON.parse(text));
  assert.deepEqual(
    first.failures.map(({ groups: interrupted }) => Object.keys(interrupted).length),
    [...names.map((_, index) => (index < MAX_GROUPS % MAX_NODES ? 13 : 12)), MAX_GROUPS],
  );
  const alone = Object.entries(simulation.groups).filter(([, { how }]) => how === 'fails-over');
  assert.deepEqual(
    Object.entries(first.failures[0]?.groups ?? {}).map(([name, { to }]) => [name, to]),
    alone.map(([name, { after: then }]) => [name, then?.owner]),
    'the same as when everything is simulated',
  );
  assert.deepEqual((await person).down, []);
  t.diagnostic(
    `every failure took ${eachMs.toFixed(0)} ms; a renewal meanwhile (${times.length}): median ${median(times)} ms, at most ${most(times)} ms`,
  );
  for (const one of members) one.socket.close();
});
