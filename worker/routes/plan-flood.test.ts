/** Requests of people, for any cluster, do not delay the renewals of other clusters. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { MAX_DOCUMENTS_AT_ONCE, MAX_GROUPS } from '../../schemas/limits.ts';
import { documentOf, startCoordinator } from '../../test/coordinator/harness.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());

const PLANS = 12;

/** As large as a document may be: each group with as many services as fit. */
function largest(cluster: string): string {
  const services = (group: number) =>
    Array.from({ length: 31 }, (_, index) => `      - service: app${group}-${index}\n`).join('');
  const groups = Array.from({ length: MAX_GROUPS }, (_, group) => `  g${group}:\n    resources:\n${services(group)}`);
  return `cluster: ${cluster}\nnodes: [n0, n1, n2, n3]\ngroups:\n${groups.join('')}`;
}

test('while one cluster is asked for plans of the largest documents, the leases of another are renewed', async (t) => {
  const lease = { leaseMs: LEASE_PROFILES.fast.leaseMs };
  await coordinator.createCluster('other');
  await coordinator.createCluster('shop', `lease: fast\n${documentOf('shop', ['alice'])}`);
  const node = await coordinator.join('shop', 'alice');
  const socket = await node.connect();
  node.revision = (await socket.ask(node.report(lease))).config?.revision ?? 0;
  const { grants } = await socket.ask(
    node.report({ ...lease, claims: [{ group: 'web', renewal: null, seenForMs: 0 }] }),
  );
  const leases = grants.map(({ group, epoch }) => ({ group, epoch }));
  assert.equal(leases.length, 1);
  const document = largest('other');
  const times: number[] = [];
  let planned = 0;
  const plans = Array.from({ length: PLANS }, async () => {
    const path = '/v1/clusters/other/config/plan';
    const { status } = await coordinator.admin('POST', path, document, { 'content-type': 'application/yaml' });
    planned++;
    return status;
  });
  while (planned < PLANS) {
    const at = performance.now();
    const reply = await socket.ask(node.report({ ...lease, leases }));
    times.push(performance.now() - at);
    assert.equal(reply.leases[0]?.verdict, 'renewed');
  }
  const answers = await Promise.all(plans);
  assert.ok(answers.filter((status) => status === 200).length >= MAX_DOCUMENTS_AT_ONCE, answers.join());
  assert.ok(
    answers.every((status) => status === 200 || status === 429),
    answers.join(),
  );
  const sorted = times.toSorted((a, b) => a - b);
  const [median, longest] = [sorted[sorted.length >> 1], sorted.at(-1)].map((ms) => ms?.toFixed(0));
  t.diagnostic(`a renewal takes ${median} ms (median), at most ${longest} ms`);
  assert.ok(
    times.length > 5 * PLANS,
    `renewals are answered between the parts of a document, not ${times.length} in all`,
  );
  socket.close();
});
