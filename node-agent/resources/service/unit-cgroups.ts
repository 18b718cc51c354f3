import { type Cgroup, cgroupAt, controlGroupOf, type UnitState } from '../../system/index.ts';
import { strayOf } from './session.ts';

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
  stray(state: UnitState): Cgroup | undefined {
    const path = strayOf(state);
    const cgroup = path === undefined ? undefined : cgroupAt(path);
    return cgroup === undefined || this.#sessions.has(cgroup.path) ? undefined : cgroup;
  }

  /** @returns the paths that the guard has to hold; they count as held from now on. */
  handToGuard(state: UnitState): readonly string[] {
    this.#guarded = this.update(state).map(({ path }) => path);
    // an ended session is named once more, so that the guard forgets it: the next one of that name is somebody else's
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
