/** Hosts with real Docker, Compose, Podman and libvirt, and workloads for them. */
export * from './faults.ts';
export * from './image.ts';
export * from './runtimes.ts';
export * from './workloads.ts';
