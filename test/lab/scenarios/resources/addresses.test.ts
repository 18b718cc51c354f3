/**
 * Dozens of addresses in one group, with an interface by another name on each node, and a route that belongs to them.
 * Covers: node-agent/resources/vip node-agent/system/routing node-agent/system/ip-batch node-agent/system/ip-read node-agent/groups/runner/start schemas/resources/routing
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { monotonicMs, until, VIP } from '../../index.ts';
import { clusterTest, lanInterface } from '../steps.ts';

const addresses = Array.from({ length: 30 }, (_, n) => `192.0.2.${n + 150}`);

const document = `cluster: lab
nodes: [alice, bob]
groups:
  web:
    resources:
      - vip:
          address: [${VIP}/24, ${addresses.map((one) => `${one}/24`).join(', ')}]
          interface: { alice: service-net, bob: ${lanInterface} }
          route: default via 192.0.2.1 table 100
          rule: table 100
`;

clusterTest(
  'thirty addresses move together, with their route, in a planned move and when the guard removes them',
  { hosts: ['alice', 'bob'], services: [], document: null },
  async (cluster, t) => {
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    await alice.mustExec(['ip', 'link', 'property', 'add', 'dev', lanInterface, 'altname', 'service-net']);
    await cluster.product.apply(document);
    await cluster.settled('running', { on: 'alice' });
    const all = [VIP, ...addresses];
    const held = (name: string) => all.filter((one) => cluster.observer.holders(one).includes(name)).length;
    equal(held('alice'), all.length);
    const routesAndRules = async (host: typeof alice) =>
      `${await host.mustExec(['ip', 'rule'])}${(await host.exec(['ip', 'route', 'show', 'table', '100'])).stdout}`;
    match(await routesAndRules(alice), /from 192\.0\.2\.10 lookup 100/);
    match(await routesAndRules(alice), /default via 192\.0\.2\.1 /);
    t.diagnostic(await cluster.product.mustCli(['status']));
    await cluster.healthy();

    const movedMs = monotonicMs();
    await cluster.product.mustCli(['move', 'web', '--to', 'bob']);
    await until(() => held('bob') === all.length, { deadlineMs: 20_000, what: 'all addresses on bob', everyMs: 2 });
    t.diagnostic(`moved in ${Math.round(monotonicMs() - movedMs)} ms, the command included`);
    equal(/lookup 100|default via/.test(await routesAndRules(alice)), false, 'no route or rule is left');
    await cluster.settled('running', { on: 'bob' });
    await cluster.healthy();

    cluster.product.agent(bob).kill('SIGSTOP');
    await until(() => held('bob') === 0, { deadlineMs: 20_000, what: 'the guard to remove the addresses', everyMs: 2 });
    // the next agent on bob may be quicker than alice, and takes the group again
    const owner = () => ['alice', 'bob'].find((name) => held(name) === all.length);
    await until(() => owner() !== undefined, { deadlineMs: 30_000, what: 'all addresses on one node again' });
    const other = owner() === 'bob' ? alice : bob;
    await until(async () => !/lookup 100/.test(await routesAndRules(other)), {
      deadlineMs: 30_000,
      what: 'the rule to be gone where the group is not',
    });
    deepEqual(await cluster.observer.overlaps(), [], 'never two holders');
    ok((await cluster.events()).every(({ kind }) => kind !== 'resource.failed'));
  },
);
