import { readFileSync } from 'node:fs';
import { type Cgroup, cgroupAt, controlGroupOf, run, type UnitState } from '../../system/index.ts';

/** The cgroups where a unit's processes were or may be, and which of them the guard holds. */
export class UnitCgroups {
  readonly #unit: string;
  readonly #byPath = new Map<string, Cgroup>();
  /** Paths that were last handed to the guard. */
  #guarded: readonly string[] = [];
  /** Paths of the login sessions that the main process has opened, until they end. */
  readonly #sessions = new Set<string>();

  constructor(unit: string) {
    this.#unit = unit;
  }

  /** The unit's own cgroup comes first. */
  get known(): Cgroup[] {
    return [...this.#byPath.values()];
  }

  /** Adds the unit's present cgroup and the one that systemd would give it. @returns all known cgroups. */
  update(state: UnitState): Cgroup[] {
    const expected = state.slice === '' ? '' : controlGroupOf(state.slice, this.#unit);
    for (const path of new Set([state.controlGroup, expected])) {
      const cgroup = path === '' ? undefined : cgroupAt(path);
      if (cgroup !== undefined && !this.#byPath.has(cgroup.path)) this.#byPath.set(cgroup.path, cgroup);
    }
    return this.known;
  }

  addSession(session: Cgroup): void {
    this.#sessions.add(session.path);
    this.#byPath.set(session.path, session);
  }

  inherit(before: UnitCgroups): void {
    for (const [path, cgroup] of before.#byPath) this.#byPath.set(path, cgroup);
    for (const path of before.#sessions) this.#sessions.add(path);
  }

  populated(): boolean {
    return this.known.some((cgroup) => cgroup.populated());
  }

  populatedOutsideSessions(): boolean {
    return this.known.some((cgroup) => !this.#sessions.has(cgroup.path) && cgroup.populated());
  }

  /** The cgroup of the main process, if that is neither the unit's own nor a known session. */
  escaped(state: UnitState): Cgroup | undefined {
    const path = escapedCgroupOf(state);
    const cgroup = path === undefined ? undefined : cgroupAt(path);
    return cgroup === undefined || this.#sessions.has(cgroup.path) ? undefined : cgroup;
  }

  /** @returns the paths that the guard has to hold; they count as held from now on. */
  handToGuard(state: UnitState): readonly string[] {
    this.#guarded = this.update(state).map(({ path }) => path);
    // list an ended session once more, so that the guard forgets it: an unrelated session may reuse the name
    for (const path of this.#sessions)
      if (this.#byPath.get(path)?.populated() !== true) {
        this.#byPath.delete(path);
        this.#sessions.delete(path);
      }
    return this.#guarded;
  }

  /** The path of a cgroup of the unit that the guard does not hold, if it holds any. */
  unguarded(state: UnitState): string | undefined {
    const paths = this.update(state).map(({ path }) => path);
    if (this.#guarded.length === 0) return undefined;
    return paths.find((path) => !this.#guarded.includes(path) && !this.#sessions.has(path));
  }
}

/** Clients that only wait for a daemon's workload, which keeps running without them. */
const CLIENTS: ReadonlySet<string> = new Set(['docker', 'docker-compose']);

/** Whether a running resource has no process of its own in these cgroups, so that neither this agent nor the guard could kill it. */
export function runsOutside(cgroups: Iterable<Cgroup>): boolean {
  return [...cgroups].every((cgroup) => !cgroup.populated() || cgroup.consistsOf(CLIENTS));
}

// A unit's main process may open a session, as `ExecStart=/bin/su - USER -c …` does. With logind, PAM then moves it to
// the session's scope. systemd still tracks that process, but neither stops nor counts its children.

const LOGINCTL = '/usr/bin/loginctl';
const LOGINCTL_MS = 2_000;

/** @returns the control group of the main process, when that is not in the unit's own. */
export function escapedCgroupOf({
  mainPid,
  controlGroup,
}: Pick<UnitState, 'mainPid' | 'controlGroup'>): string | undefined {
  const found = controlGroupOfProcess(mainPid);
  return found === undefined || `${found}/`.startsWith(`${controlGroup}/`) ? undefined : found;
}

/** True if the cgroup is the scope of a session that this process opened, and so contains only its descendants. */
export async function ownsSession(controlGroup: string, mainPid: number): Promise<boolean> {
  const [, session] = /\/session-([^/]+)\.scope$/.exec(controlGroup) ?? [];
  return session !== undefined && (await leaderOf(session)) === mainPid;
}

function controlGroupOfProcess(pid: number): string | undefined {
  if (pid === 0) return undefined;
  try {
    return /^0::(.*)$/m.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8'))?.[1];
  } catch {
    return undefined; // The process has exited.
  }
}

/** The process that opened the session. Undefined if logind does not report it. */
async function leaderOf(session: string): Promise<number | undefined> {
  const options = { env: { LC_ALL: 'C' }, timeoutMs: LOGINCTL_MS };
  const { code, output } = await run([LOGINCTL, 'show-session', '--property=Leader', '--value', session], options);
  return code === 0 ? Number(output) : undefined;
}
