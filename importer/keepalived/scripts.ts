/** Recognises common check commands, and builds the command lines for the policy. */
import { shellWord } from '../../schemas/phrases.ts';
import { shellLine, splitWords } from '../commands.ts';
import type { Machine } from './machines.ts';
import { lastOf } from './syntax.ts';

/** A built-in probe. */
export type Target = Partial<Record<'service' | 'tcp' | 'http' | 'ping', string>>;

/** Units by process name, for daemons whose unit has the same name on all common distributions. */
const UNITS = new Map([
  ...`haproxy nginx httpd apache2 named dnsmasq unbound squid asterisk kamailio opensips freeswitch pgbouncer proxysql
    maxscale memcached slapd dovecot caddy freeradius radiusd kubelet containerd conntrackd vsftpd pihole-FTL openresty`
    .split(/\s+/)
    .map((name) => [name, name] as const),
  ...Object.entries({ dockerd: 'docker', rsyslogd: 'rsyslog', varnishd: 'varnish', mariadbd: 'mariadb' }),
]);

export const unitOfProcess = (name: string): string | undefined => UNITS.get(name);

/** True if the command uses shell syntax. */
export const needsShell = (command: string): boolean =>
  /[|;&<>`$]|^(!|\(|\[\[|exit\b|\w+=)/.test(command.replace(/'[^']*'/g, '').trimStart());

/** `pgrep -f` would find its pattern in the command line of the shell that runs it, and always succeed. */
export const matchesOwnShell = (command: string): boolean =>
  !needsShell(command) && /^\S*p(grep|kill) (.* )?(-[a-z]*f[a-z]*|--full)( |$)/.test(command.trim().slice(0, 300));

const LOCAL = '(127\\.0\\.0\\.1|localhost)';
const UNIT = '(\\w[\\w@.-]*)';
const PROCESS = new RegExp(
  `^(?:killall (?:-q )?(?:-0|-s ?0)|pkill -0(?: -x)?|pidof(?: -[sq])?|pgrep(?: -x)?) ${UNIT}$`,
);
const ACTIVE = new RegExp(`^(?:systemctl (?:is-active|status) ${UNIT}|service ${UNIT} status)$`);
const DEV_TCP = new RegExp(`^(?:bash -c )?(?:echo ?>|: ?[<>]|<) ?/dev/tcp/${LOCAL}/(\\d{1,5})$`);
const NETCAT = new RegExp(`^(?:nc|ncat|netcat) ((?:-[zvn4]+ |-[zvn]*w ?\\d+ ){1,6})${LOCAL} (\\d{1,5})$`);
const LOCAL_URL = new RegExp(`^https?://${LOCAL}(:\\d{1,5})?(/[\\w./?=-]*)?$`);
const PING = /^ping ((?:-[qn] |-[cWw] ?\d+ ){1,6})([\d.]{7,15})$/;

/** @returns the built-in probe that is equivalent to the command, if there is one. */
export function targetOf(command: string): Target | undefined {
  if (command.length > 300) return undefined;
  const quiet = command.replace(/ ?(?:[12&]?> ?\/dev\/null|2>&1)/g, '').trim();
  const [program = '', ...rest] = splitWords(quiet);
  const words = [program.replace(/^(\/usr)?\/s?bin\//, ''), ...rest];
  const plain = words.join(' ');
  const unit = unitOfProcess(PROCESS.exec(plain)?.[1] ?? '');
  if (unit !== undefined) return { service: unit };
  const [, active, status] = ACTIVE.exec(plain.replace(/ (-q|--quiet|--no-pager)(?= |$)/g, '')) ?? [];
  const service = active ?? status;
  if (service !== undefined) return { service: service.replace(/\.service$/, '') };
  const [, host, port] = DEV_TCP.exec(plain) ?? [];
  if (host !== undefined) return { tcp: `${host}:${port}` };
  const [, flags = '', ncHost, ncPort] = NETCAT.exec(plain) ?? [];
  if (flags.includes('z')) return { tcp: `${ncHost}:${ncPort}` };
  const [, options = '', ping] = PING.exec(plain) ?? [];
  if (ping !== undefined && /-c ?1 /.test(options)) return { ping };
  return words[0] === 'curl' ? curlTarget(rest) : undefined;
}

/**
 * Like `http`, `curl --fail` succeeds below status 400 and follows no redirect. Unlike `http`, it verifies the
 * certificate unless `--insecure` is given.
 */
function curlTarget(words: readonly string[]): Target | undefined {
  const known = /^(-[sSfk]+|--(silent|show-error|fail|insecure))$/;
  const rest = words
    .join(' ')
    .replace(/(?:^| )(?:(?:-o|--output) \/dev\/null|(?:-m|--max-time|--connect-timeout) ?\d+)(?= |$)/g, '')
    .trim()
    .split(' ');
  const [url = '', other] = rest.filter((word) => !known.test(word));
  const has = (letter: string, long: string) =>
    rest.some((word) => word === long || (/^-\w+$/.test(word) && word.includes(letter)));
  const isSame = other === undefined && has('f', '--fail') && (url.startsWith('http:') || has('k', '--insecure'));
  return isSame && LOCAL_URL.test(url) ? { http: url } : undefined;
}

const DEFAULT_USER = 'keepalived_script';

export interface Runner {
  /** The command prefix that switches the user. Empty for root. */
  readonly prefix: string;
  /** For the report. */
  readonly who: string;
}

/** Policy scripts run as root and have to switch user themselves. @param named the script's user and group. */
export function runnerOf(named: readonly string[], { globals }: Machine): Runner {
  const [user, group] = named.length > 0 ? named : (lastOf(globals, 'script_user')?.values ?? []);
  const change = (user: string) =>
    `setpriv --reuid=${shellWord(user)} --regid=${group === undefined ? `$(id -g ${shellWord(user)})` : shellWord(group)} --init-groups`;
  if (user === 'root') return { prefix: '', who: 'as root' };
  if (user !== undefined) return { prefix: `${change(user)} -- `, who: `as the user ${user}, who must exist` };
  if (lastOf(globals, 'enable_script_security') !== undefined)
    return {
      prefix: `$(id ${DEFAULT_USER} >/dev/null 2>&1 && echo ${change(DEFAULT_USER)} --) `,
      who: `as the user ${DEFAULT_USER}, or as root on a node without that user`,
    };
  return {
    prefix: '',
    who: `as root, as keepalived did unless the node has a user ${DEFAULT_USER}: then add \`script_user ${DEFAULT_USER}\` and import again`,
  };
}

/** One simple command for /bin/sh. @param more arguments that keepalived adds. */
export function commandOf(command: string, { prefix }: Runner, more: readonly string[] = []): string {
  if (!needsShell(command)) return prefix + shellLine([...splitWords(command), ...more]);
  // dash reads `&>` as "in the background", after which a check always succeeds
  const shell = /&>|\/dev\/(tcp|udp)\/|\[\[|==|<<<|<\(/.test(command) ? 'bash' : 'sh';
  return prefix + shellLine([shell, '-c', [command, ...more.map(shellWord)].join(' ')]);
}
