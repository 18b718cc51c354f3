/**
 * The agent's log can be queried by journal fields, even after journald restarts. A hung journald blocks no agent.
 * Covers: node-agent/journal-socket node-agent/system/journal-log packaging/holdfast
 */
import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, type Host, labUnavailable, monotonicMs, until, VIP } from '../../index.ts';
import { installNode, quickPackage } from '../../product/packaged-node.ts';
import { step } from '../steps.ts';

/** More lines than the journal's socket takes while nobody reads it (10 on these hosts), in more time than a lease lasts. */
const ROUNDS = 6;
const DOCUMENT = `cluster: lab\nnodes: [alice]\ngroups:\n  web:\n    resources:\n      - vip: ${VIP}/24\n`;

/** Laboratory hosts run no journald by default. */
async function startJournal(host: Host): Promise<void> {
  await host.mustExec(['sh', '-c', 'rm -f /etc/systemd/system/systemd-journald*']);
  await host.mustExec(['rm', '/etc/systemd/system/holdfast.service.d/log.conf']);
  await host.mustExec(['systemctl', 'daemon-reload']);
  await host.mustExec(['systemctl', 'start', 'systemd-journald.service']);
  await host.mustExec(['systemctl', 'restart', 'holdfast.service']);
}

/** @returns the group's journal lines from the agent's unit. */
async function linesOf(host: Host, group: string): Promise<string[]> {
  const { stdout } = await host.exec(['journalctl', '-u', 'holdfast', `HOLDFAST_GROUP=${group}`, '-o', 'cat']);
  return stdout.split('\n').filter((line) => line !== '');
}

test('the journal indexes the agent’s log by group, and never blocks the agent', {
  skip: labUnavailable() ?? false,
  timeout: 300_000,
}, async (t) => {
  await using cluster = await Cluster.start({
    hosts: [],
    spare: ['alice'],
    init: 'systemd',
    services: [],
    document: null,
  });
  const { lab, product } = cluster;
  const alice = lab.host('alice');
  await installNode(alice, await quickPackage(lab.dir), product, ['vip=192.0.2.0/24']);
  await startJournal(alice);
  await product.apply(DOCUMENT);
  await cluster.settled('running', { group: 'web', on: 'alice', deadlineMs: 60_000 });
  const waitForLine = (line: RegExp) =>
    until(async () => (await linesOf(alice, 'web')).some((one) => line.test(one)), {
      deadlineMs: 20_000,
      what: `the journal to say ${line}`,
    });

  await step(t, 'a start is found by its group', () => waitForLine(/^web: running \(epoch \d+\)$/));

  await step(t, 'lines logged after a restart of journald are found too', async () => {
    await alice.mustExec(['systemctl', 'restart', 'systemd-journald.service']);
    await product.mustCli(['group', 'stop', 'web']);
    await waitForLine(/^web: stopped \(epoch \d+\)$/);
  });

  await step(t, 'while the journal hangs, groups start and leases are renewed', async () => {
    await alice.mustExec(['systemctl', 'kill', '--signal=SIGSTOP', 'systemd-journald.service']);
    for (let round = 0; round < ROUNDS; round++) {
      await product.mustCli(['group', 'start', 'web']);
      await product.mustCli(['group', 'stop', 'web']);
    }
    await product.mustCli(['group', 'start', 'web']);
    await cluster.heard('alice', monotonicMs());
    equal((await alice.mustExec(['systemctl', 'is-active', 'holdfast.service'])).trim(), 'active');
    await alice.mustExec(['systemctl', 'kill', '--signal=SIGCONT', 'systemd-journald.service']);
    const all = async () => (await alice.exec(['journalctl', '-u', 'holdfast', '-o', 'cat'])).stdout;
    await until(async () => [...(await all()).matchAll(/^web: stopped /gm)].length > ROUNDS, {
      deadlineMs: 20_000,
      what: 'all lines logged meanwhile to arrive',
    });
  });
});
