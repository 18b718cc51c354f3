import { homedir } from 'node:os';

/** The environment of policy scripts. It has HOME, because many clients read their credentials from there. */
export const SCRIPT_ENVIRONMENT: Readonly<Record<string, string>> = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  HOME: homedir(),
  LC_ALL: 'C.UTF-8',
};
