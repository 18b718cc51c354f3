/** The agent's interface to processes, /proc, the kernel and systemd. */

export { parseJson } from '../../schemas/json.ts';
export { LEASE_METRIC } from './address-monitor.ts';
export {
  Addresses,
  canonicalAddress,
  fullLength,
  type InterfaceAddress,
  isLinkLocal,
  linkNamed,
  type NetworkInterface,
  networkOf,
  subnetsOf,
} from './addresses.ts';
export { spawnBound } from './bound-process.ts';
export {
  CGROUP_FAULTS,
  Cgroup,
  Cgroups,
  cgroupAt,
  cgroupFault,
  findCgroup2Mount,
  type GroupCgroup,
  LEFT_RUNNING,
  leaveRunning,
  noCgroups,
} from './cgroup.ts';
export { bootMs } from './clock.ts';
export { CPU_TICK_MS, ownCpuMs, totalCpuMs } from './cpu-time.ts';
export { DbusError } from './dbus.ts';
export { diskIds } from './disk-identity.ts';
export { type Family, familyOf, installCommand, packageCommand } from './distribution.ts';
export { errnoOf, ignoring, textOf, tolerating } from './errors.ts';
export {
  FileWriteError,
  readIfThere,
  removeFileDurably,
  syncDirectory,
  watchForFile,
  whyUnwritable,
  writeFileDurably,
} from './files.ts';
export { type Followed, followLines } from './follow.ts';
export { connectInTime, readAnswer } from './http.ts';
export { journalLog } from './journal-log.ts';
export { type Log, logLine, silent, withLogFields } from './log.ts';
export {
  containerKind,
  knownFileSystems,
  machineIdentity,
  namesIn,
  protectionsOf,
  type SeenProcess,
  seenProcesses,
  textAt,
  unitOf,
  virtualMachine,
  type WatchdogDevice,
  watchdogDevices,
  watchdogFlaw,
  watchdogHolder,
  watchdogProcess,
  watchdogRuns,
} from './machine.ts';
export { type MountTool, mountToolPath, runMountTool } from './mount-tools.ts';
export { describeUser, type MountUser, mountUsers, signalUser } from './mount-users.ts';
export {
  deviceClaim,
  deviceHolders,
  escapeOctal,
  type FoundDevice,
  findDevice,
  loopsOn,
  type MountEntry,
  mountsWithSubmounts,
  otherNamespaces,
  readDevice,
  readMounts,
  swapsOn,
  topAt,
  unescapeOctal,
  watchMounts,
} from './mounts.ts';
export { type RunResult, run } from './process.ts';
export { type LivingProcess, livingProcesses, processIdentity } from './processes.ts';
export type { AddressRouting, RoutingEntry } from './routing.ts';
export { isMainProcess, journalReads, notifyServiceManager } from './service-manager.ts';
export { SCRIPT_ENVIRONMENT } from './shell.ts';
export { controlGroupOf, type Supervision, Systemd } from './systemd.ts';
export { aborted, anySignal, type Clock, pause, systemClock, type Timer } from './timers.ts';
export { agentFor, handshakeWith, PIN_MISMATCH, withSystemAuthorities } from './tls-trust.ts';
export type { Activity, UnitOrigin, UnitState } from './unit-state.ts';
export { isValidityError, unreachableBecause } from './unreachable.ts';
export { TextWebSocket, UpgradeRefused } from './websocket.ts';
