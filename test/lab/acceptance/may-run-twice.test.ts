/** The guard cannot fence a resource without a process of its own, such as a container. The node reports that risk. */
import { equal, match } from 'node:assert/strict';
import { clusterTest } from '../scenarios/steps.ts';
import { until } from '../tools/until.ts';

const hosts = ['alice', 'bob'];
const agent = `#!/bin/sh
case $1 in
start) touch /run/made;;
stop) rm -f /run/made;;
monitor) [ -e /run/made ] || exit 7;;
*) exit 3;;
esac
`;
const document = (more: string) =>
  `cluster: lab\nnodes: [alice, bob]\ngroups:\n  app: { resources: [{ ocf: { agent: "lab:outside"${more} } }] }\n`;

clusterTest(
  'a group that could run on two nodes is reported until the document accepts that',
  { hosts, services: [], document: null, allow: ['ocf=lab:outside'], pollMs: 500 },
  async (cluster) => {
    for (const name of hosts) await cluster.host(name).writeFile('/usr/lib/ocf/resource.d/lab/outside', agent, 0o755);
    await cluster.product.apply(document(''));
    await cluster.settled('running', { group: 'app', on: 'alice' });
    const risk = async () => (await cluster.status()).groups.app?.risk;
    await until(async () => (await risk()) !== undefined, { deadlineMs: 20_000, what: 'the risk to be reported' });
    match(
      await cluster.product.mustCli(['status']),
      /^! app may run twice: .* outside \(no process of its own runs it/m,
    );
    await cluster.product.apply(document(', acceptRisk: may-run-twice'));
    equal(await risk(), undefined);
    equal((await cluster.status()).groups.app?.epoch, 1, 'the group was not restarted');
  },
);
