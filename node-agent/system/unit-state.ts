/** Decodes the D-Bus properties of a unit. Source: org.freedesktop.systemd1(5). */
import type { DbusValue } from './dbus-message.ts';

/** The runtime state of a unit. */
export interface Activity {
  /** active, reloading, inactive, failed, activating, deactivating, maintenance. */
  readonly active: string;
  readonly sub: string;
  /** A job of the unit is queued or running. */
  readonly job: boolean;
  /** When the unit last became active, by systemd's clock. Absent if it has not since it was loaded. */
  readonly up?: string;
}

/** The last run of one `Exec…=` line. */
interface UnitCommand {
  readonly path: string;
  readonly began: boolean;
  /** The command exited with 0, or with any code if the unit ignores failures (`-`). */
  readonly succeeded: boolean;
  /** Undefined while the command runs, or if a signal ended it. */
  readonly exitCode?: number | undefined;
}

/** What can start a unit of any type: its own files, and the units that pull it in. */
export type UnitOrigin = Readonly<ReturnType<typeof originOf>>;
/** The state of a service unit, in systemd's terms. */
export type UnitState = Readonly<ReturnType<typeof stateOf>>;

export type Properties = ReadonlyMap<string, DbusValue>;

export function text(properties: Properties, name: string): string {
  const value = properties.get(name);
  return typeof value === 'string' ? value : '';
}

function number(properties: Properties, name: string): number {
  const value = properties.get(name);
  return typeof value === 'number' ? value : 0;
}

function list(properties: Properties, name: string): readonly string[] {
  const value = properties.get(name);
  return Array.isArray(value) ? value.map(String) : [];
}

export function milliseconds(properties: Properties, name: string): number {
  const value = properties.get(name);
  if (typeof value !== 'bigint' || value >= 0xffff_ffff_ffff_ffffn) return Number.POSITIVE_INFINITY;
  return Number(value / 1_000n);
}

export function isPair(value: DbusValue): value is [string, DbusValue] {
  return Array.isArray(value) && typeof value[0] === 'string';
}

export function activityOf(unit: Properties): Activity {
  const job = unit.get('Job');
  const up = String(unit.get('ActiveEnterTimestampMonotonic') ?? 0);
  return {
    active: text(unit, 'ActiveState'),
    sub: text(unit, 'SubState'),
    job: Array.isArray(job) && job[0] !== 0,
    ...(up === '0' ? {} : { up }),
  };
}

export function originOf(unit: Properties) {
  return {
    ...activityOf(unit),
    /** loaded, not-found, masked, bad-setting, error, … */
    load: text(unit, 'LoadState'),
    /** enabled, disabled, static, masked, generated (from /etc/fstab), …; empty without a unit file. */
    file: text(unit, 'UnitFileState'),
    /** Units that start this one when they start. */
    wantedBy: [...list(unit, 'WantedBy'), ...list(unit, 'RequiredBy'), ...list(unit, 'UpheldBy')],
    triggeredBy: list(unit, 'TriggeredBy'),
  };
}

/** CLD_* of waitid(2). */
const HOW = { 1: 'exited', 2: 'killed', 3: 'dumped' } as const;

/** a(sasbttttuii): path, arguments, whether failures are ignored, four times (began, ended), process, how it ended, status. */
function commandsOf(commands: DbusValue | undefined): UnitCommand[] {
  if (!Array.isArray(commands)) return [];
  return commands.map((command: DbusValue) => {
    const [path, , ignored, beganAt, , , , , how, status] = Array.isArray(command) ? command : [];
    const exited = Number(how) === 1;
    return {
      path: String(path),
      began: Number(beganAt) > 0,
      succeeded: exited && (ignored === true || Number(status) === 0),
      exitCode: exited ? Number(status) : undefined,
    };
  });
}

/** a(sb): path, whether it may be missing. */
function environmentFiles(service: Properties): string[] {
  const files = service.get('EnvironmentFiles');
  return Array.isArray(files) ? files.flatMap((file: DbusValue) => (Array.isArray(file) ? [String(file[0])] : [])) : [];
}

function hex(properties: Properties, name: string): string {
  const bytes = properties.get(name);
  return Array.isArray(bytes) ? Buffer.from(bytes.map(Number)).toString('hex') : '';
}

export function stateOf(unit: Properties, service: Properties) {
  const loadError = unit.get('LoadError');
  const how = number(service, 'ExecMainCode');
  return {
    ...originOf(unit),
    id: text(unit, 'Id'),
    loadError: Array.isArray(loadError) ? String(loadError[1] ?? '') : '',
    conditions: unit.get('ConditionResult') === true && unit.get('AssertResult') === true,
    /** The unit's files have changed since systemd read them. */
    outdated: unit.get('NeedDaemonReload') === true,
    files: [text(unit, 'FragmentPath'), ...environmentFiles(service)].filter((path) => path !== ''),
    /** Identifies the output of the last run in the journal. */
    invocation: hex(unit, 'InvocationID'),
    dropIns: list(unit, 'DropInPaths'),
    /** The file from which a generator made the unit. */
    source: text(unit, 'SourcePath'),
    triggers: list(unit, 'Triggers'),
    before: list(unit, 'Before'),
    type: text(service, 'Type'),
    restart: text(service, 'Restart'),
    /** success, protocol, timeout, exit-code, signal, core-dump, watchdog, start-limit-hit, resources, oom-kill. */
    result: text(service, 'Result'),
    mainPid: number(service, 'MainPID'),
    /** How the last main process ended. */
    exit: {
      how: how === 1 || how === 2 || how === 3 ? HOW[how] : 'unknown',
      status: number(service, 'ExecMainStatus'),
      pid: number(service, 'ExecMainPID'),
    } as const,
    remainAfterExit: service.get('RemainAfterExit') === true,
    starts: ['ExecCondition', 'ExecStartPre', 'ExecStart', 'ExecStartPost'].flatMap((name) =>
      commandsOf(service.get(name)),
    ),
    /** The results of `ExecStop=` since the last start. */
    stops: commandsOf(service.get('ExecStop')),
    statusText: text(service, 'StatusText'),
    /** Relative to the cgroup v2 mount point; empty while the unit has none. */
    controlGroup: text(service, 'ControlGroup'),
    slice: text(service, 'Slice'),
    /** Infinity if there is no timeout. */
    startTimeoutMs: milliseconds(service, 'TimeoutStartUSec'),
    stopTimeoutMs: milliseconds(service, 'TimeoutStopUSec'),
  };
}
