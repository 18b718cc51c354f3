/**
 * Notifies systemd of this service's state (sd_notify(3)), and detects whether the journal reads standard error.
 *
 * NOTIFY_SOCKET is a Unix datagram socket, which Node lacks, so this runs `systemd-notify`. That program exists
 * wherever the variable is set. It takes 14 ms, twice in the life of an agent.
 */
import { existsSync, fstatSync } from 'node:fs';
import { run } from './process.ts';

const PLACES = ['/usr/bin/systemd-notify', '/bin/systemd-notify'];
/** During a daemon-reload, systemd takes seconds to accept the message. */
const NOTIFY_TIMEOUT_MS = 10_000;
const STANDARD_ERROR = 2;

export interface Notification {
  /** `stopping`: the service is exiting on its own. */
  readonly state: 'ready' | 'stopping';
  /** One line, for `systemctl status`. */
  readonly status: string;
}

/** @returns why the notification failed; undefined on success, or without NOTIFY_SOCKET. */
export async function notifyServiceManager(
  { state, status }: Notification,
  env: NodeJS.ProcessEnv = process.env,
): Promise<string | undefined> {
  const socket = env.NOTIFY_SOCKET;
  if (socket === undefined || socket === '') return undefined;
  const program = PLACES.find((place) => existsSync(place));
  if (program === undefined) return `systemd-notify is missing (${PLACES.join(', ')})`;
  const flag = state === 'ready' ? '--ready' : 'STOPPING=1';
  const result = await run([program, flag, `--status=${status.replaceAll(/\s+/g, ' ')}`], {
    env: { NOTIFY_SOCKET: socket, LC_ALL: 'C' },
    timeoutMs: NOTIFY_TIMEOUT_MS,
  });
  if (result.code === 0) return undefined;
  const why = result.notStarted ?? (result.timedOut ? `timed out after ${NOTIFY_TIMEOUT_MS} ms` : result.output.trim());
  return `systemd-notify failed: ${why || `exit code ${result.code ?? result.signal}`}`;
}

/**
 * Whether the journal reads standard error (systemd.exec(5), JOURNAL_STREAM). The variable alone does not show it: every child of a unit inherits
 * it, also a shell in a terminal.
 */
export function journalReads(env: NodeJS.ProcessEnv = process.env, descriptor = STANDARD_ERROR): boolean {
  const [device, inode] = env.JOURNAL_STREAM?.split(':') ?? [];
  if (device === undefined || inode === undefined) return false;
  const { dev, ino } = fstatSync(descriptor, { bigint: true });
  return String(dev) === device && String(ino) === inode;
}
