/** Preflight of a document on the nodes before it is applied, through the API on real workerd. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { planSchema, problemSchema, simulationSchema } from '../../schemas/api/api.ts';
import { RUNS_PREFLIGHT } from '../../schemas/wire/capabilities.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import type { PreflightRequest, PreflightResult } from '../../schemas/wire/tasks.ts';
import { startCoordinator } from '../../test/coordinator/harness.ts';
import type { TestNode, TestSocket } from '../../test/coordinator/node.ts';

const coordinator = await startCoordinator();
after(() => Promise.all(started.map((agent) => agent.stop())).finally(() => coordinator.close()));

const documentOf = (cluster: string, nodes: readonly string[], unit: string) =>
  `cluster: ${cluster}\nnodes: [${nodes.join(', ')}]\ngroups:\n  web:\n    resources:\n      - service: ${unit}\n`;
const path = (cluster: string) => `/v1/clusters/${cluster}/config`;

type Judge = (question: PreflightRequest) => Pick<PreflightResult, 'refusals'>;
const knowsNginx: Judge = ({ groups }) => ({
  refusals: groups.flatMap(({ name, resources }) =>
    resources
      .filter((one) => one.type === 'service' && !one.unit.startsWith('nginx'))
      .map(({ id }) => ({ group: name, resource: id, reason: 'there is no such unit', meant: 'nginx' })),
  ),
});

const started: Agent[] = [];

/** The report interval without wake-ups. A silent agent counts as lost, and its socket is closed. */
const REPORT_EVERY_MS = 1_000;

/** An agent that reports when woken and replies to preflight questions. */
class Agent {
  readonly questions: PreflightRequest[] = [];
  readonly replies: Reply[] = [];
  readonly #node: TestNode;
  readonly #socket: TestSocket;
  readonly #judge: Judge | undefined;
  #stopped = false;
  #attending: Promise<void> | undefined;

  private constructor(node: TestNode, socket: TestSocket, judge: Judge | undefined) {
    this.#node = node;
    this.#socket = socket;
    this.#judge = judge;
  }

  /** @param judge undefined: an agent of an older version. */
  static async start(cluster: string, name: string, judge: Judge | undefined): Promise<Agent> {
    const node = await coordinator.join(cluster, name);
    const agent = new Agent(node, await node.connect(), judge);
    await agent.#report({});
    agent.#attending = agent.#attend();
    started.push(agent);
    return agent;
  }

  async #report(fields: { readonly examined?: PreflightResult }): Promise<void> {
    const capabilities = this.#judge === undefined ? [] : [RUNS_PREFLIGHT];
    const reply = await this.#socket.ask(this.#node.report({ abilities: capabilities, ...fields }));
    this.replies.push(reply);
    const { examine } = reply;
    if (examine === undefined || this.#judge === undefined) return;
    this.questions.push(examine);
    await this.#report({ examined: { id: examine.id, judged: examine.groups.length, ...this.#judge(examine) } });
  }

  async #attend(): Promise<void> {
    let handledWakes = 0;
    let nextMs = performance.now() + REPORT_EVERY_MS;
    while (!this.#stopped) {
      const wakes = this.#socket.messages.filter(({ type }) => type === 'nudge').length;
      if (wakes > handledWakes || performance.now() >= nextMs) {
        nextMs = performance.now() + REPORT_EVERY_MS;
        await this.#report({});
      }
      handledWakes = wakes;
      await sleep(10);
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#attending;
    this.#socket.close();
  }
}

/** A cluster with nginx on these nodes. */
async function cluster(name: string, judges: Readonly<Record<string, Judge | undefined>>): Promise<Agent[]> {
  await coordinator.createCluster(name);
  const applied = await coordinator.apply(name, documentOf(name, Object.keys(judges), 'nginx'));
  assert.equal(applied.status, 200, 'nodes that have not joined keep nobody waiting');
  return await Promise.all(Object.entries(judges).map(([node, judge]) => Agent.start(name, node, judge)));
}

describe('a document that no node can run', () => {
  const text = documentOf('typo', ['alice', 'bob'], 'ngnix');
  const type = { 'content-type': 'application/yaml' };
  before(() => cluster('typo', { alice: knowsNginx, bob: knowsNginx }));

  test('is refused by apply, dry run, plan and simulate, with its line and a suggestion', async () => {
    const answers = await Promise.all([
      coordinator.apply('typo', text),
      coordinator.admin('PUT', `${path('typo')}?dryRun=1`, text, type),
      coordinator.admin('POST', `${path('typo')}/plan`, text, type),
      coordinator.admin('POST', '/v1/clusters/typo/simulate', { document: text }),
    ]);
    for (const { status, body } of answers) {
      assert.equal(status, 422, JSON.stringify(body));
      const { code, errors } = problemSchema.parse(body);
      assert.equal(code, 'invalid-configuration');
      const [{ line, detail, suggestion, acceptRisk } = {}] = errors ?? [];
      assert.deepEqual([line, suggestion, acceptRisk], [6, 'nginx', 'may-not-start']);
      assert.equal(detail, 'alice and bob cannot run it: there is no such unit');
    }
    assert.equal((await coordinator.admin('GET', path('typo'))).body.revision, 1);
  });

  test('is applied only if the matching risk is accepted by name', async () => {
    const other = await coordinator.admin('POST', `${path('typo')}/plan?acceptRisk=all`, text, type);
    assert.deepEqual([other.status, other.body.errors[0].path], [422, 'acceptRisk']);
    const planned = await coordinator.admin('POST', `${path('typo')}/plan?acceptRisk=may-not-start`, text, type);
    assert.equal(planSchema.parse(planned.body).doubts?.web?.cannot.length, 2);
    const preflight = await coordinator.admin('POST', '/v1/clusters/typo/simulate', {
      document: text,
      acceptRisk: 'may-not-start',
    });
    assert.match(simulationSchema.parse(preflight.body).warnings[0] ?? '', /^web cannot run on alice and bob: ngnix: /);
    const applied = await coordinator.admin('PUT', `${path('typo')}?acceptRisk=may-not-start`, text, {
      ...type,
      'if-match': '"rev-1"',
    });
    assert.equal(applied.status, 200, JSON.stringify(applied.body));
  });
});

test('a document that only one node can run is accepted, and the other nodes are named', async () => {
  await cluster('some', { alice: knowsNginx, bob: () => ({ refusals: [] }) });
  const document = documentOf('some', ['alice', 'bob'], 'more');
  const preflight = await coordinator.admin('POST', '/v1/clusters/some/simulate', { document });
  const { groups, warnings } = simulationSchema.parse(preflight.body);
  assert.equal(groups.web?.after?.owner, 'bob', 'the first of `on` is alice');
  assert.deepEqual(warnings, [
    'web cannot run on alice: more: there is no such unit; can run on bob',
    'bob would be the last node for web: no takeover left',
  ]);
  const { status, body } = await coordinator.apply('some', document);
  assert.equal(status, 200);
  assert.deepEqual(body.doubts.web, {
    cannot: [{ node: 'alice', resource: 'more', reason: 'there is no such unit' }],
    can: ['bob'],
    unknown: [],
  });
});

test('older agents get no question and no new field, and a node that has not joined is not awaited', async () => {
  const agents = await cluster('older', { alice: undefined, bob: undefined });
  const applied = await coordinator.apply('older', documentOf('older', ['alice', 'bob', 'carol'], 'ngnix'));
  assert.deepEqual([applied.status, applied.body.doubts], [200, undefined]);
  for (const agent of agents) assert.ok(agent.replies.every((reply) => !('examine' in reply)));
});

test('many requests at once, each with a hundred groups, all get their answer', async () => {
  await cluster('many', { alice: knowsNginx, bob: knowsNginx });
  const groups = Array.from(
    { length: 100 },
    (_, at) => `  g${at}:\n    resources:\n      - service: ${at === 99 ? 'ngnix' : `nginx-${at}`}\n`,
  );
  const text = `cluster: many\nnodes: [alice, bob]\ngroups:\n${groups.join('')}`;
  const type = { 'content-type': 'application/yaml' };
  const answers = await Promise.all([
    ...Array.from({ length: 5 }, () => coordinator.admin('POST', `${path('many')}/plan`, text, type)),
    coordinator.apply('many', text),
  ]);
  for (const { status, body } of answers) {
    assert.equal(status, 422, JSON.stringify(body).slice(0, 500));
    assert.match(body.errors[0].path, /^groups\.g99\./);
  }
});
