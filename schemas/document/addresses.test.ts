/** Address lists, per-node interfaces, routes and rules. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_RESOURCES_PER_GROUP } from '../limits.ts';
import { nodeGroups } from '../wire/reply.ts';
import { parseDocument } from './document.ts';

const written = (resource: string) =>
  parseDocument(
    `cluster: c\nnodes: [alice, bob, carol]\ngroups:\n  web:\n    on: [alice, bob]\n    resources: [${resource}]\n`,
  );

function declared(resource: string) {
  const read = written(resource);
  ok(read.ok, JSON.stringify(read));
  return read.config.groups.web?.resources.map(({ times: _times, policy: _policy, ...rest }) => rest) ?? [];
}

function errorsOf(resource: string): string[] {
  const read = written(resource);
  ok(!read.ok);
  return read.errors.map(({ path, detail, suggestion }) =>
    [
      path.replace('groups.web.resources[0].', ''),
      detail,
      ...(suggestion === undefined ? [] : [`→ ${suggestion}`]),
    ].join(' '),
  );
}

test('a list of addresses expands to single declarations, which every agent supports', () => {
  const single = declared('{ vip: 192.0.2.10/24 }, { vip: "2001:db8::10/64" }');
  deepEqual(declared('{ vip: [192.0.2.10/24, "2001:db8::10/64"] }'), single);
  deepEqual(declared('{ vip: { address: [192.0.2.10/24, "2001:db8::10/64"] } }'), single);
  deepEqual(
    declared('{ id: front, vip: [192.0.2.10/24, 192.0.2.11/24] }').map(({ id }) => id),
    ['front-192.0.2.10', 'front-192.0.2.11'],
  );
});

test('an error in a list is reported at its address', () => {
  deepEqual(errorsOf('{ vip: [192.0.2.10/24, 192.0.2.10/24, 192.0.2.11] }'), [
    'vip[1] the address 192.0.2.10 is already used by groups.web.resources[0]',
    'vip[2] 192.0.2.11 has no prefix length; write that of its subnet → 192.0.2.11/24',
  ]);
  const many = Array.from({ length: MAX_RESOURCES_PER_GROUP }, (_, n) => `192.0.2.${n + 1}/24`).join(', ');
  equal(declared(`{ vip: [${many}] }`).length, MAX_RESOURCES_PER_GROUP);
  const [more = ''] = errorsOf(`{ service: nginx }, { vip: [${many}] }`);
  ok(more.includes(`${MAX_RESOURCES_PER_GROUP + 1} resources, each address counted`), more);
});

test('each node is sent only its own interface name', () => {
  const read = written('{ vip: { address: 192.0.2.10/24, interface: { alice: eth0, bob: enp1s0 } } }');
  ok(read.ok);
  const interfaceOn = (node: string) => {
    const [vip] = nodeGroups(read.config, node)[0]?.resources ?? [];
    return vip?.type === 'vip' && [vip.interface, 'interfaces' in vip];
  };
  deepEqual(
    [interfaceOn('alice'), interfaceOn('bob')],
    [
      ['eth0', false],
      ['enp1s0', false],
    ],
  );
  deepEqual(errorsOf('{ vip: { address: 192.0.2.10/24, interface: { alice: eth0, carol: eth1 } } }'), [
    'vip.interface it names no interface for bob, where the group may run too',
    'vip.interface.carol the group does not run on `carol`; its nodes: alice, bob',
  ]);
});

test('routes and rules are read into fields, for the address of their family', () => {
  const [four, six] = declared(
    `{ vip: { address: [192.0.2.10/24, "2001:db8::10/64"],
       route: [default via 192.0.2.1 table 100, "2001:db8:9::/48 via 2001:db8::1 dev eth1 metric 5", "0.0.0.0/0 via 192.0.2.1 src 192.0.2.10"],
       rule: [table 100, to 10.0.0.0/8 lookup uplink pref 7, "from 2001:db8::10 table 100"] } }`,
  );
  deepEqual(four, {
    id: 'vip-192.0.2.10',
    type: 'vip',
    address: '192.0.2.10/24',
    routes: [
      { to: 'default', via: '192.0.2.1', table: 100 },
      { to: 'default', via: '192.0.2.1' },
    ],
    rules: [
      { from: '192.0.2.10', table: 100 },
      { to: '10.0.0.0/8', priority: 7, table: 'uplink' },
    ],
  });
  deepEqual(six, {
    id: 'vip-2001-db8--10',
    type: 'vip',
    address: '2001:db8::10/64',
    routes: [{ to: '2001:db8:9::/48', via: '2001:db8::1', dev: 'eth1', metric: 5 }],
    rules: [{ from: '2001:db8::10', table: 100 }],
  });
});

test('routes and rules may be written as `ip` prints them, and as keepalived has them', () => {
  const [four, six] = declared(
    `{ vip: { address: [192.0.2.10/24, "2001:db8::10/64"],
       route: [default via 172.31.1.1 dev eth0 proto static metric 5 onlink, 10.0.0.0/8 dev eth1 proto kernel scope link src 192.0.2.10, "default via fe80::1%eth0 proto ra pref medium"],
       rule: ["32765: from 192.0.2.10 lookup 100 proto static", to 10.0.0.0/8 table 5 prio 7] } }`,
  );
  deepEqual(four, {
    id: 'vip-192.0.2.10',
    type: 'vip',
    address: '192.0.2.10/24',
    routes: [
      { to: 'default', via: '172.31.1.1', dev: 'eth0', metric: 5, onlink: true },
      { to: '10.0.0.0/8', dev: 'eth1' },
    ],
    rules: [
      { from: '192.0.2.10', priority: 32765, table: 100 },
      { to: '10.0.0.0/8', priority: 7, table: 5 },
    ],
  });
  deepEqual(six, {
    id: 'vip-2001-db8--10',
    type: 'vip',
    address: '2001:db8::10/64',
    routes: [{ to: 'default', via: 'fe80::1', dev: 'eth0' }],
  });
});

test('a need may name an interface per node, and each node is sent its own', () => {
  const withNeed = (need: string) =>
    parseDocument(
      `cluster: c\nnodes: [alice, bob]\ngroups:\n  web:\n    needs: [${need}]\n    resources: [{ vip: 192.0.2.10/24 }]\n`,
    );
  const read = withNeed('{ interface: { alice: eth1, bob: enp2s0 } }');
  ok(read.ok, JSON.stringify(read));
  const perNode = ['alice', 'bob'].map((node) => {
    const [need] = nodeGroups(read.config, node)[0]?.needs ?? [];
    return need?.kind === 'interface' && [need.name, 'names' in need];
  });
  deepEqual(perNode, [
    ['eth1', false],
    ['enp2s0', false],
  ]);
  const wrong = withNeed('{ interface: { alice: eth1 } }, { ping: "fe80::1" }');
  ok(!wrong.ok);
  deepEqual(
    wrong.errors.map(({ path, detail, suggestion = '' }) => [path, detail, suggestion]),
    [
      ['groups.web.needs[0].interface', 'it names no interface for bob, where the group may run too', ''],
      ['groups.web.needs[1].ping', 'fe80::1 is link-local; append the interface', 'fe80::1%eth0'],
    ],
  );
});

test('an invalid route or rule is refused with the accepted syntax', () => {
  const of = (key: string, text: string) =>
    errorsOf(`{ vip: { address: 192.0.2.10/24, ${key}: "${text}" } }`).map((line) => line.replace(`vip.${key} `, ''));
  const known = 'known are `to`, `via`, `dev`, `src`, `table`, `metric`';
  deepEqual(
    [
      of('route', 'ip route add default via 192.0.2.1'),
      of('route', 'default via 192.0.2.1; reboot'),
      of('route', 'default via 192.0.2.1 mtu 1400'),
      of('route', '10.0.0.0/8 onlink'),
      of('route', 'blackhole 10.0.0.0/8'),
      of('route', '10.0.0.1/8 via 192.0.2.1'),
      of('route', 'default via 192.0.2.1 src 192.0.2.77'),
      of('route', 'default via fe80::1'),
      of('route', 'via 192.0.2.1'),
      of('route', 'default via 192.0.2.1 table local'),
      of('rule', 'from 192.0.2.10'),
      of('rule', 'not from 192.0.2.10 table 5'),
      of('rule', 'iif service-network-of-the-house table 5'),
    ].flat(),
    [
      'write the route alone, without the command → default via 192.0.2.1',
      `“reboot” is not understood here; ${known}`,
      `“mtu” is not understood here; ${known}`,
      '`onlink` needs a gateway: name one with `via`',
      'a route of the type blackhole needs no address; configure it statically on the host',
      '10.0.0.1/8 is an address in the network 10.0.0.0/8',
      'its source must be an address of this resource: 192.0.2.10',
      'this resource has no IPv6 address for the route',
      '“via 192.0.2.1” has no destination: begin with `default` or a network',
      'the table local is reserved for the kernel',
      '“from 192.0.2.10” names no table; add one: `… table 100`',
      '“not” is not understood here; known are `from`, `to`, `iif`, `oif`, `fwmark`, `priority`, `table`',
      '“service-network-of-the-house” is too long for a rule, which takes names of up to 15 characters',
    ],
  );
});
