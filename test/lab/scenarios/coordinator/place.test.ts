/**
 * A coordinator on the machine of a node: the cluster does not fail over when that node dies, and commands warn of it.
 * Covers: worker/decide/status/coordinator-place messages/warnings cli/machine/serve cli/commands/join
 */
import { deepEqual, doesNotMatch, match } from 'node:assert/strict';
import { test } from 'node:test';
import { Lab, labUnavailable, Product, until } from '../../index.ts';

test('a node joins on the coordinator’s own machine: join, status, its check and doctor warn of it', {
  skip: labUnavailable() ?? false,
}, async () => {
  await using lab = await Lab.create({ hosts: ['alice'] });
  const product = await Product.create(lab);
  await product.startCoordinator();
  await product.createCluster();
  const alice = lab.host('alice');
  await product.enrol(alice);
  await product.startAgent(alice);
  const ready = (nodes: number) => async () =>
    (await product.cli(['status', '--check'])).stdout.includes(`nodes_ready=${nodes}`);
  await until(ready(1), { deadlineMs: 30_000, what: 'alice to report' });
  doesNotMatch((await product.cli(['status'])).stdout, /COORDINATOR/);

  const address = new URL(product.url).hostname;
  const document = `cluster: ${product.cluster}\nnodes: [alice]\ngroups:\n  web:\n    resources: [vip: ${address}/24]\n`;
  match(
    (await product.cli(['plan', '-'], { input: document })).stdout,
    /REACHED BY .*, an address of web: .*NOTHING FAILS/,
  );

  const { arbiter } = lab;
  await arbiter.writeFile('/run/token', await product.mustCli(['node', 'token', 'create', '--node', 'carol']), 0o600);
  const words = [`${product.url}/${product.cluster}`, '--token-file', '/run/token', '--name', 'carol'];
  const joined = await arbiter.exec([product.binary, 'join', ...words, '--state-dir', '/srv/carol']);
  match(joined.stderr, /warning: THE COORDINATOR RUNS ON carol: .*NOTHING FAILS OVER/);
  await arbiter.unit('carol', [product.binary, 'agent', '--state-dir', '/srv/carol']).start();
  await until(ready(2), { deadlineMs: 30_000, what: 'carol to report' });

  match(
    (await product.cli(['status'])).stdout,
    /DEGRADED: the coordinator is a part of the cluster[\s\S]*! THE COORDINATOR RUNS ON carol/,
  );
  const check = await product.cli(['status', '--check']);
  deepEqual([check.code, /THE COORDINATOR RUNS ON carol/.test(check.stdout)], [1, true]);
  match(
    (await arbiter.exec([product.binary, 'doctor', '--state-dir', '/srv/carol'])).stdout,
    /THE COORDINATOR RUNS ON this machine/,
  );
});
