/** Planning: devices that an earlier resource provides, missing agents, and exclusive resources without a lease. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DEFAULT_POLICY } from '../../schemas/resources/common.ts';
import { declare, type ResourceDeclaration } from '../../schemas/resources/index.ts';
import { nodeGroupSchema } from '../../schemas/wire/reply.ts';
import { parsePolicy } from '../policy/file.ts';
import { Policy } from '../policy/policy.ts';
import { createResource, type ResourceContext } from '../resources/index.ts';
import { Addresses, Cgroups } from '../system/index.ts';
import { mayBeProvided, planGroup } from './plan.ts';

const group = (name: string, resources: readonly ResourceDeclaration[]) =>
  nodeGroupSchema.parse({ name, on: ['alice', 'bob'], resources });
const vip = declare({ type: 'vip', address: '192.0.2.10/24' });
const mount = declare({
  type: 'mount',
  device: '/dev/sdb1',
  directory: '/srv',
  fstype: 'ext4',
  fsck: 'auto',
  disk: 'local',
});
const service = declare({ type: 'service', unit: 'lvm-activate.service' });
const drbd = declare({ type: 'drbd', resource: 'r0' });

const cases = [
  { what: 'after an address', own: [vip, mount], id: mount.id, late: false },
  { what: 'after DRBD', own: [drbd, mount], id: mount.id, late: true },
  { what: 'after a unit', own: [service, mount, vip], id: mount.id, late: true },
  { what: 'before a unit', own: [vip, mount, service], id: vip.id, late: false },
  { what: 'with a group that has DRBD', own: [mount], other: [drbd], id: mount.id, late: true },
  { what: 'an address beside a group that has DRBD', own: [vip], other: [drbd], id: vip.id, late: false },
];

for (const { what, own, other = [], id, late } of cases)
  test(`${what}: ${late ? 'the device may be provided later' : 'the device must exist'}`, () => {
    assert.equal(mayBeProvided([group('db', own), group('other', other)], 'db', id), late);
  });

for (const { what, policy, refuses } of [
  { what: 'needs', policy: DEFAULT_POLICY, refuses: ['exporter'] },
  { what: 'can do without', policy: { ...DEFAULT_POLICY, critical: false }, refuses: [] },
])
  test(`an agent that is not installed and that the group ${what}: ${refuses.length > 0 ? 'the node refuses it' : 'the node takes it'}`, async () => {
    const log = { info: () => undefined, warn: () => undefined };
    const context: ResourceContext = {
      group: 'db',
      announcer: { announce: async () => undefined, probe: async () => ({ taken: false }) },
      addresses: new Addresses(),
      cgroups: new Cgroups('/sys/fs/cgroup/none'),
      keeper: '/bin/false',
      isSource: () => false,
      mayBeProvided: () => false,
      lifetimeSeconds: () => 0,
      log,
    };
    const exporter = declare({ type: 'ocf', id: 'exporter', agent: 'heartbeat:no-such-exporter', params: {}, policy });
    const allowed = new Policy(parsePolicy('allow:\n  ocf:\n    heartbeat:no-such-exporter: {}\n', 'policy.yaml'), {
      vip: [],
    });
    const { planned, refusals } = await planGroup(group('db', [exporter]), allowed, undefined, {
      cgroups: context.cgroups,
      create: (declared) => createResource(declared, context),
    });
    assert.deepEqual(
      refusals.map(({ resource }) => resource),
      refuses,
    );
    assert.deepEqual(
      planned.map(({ declared }) => declared.id),
      refuses.length > 0 ? [] : ['exporter'],
    );
  });

test('a node refuses exclusive resources in an everywhere group, which has no lease', async () => {
  const allowed = new Policy(parsePolicy('allow:\n  drbd: [r0]\n  mount: [/srv]\n', 'policy.yaml'), {
    vip: ['192.0.2.0/24'],
  });
  const resources = [vip, drbd, { ...mount, disk: 'shared' as const }];
  const { planned, refusals, isForbidden } = await planGroup(
    { ...group('db', resources), everywhere: true },
    ...([allowed, undefined] as const),
    { cgroups: undefined, create: () => assert.fail('it is made') },
  );
  assert.deepEqual([planned, refusals.length, isForbidden], [[], 3, true]);
  assert.match(refusals[0]?.reason ?? '', /^an address belongs to one node at a time/);
});
