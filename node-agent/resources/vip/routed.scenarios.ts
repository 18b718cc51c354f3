/** Routes and rules of an address, and interfaces by other names. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { type DeclarationOf, declare } from '../../../schemas/resources/index.ts';
import { until } from '../../system/testing/system.ts';
import {
  context,
  expireAddress,
  has,
  ip,
  listening,
  probe,
  secondLink,
  signal,
  started,
  V4,
  V6,
  vip,
  warnings,
} from '../testing/vip.ts';
import { createVip, RoutedVip } from './routed.ts';

async function routed(address: string, more: Partial<DeclarationOf<'vip'>>): Promise<RoutedVip> {
  const resource = await createVip(declare({ type: 'vip', address, ...more }), context);
  if ('problem' in resource) throw new Error(resource.problem);
  assert.ok(resource instanceof RoutedVip);
  return resource;
}

const monitored = (resource: RoutedVip) => resource.probe({ recurring: true, signal: signal() });
const TABLE = { routes: [{ to: 'default', via: '192.0.2.2', table: 100 }], rules: [{ from: V4, table: 100 }] };
const rules = () => ip('rule', 'show').match(/from 192\.0\.2\.\d+ lookup \d+/g) ?? [];
const table = (...family: string[]) => {
  // `ip` treats an empty table as nonexistent
  const all = ip(...(family.length === 0 ? ['-4'] : family), 'route', 'show', 'table', 'all');
  return all.split('\n').filter((line) => line.includes(' table 100 '));
};

/** This scenario gets the example's declaration in `DOCUMENTED_VIP`, because its bundle cannot locate the page. */
export const DOCUMENTED_ROUTES = 'the example in docs/configuration.md routes only remote clients through the gateway';

/** Run by vip.scenarios.ts. */
export const routedScenarios: Readonly<Record<string, () => Promise<void>>> = {
  'routes and rules are added after the address, restored, and removed before it': async () => {
    const resource = await routed(`${V4}/24`, TABLE);
    assert.deepEqual(await resource.probe({ recurring: false, signal: signal() }), { state: 'stopped' });
    await resource.holdings();
    assert.deepEqual(await resource.start(signal()), { ok: true });
    assert.deepEqual(rules(), [`from ${V4} lookup 100`]);
    assert.match(table().join('\n'), /^default via 192\.0\.2\.2 dev lan0 table 100 proto 74 src 192\.0\.2\.10 *$/);
    assert.match(ip('route', 'get', '203.0.113.1', 'from', V4), /via 192\.0\.2\.2 dev lan0 table 100/);
    const events: string[] = [];
    const end = resource.watch((what) => events.push(what));
    // as a network daemon does when it starts
    await until('what is taken away is back', async () => {
      // the first deletions may precede the subscription
      for (const what of [
        ['rule', 'delete', 'from', V4, 'table', '100'],
        ['route', 'delete', 'default', 'table', '100'],
      ])
        if (rules().length + table().length === 2) ip(...what);
      await new Promise((resolve) => setTimeout(resolve, 100));
      return rules().length + table().length === 2;
    });
    await until('the repair is logged', () => warnings.some((line) => line.includes('was gone, and is back')));
    // another address goes, with its route
    ip('address', 'add', '10.9.0.1/16', 'dev', 'lan0');
    ip('address', 'delete', '10.9.0.1/16', 'dev', 'lan0');
    assert.deepEqual(await monitored(resource), { state: 'running' });
    assert.deepEqual(events, [], 'the address itself has lost nothing, and ten such losses would be a failure of it');
    // the kernel silently drops routes when the link goes down
    ip('link', 'set', 'lan0', 'down');
    ip('link', 'set', 'lan0', 'up');
    await until('its link is up', async () => (await monitored(resource)).state === 'running');
    assert.deepEqual([rules().length, table().length], [1, 1], 'once each, however often it is probed');
    end();
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.deepEqual([rules().length, table().length, has(V4)], [0, 0, false]);
  },

  [DOCUMENTED_ROUTES]: async () => {
    const declaration: DeclarationOf<'vip'> = JSON.parse(process.env.DOCUMENTED_VIP ?? '');
    const resource = await routed(declaration.address, declaration);
    assert.equal(await resource.blocker(), undefined);
    await resource.holdings();
    assert.deepEqual(await resource.start(signal()), { ok: true });
    assert.match(ip('route', 'get', '192.0.2.2', 'from', V4), /^192\.0\.2\.2 from 192\.0\.2\.10 dev lan0 /);
    assert.match(ip('route', 'get', '203.0.113.1', 'from', V4), / via 192\.0\.2\.254 dev lan0 table 100 /);
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.deepEqual([rules(), table()], [[], []]);
  },

  'IPv6 has rules of its own': async () => {
    const route = { to: 'default', via: '2001:db8::2', table: 100 };
    const rule = { table: 100, iif: 'lan0', priority: 7 };
    const resource = await routed(`${V6}/64`, { routes: [route], rules: [{ from: V6, table: 100 }, rule] });
    await resource.holdings();
    assert.deepEqual(await resource.start(signal()), { ok: true });
    assert.match(
      ip('-6', 'rule', 'show'),
      /^7:\tfrom all iif lan0 lookup 100 .*\n7480:\tfrom 2001:db8::10 lookup 100 /m,
    );
    assert.match(ip('route', 'get', '2001:db8:9::1', 'from', V6), /via 2001:db8::2 dev lan0 table 100/);
    assert.deepEqual(await monitored(resource), { state: 'running' });
    const next = await routed(`${V6}/64`, { rules: [{ from: V6, table: 101 }] });
    assert.deepEqual(await next.probe({ recurring: false, signal: signal() }), { state: 'running' });
    assert.doesNotMatch(ip('-6', 'rule', 'show'), / from 2001:db8::10 /, 'an earlier document has left it');
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.doesNotMatch(ip('-6', 'rule', 'show'), /lookup 100/);
  },

  'a conflicting route of the host is left alone, and the start fails': async () => {
    ip('route', 'add', 'default', 'via', '192.0.2.3', 'table', '100');
    const resource = await routed(`${V4}/24`, TABLE);
    assert.match((await resource.blocker())?.reason ?? '', /the host has such a route of its own$/);
    const [route = { to: 'default' }] = TABLE.routes;
    const beside = await routed(`${V4}/24`, { routes: [{ ...route, metric: 7 }] });
    assert.equal(await beside.blocker(), undefined);
    await resource.holdings();
    const outcome = await resource.start(signal());
    assert.match(
      outcome.ok ? '' : outcome.reason,
      /^the route “default via 192\.0\.2\.2 table 100” could not be added: the host has such a route of its own$/,
    );
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.match(table().join('\n'), /^default via 192\.0\.2\.3 dev lan0 table 100 *$/);
    assert.deepEqual(rules(), []);
  },

  'two addresses may have the same route, and a stop removes only its own': async () => {
    const [one, two] = await Promise.all(
      [10, 11].map((last) => routed(`192.0.2.${last}/24`, { routes: TABLE.routes })),
    );
    assert.ok(one !== undefined && two !== undefined);
    for (const resource of [one, two]) {
      await resource.holdings();
      assert.deepEqual(await resource.start(signal()), { ok: true });
    }
    assert.equal(table().length, 2);
    assert.deepEqual(await one.stop(signal()), { ok: true });
    assert.match(table().join('\n'), / src 192\.0\.2\.11 *$/);
  },

  'an expired address leaves no active route, and the next agent removes the orphans': async () => {
    const main = { to: '203.0.113.0/24', via: '192.0.2.2' };
    const four = await routed(`${V4}/24`, { ...TABLE, routes: [...TABLE.routes, main] });
    const six = await routed(`${V6}/64`, { routes: [{ to: 'default', via: '2001:db8::2', table: 100 }] });
    for (const resource of [four, six]) {
      await resource.holdings();
      assert.deepEqual(await resource.start(signal()), { ok: true });
    }
    assert.match(table('-6').join('\n'), / expires \d\dsec /, 'it ends by itself, should nobody be left');
    for (const address of [V4, V6]) expireAddress(address);
    await until('both are gone', () => !has(V4) && !has(V6));
    assert.equal(ip('route', 'show', '203.0.113.0/24'), '');
    assert.throws(() => ip('route', 'get', '203.0.113.1'), 'what is left in other tables leads nobody astray');
    assert.deepEqual(rules(), [`from ${V4} lookup 100`], 'nothing comes from there any more');
    // an agent that starts, with another document
    const next = await routed(`${V4}/24`, { rules: [{ from: V4, table: 101 }] });
    assert.deepEqual(await next.probe({ recurring: false, signal: signal() }), { state: 'stopped' });
    assert.deepEqual([rules(), table()], [[], []]);
    const again = await routed(`${V6}/64`, { routes: [{ to: 'default', via: '2001:db8::2', table: 100 }] });
    assert.deepEqual(await again.probe({ recurring: false, signal: signal() }), { state: 'stopped' });
    assert.deepEqual(table('-6'), []);
  },

  'an unknown table fails only the address that uses it': async () => {
    const resource = await routed(`${V4}/24`, { rules: [{ from: V4, table: 'nowhere' }] });
    const other = await vip('192.0.2.11/24');
    await Promise.all([resource.holdings(), other.holdings()]);
    const [failed, up] = await Promise.all([resource.start(signal()), other.start(signal())]);
    assert.match(
      failed.ok ? '' : failed.reason,
      /^the rule “from 192\.0\.2\.10 table nowhere” could not be added: .*nowhere/,
    );
    assert.deepEqual(up, { ok: true });
    assert.deepEqual(await resource.stop(signal()), { ok: true }, 'or no other node would get the group');
    for (const more of [{ rules: [{ table: 'nowhere' }] }, { routes: [{ to: 'default', table: 'nowhere' }] }])
      assert.match(
        (await (await routed(`${V4}/24`, more)).blocker())?.reason ?? '',
        /cannot be added: this node has no table nowhere; name it in \/etc\/iproute2\/rt_tables$/,
      );
  },

  'the next agent keeps routes and rules, whether the table has a name or not': async () => {
    // `ip netns exec` has given this process mounts of its own
    execFileSync('mount', ['-t', 'tmpfs', 'tables', '/etc/iproute2']);
    writeFileSync('/etc/iproute2/rt_tables', '254\tmain\n# by hand\n 100 provider # the second one\n');
    for (const table of [100, 'provider']) {
      const more = { routes: [{ to: 'default', via: '192.0.2.2', table }], rules: [{ from: V4, table }] };
      const before = await routed(`${V4}/24`, more);
      await before.holdings();
      assert.deepEqual(await before.start(signal()), { ok: true });
      const all = () => [ip('rule', 'show'), ip('route', 'show', 'table', '100')];
      const there = all();
      const next = await routed(`${V4}/24`, more);
      assert.deepEqual(await next.probe({ recurring: false, signal: signal() }), { state: 'running' });
      assert.deepEqual(all(), there);
      assert.deepEqual(await next.stop(signal()), { ok: true });
      assert.notDeepEqual(all(), there);
    }
  },

  'a route through another interface is restored when that interface returns': async () => {
    secondLink('wan0');
    const route = { to: 'default', via: '203.0.113.1', dev: 'wan0', table: 100 };
    const resource = await routed(`${V4}/24`, { routes: [route] });
    assert.deepEqual(await resource.blocker(), {
      reason:
        'the route “default via 203.0.113.1 dev wan0 table 100” cannot be added: wan0 is in no subnet with 203.0.113.1',
      passes: true,
    });
    ip('address', 'add', '203.0.113.2/24', 'dev', 'wan0');
    assert.equal(await resource.blocker(), undefined);
    const without = await routed(`${V4}/24`, { routes: [{ ...route, dev: undefined }] });
    assert.match((await without.blocker())?.reason ?? '', /: lan0 is in no subnet .*, but wan0 is: write `dev wan0`$/);
    await resource.holdings();
    assert.deepEqual(await resource.start(signal()), { ok: true });
    const end = resource.watch(() => undefined);
    await listening();
    // as `ifdown` and `ifup` do
    ip('address', 'flush', 'dev', 'wan0');
    ip('link', 'set', 'wan0', 'down');
    assert.deepEqual(table(), []);
    ip('link', 'set', 'wan0', 'up');
    ip('address', 'add', '203.0.113.2/24', 'dev', 'wan0');
    await until('the route is back', () => table().length === 1);
    end();
    assert.deepEqual(await resource.stop(signal()), { ok: true });
  },

  'a route that this node cannot have is known before anything is stopped for it': async () => {
    const reasonFor = async (...routes: { to: string; via?: string; dev?: string; table?: number }[]) =>
      (await (await routed(`${V4}/24`, { routes })).blocker())?.reason;
    const cannot = 'the route “default via 198.51.100.1 table 100” cannot be added';
    const typo = { to: 'default', via: '198.51.100.1', table: 100 };
    assert.equal(await reasonFor(typo), `${cannot}: lan0 is in no subnet with 198.51.100.1`);
    assert.match((await reasonFor({ to: 'default', dev: 'wan9' })) ?? '', /: there is no interface wan9$/);
    assert.equal(await reasonFor({ to: '198.51.100.0/24', table: 100 }, typo), undefined, 'the first leads there');
    ip('route', 'add', '198.51.100.1', 'dev', 'lan0', 'table', '100');
    assert.equal(await reasonFor(typo), undefined, 'the host has a route in that table');
  },

  'a gateway outside of every subnet, as hosting providers have it': async () => {
    const routes = [{ to: 'default', via: '198.51.100.1', table: 100, onlink: true as const }];
    const resource = await routed(`${V4}/24`, { routes });
    assert.equal(await resource.blocker(), undefined);
    await resource.holdings();
    assert.deepEqual(await resource.start(signal()), { ok: true });
    assert.match(
      ip('route', 'show', 'table', '100'),
      /^default via 198\.51\.100\.1 dev lan0 .*src 192\.0\.2\.10.* onlink/,
    );
    assert.deepEqual(await monitored(resource), { state: 'running' });
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.equal(ip('route', 'show', 'table', '100').trim(), '');
  },

  'an interface that is recreated, as by a restart of the network, gets its address, route and rule back': async () => {
    const make = () => {
      secondLink('lan5');
      ip('address', 'add', '203.0.113.2/24', 'dev', 'lan5');
    };
    make();
    const address = '203.0.113.10';
    const routing = {
      routes: [{ to: 'default', via: '203.0.113.1', table: 100 }],
      rules: [{ from: address, table: 100 }],
    };
    const resource = await routed(`${address}/24`, routing);
    await resource.holdings();
    assert.deepEqual(await resource.start(signal()), { ok: true });
    const events: string[] = [];
    const end = resource.watch((what) => events.push(what));
    await listening();
    for (const round of [1, 2]) {
      events.length = 0;
      ip('link', 'delete', 'lan5');
      make();
      await until(`it is reported, round ${round}`, () => events.length > 0);
      await until('it is back', async () => (await resource.repair(signal())).ok);
      assert.ok(has(address, 'lan5'));
      assert.deepEqual(await monitored(resource), { state: 'running' });
      assert.match(ip('route', 'show', 'table', '100'), /^default via 203\.0\.113\.1 dev lan5 /);
      events.length = 0;
      ip('address', 'delete', `${address}/32`, 'dev', 'lan5');
      await until('a deletion there is reported as well', () => events.length > 0);
      assert.deepEqual(await resource.repair(signal()), { ok: true });
    }
    end();
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.ok(!has(address, 'lan5'));
  },

  'an interface is found by its alternative name, also after it was renamed': async () => {
    ip('link', 'property', 'add', 'dev', 'lan0', 'altname', 'service-network-of-the-house');
    const resource = await started(await vip(`${V4}/24`, { interface: 'service-network-of-the-house' }));
    assert.deepEqual(await resource.holdings(), [{ kind: 'vip', interface: 'lan0', address: `${V4}/32` }]);
    await listening();
    // as after an upgrade of the kernel
    ip('link', 'set', 'lan0', 'down');
    ip('link', 'set', 'lan0', 'name', 'enp9s0');
    ip('link', 'set', 'enp9s0', 'up');
    await until('it runs there', async () => (await probe(resource, true)).state === 'running');
    ip('address', 'delete', `${V4}/32`, 'dev', 'enp9s0');
    assert.deepEqual(await resource.repair(signal()), { ok: true });
    assert.ok(has(V4, 'enp9s0'));
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    assert.ok(!has(V4, 'enp9s0'));
    await started(resource);
    assert.ok(has(V4, 'enp9s0'));
  },
};
