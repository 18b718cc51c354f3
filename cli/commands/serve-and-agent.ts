/** `serve` and `agent`: run the coordinator or the agent in the foreground. */

import { DEFAULT_STATE_DIR } from '../../node-agent/state/index.ts';
import { REQUESTS_PER_MINUTE } from '../../schemas/limits.ts';
import { serviceTokenFor } from '../client/service-token.ts';
import { besideExecutable } from '../installed.ts';
import type { Io } from '../io.ts';
import type { AgentOptions } from '../machine/agent.ts';
import { COORDINATOR_FILE, listenAddress, standbyIn, type TlsArguments, tlsChoice } from '../machine/environment.ts';
import type { Register } from '../setting.ts';

export const registerServe: Register = (program, action) => {
  program
    .command('serve')
    .requiredOption('--listen <address:port>', 'where agents and operators reach it')
    .requiredOption('--data <dir>', 'the data directory; admin.token is written there at the first start')
    .option('--tls', 'serve TLS with a self-signed certificate in --data; join tokens and contexts pin it')
    .option('--cert <file>', 'serve TLS with this certificate chain (PEM); reloaded when it is renewed')
    .option('--key <file>', 'the private key of --cert (PEM)')
    .option('--allow-http', 'with TLS: also accept tokens over plain HTTP, until every client has switched')
    .option(
      '--standby-of <url>',
      'replicate all clusters of that coordinator, to replace it if it is lost: holdfast coordinator adopt',
    )
    .description('Run the coordinator on this machine, on embedded workerd')
    .epilogue(`
In its environment:
  HOLDFAST_REQUESTS_PER_MINUTE  rate limit per token (default ${REQUESTS_PER_MINUTE}; 0: no limit); agents are not counted
  HOLDFAST_STANDBY_OF           as --standby-of
  CF_ACCESS_CLIENT_ID           with CF_ACCESS_CLIENT_SECRET, the Cloudflare Access service token for --standby-of
  HOLDFAST_TLS=yes              as --tls; HOLDFAST_TLS_CERT, HOLDFAST_TLS_KEY and HOLDFAST_ALLOW_HTTP=yes likewise

With TLS the same port keeps serving nodes that joined by http://; \`holdfast node set-url\` moves them over.
With --standby-of, --token-file has the administrator’s token of that coordinator; the default is the token in --data.

Examples:
  holdfast serve --tls --listen 0.0.0.0:8443 --data /var/lib/holdfast-coordinator
  holdfast serve --cert fullchain.pem --key privkey.pem --listen 0.0.0.0:8443 --data /srv/holdfast
  holdfast serve --tls --listen 0.0.0.0:8443 --data /srv/standby --standby-of https://ha.example.org --token-file /root/token`)
    .action(
      action(async ({ io, options }, { listen, data, standbyOf: given, ...rest }: ServeArguments) => {
        const address = listenAddress(listen, io.env);
        const tls = tlsChoice(rest, io.env);
        const standbyOf = await standbyFrom(given, options.tokenFile, io);
        const { serve } = await import('../machine/serve.ts');
        io.exit.code = await serve({
          listen: address,
          data,
          coordinatorDir: besideExecutable('coordinator'),
          standbyOf,
          tls,
        });
      }),
    );
};

interface ServeArguments extends TlsArguments {
  readonly listen: string;
  readonly data: string;
  readonly standbyOf?: string;
}

/** The URL of the coordinator to replicate, and its administrator's token if that differs from the local one. */
async function standbyFrom(standbyOf: string | undefined, tokenFile: string | undefined, io: Io) {
  const given = standbyOf ?? standbyIn(io.env);
  if (given === '') return undefined;
  const { coordinatorUrl, readToken } = await import('../client/context.ts');
  const url = coordinatorUrl(given, standbyOf === undefined ? `HOLDFAST_STANDBY_OF in ${COORDINATOR_FILE}: ` : '');
  return {
    url,
    serviceTokens: serviceTokenFor(url, io.env),
    token: tokenFile === undefined ? undefined : await readToken(tokenFile, io),
  };
}

/** Shared by `agent` and `join`. */
export const RESET_OPTION = [
  '--reset <how>',
  'how this machine fences itself if the guard cannot fence a group: none; watchdog, also if agent, guard or kernel hang; sysrq, by the guard',
] as const;
export const WATCHDOG_OPTION = [
  '--watchdog <device>',
  'with --reset=watchdog: its device (default: /dev/watchdog)',
] as const;

export const registerAgent: Register = (program, action) => {
  program
    .command('agent')
    .option('--state-dir <dir>', 'where `holdfast join` put the identity', DEFAULT_STATE_DIR)
    .option(...RESET_OPTION, 'none')
    .option(...WATCHDOG_OPTION)
    .option('--owns-listen <address:port>', 'serve GET /owns/GROUP for load balancers: 200 on the owner, 503 elsewhere')
    .description('Run the agent in the foreground, as the service unit does')
    .epilogue('Example: holdfast agent --state-dir /var/lib/holdfast')
    .action(
      action(async ({ io }, options: AgentOptions) => {
        const { startAgent } = await import('../machine/agent.ts');
        io.exit.code = await startAgent(options);
      }),
    );
};
