/**
 * A running cluster goes from plain HTTP to TLS, to another key, to another address, and to a standby with a certificate of its own.
 * Covers: cli/commands/node-set-url node-agent/agent/coordinator-switch worker/cluster/url-orders cli/machine/tls node-agent/system/tls-trust
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { type Cluster, labUnavailable, until } from '../../index.ts';
import { releasedBinary, releaseUnavailable } from '../../product/released.ts';
import {
  adopt,
  lose,
  replaced,
  tokenFile,
  unnoticed,
  urlOf,
  useCoordinator,
  waitForRecoverySnapshots,
} from '../adopt-steps.ts';
import { runsAbove, safe } from '../outage-steps.ts';
import { clusterTest, names, runningOnAlice, stateDir, step } from '../steps.ts';

const scenario = { ...replaced, timeoutMs: 360_000 };

/** Starts the coordinator again with TLS. @returns its URL. */
async function serveTls({ product, lab }: Cluster, port = 8443): Promise<string> {
  const listen = `${lab.arbiter.address('uplink')}:${port}`;
  product.coordinator.argv = [product.binary, 'serve', '--tls', '--listen', listen, '--data', product.dataDir];
  await product.restartCoordinator();
  return (await product.mustCli(['coordinator', 'url'])).trim();
}

async function follows({ lab }: Cluster, name: string, url: string): Promise<void> {
  await until(async () => (await urlOf(lab.host(name))) === url, { deadlineMs: 60_000, what: `${name} to follow` });
}

clusterTest(
  'a running cluster moves to TLS, a new key and another port, and no client notices',
  scenario,
  async (cluster, t) => {
    const { product, lab } = cluster;
    const alice = await runningOnAlice(cluster);
    await cluster.settled('running', { group: 'mail' });
    await safe(cluster);
    const { epoch } = await cluster.why();
    const setUrl = async (url: string, ...more: string[]) => {
      const done = await product.cli(['node', 'set-url', url, ...more], { deadlineMs: 60_000 });
      product.url = url;
      return done;
    };
    await unnoticed(cluster, t, async () => {
      await step(t, 'from HTTP to TLS, without the fingerprint being typed', async () => {
        const url = await serveTls(cluster);
        const done = await setUrl(new URL(url).origin);
        equal(done.code, 0, done.stderr);
        for (const name of names) equal(await urlOf(lab.host(name)), url);
        match((await alice.exec([product.binary, 'doctor', '--node-only'])).stdout, /ok +https:\S+ answers within/);
      });

      await step(t, 'nodes stay where another coordinator answers, and a second order calls the move off', async () => {
        const before = await urlOf(alice);
        const dave = lab.host('dave');
        await dave.unit('other', [product.binary, 'serve', '--listen', '0.0.0.0:9443', '--data', '/srv/other']).start();
        const url = `http://${dave.address('uplink')}:9443`;
        const tried = async () => {
          const done = await product.cli(['node', 'set-url', url]);
          return done.code === 75 && done;
        };
        match((await until(tried, { deadlineMs: 30_000, what: 'the order' })).stderr, /alice stays, and tries again/);
        equal(await urlOf(alice), before);
        equal((await setUrl(before)).code, 0);
      });

      await step(t, 'to a new key; a node whose policy forbids it moves by --here', async () => {
        const bob = lab.host('bob');
        const policy = await bob.readFile(`${stateDir}/policy.yaml`);
        await bob.writeFile(`${stateDir}/policy.yaml`, `${policy}\nfollowCoordinator: false\n`);
        await lab.arbiter.mustExec(['mv', `${product.dataDir}/tls.key`, `${product.dataDir}/tls.key.old`]);
        const url = await serveTls(cluster);
        const done = await setUrl(url);
        equal(done.code, 75, done.stderr);
        match(done.stderr, /bob has not moved yet[\s\S]*followCoordinator: false/);
        await bob.mustExec([product.binary, 'node', 'set-url', url, '--here']);
        await bob.writeFile(`${stateDir}/policy.yaml`, policy);
        for (const name of names) equal(await urlOf(lab.host(name)), url);
        await lab.arbiter.mustExec(['rm', `${product.dataDir}/tls.key.old`]);
        await serveTls(cluster);
        await cluster.healthy();
        await safe(cluster);
      });

      await step(t, 'the old URL is gone: one node is given the new one, and the others follow it', async () => {
        const url = await serveTls(cluster, 8444);
        equal((await setUrl(url, '--url', url, '--wait', '0s')).code, 75);
        const hasSwitched = async () =>
          (await alice.exec([product.binary, 'node', 'set-url', url, '--here'])).code === 0;
        await until(hasSwitched, { deadlineMs: 40_000, what: 'alice to switch' });
        for (const name of names) await follows(cluster, name, url);
        await cluster.healthy();
      });
    });
    deepEqual([(await cluster.status()).groups.web?.owner, (await cluster.why()).epoch], ['alice', epoch]);
    await alice.powerCut();
    await runsAbove(cluster, epoch);
  },
);

clusterTest(
  'a node that is off and a released agent are named, stay on HTTP, and follow later; a released join takes a long token',
  { ...scenario, skip: labUnavailable() ?? releaseUnavailable() },
  async (cluster) => {
    const { product, lab } = cluster;
    await runningOnAlice(cluster);
    const released = await releasedBinary();
    const bob = product.agent(lab.host('bob'));
    await product.upgrade(bob, released);
    await cluster.healthy();
    await lab.host('carol').powerCut();
    const plain = product.url;
    const url = await serveTls(cluster);
    const done = await product.cli(['node', 'set-url', url], { deadlineMs: 60_000 });
    product.url = url;
    equal(done.code, 75, done.stderr);
    match(done.stdout, /^alice reaches the coordinator at https:/);
    match(done.stderr, /bob has an agent that is too old: upgrade it/);
    match(done.stderr, /carol does not report/);
    await lab.host('carol').boot();
    await follows(cluster, 'carol', url);
    await cluster.healthy();
    await product.upgrade(bob, product.binary);
    await follows(cluster, 'bob', url);
    const again = await product.mustCli(['node', 'token', 'create', '--node', 'bob']);
    const join = [product.binary, 'join', `${plain}/lab`, '--name', 'bob', '--token-file', '-'];
    match(await lab.host('bob').mustExec(join, { input: again.split('.')[0] ?? '' }), /^already joined/);
    const input = await product.mustCli(['node', 'token', 'create', '--node', 'dave']);
    await lab
      .host('dave')
      .mustExec([released, 'join', `${plain}/lab`, '--name', 'dave', '--token-file', '-'], { input });
  },
);

clusterTest(
  'a standby replicates with a pinned key, and nodes follow to its own certificate when it takes over',
  scenario,
  async (cluster, t) => {
    const { product, lab } = cluster;
    const alice = await runningOnAlice(cluster);
    const first = await serveTls(cluster);
    await product.mustCli(['node', 'set-url', first]);
    product.url = first;
    const dave = lab.host('dave');
    const token = await lab.arbiter.readFile(`${product.dataDir}/admin.token`);
    for (const host of [dave, alice, lab.arbiter]) await host.writeFile(tokenFile, token, 0o600);
    const serve = [
      'serve',
      '--listen',
      `${dave.address('uplink')}:8443`,
      '--data',
      '/srv/standby',
      '--token-file',
      tokenFile,
    ];
    const env = { HOLDFAST_TLS: 'yes', HOLDFAST_STANDBY_OF: `${first} # the first one` };
    await dave.unit('holdfast-coordinator', [product.binary, ...serve], { env }).start();
    await until(async () => (await cluster.status()).standbys?.[0]?.behindMs === 0, {
      deadlineMs: 30_000,
      what: 'the standby to catch up',
    });
    await waitForRecoverySnapshots(cluster);
    await safe(cluster);
    await unnoticed(cluster, t, async () => {
      await lose(cluster);
      const url = (await dave.mustExec([product.binary, 'coordinator', 'url', '--data', '/srv/standby'])).trim();
      const done = await adopt(cluster, alice, url);
      equal(done.code, 0, done.stderr);
      await useCoordinator(cluster, url);
      await cluster.healthy();
      // the order that named the first coordinator is not in the snapshot
      for (const name of names) equal(await urlOf(lab.host(name)), url);
    });
  },
);
