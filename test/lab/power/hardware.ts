/** The firmware files of a host that is a target of power fencing. Without them a host sees those of the machine. */
import { createHash } from 'node:crypto';
import type { Host } from '../hosts/host.ts';

/** The host's DMI system UUID, which is the same after each boot. */
export function systemUuid({ name }: Host): string {
  const digest = createHash('md5').update(name).digest('hex');
  return digest.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

// The machine may have no /sys/class/dmi to mount on, so /sys/class is rebuilt on a tmpfs.
const MOUNTS = `mkdir /run/.sys-class
mount --bind /sys/class /run/.sys-class
mount -t tmpfs tmpfs /sys/class
for class in net block; do
  mkdir /sys/class/$class
  mount --bind /run/.sys-class/$class /sys/class/$class
done
mkdir -p /sys/class/dmi/id
echo "$UUID" >/sys/class/dmi/id/product_uuid
[ ! -d /sys/power ] || mount -t tmpfs tmpfs /sys/power`;

/** From now on the host has its own system UUID, and cannot hibernate. */
export async function installFirmware(host: Host): Promise<void> {
  await host.onBoot(async () => void (await host.mustExec(['sh', '-ec', MOUNTS], { env: { UUID: systemUuid(host) } })));
}
