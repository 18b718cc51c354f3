/** Monitors an active unit for the problems that systemd does not signal. */
import { definedFields } from '../../../schemas/resources/kind.ts';
import { textOf, type UnitState } from '../../system/index.ts';
import { failedProbe, groupEnvironment, type Probe, type ResourceContext } from '../resource.ts';
import { InitScript, isInitScript } from './init-script.ts';
import type { ManagedUnit } from './managed-unit.ts';

export class UnitMonitor {
  readonly #unit: ManagedUnit;
  readonly #context: ResourceContext;
  readonly #populated: () => boolean;
  #script: InitScript | undefined;

  constructor(unit: ManagedUnit, context: ResourceContext, populated: () => boolean) {
    this.#unit = unit;
    this.#context = context;
    this.#populated = populated;
  }

  get hasDaemonExited(): boolean {
    return this.#script?.hasExited === true;
  }

  get expectsProcesses(): boolean {
    return this.#script?.hadProcesses === true;
  }

  /** Discards the evidence of an earlier activation. */
  follow(state: UnitState): void {
    if (this.#script?.activeSince !== state.up)
      this.#script = isInitScript(state) ? new InitScript(state, this.#populated) : undefined;
  }

  async probe(timeoutMs: number, signal: AbortSignal): Promise<Probe> {
    const state = await this.#unit.read();
    this.follow(state);
    const refusal = await this.#unit.refusal(state);
    const running = { state: 'running', ...definedFields({ warning: refusal ?? this.#refreshEnvironment() }) } as const;
    const daemon = await this.#script?.monitor(this.#context, timeoutMs / 2, signal);
    if (daemon === undefined || daemon.health === 'healthy') return running;
    // a manual restart or reload is no failure
    const now = await this.#unit.read();
    if (state.job || now.job || now.up !== state.up) return running;
    if (daemon.health === 'unconfirmed') return { warning: `it may have stopped: ${daemon.reason}`, ...running };
    return { ...failedProbe(`it has stopped: ${daemon.reason}`), ended: this.hasDaemonExited && !this.#populated() };
  }

  /** An adopted unit had no start under this lease, and its timer or an operator may start it next. @returns an error. */
  #refreshEnvironment(): string | undefined {
    try {
      this.#unit.writeEnvironment(groupEnvironment(this.#context.scripts));
      return undefined;
    } catch (error) {
      return `its HOLDFAST_EPOCH could not be updated: ${textOf(error)}`;
    }
  }
}
