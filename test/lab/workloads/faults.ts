/** Faults of the runtimes: daemons that hang, and starts that stall. */
import type { Host } from '../hosts/host.ts';

/** Podman has no daemon; conmon supervises each of its containers. */
const DAEMONS = 'dockerd containerd conmon libvirtd';

async function signalDaemons(host: Host, signal: 'STOP' | 'CONT'): Promise<void> {
  await host.mustExec(['sh', '-c', `kill -${signal} $(pidof ${DAEMONS})`]);
}

/** Stops the daemons with SIGSTOP. Their sockets still accept requests, and the workloads keep running. */
export async function hangDaemons(host: Host): Promise<void> {
  // an idle libvirtd exits, and its socket would start a healthy one
  await host.mustExec(['systemctl', 'start', 'libvirtd.service', 'docker.service']);
  await signalDaemons(host, 'STOP');
}

export const resumeDaemons = (host: Host): Promise<void> => signalDaemons(host, 'CONT');

const STALLED = '/run/stalled';

/** While the directory exists, a start whose arguments match `pattern` leaves a file there, and waits. */
const stall = (pattern: string, runtime: string) => `#!/bin/sh
case " $* " in ${pattern}) runtime=${runtime}
  case "$*" in */containerd/*) runtime=docker;; esac
  touch ${STALLED}/$runtime.$$ 2>/dev/null
  while [ -d ${STALLED} ]; do sleep 0.1; done;;
esac
`;

/**
 * Installs what `stallStarts` needs: wrappers of the OCI runtimes, and a hook of libvirt. They delay a start after the
 * daemon has accepted the request, and before the scope exists.
 */
export async function installStalls(host: Host): Promise<void> {
  for (const name of ['runc', 'crun']) {
    const path = (await host.mustExec(['sh', '-c', `realpath "$(command -v ${name})"`])).trim();
    await host.mustExec(['mv', path, `${path}.real`]);
    await host.writeFile(path, `${stall('*" create "*', 'podman')}exec ${path}.real "$@"\n`, 0o755);
  }
  await host.writeFile('/etc/libvirt/hooks/qemu', stall('*" prepare "*', 'libvirt'), 0o755);
  await host.mustExec(['systemctl', 'restart', 'libvirtd.service']);
}

export async function stallStarts(host: Host): Promise<void> {
  await host.mustExec(['mkdir', STALLED]);
}

/** The runtime of each start that is stalled now, sorted. */
export async function stalledStarts(host: Host): Promise<string[]> {
  return (await host.mustExec(['ls', STALLED])).match(/^[a-z]+/gm) ?? [];
}

export async function resumeStarts(host: Host): Promise<void> {
  await host.mustExec(['rm', '-r', STALLED]);
}
