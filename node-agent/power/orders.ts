/** Executes the coordinator's orders to switch a node off. An order is a lease: protocol.md F2. */
import { FENCE_TIMEOUT_MS, type FenceOrder, type FenceResult } from '../../schemas/wire/power.ts';
import type { PowerDevice } from '../policy/index.ts';
import type { Timer } from '../system/index.ts';
import { type PowerDevices, type PowerOptions, readStatus, shortened } from './devices.ts';
import type { PowerEntry, PowerResult } from './types.ts';

/** Before `on`, power supplies must drain, and a device must finish the `off` of a killed fence agent. */
const POWER_ON_DELAY_MS = 5_000;
/** Reordered replies can bring back a recent order, which must not run again. */
const REMEMBERED_RUNS = 16;
/** Agents of BMCs, blade chassis and PDUs. Any other may control a guest, which also reads off while it is saved. */
const PHYSICAL =
  /^fence_(?:ipmilan(?:plus)?|redfish|i?drac5?|ilo\d?|imm|alom|amt|rs[ab]|bladecenter|(?:hp|ibm)blade|cisco_ucs|hds_cb|intelmodular|apc|cdu|cyberpower|eaton|emerson|eps(?:r2)?|ipdu|lindypdu|netio|raritan|tripplite|wti)(?:_(?:ssh|snmp|mp|moonshot|ws|px3))?$/;

interface OrderOptions extends PowerOptions {
  readonly devices: PowerDevices;
  readonly hasContact: (node: string) => boolean;
}

type Outcome = Omit<FenceResult, 'id'>;

interface Run {
  readonly order: FenceOrder;
  /** Its reason is the detail of the result. */
  readonly abort: AbortController;
  /** The indexes of the devices that read on, and then confirmed `off`. */
  readonly switchedOff: Set<number>;
  expiresMs: number;
  result?: FenceResult;
}

const failed = (detail: string): Outcome => ({ outcome: 'failed', detail: shortened(detail) });
const failedAsSaved = ({ node, place }: PowerEntry, { agent }: PowerDevice) =>
  failed(
    `${agent}: ${node} was off already, but a saved or suspended guest also reads off and could resume; if it is never saved, set \`neverSaved: true\` at ${place}`,
  );
const ABORTED: Outcome = { outcome: 'aborted' };

export class FenceOrders {
  readonly #options: OrderOptions;
  #runs: Run[] = [];
  #open: Run | undefined;
  #newestRequest = 0;
  /** For the expiry of the open order, or else for `on`. */
  #timer: Timer | undefined;
  /** Orders and `on` run one at a time. An order aborts its predecessor, so it waits only for a kill. */
  #queue = Promise.resolve();
  #powerOnAbort: AbortController | undefined;
  /** By node, the devices with `powerOn` that were sent `off`, by index. */
  readonly #toPowerOn = new Map<string, { readonly entry: PowerEntry; readonly devices: Map<number, PowerDevice> }>();

  constructor(options: OrderOptions) {
    this.#options = options;
  }

  /** @param request the report that the reply answers. */
  receive(order: FenceOrder | undefined, request: { readonly number: number; readonly sentMs: number }): void {
    const { clock, devices } = this.#options;
    if (request.number <= this.#newestRequest || !devices.isLoaded) return;
    this.#newestRequest = request.number;
    // a renewal must not revive an expired order whose timer is late
    this.advance();
    if (this.#open?.order.id !== order?.id) this.#withdraw();
    if (order === undefined) return;
    const expiresMs = request.sentMs + order.validMs; // mutant: order-send-time
    if (expiresMs <= clock.bootMs()) return;
    this.#powerOnAbort?.abort();
    this.#open = this.#runs.find((run) => run.order.id === order.id) ?? this.#begin(order, expiresMs);
    this.#open.expiresMs = expiresMs;
    this.#setTimer(expiresMs - clock.bootMs(), () => {
      this.#open?.abort.abort('the order has expired'); // mutant: order-expiry/timer
      // by then the coordinator has ended the order, even if no reply says so
      this.#setTimer(FENCE_TIMEOUT_MS, () => this.#withdraw());
    });
  }

  result(): FenceResult | undefined {
    return this.#open?.result;
  }

  /** Kills the fence agent if its order is no longer valid. */
  advance(): void {
    if (this.#open !== undefined) this.#validate(this.#open);
  }

  close(): void {
    this.#options.clock.clear(this.#timer);
    this.#open?.abort.abort('the agent is exiting');
    this.#powerOnAbort?.abort();
    for (const node of this.#toPowerOn.keys())
      this.#options.log.warn(`the agent exits before it has switched ${node} on again; switch it on by hand`);
  }

  /** Aborts the run unless its order is valid. @returns true if it may continue. */
  #validate({ order, abort, expiresMs }: Run): boolean {
    const { clock, devices, hasContact } = this.#options;
    if (clock.bootMs() >= expiresMs) abort.abort('the order has expired'); // mutant: order-expiry
    if (devices.entry(order.node)?.digest !== order.entry) abort.abort('the entry in the policy has changed');
    // mutant: executor-contact
    if (!order.evenIfAlive && hasContact(order.node)) abort.abort(`this node has contact with ${order.node}`);
    return !abort.signal.aborted;
  }

  #withdraw(): void {
    if (this.#open === undefined) return;
    this.#open.abort.abort('the order was withdrawn');
    this.#open = undefined;
    this.#setTimer(POWER_ON_DELAY_MS, () => {
      this.#powerOnAbort = new AbortController();
      const { signal } = this.#powerOnAbort;
      for (const node of this.#toPowerOn.keys()) this.#enqueue(node, () => this.#powerOn(node, signal));
    });
  }

  #setTimer(ms: number, act: () => void): void {
    this.#options.clock.clear(this.#timer);
    this.#timer = this.#options.clock.setTimeout(act, ms).unref();
  }

  #enqueue(node: string, act: () => Promise<void>): void {
    this.#queue = this.#queue.then(() => this.#options.devices.reserve(node, act));
  }

  #begin(order: FenceOrder, expiresMs: number): Run {
    const { log, reportNow } = this.#options;
    const run: Run = { order, expiresMs, abort: new AbortController(), switchedOff: new Set() };
    this.#runs = [...this.#runs, run].slice(-REMEMBERED_RUNS);
    log.info(`fencing ${order.node}: ordered by the coordinator`);
    this.#enqueue(order.node, async () => {
      const executed = await this.#execute(run);
      const result = this.#validate(run) ? executed : { ...ABORTED, detail: String(run.abort.signal.reason) };
      run.result = { id: order.id, ...result };
      if (result.detail === undefined) log.info(`fencing ${order.node}: ${result.outcome}`);
      else log.warn(`fencing ${order.node}: ${result.outcome}: ${result.detail}`);
      reportNow();
    });
    return run;
  }

  async #execute(run: Run): Promise<Outcome> {
    const { machine, devices, clock } = this.#options;
    const entry = devices.entry(run.order.node);
    if (!this.#validate(run) || entry === undefined) return ABORTED;
    if (entry.problem !== undefined) return failed(entry.problem);
    const probedMs = clock.bootMs();
    const powered = new Map<number, PowerDevice>();
    for (const [index, device] of entry.devices.entries()) {
      // mutant: status-after-order
      const result = await machine.run(device, 'status', run.abort.signal, entry.place);
      if (result.state === 'failed') {
        if (this.#validate(run)) devices.onStatusFailed(entry.node, result);
        return failed(result.detail);
      }
      if (result.state === 'on') powered.set(index, device);
      else if (this.#mayBeSaved(run.order, device, index)) return failedAsSaved(entry, device);
    }
    if (powered.size > 0) return this.#switchOff(run, entry, powered);
    devices.record(entry, { state: 'off' }, probedMs);
    return { outcome: 'already-off' };
  }

  #mayBeSaved({ node, entry, incarnation }: FenceOrder, device: PowerDevice, index: number): boolean {
    if (device.neverSaved || PHYSICAL.test(device.agent)) return false; // mutant: saved-guest
    return !this.#runs.some(
      ({ order, switchedOff }) =>
        order.node === node && order.entry === entry && order.incarnation === incarnation && switchedOff.has(index),
    );
  }

  /** Reads back only after the last `off`: redundant power supplies must be off at the same time. */
  async #switchOff(run: Run, entry: PowerEntry, powered: ReadonlyMap<number, PowerDevice>): Promise<Outcome> {
    const { machine, devices, clock } = this.#options;
    for (const [index, device] of powered) {
      if (!this.#validate(run)) return ABORTED;
      if (device.powerOn) {
        const pending = new Map(this.#toPowerOn.get(entry.node)?.devices).set(index, device);
        this.#toPowerOn.set(entry.node, { entry, devices: pending });
      }
      const result = await machine.run(device, 'off', run.abort.signal, entry.place);
      if (result.state === 'failed') return failed(result.detail);
      // a guest reads on while it is being saved
      if (result.wasAlready && this.#mayBeSaved(run.order, device, index)) {
        this.#toPowerOn.delete(entry.node);
        return failedAsSaved(entry, device);
      }
      run.switchedOff.add(index);
    }
    const probedMs = clock.bootMs();
    const result = await readStatus(machine, entry, run.abort.signal); // mutant: read-back/power
    if (result.state === 'failed') return failed(result.detail);
    if (result.state === 'on') {
      run.switchedOff.clear();
      return failed('the fence agent confirmed `off`, but the device still reads on');
    }
    devices.record(entry, result, probedMs);
    return { outcome: 'switched-off' };
  }

  /** If a new order aborts this, it is repeated after that order. */
  async #powerOn(node: string, signal: AbortSignal): Promise<void> {
    const { machine, devices, clock, log } = this.#options;
    const pending = this.#toPowerOn.get(node);
    if (pending === undefined || signal.aborted) return;
    let outcome: PowerResult = { state: 'on' };
    for (const device of pending.devices.values()) {
      const result = await machine.run(device, 'on', signal, pending.entry.place);
      if (signal.aborted) return;
      if (result.state === 'failed')
        outcome = { ...result, detail: `powerOn has failed, so switch ${node} on by hand: ${result.detail}` };
    }
    this.#toPowerOn.delete(node);
    if (outcome.state === 'failed') log.warn(`fencing ${node}: ${outcome.detail}`);
    else log.info(`fencing ${node}: switched on again`);
    devices.record(pending.entry, outcome, clock.bootMs());
  }
}
