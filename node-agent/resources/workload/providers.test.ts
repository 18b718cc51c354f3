import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import { mayProvidePath, mayProvideRuntime, providersOf } from './providers.ts';

const app = declare({ type: 'container', name: 'app' });
const drbd = declare({ type: 'drbd', resource: 'r0' });
const unit = declare({ type: 'service', unit: 'sshfs.service' });
const ocf = (agent: string) => declare({ type: 'ocf', agent, params: {} });
const disk = { device: '/dev/drbd0', fstype: 'ext4', fsck: 'auto', disk: 'local' } as const;
const mount = declare({ type: 'mount', ...disk, directory: '/srv/data' });

for (const [what, own, other, path, provided] of [
  ['a file on an earlier mount', [drbd, mount, app], [], '/srv/data/a', true],
  ['the mount point itself', [mount, app], [], '/srv/data', true],
  ['a file beside the mount', [drbd, mount, app], [], '/srv/database', false],
  ['a file on a later mount', [app, mount], [], '/srv/data/a', false],
  ['a file on the mount of another group', [app], [mount], '/srv/data/a', true],
  ['a device after a DRBD resource', [drbd, app], [], '/dev/drbd/by-res/r0/0', true],
  ['a file after a unit', [unit, app], [], '/mnt/a', true],
  ['a file beside the unit of another group', [app], [unit], '/mnt/a', false],
  ['a volume of another group', [app], [ocf('heartbeat:LVM-activate')], '/dev/vg/a', true],
  ['a file beside another group’s daemon', [app], [ocf('heartbeat:nginx')], '/mnt/a', false],
] as const)
  test(`${what} ${provided ? 'may be' : 'is not'} provided`, () => {
    const groups = [
      { name: 'own', resources: own },
      { name: 'other', resources: other },
    ];
    equal(mayProvidePath(providersOf(groups, 'own', 'app'), path), provided);
  });

test('only a group that starts the runtime’s own daemon provides the runtime', () => {
  const earlier = [declare({ type: 'service', unit: 'docker.service' })];
  equal(mayProvideRuntime({ earlier, others: [] }, app), true);
  equal(mayProvideRuntime({ earlier, others: [] }, declare({ type: 'vm', domain: 'a' })), false);
  equal(mayProvideRuntime({ earlier: [unit], others: [] }, app), false);
});
