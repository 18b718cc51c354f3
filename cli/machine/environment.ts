/**
 * Environment variables. Shells, systemd and container tools read the files with them by different rules: quotes and line ends may be part of
 * the value, and systemd ignores lines that begin with `export`.
 */
import { plainValue } from '../../schemas/text.ts';
import { CliError, EXIT } from '../exit.ts';
import type { Io } from '../io.ts';

/** Read by the unit of the coordinator. */
export const COORDINATOR_FILE = '/etc/default/holdfast-coordinator';
/** Read by the unit of the agent. */
const AGENT_FILE = '/etc/default/holdfast';

/** @returns the value without quotes and blanks around it; undefined if it is empty. */
export function variable(env: Io['env'], name: string): string | undefined {
  const value = plainValue(env[name] ?? '');
  return value === '' ? undefined : value;
}

/** systemd includes a trailing comment in the value. The `#sha256` pin of a URL is not a comment. */
export const withoutComment = (value: string): string => value.replace(/(\s+#|#(?!sha256)).*$/s, '');

/**
 * Checks `--listen`, which the unit sets from `HOLDFAST_LISTEN`.
 * @throws {CliError} `usage`, with the source of the invalid value.
 */
export function listenAddress(given: string, env: Io['env']): string {
  const address = plainValue(withoutComment(given)).replace(/^http:\/\/|\/$/g, '');
  if (/^(\[[0-9a-fA-F:.]+\]|[^\s:/]+):\d{1,5}$/.test(address)) return address;
  if (given !== '' && given !== env.HOLDFAST_LISTEN)
    throw new CliError(EXIT.usage, `--listen: “${given}” is not ADDRESS:PORT`, {
      next: 'for example --listen 127.0.0.1:8787 or --listen [::]:8787',
    });
  const wrong = given === '' ? 'is not set, or is on a line that systemd ignores' : `is “${given}”, not ADDRESS:PORT`;
  throw new CliError(EXIT.usage, `HOLDFAST_LISTEN in ${COORDINATOR_FILE} ${wrong}`, {
    next: `write it there as HOLDFAST_LISTEN=127.0.0.1:8443, without \`export\` and in a file without a byte order mark; then systemctl restart holdfast-coordinator`,
  });
}

/** @returns the URL of the primary coordinator; empty if this one is not a standby. */
export const standbyIn = (env: Io['env']): string => plainValue(withoutComment(env.HOLDFAST_STANDBY_OF ?? ''));

export interface TlsChoice {
  /** Undefined: the coordinator's own certificate. */
  readonly files: { readonly cert: string; readonly key: string } | undefined;
  /** Tokens are accepted over plain HTTP too. */
  readonly allowsHttp: boolean;
}

export interface TlsArguments {
  readonly tls?: boolean;
  readonly cert?: string;
  readonly key?: string;
  readonly allowHttp?: boolean;
}

/** Reads the options of `serve`, and the variables that stand for them. @returns undefined for plain HTTP. @throws {CliError} `usage` */
export function tlsChoice(given: TlsArguments, env: Io['env']): TlsChoice | undefined {
  const set = (name: string) => plainValue(withoutComment(env[name] ?? '')) || undefined;
  const isOn = (name: string) => {
    const value = set(name);
    if (value === undefined) return undefined;
    if (/^(yes|true|on|1|no|false|off|0)$/i.test(value)) return /^(yes|true|on|1)$/i.test(value);
    throw new CliError(EXIT.usage, `${name} is “${value}”, not yes or no`, {
      next: `the service reads it from ${COORDINATOR_FILE}`,
    });
  };
  const { cert = set('HOLDFAST_TLS_CERT'), key = set('HOLDFAST_TLS_KEY') } = given;
  if ((cert === undefined) !== (key === undefined))
    throw new CliError(EXIT.usage, 'a certificate and its key go together', {
      next: `give both --cert and --key (HOLDFAST_TLS_CERT and HOLDFAST_TLS_KEY in ${COORDINATOR_FILE}), or --tls alone for a self-signed certificate`,
    });
  const files = cert === undefined || key === undefined ? undefined : { cert, key };
  const wanted = given.tls ?? (given.cert === undefined ? isOn('HOLDFAST_TLS') : true) ?? files !== undefined;
  return wanted ? { files, allowsHttp: given.allowHttp ?? isOn('HOLDFAST_ALLOW_HTTP') ?? false } : undefined;
}

/** @returns a hint on where to correct the agent's options, if they come from its unit. */
export function agentOptionsPlace(env: Io['env']): string | undefined {
  const options = variable(env, 'HOLDFAST_AGENT_OPTIONS');
  if (options === undefined) return undefined;
  return `HOLDFAST_AGENT_OPTIONS in ${AGENT_FILE} is “${options}”; fix it there, and systemctl restart holdfast`;
}
