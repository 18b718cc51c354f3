import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NetworkInterface } from '../../system/index.ts';
import { choosePlace, parseVipAddress } from './place.ts';

function link(name: string, addresses: readonly string[], more: Partial<NetworkInterface> = {}): NetworkInterface {
  return {
    name,
    up: true,
    loopback: name === 'lo',
    neighbours: true,
    addresses: addresses.map((text) => {
      const [address = '', prefix] = text.split('/');
      return {
        family: address.includes(':') ? 6 : 4,
        address,
        prefixLength: Number(prefix),
        finite: false,
      };
    }),
    ...more,
  };
}

function choose(vip: string, interfaces: readonly NetworkInterface[], wanted?: string): string {
  const parsed = parseVipAddress(vip);
  if ('problem' in parsed) return parsed.problem;
  const place = choosePlace(interfaces, parsed, wanted);
  return 'problem' in place ? `${place.severity}: ${place.problem}` : `${place.interface}/${place.prefixLength}`;
}

const lo = link('lo', ['127.0.0.1/8']);
const lan = link('eth0', ['192.0.2.1/24', '2001:db8::1/64', 'fe80::1/64']);
const wan = link('eth1', ['198.51.100.1/24']);

test('the interface is found by subnet, and the address gets a host prefix', () => {
  assert.equal(choose('192.0.2.10/24', [lo, wan, lan]), 'eth0/32');
  assert.equal(choose('2001:DB8:0::0:10/64', [lo, wan, lan]), 'eth0/128');
  assert.equal(choose('192.0.2.10/32', [lan, wan]), 'eth0/32');
});

test('the network of the interface counts before the declared one', () => {
  const one = link('a', ['10.0.1.1/24']);
  const two = link('b', ['10.0.2.1/24']);
  assert.equal(choose('10.0.1.5/16', [one, two]), 'a/32');
  assert.equal(choose('10.0.3.5/16', [one]), 'a/32');
  assert.match(choose('10.0.3.5/16', [one, two]), /^hard: a and b are both in the subnet of 10.0.3.5\/16; name one/);
});

test('no interface: the message lists what was seen', () => {
  assert.equal(
    choose('203.0.113.5/24', [lo, lan, link('eth2', [], { up: false })]),
    'soft: no interface that is up has an address in the subnet of 203.0.113.5/24; seen: eth0 (192.0.2.1/24, 2001:db8::1/64, fe80::1/64); eth2 (down, no address)',
  );
});

test('an interface that is down is no candidate', () => {
  assert.match(choose('192.0.2.10/24', [lo, { ...lan, up: false }]), /^soft: the link of eth0 is down$/);
  assert.match(choose('192.0.2.10/24', [{ ...lan, up: false }], 'eth0'), /^soft: the link of eth0 is down/);
});

test('two interfaces in the subnet are refused by name unless one is declared', () => {
  const second = link('eth9', ['192.0.2.2/24']);
  assert.match(choose('192.0.2.10/24', [lan, second]), /^hard: eth0 and eth9 are both in the subnet/);
  assert.equal(choose('192.0.2.10/24', [lan, second], 'eth9'), 'eth9/32');
  assert.match(
    choose('192.0.2.10/24', [lan], 'eth7'),
    /^soft: there is no interface eth7 for 192.0.2.10; seen: [a-z0-9]+$/,
  );
});

test('a /32 gets a subnet route if the host has no address there; IPv6 leaves that to the kernel', () => {
  const brings = (vip: string, interfaces: readonly NetworkInterface[], wanted?: string) => {
    const parsed = parseVipAddress(vip);
    const place = 'problem' in parsed ? parsed : choosePlace(interfaces, parsed, wanted);
    return 'problem' in place ? place.problem : place.subnet;
  };
  const moves = { ...link('eth1', ['192.0.2.9/32', '2001:db8::9/64']) };
  const beside = {
    ...moves,
    addresses: moves.addresses.map((entry) => ({ ...entry, finite: true, marked: true as const })),
  };
  assert.equal(choose('192.0.2.10/24', [wan], 'eth1'), 'eth1/32');
  assert.equal(brings('192.0.2.10/24', [wan], 'eth1'), '192.0.2.0/24');
  assert.equal(brings('192.0.2.10/24', [beside]), '192.0.2.0/24', 'another one that moves may go first');
  assert.equal(brings('192.0.2.10/24', [lan], 'eth0'), undefined);
  assert.equal(brings('192.0.2.10/32', [wan], 'eth1'), undefined);
  assert.equal(choose('2001:db8::10/64', [wan], 'eth1'), 'eth1/64');
  assert.equal(choose('2001:db8::10/64', [beside]), 'eth1/64');
  assert.equal(brings('2001:db8::10/64', [wan], 'eth1'), undefined);
  assert.equal(
    choose('192.0.2.10/24', [lo], 'lo'),
    'lo/32',
    'all of a subnet on a loopback interface would be the host itself',
  );
  assert.equal(brings('192.0.2.10/24', [lo], 'lo'), undefined);
});
