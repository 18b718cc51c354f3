/** Runs the recipe for a virtual machine of docs/recipes.md verbatim, with a guest that reports each write it has made. */
import { deepEqual, doesNotMatch } from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mustRun, until } from '../lab/index.ts';
import { LEASE } from './cluster/lease.ts';
import type { Machine } from './machines/machine.ts';
import { survivesFaults } from './recipes/faults.ts';
import { COMMAND_MS, recipeScenario } from './recipes/walk.ts';

const PORT = 4555;
/** Logs each line of the guests' serial ports, after the address of its node. */
const RECEIVER = `import collections, socket
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(('', ${PORT}))
lines = collections.defaultdict(str)
while True:
    data, (address, _) = server.recvfrom(64)
    lines[address] += data.decode()
    if lines[address].endswith('\\n'):
        with open('/root/acknowledged', 'a') as log:
            log.write(f'{address} {lines.pop(address)}')
`;

/** The guest cannot flush, so each of its writes is synchronous. */
const domainXml = (name: string) => `<domain type='qemu'>
  <name>${name}</name>
  <memory unit='MiB'>16</memory>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <features><acpi/><tcg><tb-cache unit='MiB'>16</tb-cache></tcg></features>
  <devices>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='directsync'/>
      <source file='/var/lib/libvirt/images/${name}.img'/>
      <target dev='vda' bus='virtio'/>
    </disk>
    <serial type='udp'><source mode='connect' host='192.0.2.13' service='${PORT}'/></serial>
  </devices>
</domain>
`;

async function defineDomain(node: Machine, name: string): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'holdfast-guest-'));
  try {
    const inside = { cwd: directory };
    await mustRun(['as', '--32', '-o', 'guest.o', join(import.meta.dirname, 'recipes/counter.s')], inside);
    await mustRun(['objcopy', '-O', 'binary', '-j', '.text', 'guest.o', 'guest.raw'], inside);
    await mustRun(['truncate', '-s', '4M', 'guest.raw'], inside);
    await node.copyIn(join(directory, 'guest.raw'), `/var/lib/libvirt/images/${name}.img`);
  } finally {
    await rm(directory, { recursive: true });
  }
  await node.write('/root/original.xml', domainXml(name));
  await node.mustExec(`virsh define original.xml && virsh autostart ${name}`, { deadlineMs: COMMAND_MS });
}

recipeScenario(
  'the virtual machine recipe of docs/recipes.md: one guest counts on through a move, a fencing and a power cut',
  {
    section: 'Virtual machine on DRBD',
    asInstalled:
      'systemctl enable --now apparmor && systemctl enable --now virtlogd.socket virtlockd.socket libvirtd libvirt-guests',
    lease: LEASE,
  },
  async (walk) => {
    const { coordinator, rack } = walk;
    await walk.follow(async ([, name = '']) => {
      await defineDomain(rack.machine('alice'), name);
      await coordinator.write('/root/receiver.py', RECEIVER);
      await coordinator.mustExec('touch acknowledged && systemd-run python3 /root/receiver.py');
    });
    // a fenced guest may have printed part of a line
    const acknowledged = async () =>
      [...(await coordinator.mustExec('cat acknowledged')).matchAll(/^(\S+) \w*(\w{4})$/gm)].map(
        ([, address, count = '']) => ({ address, count: Number.parseInt(count, 16) }),
      );

    await survivesFaults(walk, {
      group: 'billing',
      daemon: 'libvirtd.service',
      process: 'qemu-system',
      async verify(owner, after) {
        const before = (await acknowledged()).length;
        const hasProgressed = async () => (await acknowledged()).length >= before + 3;
        await until(hasProgressed, { deadlineMs: COMMAND_MS, everyMs: 1_000, what: `writes after ${after}` });
        // a lost write, or a second copy, would repeat a number
        const all = await acknowledged();
        const repeated = all.filter(({ count }, index) => count <= (all[index - 1]?.count ?? 0));
        deepEqual(repeated, [], `numbers repeated after ${after}`);
        walk.log(`after ${after}: the guest on ${owner.name} has counted to ${all.at(-1)?.count}`);
      },
    });
    doesNotMatch(await walk.holdfast('events'), /did not shut down/);
  },
);
