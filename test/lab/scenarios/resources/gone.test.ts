/**
 * Resources without a process, which only a stop command removes. The stop continues after the lease and is not killed;
 * orphans are reported and block other nodes.
 * Covers: node-agent/resources/ocf node-agent/resources/service node-agent/groups node-agent/agent/effects node-agent/leases/guarded-leases node-agent/groups/runner/stop worker/decide/placement/orphans
 */
import { equal, match, notEqual } from 'node:assert/strict';
import { type Cluster, type Host, monotonicMs, until } from '../../index.ts';
import { localStatus } from '../outage-steps.ts';
import { clusterTest, pidsOf, step } from '../steps.ts';

const hosts = ['alice', 'bob'];
/** The files that the resources create. Removing them takes longer than a lost lease allows. */
const MADE = { ocf: '/run/made-by-ocf', unit: '/run/made-by-unit' } as const;
const STOP_S = 3;

const agent = `#!/bin/sh
case $1 in
meta-data) cat <<END
<?xml version="1.0"?>
<resource-agent name="outside"><version>1.0</version>
<parameters/><actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/><action name="monitor" timeout="20s" interval="5s"/></actions>
</resource-agent>
END
;;
start) touch ${MADE.ocf};;
stop) sleep ${STOP_S}; [ ! -e /run/stop-fails ] || exit 1; rm -f ${MADE.ocf};;
monitor) [ -e ${MADE.ocf} ] || exit 7;;
*) exit 3;;
esac
`;
const unit = `[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/touch ${MADE.unit}
ExecStop=/bin/sh -c 'sleep ${STOP_S}; [ ! -e /run/stop-fails ] && rm -f ${MADE.unit}'
`;
const document = `cluster: lab
nodes: [alice, bob]
groups:
  ocf:
    on: [alice, bob]
    resources: [{ ocf: { agent: "lab:outside" } }]
  unit:
    on: [alice, bob]
    resources: [{ service: made }]
`;
const groups = ['ocf', 'unit'] as const;

async function install(cluster: Cluster): Promise<void> {
  for (const name of hosts) {
    const host = cluster.host(name);
    await host.writeFile('/usr/lib/ocf/resource.d/lab/outside', agent, 0o755);
    await host.writeFile('/etc/systemd/system/made.service', unit);
    await host.mustExec(['systemctl', 'daemon-reload']);
  }
  await cluster.product.apply(document);
}

const has = async (host: Host, group: (typeof groups)[number]) =>
  (await host.exec(['test', '-e', MADE[group]])).code === 0;

const both = async (cluster: Cluster, on: string) => {
  for (const group of groups) await cluster.settled('running', { group, on, deadlineMs: 30_000 });
};

const gone = (host: Host, group: (typeof groups)[number]) =>
  until(async () => !(await has(host, group)), { deadlineMs: 30_000, what: `${host.name} to stop ${group}` });

/** Checks each resource, because a group with a tolerated orphan is `stopped` too. */
async function stoppedByAgent(host: Host, group: string): Promise<void> {
  const isStopped = async () => {
    const local = (await localStatus(host))?.groups.find((one) => one.group === group);
    return local?.phase === null && local.resources.every(({ state }) => state === 'stopped');
  };
  await until(isStopped, { deadlineMs: 30_000, what: `${host.name}’s agent to report ${group} as stopped` });
}

const options = {
  hosts,
  init: 'systemd',
  services: [],
  document: null,
  allow: ['ocf=lab:outside', 'service=made.service'],
  timeoutMs: 240_000,
} as const;

clusterTest(
  'a resource without a process of its own is stopped on a node that has lost its lease, with or without its agent',
  options,
  async (cluster, t) => {
    await install(cluster);
    const alice = cluster.host('alice');
    const toAlice = async () => {
      await both(cluster, 'bob');
      for (const group of groups) {
        await gone(alice, group);
        // A restarted agent may repeat the stop when it reconnects, and reports the orphan only after a grace period.
        await stoppedByAgent(alice, group);
        // the first report may have been sent before the stop ended
        for (let reports = 0; reports < 2; reports++) await cluster.heard('alice', monotonicMs());
        await cluster.healthy(group);
        await cluster.product.mustCli(['move', group, '--to', 'alice', '--wait', '60s'], { deadlineMs: 70_000 });
        equal(await has(cluster.host('bob'), group), false, 'a move waits for the stop');
      }
    };
    await both(cluster, 'alice');
    for (const group of groups) await cluster.healthy(group);

    await step(t, 'the lease is lost: the agent finishes the stop, and is not killed', async () => {
      await alice.cut();
      for (const group of groups) await gone(alice, group);
      equal(cluster.product.agent(alice).exits.length, 0, 'the guard let it finish');
      await alice.mend();
      await toAlice();
    });

    await step(t, 'the agent is restarted in the middle: its successor finishes the stop', async () => {
      for (const group of groups) await cluster.healthy(group);
      await alice.cut();
      await until(() => pidsOf(alice, 'sleep').length === groups.length, {
        deadlineMs: 20_000,
        what: 'both stops to be under way',
        everyMs: 5,
      });
      await cluster.product.agent(alice).stop();
      notEqual(pidsOf(alice, 'sleep').length, 0, 'the agent exits without waiting for the stops');
      await cluster.product.agent(alice).start();
      for (const group of groups) await gone(alice, group);
      await alice.mend();
      await toAlice();
    });

    await step(t, 'the agent hangs: the guard kills it, and its successor stops the orphans', async () => {
      for (const group of groups) await cluster.healthy(group);
      const agent = cluster.product.agent(alice);
      // otherwise the agent would restart in time to keep the groups
      agent.restart = 'no';
      agent.kill('SIGSTOP');
      await both(cluster, 'bob');
      equal(agent.exits.at(-1)?.signal, 'SIGKILL');
      agent.restart = 'always';
      await agent.start();
      await toAlice();
    });

    await step(
      t,
      'the agent is stopped for longer than the lease: the duplicate is reported until the agent has stopped it',
      async () => {
        for (const group of groups) await cluster.healthy(group);
        await cluster.product.agent(alice).stop();
        await both(cluster, 'bob');
        for (const group of groups) equal(await has(alice, group), true, 'nobody is there to stop it');
        await cluster.product.agent(alice).start();
        for (const group of groups) {
          const { detail } = await cluster.event('resource.stop-failed', { node: 'alice', group });
          match(detail, /bob RUNS IT AS WELL/);
          await gone(alice, group);
        }
      },
    );
  },
);

clusterTest(
  'a stop that fails is tried again until it succeeds; until then nobody starts the group, and the status says what to do',
  options,
  async (cluster) => {
    await install(cluster);
    const alice = cluster.host('alice');
    await both(cluster, 'alice');
    for (const group of groups) await cluster.healthy(group);
    await alice.writeFile('/run/stop-fails', '');
    for (const group of groups) await cluster.product.cli(['move', group, '--to', 'bob', '--wait', '1s']);
    for (const group of groups) {
      await cluster.settled('waiting', { group, deadlineMs: 40_000 });
      await cluster.event('resource.stop-failed', { node: 'alice', group });
      match((await cluster.status()).groups[group]?.reason ?? '', /^alice still has .* `holdfast confirm-dead alice`/);
      equal(await has(cluster.host('bob'), group), false);
    }
    match((await cluster.status()).groups.unit?.reason ?? '', /systemctl reset-failed made\.service/);

    await alice.mustExec(['rm', '/run/stop-fails', MADE.unit]);
    await alice.mustExec(['systemctl', 'reset-failed', 'made.service']);
    for (const group of groups) {
      await cluster.settled('running', { group, deadlineMs: 40_000 });
      equal((await has(alice, group)) && (await has(cluster.host('bob'), group)), false);
    }
  },
);
