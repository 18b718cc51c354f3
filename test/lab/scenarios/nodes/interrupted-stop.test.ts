/**
 * The agent is killed during a stop, and restarts within its lease.
 * Covers: node-agent/groups/runner/probed node-agent/resources/ocf node-agent/resources/script/script
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { until } from '../../index.ts';
import { clusterTest, runningOnAlice } from '../steps.ts';

const hosts = ['alice', 'bob'];
const PATH = '/usr/lib/ocf/resource.d/lab/gated';
const [FAIL, GATE, LOG, UP] = ['/run/gated.fail', '/run/gated.gate', '/run/gated.log', '/run/gated.up'];
/** Serves as OCF agent and as both scripts. Its stop has no effect while the gate exists. */
const AGENT = `#!/bin/sh
case $1 in
  meta-data) echo '<resource-agent name="gated"><actions><action name="stop" timeout="60s"/></actions></resource-agent>';;
  start) touch ${UP}$2; echo start >>${LOG};;
  stop) echo stopping >>${LOG}; while [ -e ${GATE} ]; do sleep 0.1; done; rm -f ${UP}$2; echo stopped >>${LOG};;
  monitor) ! rm ${FAIL} 2>/dev/null || exit 1; [ -e ${UP} ] || exit 7;;
esac
`;
const allow = ['ocf=lab:gated', `script=up=${PATH} start .script`, `script=down=${PATH} stop .script`];
const RESOURCES = 'resources: [{ ocf: { agent: "lab:gated" }, interval: 1s }]';
const GROUPS = {
  onStop: `${RESOURCES}, onStart: up, onStop: { script: down, acceptRisk: may-run-twice }`,
  'an OCF stop': RESOURCES,
};

for (const [stop, group] of Object.entries(GROUPS))
  clusterTest(
    `after an agent restart during ${stop}, owns says no until the resource has been started again`,
    { hosts, services: [], document: null, allow, timeoutMs: 180_000 },
    async (cluster) => {
      const { product } = cluster;
      for (const name of hosts) await cluster.host(name).writeFile(PATH, AGENT, 0o755);
      await product.apply(`cluster: lab\nnodes: [alice, bob]\nlease: wan\ngroups:\n  web: { ${group} }\n`);
      const alice = await runningOnAlice(cluster);
      const owns = async () => (await alice.exec([product.binary, 'owns', 'web', '--timeout', '20s'])).code;
      const log = async () => (await alice.readFile(LOG)).trim().split('\n');
      equal(await owns(), 0);

      await alice.writeFile(GATE, '');
      // one failed monitor causes the stop: the new agent would repeat a `group restart`, whatever its probe reports
      await alice.writeFile(FAIL, '');
      await until(async () => (await log()).includes('stopping'), { deadlineMs: 30_000, what: 'the stop to begin' });
      equal(await owns(), 1);
      await product.agent(alice).stop('SIGKILL');
      await product.agent(alice).start();
      // `owns` waits for the first probe of the new agent
      equal(await owns(), 1);
      equal((await log()).includes('stopped'), false, 'the stop is still under way');

      await alice.mustExec(['rm', GATE]);
      await until(async () => (await owns()) === 0, { deadlineMs: 30_000, everyMs: 300, what: 'owns to say yes' });
      deepEqual((await log()).slice(-2), ['stopped', 'start']);
      await runningOnAlice(cluster);
      await alice.mustExec(['test', '-e', stop === 'onStop' ? `${UP}.script` : UP]);
      equal((await cluster.status()).groups.web?.epoch, 1, 'under the same lease');
      const failures = (await cluster.events()).filter(({ kind }) => kind === 'resource.failed');
      ok(failures.length <= 1, `only the monitor has failed: ${JSON.stringify(failures)}`);
    },
  );

const PROMOTABLE = `#!/bin/sh
if [ $1 = demote ]; then echo demoting >>${LOG}; while [ -e ${GATE} ]; do sleep 0.1; done; fi
exec /usr/lib/ocf/resource.d/heartbeat/Stateful "$@"
`;

clusterTest(
  'after an agent restart during a demote, owns says no until an instance has been promoted again',
  { hosts, services: [], document: null, allow: ['ocf=lab:gated', 'ocf=lab:gated-role'], timeoutMs: 180_000 },
  async (cluster) => {
    const { product } = cluster;
    for (const name of hosts) {
      await cluster.host(name).writeFile(PATH, AGENT, 0o755);
      await cluster.host(name).writeFile(`${PATH}-role`, PROMOTABLE, 0o755);
    }
    await product.apply(`cluster: lab
nodes: [alice, bob]
lease: wan
groups:
  db: { everywhere: true, resources: [{ ocf: { agent: "lab:gated-role", promotable: true }, interval: 2s }] }
  web: { resources: [{ ocf: { agent: "lab:gated" }, interval: 1s }, { promote: db }] }
`);
    const owner = cluster.host(await cluster.settled('running', { group: 'web', deadlineMs: 60_000 }));
    await cluster.healthy('web', 30_000);
    const owns = async (name: string) =>
      (await cluster.host(name).exec([product.binary, 'owns', 'web', '--timeout', '20s'])).code;

    await owner.writeFile(GATE, '');
    await owner.writeFile(FAIL, '');
    await until(async () => (await owner.readFile(LOG)).includes('demoting'), { deadlineMs: 30_000, what: 'a demote' });
    await product.agent(owner).stop('SIGKILL');
    await product.agent(owner).start();
    equal(await owns(owner.name), 1);

    await owner.mustExec(['rm', GATE]);
    const hasOneOwner = async () => (await Promise.all(hosts.map(owns))).sort().join() === '0,1';
    await until(hasOneOwner, { deadlineMs: 60_000, everyMs: 300, what: 'one node to say yes' });
  },
);
