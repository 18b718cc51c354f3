/**
 * The laboratory: hosts as namespaces on one machine, for tests, the demo and benchmarks. Other folders import this file, or one of tools/.
 *
 *   hosts/       machines, their networks and disks
 *   product/     Holdfast on them: coordinator, agents, command line, also of other versions
 *   services/    services for groups, and programs that tests start beside them
 *   workloads/   Docker, Compose, Podman and libvirt on the hosts; it has an index of its own
 *   power/       fence devices that switch the hosts' power
 *   observers/   address holders over time, and client downtime
 *   scenarios/   the tests, by subject; steps.ts has their shared steps
 *   acceptance/  one scenario for each promise to users, which `npm test` runs
 *   storm/       random faults
 */
export { labUnavailable } from './hosts/available.ts';
export { type DiskOptions, disksUnavailable, SharedDisk } from './hosts/disk.ts';
export type { Host } from './hosts/host.ts';
export type { Device } from './hosts/host-files.ts';
export { Lab, type LabOptions } from './hosts/lab.ts';
export { type Direction, type LinkName, networks } from './hosts/network.ts';
export { debianMirror } from './hosts/ocf-agents.ts';
export { labPackages, preparePackages } from './hosts/packages.ts';
export type { ExecOptions, Exit, HostProcess, HostState, SpawnOptions } from './hosts/process.ts';
export type { Unit, UnitOptions } from './hosts/unit.ts';
export { type Answer, Client, type ClientOptions, type Missed, type Outage } from './observers/client.ts';
export type { Observer, ObserverOptions } from './observers/observer.ts';
export type { Overlap } from './observers/timeline.ts';
export { Cluster, type ClusterOptions, documentOf, resources, VIP } from './product/cluster.ts';
export { assertNeverTwo, assertNothingForgotten, everyEvent, type Memory, memoryOf } from './product/memory.ts';
export {
  type AgentOptions,
  type ApiAnswer,
  type EnrolOptions,
  Product,
  type ProductOptions,
} from './product/product.ts';
export {
  installMariadb,
  installNginx,
  installTestAgents,
  mariadb,
  nginx,
  type OcfResource,
  ocf,
  setFault,
  type TestAgent,
  testAgents,
} from './services/services.ts';
export { type CommandOptions, type Finished, mustRun, run } from './tools/command.ts';
export { repoRoot } from './tools/paths.ts';
export { signalAll } from './tools/signals.ts';
export { DeadlineError, monotonicMs, until, type Wait, within } from './tools/until.ts';
