import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { requirementsOf } from './requirements.ts';

test('a domain requires its disks, firmware, bridges and networks, but no optional or remote disk', () => {
  const xml = `<domain type='kvm'>
  <os>
    <loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE.fd</loader>
    <nvram>/var/lib/libvirt/qemu/nvram/a_VARS.fd</nvram>
  </os>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <disk type='file' device='disk'>
      <source file='/srv/R&amp;D/a.qcow2'/>
    </disk>
    <disk type='block' device='disk'>
      <source dev='/dev/drbd0'/>
    </disk>
    <disk type='file' device='cdrom'>
      <source file='/srv/install.iso' startupPolicy='optional'/>
    </disk>
    <disk type='network' device='disk'>
      <source protocol='rbd' name='pool/a'/>
    </disk>
    <interface type='bridge'>
      <source bridge='br0'/>
    </interface>
    <interface type='direct'>
      <source dev='eth1' mode='bridge'/>
    </interface>
    <interface type='network'>
      <source network='default'/>
    </interface>
    <serial type='file'>
      <source path='/var/log/a.log'/>
    </serial>
  </devices>
</domain>`;
  deepEqual(requirementsOf(xml), {
    files: [
      '/dev/kvm',
      '/usr/share/OVMF/OVMF_CODE.fd',
      '/usr/bin/qemu-system-x86_64',
      '/srv/R&D/a.qcow2',
      '/dev/drbd0',
    ],
    bridges: ['br0', 'eth1'],
    networks: ['default'],
  });
});
