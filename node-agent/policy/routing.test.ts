/** The policy for routes and rules of an address. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { type DeclarationOf, declare } from '../../schemas/resources/index.ts';
import { parsePolicy } from './file.ts';
import { Policy } from './policy.ts';

const defaults = { vip: ['192.0.2.0/24'] };
const policy = (text: string) => new Policy(parsePolicy(text, 'policy.yaml'), defaults);
const vip = (more: Partial<DeclarationOf<'vip'>>) => declare({ type: 'vip', address: '192.0.2.10/24', ...more });
const byDefault = policy('allow: {}\n');

const own = vip({
  routes: [{ to: 'default', via: '192.0.2.1', table: 100 }, { to: '10.0.0.0/8' }],
  rules: [{ from: '192.0.2.10', table: 100 }],
});
const uplink = vip({ routes: [{ to: 'default', via: '192.0.2.1' }] });
const half = vip({ routes: [{ to: '128.0.0.0/1', via: '192.0.2.1', table: 'main' }] });
const others = vip({ rules: [{ from: '10.0.0.0/8', table: 100 }] });

test('the defaults allow source routing for the address, but not another default route for the host', () => {
  deepEqual(
    [own, uplink, half, others].map((one) => byDefault.check(one).allowed),
    [true, false, false, false],
  );
  const verdict = byDefault.check(uplink);
  match(
    verdict.allowed ? '' : verdict.reason,
    /^the route default via 192\.0\.2\.1 is not allowed on this node: route allows own \(no route in the policy: own\)$/,
  );
});

test('a route or rule that no document can declare is refused regardless of the list', () => {
  const all = policy('allow:\n  route: [own, default, rules]\n');
  const routes = [
    { to: 'default\nnetns exec x sh' },
    ...['all', 'any', '0/0', '-force', '192.0.2.10/24', 'default table 254'].map((to) => ({ to })),
    ...['-1', '254', '0xfe', 'local', 'a b', 255].map((table) => ({ to: 'default', table })),
    ...['x', '192.0.2.1 dev lo', '192.0.2.0/24', '2001:db8::1'].map((via) => ({ to: 'default', table: 100, via })),
    { to: 'default', table: 100, dev: '-x' },
  ].map((route) => vip({ routes: [route] }));
  const rules = [
    { from: '192.0.2.10 to 10.0.0.1', table: 100 },
    { from: '192.0.2.10', table: 'local' },
    { from: '192.0.2.10', table: 100, iif: '-x' },
    { from: '192.0.2.10', table: 100, fwmark: '1 table 5' },
  ].map((rule) => vip({ rules: [rule] }));
  for (const one of [...routes, ...rules]) {
    const verdict = all.check(one);
    match(verdict.allowed ? 'allowed' : verdict.reason, /^route: /, JSON.stringify(one));
  }
  const whole = vip({
    routes: [{ to: '198.51.100.0/24', via: '192.0.2.1', dev: 'eth0.5', table: 'isp_2', metric: 0 }],
    rules: [{ table: 100 }, { to: '10.0.0.1', oif: 'eth1', fwmark: '0x1/0xff', priority: 5, table: 'main' }],
  });
  equal(all.check(whole).allowed, true);
});

test('the list may allow more or nothing, and a refusal names the option', () => {
  deepEqual(byDefault.optionsNeeded([own, uplink, others]), ['route=default', 'route=rules']);
  const all = policy('allow:\n  route: [own, default, rules]\n');
  deepEqual(
    [own, uplink, half, others].map((one) => all.check(one).allowed),
    [true, true, true, true],
  );
  deepEqual(policy('allow:\n  route: []\n').check(own).allowed, false);
});
