/** Recovery snapshots on real workerd: their distribution, and their adoption by a new coordinator. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { KEEPS_RECOVERY_SNAPSHOT } from '../../schemas/wire/capabilities.ts';
import type { RecoverySnapshot } from '../../schemas/wire/recovery-snapshot.ts';
import { type Coordinator, documentOf, startCoordinator } from '../../test/coordinator/harness.ts';
import { TestNode } from '../../test/coordinator/node.ts';

const capabilities = [KEEPS_RECOVERY_SNAPSHOT];

describe('the recovery snapshot', () => {
  let coordinator: Coordinator;
  before(async () => {
    coordinator = await startCoordinator();
  });
  after(() => coordinator.close());

  /** The snapshot that this node receives when it already has this version. */
  async function given(
    node: TestNode,
    version: string | null,
    able = capabilities,
  ): Promise<RecoverySnapshot | undefined> {
    const { body } = await node.signedPost('report', node.report({ abilities: able, spare: version }));
    return body.spare;
  }

  async function clusterWithAlice(name: string) {
    await coordinator.createCluster(name, documentOf(name, ['alice']));
    const alice = await coordinator.join(name, 'alice');
    const snapshot = await given(alice, null);
    ok(snapshot);
    return { alice, snapshot };
  }

  test('has the document, the nodes and the tokens, and is sent again when one of them changes', async () => {
    const { alice, snapshot } = await clusterWithAlice('kept');
    match(snapshot.document, /^cluster: kept/);
    deepEqual(
      snapshot.nodes.map(({ name, publicKey }) => [name, publicKey]),
      [['alice', alice.publicKey]],
    );
    equal(await given(alice, snapshot.version), undefined);
    equal(await given(alice, null, []), undefined, 'an agent of an earlier version would drop the whole answer');
    await coordinator.admin('POST', '/v1/clusters/kept/tokens', { name: 'ann', role: 'viewer' });
    const next = await given(alice, snapshot.version);
    deepEqual(
      next?.tokens.map(({ name }) => name),
      ['ann'],
    );
    equal(await given(alice, next?.version ?? null), undefined);
  });

  test('recreates the cluster elsewhere with its tokens, and no lease is renewed before every node has reported', async () => {
    const { snapshot } = await clusterWithAlice('lost');
    const token = await coordinator.admin('POST', '/v1/clusters/lost/tokens', { name: 'ann', role: 'viewer' });
    const { tokens = [] } = (await given(await coordinator.join('lost', 'bob'), null)) ?? {};
    // the same machine, under the name that the cluster has there
    const alice = await TestNode.make(coordinator.origin, 'found', 'alice');
    const adoption = {
      spare: {
        ...snapshot,
        tokens,
        cluster: 'found',
        document: documentOf('found', ['alice']),
        nodes: [{ name: 'alice', publicKey: alice.publicKey, mode: 'ready' }],
      },
      epochs: { web: 3 },
      coordinator: { generation: 4, instance: 'lost' },
    };
    const adopt = () => coordinator.admin('POST', '/v1/clusters/found/adopt', adoption);
    const adopted = await adopt();
    equal(adopted.status, 200, adopted.text);
    deepEqual([adopted.body.revision, adopted.body.nodes, adopted.body.tokens], [1, ['alice'], 1]);
    const read = await fetch(`${coordinator.origin}/v1/clusters/found/status`, {
      headers: { authorization: `Bearer ${token.body.secret}` },
    });
    equal(read.status, 200, 'the token of the lost cluster');

    alice.clusterKey = adopted.body.clusterKey;
    const owns = {
      abilities: capabilities,
      leases: [{ group: 'web', epoch: 3, voters: 1 }],
      epochs: { web: 3 },
      newestOnly: true,
    };
    const history = snapshot.history;
    const first = await alice.signedPost('report', alice.report({ ...owns, history }));
    equal(first.body.problem.code, 'gathering');
    const reapplied = await coordinator.apply('found', `${adoption.spare.document}\n`);
    equal(reapplied.body.newRevision, 1, 'a revision for whitespace would outrank a newer snapshot');
    const { generation, instance } = first.body;
    const report = alice.report({ ...owns, history, coordinator: { generation, instance } });
    equal((await alice.signedPost('report', report)).body.problem.code, 'gathering');
    const renewed = await alice.signedPost('report', { ...report, id: 'later' });
    deepEqual(
      renewed.body.leases.map(({ verdict }: { verdict: string }) => verdict),
      ['renewed'],
    );
    equal((await adopt()).status, 200, 'once more, which changes nothing');
    const { body } = await coordinator.admin('GET', '/v1/clusters/found/config');
    equal(body.revision, 1);
    const audit = await coordinator.admin('GET', '/v1/clusters/found/audit');
    match(audit.text, /POST \/v1\/clusters\/found\/adopt/);
    await coordinator.evict('found', 'close');
    equal((await coordinator.admin('GET', '/v1/clusters/found/status')).body.groups.web.owner, 'alice');
  });

  test('is refused under another name, and where another cluster exists', async () => {
    const { snapshot } = await clusterWithAlice('other');
    const adoption = { spare: snapshot, epochs: {}, coordinator: null };
    equal((await coordinator.admin('POST', '/v1/clusters/elsewhere/adopt', adoption)).status, 422);
    const foreign = { ...adoption, spare: { ...snapshot, history: 'another' } };
    const refused = await coordinator.admin('POST', '/v1/clusters/other/adopt', foreign);
    deepEqual([refused.status, refused.body.code], [409, 'cluster-exists']);
    const { status } = await fetch(`${coordinator.origin}/v1/clusters/other/adopt`, { method: 'POST' });
    equal(status, 401);
  });
});
