/** A document with a typo is applied to a running cluster: the preflight rejects it, and no client notices. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { EXIT } from '../../../cli/exit.ts';
import { documentOf, resources } from '../index.ts';
import { Watch } from '../scenarios/outage-steps.ts';
import { clusterTest } from '../scenarios/steps.ts';

const hosts = ['alice', 'bob'];
const file = '/srv/next.yaml';
const withUnit = (unit: string) => documentOf(hosts, [resources.vip, `      - service: ${unit}`]);

clusterTest(
  'a mistyped unit is rejected with a suggestion, and the service keeps running',
  { hosts, init: 'systemd', document: withUnit('nginx'), allow: ['service=nginx.service'], pollMs: 500 },
  async (cluster, t) => {
    const { product, lab } = cluster;
    equal(await cluster.settled('running'), 'alice');
    await cluster.healthy();
    const watch = await Watch.start(cluster);
    await watch.unnoticed(t, 'a typo', 'alice', async () => {
      await lab.arbiter.writeFile(file, withUnit('ngnix'));
      for (const command of [
        ['apply', file, '--yes'],
        ['apply', file, '--dry-run'],
        ['simulate', '--document', file],
      ]) {
        const { code, stderr } = await product.cli(command);
        equal(code, EXIT.badConfiguration, stderr);
        match(
          stderr,
          /next\.yaml:8:\d+: .*alice and bob cannot run it: .*"ngnix\.service" is not allowed.*did you mean `nginx`/,
        );
      }
    });
    await watch.stop();
    deepEqual([(await cluster.status()).revision, (await cluster.why()).epoch], [1, 1]);
  },
);
