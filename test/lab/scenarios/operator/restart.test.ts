/**
 * `group restart`, and a group's scripts: the clients' downtime, and the scripts' environment.
 * Covers: worker/decide/operations/restart node-agent/groups/runner/restart
 */
import { deepEqual, equal, match, notDeepEqual } from 'node:assert/strict';
import { Client, type Cluster, documentOf, type Host, monotonicMs, resources, VIP } from '../../index.ts';
import { backAndReady, clusterTest, names, pidsOf, restartAgent, runningOnAlice } from '../steps.ts';

const epochOf = async (cluster: Cluster) => (await cluster.status()).groups.web?.epoch;

clusterTest(
  'a group is restarted where it runs, or one resource of it while its address stays; clients are served again by the same node',
  {},
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const { product } = cluster;
    const client = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
    await client.nextAnswer(10_000);

    const first = pidsOf(alice, 'nginx');
    const nginx = (await cluster.status()).groups.web?.resources.at(-1)?.id ?? '';
    const oneMs = monotonicMs();
    match(
      await product.mustCli(['group', 'restart', 'web', '--resource', nginx]),
      /restart of .* in web: done: runs on alice/,
    );
    equal((await client.nextAnswer(10_000)).text, 'alice');
    const second = pidsOf(alice, 'nginx');
    notDeepEqual(second, first);
    equal((await cluster.observer.history(VIP)).length, 1, 'the address never left');
    t.diagnostic(`restart of nginx: not served for ${client.missed(oneMs).downtimeMs.toFixed(0)} ms`);

    const allMs = monotonicMs();
    match(await product.mustCli(['group', 'restart', 'web']), /restart of web: done: runs on alice/);
    equal((await client.nextAnswer(10_000)).text, 'alice');
    notDeepEqual(pidsOf(alice, 'nginx'), second);
    equal((await cluster.observer.history(VIP)).length, 2, 'the address was taken down and put back');
    t.diagnostic(`restart of the group: not served for ${client.missed(allMs).downtimeMs.toFixed(0)} ms`);
    equal(await epochOf(cluster), 1, 'under the same lease');
    deepEqual(
      client.answers.filter(({ text }) => text !== 'alice'),
      [],
    );
    const failed = (await product.mustCli(['events'])).split('\n').filter((line) => /failed/.test(line));
    deepEqual(failed, [], 'a restart is no failure');

    const refused = await product.cli(['group', 'restart', 'web', '--resource', 'ngin']);
    equal(refused.code === 0, false);
    match(refused.stderr, /web has no resource ngin/);
  },
);

const NOTES = '/var/tmp/told';
/** The scripts in each node's policy. */
const scripts = ['announce', 'withdraw'].map(
  (name) => `script=${name}=echo ${name} $HOLDFAST_GROUP $HOLDFAST_NODE $HOLDFAST_REASON >> ${NOTES}`,
);
/** Its lease outlasts the restart of an agent on a busy machine. */
const document = documentOf(names, [resources.vip, resources.nginx], { lease: 'wan' }).replace(
  '    resources:',
  '    onStart: announce\n    onStop: { script: withdraw, acceptRisk: may-run-twice }\n    resources:',
);
const scriptLog = async (host: Host): Promise<string[]> => {
  const text = await host.readFile(NOTES).catch(() => '');
  return text.split('\n').filter((line) => line !== '');
};

clusterTest(
  'the scripts of a group run at its start and its end, on each node that has it; not again for another agent, and not for a machine that lost its power',
  { document, allow: scripts, timeoutMs: 240_000 },
  async (cluster) => {
    const alice = await runningOnAlice(cluster);
    const bob = cluster.host('bob');
    const { product } = cluster;
    deepEqual(await scriptLog(alice), ['announce web alice start']);

    await restartAgent(cluster, alice);
    await cluster.settled('running', { on: 'alice' });
    deepEqual(await scriptLog(alice), ['announce web alice start'], 'nothing runs again for the next agent');

    await product.mustCli(['group', 'restart', 'web']);
    deepEqual(await scriptLog(alice), [
      'announce web alice start',
      'withdraw web alice restart',
      'announce web alice restart',
    ]);

    await product.mustCli(['move', 'web', '--to', 'bob']);
    equal((await scriptLog(alice)).at(-1), 'withdraw web alice stop');
    deepEqual(await scriptLog(bob), ['announce web bob start']);

    await bob.powerCut();
    await cluster.settled('running', { on: 'alice', deadlineMs: 60_000 });
    equal((await scriptLog(alice)).at(-1), 'announce web alice start');
    await bob.boot();
    await backAndReady(cluster, 'bob', 60_000);
    deepEqual(await scriptLog(bob), ['announce web bob start'], 'nothing was withdrawn');
  },
);

clusterTest(
  'a group may be a script alone, as where a provider moves the address: each new owner runs it',
  {
    document: `cluster: lab\nnodes: [${names.join(', ')}]\ngroups:\n  web:\n    onStart: announce\n`,
    allow: scripts,
    timeoutMs: 180_000,
  },
  async (cluster) => {
    const alice = await runningOnAlice(cluster);
    await cluster.product.mustCli(['move', 'web', '--to', 'bob']);
    deepEqual(await scriptLog(cluster.host('bob')), ['announce web bob start']);
    await cluster.host('bob').powerCut();
    await cluster.settled('running', { on: 'alice', deadlineMs: 60_000 });
    deepEqual(await scriptLog(alice), ['announce web alice start', 'announce web alice start']);
  },
);

clusterTest(
  'a node whose policy does not name a script is passed over, with the line and the command that fixes it; a script that fails moves the group',
  { document: null, allow: [scripts[1] ?? ''], timeoutMs: 180_000 },
  async (cluster) => {
    const { product } = cluster;
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    const refused = await product.applyWaiting(document, '0s');
    equal(refused.code === 0, false);
    match(refused.stderr, /policy\.yaml:\d+: there is no script announce .*holdfast policy allow .*script=announce=/);
    const mayNotStart = await product.applyWaiting(document, '0s', ['--accept-risk=may-not-start']);
    equal(mayNotStart.code, 0, mayNotStart.stderr);
    match(await product.mustCli(['why', 'web']), /there is no script announce/);

    const hold = ['policy', 'allow', 'script=announce=echo no route; exit 3'];
    await alice.mustExec([product.binary, ...hold]);
    const failed = await cluster.event('group.failed-on-node', { node: 'alice', group: 'web' });
    match(failed.detail, /onStart: announce ended with 3: no route/);
    equal((await scriptLog(alice)).at(-1), 'withdraw web alice failure', 'onStop undoes the failed onStart');
    await bob.mustExec([product.binary, 'policy', 'allow', scripts[0] ?? '']);
    await cluster.settled('running', { on: 'bob', deadlineMs: 60_000 });
    deepEqual(await scriptLog(bob), ['announce web bob start']);
  },
);
