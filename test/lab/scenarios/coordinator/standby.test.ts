/**
 * A second coordinator stands by on another machine. The first one is lost for good, and one command puts the second in its place.
 * Covers: cli/machine/standby worker/cluster/copy worker/routes/copy
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { join } from 'node:path';
import { type Cluster, everyEvent, type Host, repoRoot, until } from '../../index.ts';
import type { Call } from '../../services/webhook-receiver.ts';
import { SETTLED_MS, safe, served, Watch } from '../outage-steps.ts';
import { clusterTest, lasting, runningOnAlice, step } from '../steps.ts';

const tokenFile = '/srv/admin.token';

/** Starts a standby coordinator on another machine. */
async function startStandby({ product, lab }: Cluster, host: Host) {
  const url = `http://${host.address('uplink')}:8443`;
  await host.writeFile(tokenFile, await lab.arbiter.readFile(`${product.dataDir}/admin.token`), 0o600);
  const serve = [product.binary, 'serve', '--listen', new URL(url).host, '--data', product.dataDir];
  const unit = host.unit('holdfast-coordinator', [...serve, '--standby-of', product.url, '--token-file', tokenFile]);
  await unit.start();
  return { url, unit };
}

/** Starts a webhook receiver on a coordinator's machine. @returns the calls that it receives. */
async function receiverOn(host: Host): Promise<readonly Call[]> {
  const calls: Call[] = [];
  let listens = false;
  const script = join(repoRoot, 'test/lab/services/webhook-receiver.ts');
  await host.spawn([process.execPath, script, '9000', '127.0.0.1'], {
    onLine: (line) => {
      const message = JSON.parse(line) as Call | string;
      if (typeof message === 'string') listens = true;
      else calls.push(message);
    },
  });
  await until(() => listens, { deadlineMs: 10_000, what: 'the receiver to listen' });
  return calls;
}

clusterTest(
  'the coordinator is lost with its disk: nobody notices, and by one command the standby takes over with events, audit, tokens and webhooks',
  { ...served(), spare: ['spare'], timeoutMs: 240_000 },
  async (cluster, t) => {
    const { product, lab } = cluster;
    const spare = lab.host('spare');
    await runningOnAlice(cluster);
    const standby = await startStandby(cluster, spare);
    await receiverOn(lab.arbiter);
    const deliveries = await receiverOn(spare);
    await product.mustCli(['webhook', 'create', 'http://127.0.0.1:9000/', '--allow-private', '--events', '*']);
    const viewer = await product.mustCli(['token', 'create', 'grafana', '--role', 'viewer']);
    await safe(cluster);
    await until(async () => (await cluster.status()).standbys?.[0]?.behindMs === 0, {
      deadlineMs: 30_000,
      what: 'the standby to catch up',
    });
    const watch = await Watch.start(cluster);
    const events = await everyEvent(cluster);
    const audit = await product.mustCli(['audit', 'export']);

    await step(t, 'nobody notices', async (inner) => {
      await watch.unnoticed(inner, 'the coordinator is lost, and replaced', 'alice', async () => {
        await product.stopCoordinator('SIGKILL');
        await lab.arbiter.mustExec(['rm', '-r', `${product.dataDir}/objects`]);
        await lasting(SETTLED_MS, 'two takeovers');
        const bob = lab.host('bob');
        await bob.writeFile(tokenFile, await spare.readFile(tokenFile), 0o600);
        const adopt = [product.binary, 'coordinator', 'adopt', standby.url, '--token-file', tokenFile];
        const { code, stdout, stderr } = await bob.exec(adopt, { deadlineMs: 60_000 });
        equal(code, 0, `${stdout}${stderr}`);
        product.url = standby.url;
        await cluster.healthy();
        await safe(cluster);
      });
    });

    await step(t, 'the lost coordinator’s data is present, and the webhook reports the change', async () => {
      deepEqual((await everyEvent(cluster)).slice(0, events.length), events);
      ok((await product.mustCli(['audit', 'export'])).startsWith(audit.trimEnd()), 'the audit log continues');
      await product.mustCli(['audit', 'verify']);
      await lab.arbiter.writeFile('/srv/viewer', viewer, 0o600);
      match(await product.mustCli(['whoami', '--token-file', '/srv/viewer']), /^grafana \(viewer\)/);
      await until(() => deliveries.some(({ data }) => data.kind === 'coordinator.restored'), {
        deadlineMs: 30_000,
        what: 'the webhook to be called',
      });
    });

    await step(t, 'the standby stays the coordinator when it is restarted, and fails over', async () => {
      await standby.unit.stop();
      await standby.unit.start();
      await until(async () => (await cluster.status()).restored === undefined, {
        deadlineMs: 60_000,
        what: 'every node to report its epochs to the new coordinator',
      });
      // the restart was a short outage: alice has to take its voters back
      await safe(cluster);
      await cluster.healthy();
      await lab.host('alice').powerCut();
      await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
      await lab.host('alice').boot();
      await cluster.healthy();
    });
    await watch.stop();
  },
);
