/**
 * A proxy in front of the coordinator sends bad responses, each kind for longer than a lease. None may stop a group.
 * Covers: node-agent/link/transport node-agent/link/signed-http worker/decide/operations/recall worker/cluster/authentication
 */
import { deepEqual, equal } from 'node:assert/strict';
import { assertNeverTwo, until } from '../../index.ts';
import { wrongAnswers } from '../../services/wrong-answers.ts';
import { leaseMs, livesOnPromises, safe, served, Watch } from '../outage-steps.ts';
import { modeFile, proxy } from '../proxy-steps.ts';
import { clusterTest, lasting, runningOnAlice, stateDir, step } from '../steps.ts';

clusterTest(
  'errors, web pages, silence, and truncated, stale or late responses: no client notices, and afterwards everything is as before',
  { ...served(), front: proxy, timeoutMs: 600_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    await safe(cluster);
    const watch = await Watch.start(cluster);
    for (const wrong of wrongAnswers)
      await step(t, wrong, async (inner) => {
        await watch.unnoticed(inner, wrong, 'alice', async () => {
          await cluster.lab.arbiter.writeFile(modeFile, wrong);
          await livesOnPromises(alice);
          await lasting(1.5 * leaseMs, 'more than a lease');
          await cluster.lab.arbiter.writeFile(modeFile, 'pass 8443');
          await cluster.healthy();
          await safe(cluster);
        });
        equal((await cluster.status()).groups.web?.epoch, 1);
      });
    await watch.stop();
    const events = await cluster.events();
    deepEqual(
      events.filter(({ kind }) => kind === 'agent.lease-lost'),
      [],
    );
  },
);

const snapshot = '/srv/copy';

clusterTest(
  'a coordinator responds from an older snapshot, which lacks the owner’s rejoin and a voter’s new key: no client notices',
  { ...served(), front: proxy, timeoutMs: 400_000, check: assertNeverTwo },
  async (cluster, t) => {
    const { lab, product } = cluster;
    const { arbiter } = lab;
    const carol = cluster.host('carol');
    await runningOnAlice(cluster);
    await product.mustCli(['node', 'remove', 'carol']);
    await product.stopCoordinator();
    await arbiter.mustExec(['cp', '-a', product.dataDir, snapshot]);
    await product.startCoordinator();
    await product.enrol(carol);
    await cluster.host('bob').mustExec([product.binary, 'rekey', '--state-dir', stateDir]);
    await cluster.healthy('web', 40_000);
    await product.mustCli(['move', 'web', '--to', 'carol', '--wait', '30s']);
    await cluster.healthy();
    await safe(cluster);
    const { epoch } = (await cluster.status()).groups.web ?? {};
    const watch = await Watch.start(cluster);
    const asBefore = async () => {
      await until(async () => (await cluster.status()).restored === undefined, {
        deadlineMs: 40_000,
        what: 'every node to report its epochs',
      });
      await cluster.healthy('web', 40_000);
      await safe(cluster);
      equal((await cluster.status()).groups.web?.epoch, epoch);
    };

    await step(t, 'another coordinator answers for a while', async (inner) => {
      await watch.unnoticed(inner, 'a coordinator with older data', 'carol', async () => {
        const data = '/srv/older';
        await arbiter.mustExec(['cp', '-a', snapshot, data]);
        const other = arbiter.unit('older', [product.binary, 'serve', '--listen', '127.0.0.1:8444', '--data', data]);
        await other.start();
        await until(async () => (await arbiter.exec(['ss', '-Hltn', 'sport = :8444'])).stdout !== '', {
          deadlineMs: 15_000,
          what: 'the other coordinator to listen',
        });
        await arbiter.writeFile(modeFile, 'pass 8444');
        await lasting(2 * leaseMs, 'more than a lease');
        await asBefore();
        await arbiter.writeFile(modeFile, 'pass 8443');
        await other.stop();
        await asBefore();
      });
    });

    await step(t, 'the snapshot replaces the data', async (inner) => {
      await watch.unnoticed(inner, 'a restored snapshot', 'carol', async () => {
        await product.stopCoordinator();
        await arbiter.mustExec(['sh', '-c', `rm -rf ${product.dataDir} && cp -a ${snapshot} ${product.dataDir}`]);
        await product.startCoordinator();
        await asBefore();
      });
    });
    await watch.stop();
  },
);
