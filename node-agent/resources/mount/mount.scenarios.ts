/** Mount scenarios on the real kernel: `node mount.scenarios.ts NAME`, in namespaces created by mount.test.ts. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readlinkSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { readMounts } from '../../system/index.ts';
import { isAlive } from '../../system/testing/system.ts';
import {
  directory,
  disk,
  log,
  make,
  mounted,
  number,
  play,
  probe,
  reasonOf,
  root,
  type Scenarios,
  sh,
  signal,
  started,
  stopped,
  user,
} from '../testing/mount.ts';
import { diagnose } from './diagnose.ts';

/** The level and the fix of each finding of `holdfast doctor` about the mount. */
async function diagnosed() {
  const resource = declare({ type: 'mount', device: disk, directory, fstype: 'ext4', fsck: 'auto', disk: 'local' });
  const diagnosis = diagnose([{ group: 'g', subject: 'g/data', resource }], {
    timing: LEASE_PROFILES.default,
    groups: [],
    systemd: undefined,
    isAllowed: () => true,
    ownerOf: () => ({ is: 'nobody' }),
    probeNeighbours: async () => [],
  });
  return (await diagnosis.mounts?.())?.map(({ level, fix }) => [level, fix]);
}

export const scenarios: Scenarios = {
  'lifecycle: start and stop are idempotent, and a missing mount point is created': async () => {
    const resource = await make();
    assert.deepEqual(await probe(resource), { state: 'stopped' });
    assert.deepEqual(await resource.holdings(), [{ kind: 'mount', path: directory, device: number }]);
    const from = performance.now();
    for (let n = 0; n < 2; n++) assert.deepEqual(await resource.start(signal()), { ok: true });
    console.log(`two starts: ${(performance.now() - from).toFixed(0)} ms`);
    assert.deepEqual(mounted(), [directory]);
    assert.deepEqual(await probe(resource), { state: 'running' });
    assert.deepEqual(await probe(resource, true), { state: 'running' });
    assert.deepEqual(await resource.holdings(), [{ kind: 'mount', path: directory, device: number }]);
    for (let n = 0; n < 2; n++) await stopped(resource);
  },

  'the device is identified by number, even through a symlink that later changes': async () => {
    symlinkSync('disk0', '/dev/by-name');
    const resource = await started({ device: '/dev/by-name', options: 'noatime' });
    assert.deepEqual(await probe(resource), { state: 'running' });
    assert.ok(readMounts().some((entry) => entry.mountPoint === directory && entry.options.includes('noatime')));
    unlinkSync('/dev/by-name');
    const without = await probe(resource, true);
    assert.deepEqual(without, { state: 'running', note: 'the device /dev/by-name has gone from /dev' });
    symlinkSync('null', '/dev/by-name');
    await stopped(resource);
  },

  'doctor accepts the device at its mount point, and reports any other mount of either': async () => {
    const resource = await started();
    assert.deepEqual(await diagnosed(), [['ok', undefined]]);
    await stopped(resource);

    sh('mount', '-t', 'tmpfs', 'other', directory);
    assert.deepEqual(await diagnosed(), [['error', `umount ${directory}`]]);
    sh('umount', directory);

    const elsewhere = join(root, 'elsewhere');
    mkdirSync(elsewhere);
    sh('mount', disk, elsewhere);
    assert.deepEqual(await diagnosed(), [['error', `umount ${elsewhere}`]]);
  },

  'the next agent adopts a mount and can unmount it': async () => {
    await started();
    const successor = await make();
    assert.deepEqual(await probe(successor), { state: 'running' });
    await stopped(successor);
  },

  'a device that is not there is a soft failure, and no failure once it is there': async () => {
    unlinkSync(disk);
    const resource = await make();
    assert.deepEqual(await probe(resource), { state: 'stopped' });
    assert.deepEqual(await resource.holdings(), []);
    assert.match(reasonOf(await resource.start(signal())), /^soft: the device \/dev\/disk0 is not there/);
    assert.match((await resource.blocker())?.reason ?? '', /^the device \/dev\/disk0 is not there/);
    assert.equal(await (await make({}, { mayBeProvided: () => true })).blocker(), undefined, 'DRBD may bring it');
    const never = await make({ device: '/dev/null' }, { mayBeProvided: () => true });
    assert.match((await never.blocker())?.reason ?? '', /is not a block device/);
    assert.deepEqual(await resource.stop(signal()), { ok: true });
    const [major = '', minor = ''] = number.split(':');
    sh('mknod', disk, 'b', major, minor);
    assert.equal(await resource.blocker(), undefined);
    await resource.holdings();
    assert.deepEqual(await resource.start(signal()), { ok: true });
    await stopped(resource);
  },

  'a wrong file system or device is refused, with what was found': async () => {
    assert.match(
      reasonOf(await (await make({ fstype: 'xfs' })).start(signal())),
      /^hard: .* has a ext4 on it \(blkid\), not xfs/,
    );
    sh('dd', 'if=/dev/zero', `of=${disk}`, 'bs=1M', 'count=1', 'conv=fsync');
    assert.match(reasonOf(await (await make()).start(signal())), /^hard: .* no file system on it \(blkid finds none\)/);
    writeFileSync('/dev/file', '');
    assert.match(
      reasonOf(await (await make({ device: '/dev/file' })).start(signal())),
      /^hard: \/dev\/file is not a block device/,
    );
    symlinkSync(join(root, 'elsewhere'), '/dev/out');
    sh('cp', '-a', disk, join(root, 'elsewhere'));
    assert.match(
      reasonOf(await (await make({ device: '/dev/out' })).start(signal())),
      /^hard: .*which is not under \/dev/,
    );
    assert.deepEqual(mounted(), []);
  },

  'a mount point that is a link, or lies behind one, is refused': async () => {
    mkdirSync(join(root, 'real'));
    symlinkSync(join(root, 'real'), directory);
    assert.match(
      reasonOf(await (await make()).start(signal())),
      /^hard: .*data is a link to .*real; name that directory/,
    );
    const behind = await make({ directory: join(directory, 'below') });
    assert.match(reasonOf(await behind.start(signal())), /^hard: .*data is a link to/);
    assert.ok(!existsSync(join(root, 'real/below')), 'nothing was made behind the link');
    writeFileSync(join(root, 'file'), '');
    assert.match(
      reasonOf(await (await make({ directory: join(root, 'file') })).start(signal())),
      /^hard: .*is not a directory/,
    );
    assert.deepEqual(mounted(), []);
  },

  'a device that is mounted elsewhere is not mounted again, and that mount is left alone': async () => {
    const other = join(root, 'other');
    mkdirSync(other);
    sh('mount', disk, other);
    const pid = await user(`exec 9>${other}/file`);
    const resource = await make();
    assert.deepEqual(await probe(resource), { state: 'stopped' });
    assert.deepEqual(await resource.holdings(), [], 'nothing that the guard might take down');
    assert.match(reasonOf(await resource.start(signal())), /^hard: \/dev\/disk0 is mounted already at .*other/);
    for (const how of ['stop', 'forceStop'] as const) assert.deepEqual(await resource[how](signal()), { ok: true });
    assert.deepEqual(mounted(), [other]);
    assert.ok(isAlive(pid));
  },

  'a device that is mounted in another mount namespace only is not mounted': async () => {
    mkdirSync(directory);
    const pid = await user(
      `unshare -m --propagation private sh -c 'mount ${disk} ${directory} && echo ready && exec sleep 1000'; exit`,
    );
    assert.deepEqual(mounted(), []);
    assert.match(reasonOf(await (await make()).start(signal())), /^hard: .*data in the mount namespace of process \d+/);
    assert.ok(isAlive(pid));
  },

  'another file system at the mount point, below or on top, is a hard failure with the command that fixes it':
    async () => {
      mkdirSync(directory);
      sh('mount', '-t', 'tmpfs', 'other', directory);
      const resource = await make();
      assert.match(
        reasonOf(await probe(resource)),
        /^hard: other \(tmpfs, .*\) is mounted at .*data, not \/dev\/disk0; unmount it: umount /,
      );
      assert.match(reasonOf(await resource.start(signal())), /^hard: other \(tmpfs\) is mounted at/);
      assert.deepEqual(await resource.stop(signal()), { ok: true });
      assert.ok(
        readMounts().some((entry) => entry.source === 'other'),
        'somebody else’s mount stays',
      );
      sh('umount', directory);
      await started();
      sh('mount', '-t', 'tmpfs', 'other', directory);
      assert.match(reasonOf(await probe(resource)), /^hard: other .* is mounted over \/dev\/disk0 at/);
      await stopped(resource);
    },

  'unmounted by hand: it does not run any more': async () => {
    const resource = await started();
    assert.deepEqual(await probe(resource, true), { state: 'running' });
    sh('umount', directory);
    assert.deepEqual(await probe(resource, true), { state: 'stopped' });
    await stopped(resource);
  },

  'a read-only remount fails the monitor, unless ro is declared': async () => {
    const resource = await started();
    sh('mount', '-o', 'remount,ro', directory);
    assert.match(reasonOf(await probe(resource, true)), /^soft: .*read-only/);
    await stopped(resource);
    const asked = await started({ options: 'ro' });
    assert.deepEqual(await probe(asked, true), { state: 'running' });
    await stopped(asked);
  },

  'made read-only by the kernel after an error: found, unmounted, checked, mounted again': async () => {
    const resource = await started({ options: 'errors=remount-ro' });
    const name = readlinkSync(`/sys/dev/block/${number}`).split('/').at(-1) ?? '';
    writeFileSync(`/sys/fs/ext4/${name}/trigger_fs_error`, 'a test');
    assert.match(reasonOf(await probe(resource, true)), /^soft: .*read-only.* after errors/);
    await stopped(resource);
    assert.deepEqual(await resource.start(signal()), { ok: true });
    assert.ok(log.warned.some((text) => /is not clean; it is checked before the mount/.test(text)));
    assert.deepEqual(await probe(resource, true), { state: 'running' });
    await stopped(resource);
  },

  'a file system without a journal that was not unmounted is checked; one that is clean is not': async () => {
    sh('mkfs.ext4', '-q', '-F', '-O', '^has_journal', disk);
    await stopped(await started());
    assert.deepEqual(log.warned, []);
    sh('debugfs', '-w', '-R', 'set_super_value state 0', disk);
    await stopped(await started({ fsck: 'never' }));
    assert.deepEqual(log.warned, []);
    sh('debugfs', '-w', '-R', 'set_super_value state 0', disk);
    await stopped(await started());
    assert.match(log.warned.join(), /e2fsck -p/);
  },

  'damage that needs manual repair fails the start with the output of e2fsck': async () => {
    for (const request of ['clri <2>', 'set_super_value state 2']) sh('debugfs', '-w', '-R', request, disk);
    const outcome = await (await make()).start(signal());
    assert.match(reasonOf(outcome), /^hard: .*damaged beyond automatic repair; check it by hand: e2fsck \/dev\/disk0/);
    assert.match('output' in outcome ? (outcome.output ?? '') : '', /INCONSISTENCY|Root inode/);
    assert.deepEqual(mounted(), []);
  },

  'an option that the file system does not know fails the start with the error from mount': async () => {
    assert.match(
      reasonOf(await (await make({ options: 'nonsense' })).start(signal())),
      /^soft: mount: .*(bad option|wrong fs type)/,
    );
    assert.deepEqual(mounted(), []);
  },
};

await play(scenarios);
