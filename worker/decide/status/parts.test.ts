/** The `parts` of a group: the document key of each resource, and the addresses that clients use. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { parseDocument } from '../../../schemas/document/document.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { statusOf } from '../cluster-status.ts';
import { TestCluster } from '../testing/cluster.ts';

const read = parseDocument(`cluster: shop
nodes: [alice, bob]
lease: fast
groups:
  shop:
    resources:
      - vip: [192.0.2.10/24, "2001:DB8:0::10/64"]
      - drbd: r0
      - mount: { device: /dev/drbd0, directory: /srv, fstype: ext4 }
      - service: nginx
      - { id: cloud, ocf: { agent: heartbeat:gcp-vpc-move-vip, params: { alias_ip: 10.0.0.7/32 } } }
      - { id: six, ocf: { agent: ocf:heartbeat:IPv6addr, params: { ipv6addr: "2001:db8::11" } } }
      - { id: bare, ocf: { agent: heartbeat:IPaddr2 } }
      - { id: source, ocf: { agent: heartbeat:IPsrcaddr, params: { ipaddress: 192.0.2.10 } } }
    onStart: hello
    onStop: bye
  front:
    everywhere: true
    resources: [{ service: haproxy }]
    onStop: bye
`);

test('status names every part of a group with its kind and addresses, also where it runs nowhere or everywhere', () => {
  if (!read.ok) throw new Error(JSON.stringify(read));
  const cluster = new TestCluster(read.config);
  const { groups, timing } = statusOf(cluster.state, cluster.now);
  deepEqual(groups.shop?.resources, []);
  deepEqual(
    groups.shop?.parts?.map(({ id, kind, addresses = [] }) => [id, kind, ...addresses].join(' ')),
    [
      'vip-192.0.2.10 vip 192.0.2.10',
      'vip-2001-db8--10 vip 2001:db8::10',
      'drbd-r0 drbd',
      'mount-srv mount',
      'nginx service',
      'cloud ocf 10.0.0.7',
      'six ocf 2001:db8::11',
      'bare ocf',
      'source ocf',
      'scripts onStart',
    ],
  );
  deepEqual(groups.front?.parts, [
    { id: 'haproxy', kind: 'service' },
    { id: 'scripts', kind: 'onStop' },
  ]);
  const { renewMs, takeoverMs } = LEASE_PROFILES.fast;
  deepEqual(timing, { renewMs, takeoverMs });
});

test('a removed group that is still stopping has no parts', () => {
  const cluster = TestCluster.running('alice');
  const { config } = cluster.state.durable;
  if (config === null) throw new Error('no configuration');
  equal(statusOf(cluster.state, cluster.now).groups.db?.parts?.length, 1);
  cluster.handle({ type: 'apply', config: { ...config, groups: {} } });
  const { db } = statusOf(cluster.state, cluster.now).groups;
  deepEqual([db?.state, db?.parts], ['stopping', undefined]);
});
