/** Probes the power devices in this node's policy, so that a failed device is found before it is needed. */
import { MAX_NODES } from '../../schemas/limits.ts';
import { type DeviceReport, MAX_DEVICE_DETAIL } from '../../schemas/wire/power.ts';
import type { PowerRule } from '../policy/index.ts';
import type { Clock, Log, Timer } from '../system/index.ts';
import type { PowerEntry, PowerMachine, PowerResult } from './types.ts';

/** An entry that reads off is probed at every tick. Of those that read on, one is probed each minute. */
const TICK_MS = 15_000;
const ROTATION_TICKS = 4;
/** BMCs lock an account after repeated failed logins, so the interval of a failed entry doubles, up to 5 minutes. */
const MAX_BACKOFF_TICKS = 20;
/** After a failed order, a group may be down until the device recovers. */
const AWAITED_BACKOFF_TICKS = 2;
const RETRY_MS = 2_000;
/** Each probe runs a Python interpreter. */
const MAX_CONCURRENT_PROBES = 3;

export interface PowerOptions {
  readonly node: string;
  readonly machine: PowerMachine;
  readonly clock: Clock;
  readonly log: Log;
  readonly reportNow: () => void;
}

interface Monitored {
  readonly entry: PowerEntry;
  /** By device index. */
  readonly identities: (string | undefined)[];
  result: PowerResult | undefined;
  probedMs: number;
  failures: number;
  dueTick: number;
  /** An order has failed, and no probe has succeeded since. */
  isAwaited?: boolean;
  probe?: AbortController | undefined;
  /** Why `on` has failed. Reported until the entry reads on. */
  powerOnFailure?: string | undefined;
}

/** Cuts the middle, because Python puts the cause at the end. */
export function shortened(detail: string): string {
  const half = MAX_DEVICE_DETAIL / 2;
  return detail.length <= MAX_DEVICE_DETAIL ? detail : `${detail.slice(0, half - 1)}…${detail.slice(-half)}`;
}

/** Reads every device of the entry. It is off only if all are. */
export async function readStatus(
  machine: Pick<PowerMachine, 'run'>,
  entry: PowerRule,
  signal: AbortSignal,
): Promise<PowerResult> {
  if (entry.problem !== undefined) return { state: 'failed', detail: entry.problem };
  let state: 'on' | 'off' = 'off';
  for (const device of entry.devices) {
    const result = await machine.run(device, 'status', signal, entry.place);
    if (result.state === 'failed') return result;
    if (result.state === 'on') state = 'on';
  }
  return { state };
}

export class PowerDevices {
  readonly #options: PowerOptions;
  /** By target node. Undefined until the policy is read. */
  #monitored: Map<string, Monitored> | undefined;
  /** The node whose devices are being switched. */
  #reserved: string | undefined;
  #tick = 0;
  #timer: Timer | undefined;
  #unwatch: (() => void) | undefined;

  constructor(options: PowerOptions) {
    this.#options = options;
  }

  start(): void {
    this.#unwatch = this.#options.machine.watch((entries) => this.#onEntries(entries));
  }

  close(): void {
    this.#unwatch?.();
    this.#options.clock.clear(this.#timer);
    for (const { probe } of this.#all) probe?.abort();
    this.#monitored = undefined;
  }

  get isLoaded(): boolean {
    return this.#monitored !== undefined;
  }

  entry(node: string): PowerEntry | undefined {
    return this.#monitored?.get(node)?.entry;
  }

  reports(): DeviceReport[] | undefined {
    return this.#monitored && this.#all.slice(0, MAX_NODES).map(reportOf);
  }

  /** Runs `act` at once, and no probe of the node's entry meanwhile: many devices allow only one session. */
  async reserve<T>(node: string, act: () => Promise<T>): Promise<T> {
    this.#reserved = node;
    this.#monitored?.get(node)?.probe?.abort();
    const result = await act();
    this.#reserved = undefined;
    this.#startProbes();
    return result;
  }

  /** Records the result of a successful order, or of `on`. */
  record({ node, digest }: PowerEntry, result: PowerResult, probedMs: number): void {
    const monitored = this.#monitored?.get(node);
    if (monitored?.entry.digest !== digest) return;
    monitored.powerOnFailure = result.state === 'failed' ? result.detail : undefined;
    this.#update(monitored, result, probedMs);
  }

  /** An order's `status` counts as a probe: orders preempt the probes of a device that times out. */
  onStatusFailed(node: string, result: PowerResult): void {
    const monitored = this.#monitored?.get(node);
    if (monitored === undefined) return;
    monitored.isAwaited = true;
    this.#update(monitored, result, this.#options.clock.bootMs());
  }

  get #all(): Monitored[] {
    return [...(this.#monitored?.values() ?? [])];
  }

  #onEntries(entries: readonly PowerEntry[]): void {
    const { node, clock, log, reportNow } = this.#options;
    const next = new Map<string, Monitored>();
    for (const entry of entries) {
      if (entry.node === '') log.warn(`${entry.problem}`);
      else if (entry.node !== node) next.set(entry.node, monitoredOf(entry, this.#monitored?.get(entry.node)));
    }
    const replaced = this.#all.filter((one) => next.get(one.entry.node) !== one);
    for (const { probe } of replaced) probe?.abort();
    this.#monitored = next;
    if (next.size > 0) this.#timer ??= clock.setInterval(() => this.#onTick(), TICK_MS).unref();
    this.#startProbes();
    if (replaced.length > 0) reportNow();
  }

  #onTick(): void {
    this.#tick += 1;
    const [oldest] = this.#all.filter(({ result }) => result?.state === 'on').sort((a, b) => a.probedMs - b.probedMs);
    if (oldest !== undefined && this.#tick % ROTATION_TICKS === 0) oldest.dueTick = this.#tick;
    this.#startProbes();
  }

  #startProbes(): void {
    const running = this.#all.filter(({ probe }) => probe !== undefined).length;
    const due = this.#all
      .filter(
        ({ probe, dueTick, entry }) => probe === undefined && dueTick <= this.#tick && entry.node !== this.#reserved,
      )
      .sort((a, b) => a.dueTick - b.dueTick);
    for (const monitored of due.slice(0, MAX_CONCURRENT_PROBES - running)) {
      monitored.probe = new AbortController();
      void this.#probe(monitored, monitored.probe.signal).then(() => {
        monitored.probe = undefined;
        this.#startProbes();
      });
    }
  }

  async #probe(monitored: Monitored, signal: AbortSignal): Promise<void> {
    const { machine, clock } = this.#options;
    const { entry, identities } = monitored;
    const probedMs = clock.bootMs();
    let result = await readStatus(machine, entry, signal);
    if (result.state === 'failed' && monitored.failures === 0 && entry.problem === undefined && !signal.aborted) {
      await clock.sleep(RETRY_MS);
      if (!signal.aborted) result = await readStatus(machine, entry, signal);
    }
    for (const [index, device] of entry.devices.entries())
      if (result.state !== 'failed' && !signal.aborted)
        identities[index] = (await machine.identify(device, signal)) ?? identities[index];
    if (!signal.aborted) this.#update(monitored, result, probedMs);
  }

  #update(monitored: Monitored, result: PowerResult, probedMs: number): void {
    const { log, reportNow } = this.#options;
    const before = reportOf(monitored);
    monitored.isAwaited &&= result.state === 'failed';
    const maxTicks = monitored.isAwaited ? AWAITED_BACKOFF_TICKS : MAX_BACKOFF_TICKS;
    const ticks = { on: Infinity, off: 1, failed: Math.min(2 ** monitored.failures, maxTicks) };
    monitored.dueTick = this.#tick + ticks[result.state];
    monitored.failures = result.state === 'failed' ? monitored.failures + 1 : 0;
    monitored.result = result;
    monitored.probedMs = probedMs;
    if (result.state === 'on') monitored.powerOnFailure = undefined;
    const { node, state, detail } = reportOf(monitored);
    if (state === before.state && detail === before.detail) return;
    if (state === 'failed') log.warn(`the power device for ${node} has failed: ${detail}`);
    else log.info(`the power device for ${node} reads ${state}`);
    reportNow();
  }
}

/** A changed entry is due at once. It keeps its state and identity if it still selects the same machine. */
function monitoredOf(entry: PowerEntry, before: Monitored | undefined): Monitored {
  if (before?.entry.digest !== entry.digest)
    return { entry, identities: [], result: undefined, probedMs: 0, failures: 0, dueTick: 0 };
  if (JSON.stringify(before.entry) === JSON.stringify(entry)) return before;
  return { ...before, entry, probe: undefined, failures: 0, dueTick: 0 };
}

function reportOf({ entry, result, probedMs, identities, powerOnFailure }: Monitored): DeviceReport {
  const detail = result?.state === 'failed' ? result.detail : powerOnFailure;
  const state = detail === undefined ? (result?.state ?? 'unknown') : 'failed';
  const [identity] = identities;
  return {
    node: entry.node,
    entry: entry.digest,
    agents: entry.devices.map(({ agent }) => agent),
    state,
    ...(detail !== undefined && { detail: shortened(detail) }),
    ...(state === 'off' && { probedMs }),
    ...(identity !== undefined && entry.devices.every((_, index) => identities[index] === identity) && { identity }),
  };
}
