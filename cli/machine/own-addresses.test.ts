import { deepEqual } from 'node:assert/strict';
import type { NetworkInterfaceInfo } from 'node:os';
import { test } from 'node:test';
import { hostsOf } from './own-addresses.ts';

const has = (...addresses: string[]) =>
  addresses.map(
    (address) =>
      ({
        address,
        family: address.includes(':') ? 'IPv6' : 'IPv4',
        internal: address === '127.0.0.1',
      }) as NetworkInterfaceInfo,
  );

test('a wildcard listener is named by the address of the default route, never by a loopback or link-local one', () => {
  const interfaces = {
    lo: has('127.0.0.1'),
    docker0: has('172.17.0.1'),
    eth0: has('169.254.3.4', '192.0.2.11'),
    eth1: has('fe80::1', '2001:db8::11', '198.51.100.11'),
  };
  deepEqual(hostsOf('0.0.0.0', interfaces, 'eth1'), ['198.51.100.11', '192.0.2.11', '172.17.0.1']);
  deepEqual(hostsOf('[::]', interfaces, 'eth0'), ['192.0.2.11', '198.51.100.11', '[2001:db8::11]', '172.17.0.1']);
  deepEqual(hostsOf('192.0.2.11', interfaces, 'eth1'), ['192.0.2.11']);
  deepEqual(hostsOf('0.0.0.0', { lo: interfaces.lo }, 'eth0'), ['127.0.0.1']);
});
