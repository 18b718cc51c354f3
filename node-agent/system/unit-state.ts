/** What systemd says about a unit, read from its properties. Source: org.freedesktop.systemd1(5). */
import type { DbusValue } from './dbus-message.ts';

/** What changes from moment to moment. */
export interface Activity {
  /** active, reloading, inactive, failed, activating, deactivating, maintenance. */
  readonly active: string;
  readonly sub: string;
  /** A job of it is queued or runs. */
  readonly job: boolean;
  /** When it came up last, by its own clock. Absent: not since it was loaded. */
  readonly up?: string;
}

/** How a unit of any kind comes up: by its own files, and by what pulls it in. */
export interface UnitOrigin extends Activity {
  /** loaded, not-found, masked, bad-setting, error, … */
  readonly load: string;
  /** enabled, disabled, static, masked, generated (from /etc/fstab), …; empty where it has no file. */
  readonly file: string;
  /** Units that start it when they start. */
  readonly wantedBy: readonly string[];
  readonly triggeredBy: readonly string[];
}

/** One `Exec…=` line of a unit, as it went last. */
export interface UnitCommand {
  readonly path: string;
  readonly began: boolean;
  /** Ended by itself with exit code 0, or with any where the unit ignores it (`-`). */
  readonly well: boolean;
  /** Its exit code; undefined while it runs, or when a signal has ended it. */
  readonly exitCode?: number | undefined;
}

/** What systemd says about a service unit, in its own words. */
export interface UnitState extends UnitOrigin {
  readonly id: string;
  readonly loadError: string;
  readonly conditions: boolean;
  /** Its files were changed since systemd has read them. */
  readonly outdated: boolean;
  /** The unit's own file, and those of its environment. */
  readonly files: readonly string[];
  /** Of its last run: what it has printed is in the journal by that. */
  readonly invocation: string;
  readonly dropIns: readonly string[];
  readonly before: readonly string[];
  readonly type: string;
  readonly restart: string;
  /** success, protocol, timeout, exit-code, signal, core-dump, watchdog, start-limit-hit, resources, oom-kill. */
  readonly result: string;
  readonly mainPid: number;
  /** How the last main process ended. */
  readonly exit: {
    readonly how: 'exited' | 'killed' | 'dumped' | 'unknown';
    readonly status: number;
    readonly pid: number;
  };
  readonly remainAfterExit: boolean;
  /** What its start runs before and beside the main process. */
  readonly starts: readonly UnitCommand[];
  /** Its `ExecStop=`, as they went after the last start. */
  readonly stops: readonly UnitCommand[];
  readonly statusText: string;
  /** Below the mount point of cgroup v2; empty while it has none. */
  readonly controlGroup: string;
  readonly slice: string;
  /** Infinity: none. */
  readonly startTimeoutMs: number;
  readonly stopTimeoutMs: number;
}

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

export function originOf(unit: Properties): UnitOrigin {
  return {
    ...activityOf(unit),
    load: text(unit, 'LoadState'),
    file: text(unit, 'UnitFileState'),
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
      well: exited && (ignored === true || Number(status) === 0),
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

export function stateOf(unit: Properties, service: Properties): UnitState {
  const loadError = unit.get('LoadError');
  const how = number(service, 'ExecMainCode');
  return {
    ...originOf(unit),
    id: text(unit, 'Id'),
    loadError: Array.isArray(loadError) ? String(loadError[1] ?? '') : '',
    conditions: unit.get('ConditionResult') === true && unit.get('AssertResult') === true,
    outdated: unit.get('NeedDaemonReload') === true,
    files: [text(unit, 'FragmentPath'), ...environmentFiles(service)].filter((path) => path !== ''),
    invocation: hex(unit, 'InvocationID'),
    dropIns: list(unit, 'DropInPaths'),
    before: list(unit, 'Before'),
    type: text(service, 'Type'),
    restart: text(service, 'Restart'),
    result: text(service, 'Result'),
    mainPid: number(service, 'MainPID'),
    exit: {
      how: how === 1 || how === 2 || how === 3 ? HOW[how] : 'unknown',
      status: number(service, 'ExecMainStatus'),
      pid: number(service, 'ExecMainPID'),
    },
    remainAfterExit: service.get('RemainAfterExit') === true,
    starts: ['ExecCondition', 'ExecStartPre', 'ExecStart', 'ExecStartPost'].flatMap((name) =>
      commandsOf(service.get(name)),
    ),
    stops: commandsOf(service.get('ExecStop')),
    statusText: text(service, 'StatusText'),
    controlGroup: text(service, 'ControlGroup'),
    slice: text(service, 'Slice'),
    startTimeoutMs: milliseconds(service, 'TimeoutStartUSec'),
    stopTimeoutMs: milliseconds(service, 'TimeoutStopUSec'),
  };
}
