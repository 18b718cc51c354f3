/**
 * The coordinator's timed actions, seen by a client and by the addresses of the hosts: rollbacks, scheduled moves and
 * drains, the drill of a group.
 * Covers: worker/decide/operations/trial worker/decide/operations/schedule worker/decide/operations/group-drill cli/moment cli/commands/drill cli/commands/apply cli/client/operation
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import type { Operation } from '../../../../schemas/api/api.ts';
import { type Cluster, until, VIP } from '../../index.ts';
import { runsOnlyOn, served } from '../outage-steps.ts';
import { addressGaps, clusterTest, lasting, runningOnAlice, step, webClient } from '../steps.ts';

const options = { ...served(['alice', 'bob']), timeoutMs: 240_000 };
const FILE = '/srv/change.yaml';
const MISTYPED = '192.0.2.77';

const json = async <T = Operation>({ product }: Cluster, ...words: string[]) =>
  JSON.parse(await product.mustCli([...words, '--json'])) as T;

async function hasAddress(cluster: Cluster, node: string, address = VIP): Promise<void> {
  await until(() => cluster.observer.holders(address).join() === node, {
    deadlineMs: 40_000,
    what: `${address} on ${node}`,
  });
}

async function restartCoordinator({ product }: Cluster): Promise<void> {
  await product.stopCoordinator('SIGKILL');
  await product.startCoordinator();
}

clusterTest('apply --confirm rolls back a mistyped address, and keeps a confirmed one', options, async (cluster, t) => {
  const { product } = cluster;
  await runningOnAlice(cluster);
  const client = await webClient(cluster);
  await cluster.lab.arbiter.writeFile(FILE, options.document.replace(VIP, MISTYPED));

  await step(t, 'nobody confirms, and the coordinator crashes meanwhile', async () => {
    const { stderr } = await product.cli(['apply', FILE, '--yes', '--confirm', '10s']);
    match(
      stderr,
      /NOT CONFIRMED: the document of revision 1 returns at .*\nto keep this one: holdfast config confirm 2/,
    );
    await hasAddress(cluster, 'alice', MISTYPED);
    match(await product.mustCli(['status']), /revision 2 is not confirmed/);
    await restartCoordinator(cluster);
    await hasAddress(cluster, 'alice');
    await client.nextAnswer(10_000);
    deepEqual(cluster.observer.holders(MISTYPED), []);
    equal((await product.mustCli(['config', 'get'])).trim(), options.document.trim());
    const late = await product.cli(['config', 'confirm']);
    equal(late.code, 1);
    match(late.stderr, /nobody confirmed revision 2/);
  });

  await step(t, 'somebody confirms', async () => {
    const applied = await json<{ unconfirmed: { revision: number } }>(
      cluster,
      'apply',
      FILE,
      '--yes',
      '--confirm',
      '8s',
    );
    equal(applied.unconfirmed.revision, 4);
    equal((await json(cluster, 'config', 'confirm', '4')).state, 'succeeded');
    await lasting(10_000, 'the time of the trial');
    deepEqual([cluster.observer.holders(MISTYPED), (await cluster.status()).revision], [['alice'], 4]);
  });
  await client.stop();
});

clusterTest('moves and drains happen at their time, and not at all once cancelled', options, async (cluster, t) => {
  const { product } = cluster;
  await runningOnAlice(cluster);

  await step(t, 'a move, through a crash of the coordinator', async () => {
    const { id, scheduled } = await json(cluster, 'move', 'web', '--to', 'bob', '--at', '+8s');
    match(await product.mustCli(['status']), new RegExp(`scheduled: move of web to bob at .*${id}`));
    await restartCoordinator(cluster);
    await product.mustCli(['op', 'wait', id]);
    await runsOnlyOn(cluster, 'bob');
    const begun = (await cluster.events()).find(({ kind }) => kind === 'group.move-requested');
    ok((begun?.at ?? '') >= (scheduled?.at ?? 'never'), 'not before its time');
  });

  await step(t, 'a drain that is cancelled, and one that is not', async () => {
    const output = await product.mustCli(['node', 'drain', 'alice', '--at', 'Sun 04:00 Europe/Berlin']);
    const [, id = ''] = /^drain of alice: scheduled for Sun .* \((op_\w+)\)/.exec(output) ?? [];
    match(await product.mustCli(['op', 'list']), /drain of alice +scheduled/);
    await product.mustCli(['op', 'cancel', id]);
    await json(cluster, 'node', 'drain', 'bob', '--at', '+2s');
    await hasAddress(cluster, 'alice');
    const { nodes, scheduled } = await cluster.status();
    deepEqual([nodes.alice?.state, nodes.bob?.state, scheduled], ['ready', 'standby', undefined]);
  });
});

clusterTest('the drill of a group moves it away and back, and stores the result', options, async (cluster, t) => {
  const { product } = cluster;
  await runningOnAlice(cluster);

  await step(t, 'on a healthy cluster', async () => {
    const { id, state, roundTrip } = await json(cluster, 'drill', 'web', '--stay', '2s');
    equal(state, 'succeeded');
    await runsOnlyOn(cluster, 'alice');
    const hosts = (await cluster.observer.history(VIP)).map((line) => line.split(':')[0]);
    deepEqual(hosts.toSorted(), ['alice', 'alice', 'bob']);
    ok(roundTrip?.moves.every(({ stops, starts }) => stops.length === 2 && starts.length === 2));
    const report = await product.mustCli(['op', 'show', id]);
    match(report, /alice -> bob .*\nbob -> alice /);
    t.diagnostic(`${report}\nby the kernels: ${(await addressGaps(cluster)).join(', ')}`);
    match(await product.mustCli(['drill', 'list']), new RegExp(`web +OK .* ${id}`));
  });

  await step(t, 'the command ends, and the other node dies during the stay', async () => {
    const { id } = await json(cluster, 'drill', 'web', '--stay', '1m', '--wait', '0s');
    await cluster.settled('running', { on: 'bob' });
    await cluster.host('bob').powerCut();
    const { code, stdout } = await product.cli(['op', 'wait', id]);
    equal(code, 3);
    match(stdout, /^FAILED: web did not stay up on bob.* web is on alice/);
    await runsOnlyOn(cluster, 'alice');
  });
});
