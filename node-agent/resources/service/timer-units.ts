/**
 * The units of a timer resource. The guard can only kill processes, and a timer has none. So the timer is bound to a
 * sentinel, a service that sleeps: when the guard kills it, systemd stops the timer, with or without the agent.
 */
import { shellWord } from '../../../schemas/phrases.ts';
import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import { sameNameService } from '../../../schemas/resources/unit-name.ts';
import { cgroupAt, controlGroupOf, type Systemd, type UnitState } from '../../system/index.ts';
import { AGENT_UNIT, dropInText, HEADER, SENTINEL_TEMPLATE, sentinelOf, skipFileOf, writeUnitFile } from './drop-in.ts';
import { ManagedUnit } from './managed-unit.ts';
import { isUp } from './state.ts';

const SLICE = 'system.slice';
const SENTINEL = `[Unit]
Description=Holdfast sentinel of %i.timer
DefaultDependencies=no
BindsTo=%i.timer
StartLimitIntervalSec=0
[Service]
ExecStart=-/bin/sleep infinity
Slice=${SLICE}
OOMScoreAdjust=-900
`;

export class TimerUnit extends ManagedUnit {
  readonly job: JobUnit;

  constructor({ unit, triggers, times }: DeclarationOf<'service'>, systemd: Systemd, everywhere?: boolean) {
    super(unit, systemd, {}, everywhere);
    // a start timeout would limit the job's run time
    const jobTimes = times.stopMs === undefined ? {} : { stopMs: times.stopMs };
    this.job = new JobUnit(unit, triggers ?? sameNameService(unit), systemd, jobTimes, everywhere);
  }

  override get service(): string {
    return sentinelOf(this.name);
  }

  /** The sentinel has no slice until its template is installed. */
  override async read(): Promise<UnitState> {
    return { ...(await super.read()), slice: SLICE };
  }

  /** The policy's entry for the timer covers only the service that this node's own timer file names. */
  triggersJob(state: UnitState): boolean {
    return state.triggers.includes(this.job.name);
  }

  override async problem(state: UnitState) {
    const own = await super.problem(state);
    if (own?.refused === true) return own;
    if (this.triggersJob(state)) return (await this.job.problem(await this.job.read())) ?? own;
    const [actual = 'no unit'] = state.triggers;
    const fix = actual.endsWith('.service')
      ? `write \`service: { unit: ${this.name}, triggers: ${actual} }\` in the document`
      : `set Unit= to a service: systemctl edit --full ${shellWord(this.name)}`;
    return { refused: true, what: `${this.name} triggers ${actual} on this node, not ${this.job.name}`, fix };
  }

  protected override dropIn(): string {
    const unit = ['[Unit]', `Before=${AGENT_UNIT}`, `BindsTo=${this.service}`, `After=${this.service}`];
    // each node has its own timestamp, so a catch-up would repeat a run of the previous owner
    const persistence = this.everywhere ? [] : ['Persistent=no'];
    return [HEADER, ...unit, '[Timer]', 'RemainAfterElapse=yes', ...persistence, ''].join('\n');
  }

  override writeEnvironment(environment: Readonly<Record<string, string>>): void {
    this.job.writeEnvironment(environment);
  }

  override write(state: UnitState): boolean {
    return [writeUnitFile(SENTINEL_TEMPLATE, SENTINEL), super.write(state)].includes(true);
  }

  override async install(state: UnitState): Promise<void> {
    // systemd would stop an active timer that is bound to an inactive unit
    if (isUp(state.active) && state.mainPid === 0) {
      if (writeUnitFile(SENTINEL_TEMPLATE, SENTINEL)) await this.systemd.reload();
      await (await this.systemd.enqueue('StartUnit', this.service)).ended;
    }
    const job = await this.job.read();
    if ([this.write(state), this.job.write(job)].includes(true)) await this.systemd.reload();
  }
}

/** The service that a timer triggers. */
class JobUnit extends ManagedUnit {
  readonly #timer: string;

  constructor(timer: string, ...unit: ConstructorParameters<typeof ManagedUnit>) {
    super(...unit);
    this.#timer = timer;
  }

  override async problem(state: UnitState) {
    if (state.remainAfterExit) {
      const what = `${this.name} has RemainAfterExit=yes, so ${this.#timer} could trigger it only once`;
      return { refused: true, what, fix: `remove that: systemctl edit --full ${shellWord(this.name)}` };
    }
    // unlike other services, it may be a oneshot unit, and its timer may start it
    return super.problem({ ...state, type: '', triggeredBy: state.triggeredBy.filter((one) => one !== this.#timer) });
  }

  /**
   * The first condition skips a run that was queued before the fencing. There is no `Before=`: a oneshot unit is
   * activating for its whole run, and a restarting agent would wait for it.
   */
  protected override dropIn(): string {
    const sentinel = cgroupAt(controlGroupOf(SLICE, sentinelOf(this.#timer)));
    const conditions = `ConditionPathExists=${sentinel?.path}\nConditionPathExists=!${skipFileOf(this.name)}`;
    return dropInText(this.name, this.times, conditions);
  }

  /** The timer installs both drop-ins with one reload. */
  override async install(): Promise<void> {}
}
