/** The power switch behind a fence device, with a log of the commands that it has received. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../hosts/host.ts';

export class PowerSwitch {
  readonly host: Host;
  /** Every command except a status query. */
  readonly commands: string[] = [];
  /** If true it acknowledges commands without executing them, as a BMC with hung firmware does. */
  stuck = false;
  /** How long the host keeps running after `off`. */
  offDelayMs = 0;
  /** For an outlet: the outlets of the host that are on. */
  readonly #outlets: Set<PowerSwitch> | undefined;
  #switching: Promise<void> = Promise.resolve();

  private constructor(host: Host, outlets?: Set<PowerSwitch>) {
    this.host = host;
    this.#outlets = outlets?.add(this);
  }

  /** The switch of a BMC, which reads the host's own power state. */
  static chassis(host: Host): PowerSwitch {
    return new PowerSwitch(host);
  }

  /** The outlets of two power supplies. The host runs while either is on. */
  static outlets(host: Host): [PowerSwitch, PowerSwitch] {
    const outlets = new Set<PowerSwitch>();
    return [new PowerSwitch(host, outlets), new PowerSwitch(host, outlets)];
  }

  get isOn(): boolean {
    return this.#outlets?.has(this) ?? this.host.state.is === 'on';
  }

  /** Returns before the command takes effect, as hardware does. Commands other than `on` and `off` are only logged. */
  command(command: string): void {
    this.commands.push(command);
    if (this.stuck) return;
    if (command === 'on') this.#switching = this.#switching.then(() => this.#switchOn());
    if (command === 'off') this.#switching = this.#switching.then(() => this.#switchOff());
  }

  /** Resolves when every command so far has taken effect. */
  async idle(): Promise<void> {
    await this.#switching;
  }

  async #switchOn(): Promise<void> {
    const wasPowered = (this.#outlets?.size ?? 0) > 0;
    this.#outlets?.add(this);
    if (!wasPowered && this.host.state.is === 'off') await this.host.boot();
  }

  async #switchOff(): Promise<void> {
    await delay(this.offDelayMs); // the simulated latency of the hardware
    if ([...(this.#outlets ?? [])].some((outlet) => outlet !== this)) this.#outlets?.delete(this);
    else {
      await this.host.powerCut();
      this.#outlets?.clear();
    }
  }
}
