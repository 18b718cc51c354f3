/** The node bob with its real probes and orders, on a fake clock. Every action of a device takes 100 ms. */
import type { FenceOrder } from '../../../schemas/wire/power.ts';
import { powerDeviceSchema, type WrittenPowerDevice } from '../../policy/index.ts';
import { aborted, silent } from '../../system/index.ts';
import { FakeClock } from '../../system/testing/clock.ts';
import { FenceOrders, PowerDevices, type PowerEntry, type PowerMachine } from '../index.ts';

export function entry(node: string, plugs = [node], keys: Partial<WrittenPowerDevice> = {}): PowerEntry {
  const devices = plugs.map((plug) => powerDeviceSchema.parse({ agent: 'fence_apc', params: { plug }, ...keys }));
  return { node, place: 'policy.yaml:2', digest: 'digest', devices };
}

export class Executor {
  readonly clock = new FakeClock();
  /** Plugs. */
  readonly off = new Set<string>();
  /** Calls, such as `off alice`. */
  readonly failing = new Set<string>();
  readonly calls: string[] = [];
  readonly devices: PowerDevices;
  readonly orders: FenceOrders;
  identity: string | undefined;
  hasContact = false;
  load: (entries: readonly PowerEntry[]) => void = () => undefined;
  #request = 0;

  constructor() {
    const machine: PowerMachine = {
      watch: (onEntries) => {
        this.load = onEntries;
        return () => undefined;
      },
      run: async ({ params: { plug = '' } }, action, signal) => {
        this.calls.push(`${action} ${plug}`);
        await Promise.race([this.clock.sleep(100), aborted(signal)]);
        if (signal.aborted || this.failing.has(`${action} ${plug}`)) return { state: 'failed', detail: 'no answer' };
        if (action === 'off' && this.off.has(plug)) return { state: 'off', wasAlready: true };
        if (action === 'off') this.off.add(plug);
        if (action === 'on') this.off.delete(plug);
        return { state: this.off.has(plug) ? 'off' : 'on' };
      },
      identify: async () => this.identity,
      hardware: () => ({ ids: [] }),
    };
    const options = { node: 'bob', machine, clock: this.clock, log: silent, reportNow: () => undefined };
    this.devices = new PowerDevices(options);
    this.orders = new FenceOrders({ ...options, devices: this.devices, hasContact: () => this.hasContact });
    this.devices.start();
  }

  static async probed(...entries: PowerEntry[]): Promise<Executor> {
    const executor = new Executor();
    executor.load(entries);
    await executor.pass(1_000);
    return executor;
  }

  /** @returns the calls since the previous `pass`. */
  async pass(ms: number): Promise<string[]> {
    await this.clock.pass(ms);
    return this.calls.splice(0);
  }

  send() {
    return { number: ++this.#request, sentMs: this.clock.bootMs() };
  }

  reply(order: Partial<FenceOrder> | undefined, request = this.send()): void {
    const usual = { id: '1', node: 'alice', incarnation: 'first', entry: 'digest', validMs: 2_000, evenIfAlive: false };
    this.orders.receive(order && { ...usual, ...order }, request);
  }

  /** The outcome of the open order, and the state of the first entry. */
  get reported() {
    return [this.orders.result()?.outcome, this.devices.reports()?.[0]?.state];
  }
}
