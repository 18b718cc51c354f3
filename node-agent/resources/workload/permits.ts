/**
 * Start permits. A start request can wait in a hung runtime until the lease has expired, and nothing can recall it. But
 * the runtime asks systemd for the container's scope before it runs the container, and systemd checks the scope's
 * assertions. So a scope with a pending start is created only while its permit resolves:
 *
 *     /run/holdfast/starts/SCOPE/          a start is pending; scopes without this directory are unaffected
 *     /run/holdfast/starts/SCOPE/permit    a link through /proc/PID/fd of the agent that requested the start
 *
 * The link dangles once that agent is dead, and the guard kills the agent first when it fences a group.
 */
import { mkdirSync, openSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';

const STARTS = '/run/holdfast/starts';

/** The drop-in for all scopes of a container engine. `|` makes one assertion sufficient. */
export const PERMIT_DROP_IN = `# Written by Holdfast: a start that it has requested fails once the lease has ended. Other starts are unaffected.
[Unit]
AssertPathExists=|!${STARTS}/%n
AssertPathExists=|${STARTS}/%n/permit
`;

export interface Permits {
  /** Marks a start of the scope as pending, and permits it for as long as this process lives. */
  grant(scope: string): Promise<void>;
  /** The pending start fails from now on, as does any other start of the scope. */
  revoke(scope: string): void;
  /** No start is pending any more. */
  clear(scope: string): void;
}

/** Open for the life of the process. */
let descriptor: number | undefined;

/** @param installed settles when systemd has loaded the drop-in. */
export function permitsOf(installed: () => Promise<void>): Permits {
  const permitOf = (scope: string) => join(STARTS, scope, 'permit');
  return {
    async grant(scope) {
      await installed();
      mkdirSync(join(STARTS, scope), { recursive: true });
      descriptor ??= openSync(STARTS, 'r');
      rmSync(permitOf(scope), { force: true });
      // ending in the scope's name, the link does not resolve through a process that reuses the PID
      symlinkSync(`/proc/${process.pid}/fd/${descriptor}/${scope}`, permitOf(scope));
    },
    revoke: (scope) => rmSync(permitOf(scope), { force: true }),
    clear: (scope) => rmSync(join(STARTS, scope), { recursive: true, force: true }),
  };
}
