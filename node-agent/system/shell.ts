import { homedir } from 'node:os';

/** The environment of policy scripts. It has HOME, because many clients read their credentials from there. */
export const SCRIPT_ENVIRONMENT: Readonly<Record<string, string>> = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  HOME: homedir(),
  LC_ALL: 'C.UTF-8',
};

/** @returns the value as one word of a POSIX shell; quoted where it has to be, such as `'srv-my\x2ddata.mount'`. */
export function shellWord(value: string): string {
  return /^[A-Za-z0-9_.,:/=@%+-]+$/.test(value) ? value : `'${value.replaceAll("'", `'\\''`)}'`;
}
