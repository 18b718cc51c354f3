import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { GuardGroup } from '../guard/index.ts';
import { bootMs, type InterfaceAddress, silent } from '../system/index.ts';
import { markAddresses } from './address-marks.ts';

test('only unmarked addresses that the guard holds under a valid lease are marked', async () => {
  const entry = (address: string, prefixLength: number, more: Partial<InterfaceAddress> = {}): InterfaceAddress => ({
    family: 4,
    address,
    prefixLength,
    finite: true,
    ...more,
  });
  const addresses = [
    entry('192.0.2.10', 24), // the host's own, from DHCP
    entry('192.0.2.10', 32),
    entry('192.0.2.11', 24),
    entry('192.0.2.12', 32, { marked: true }),
    entry('192.0.2.13', 32, { finite: false }),
    entry('192.0.2.14', 32),
    entry('192.0.2.15', 32),
  ];
  const group = (state: 'armed' | 'fired', ...held: string[]) =>
    ({
      state,
      epoch: 1,
      deadlineMs: bootMs() + 3_500,
      fireAtMs: bootMs() + 3_000,
      holdings: held.map((address) => ({ kind: 'vip', interface: 'eth0', address })),
    }) as unknown as GuardGroup; // the other fields are not read here
  const groups = new Map([
    ['web', group('armed', '192.0.2.10/32', '192.0.2.12/32', '192.0.2.13/32', '192.0.2.99/32')],
    ['db', group('fired', '192.0.2.14/32')],
    ['expired', { ...group('armed', '192.0.2.15/32'), deadlineMs: bootMs() - 1 }],
  ]);
  const marked = [];
  await markAddresses(
    { incarnation: 'alice-1', notes: new Map(), promises: new Map(), groups },
    {
      read: async () => [{ name: 'eth0', up: true, loopback: false, neighbours: true, addresses }],
      mark: async (one) => {
        marked.push(one);
        return { ok: true };
      },
    },
    silent,
  );
  deepEqual(marked, [{ interface: 'eth0', address: '192.0.2.10', prefixLength: 32, lifetimeSeconds: 3 }]);
});
