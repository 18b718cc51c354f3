/** A blocker is reported in advance, with the same message as the start that would fail. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { declare } from '../../schemas/resources/index.ts';
import { Addresses, type NetworkInterface, silent } from '../system/index.ts';
import type { Resource, ResourceContext } from './resource.ts';
import { VipResource } from './vip/vip.ts';

const context: ResourceContext = {
  group: 'web',
  announcer: { announce: () => Promise.resolve(), probe: () => Promise.resolve({ taken: false } as const) },
  addresses: new Addresses(silent),
  cgroups: undefined,
  keeper: '/nowhere',
  isSource: () => false,
  lifetimeSeconds: () => 4,
  log: silent,
};

async function blockerAndStart(created: Resource | { readonly problem: string }) {
  if ('problem' in created) assert.fail(created.problem);
  const blocker = await created.blocker?.();
  const started = await created.start(AbortSignal.timeout(5_000));
  return {
    blocker: blocker?.reason,
    passes: blocker?.passes === true,
    start: started.ok ? undefined : started.reason,
  };
}

test('vip: an interface without link, without an address of the subnet, or with another name', async (t) => {
  const address = { family: 4, address: '192.0.2.1', prefixLength: 24, finite: false } as const;
  const eth0: NetworkInterface = { name: 'eth0', up: true, loopback: false, neighbours: true, addresses: [address] };
  let links = [eth0];
  t.mock.method(context.addresses, 'read', () => Promise.resolve(links));
  const vip = (more: { interface?: string } = {}) =>
    VipResource.create(declare({ type: 'vip', address: '192.0.2.10/24', ...more }), context);
  const free = await vip();
  assert.equal('problem' in free ? free.problem : await free.blocker(), undefined);

  const cases = [
    {
      links: [{ ...eth0, up: false }],
      expected: /^the link of eth0 is down$/,
      passes: true,
    },
    {
      links: [{ ...eth0, up: false, addresses: [] }],
      expected: /no interface that is up has an address in the subnet of 192.0.2.10/,
      passes: true,
    },
    {
      links: [{ ...eth0, addresses: [] }],
      expected: /no interface that is up has an address in the subnet of 192.0.2.10/,
    },
    {
      links: [{ ...eth0, up: false }],
      more: { interface: 'eth0' },
      expected: /the link of eth0 is down/,
      passes: true,
    },
    { links: [eth0], more: { interface: 'enp1s0' }, expected: /there is no interface enp1s0/ },
  ];
  for (const { more, expected, passes = false, links: seen } of cases) {
    links = seen;
    const { blocker, start, ...found } = await blockerAndStart(await vip(more));
    assert.equal(found.passes, passes);
    assert.match(blocker ?? '', expected);
    assert.equal(start, blocker);
  }

  const late = (more: { interface?: string } = {}) =>
    VipResource.create(declare({ type: 'vip', address: '192.0.2.10/24', ...more }), {
      ...context,
      mayBeProvided: () => true,
    });
  links = [{ ...eth0, up: false }];
  assert.match((await blockerAndStart(await late())).blocker ?? '', /the link of eth0 is down/);
  assert.equal((await blockerAndStart(await late({ interface: 'wg0' }))).blocker, undefined, 'a VPN may bring it');
});
