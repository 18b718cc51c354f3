/** Power fencing on a node: probes of its devices, and the coordinator's orders to switch another node off. */

export { PowerDevices, readStatus } from './devices.ts';
export { FenceAgents } from './fence-agents.ts';
export { HIBERNATION_TARGETS, readHardware } from './hardware.ts';
export { powerMachine } from './machine.ts';
export { FenceOrders } from './orders.ts';
export type { PowerAction, PowerEntry, PowerMachine, PowerResult } from './types.ts';
