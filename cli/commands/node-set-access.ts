/** `node set-access`: stores a service token of Cloudflare Access on the local node. */
import { saveServiceTokens } from '../../node-agent/link/index.ts';
import { textOf } from '../../node-agent/system/index.ts';
import { Client } from '../client/client.ts';
import { coordinatorUrl, withoutCluster } from '../client/context.ts';
import { serviceTokenFor } from '../client/service-token.ts';
import { CliError, EXIT } from '../exit.ts';
import { printDone, type Setting } from '../setting.ts';
import { nodeHere } from './coordinator.ts';

export async function setAccess(setting: Setting, urlText: string | undefined): Promise<void> {
  const { io, stateDir, options } = setting;
  const node = await nodeHere(stateDir, '`holdfast join` stores the service token of a new node');
  const url = withoutCluster(coordinatorUrl(urlText ?? options.url ?? node.url), node.cluster);
  const serviceTokens = serviceTokenFor(url, io.env);
  if (serviceTokens === undefined)
    throw new CliError(EXIT.notSetUp, `there is no service token for ${url.href}`, {
      next: 'set CF_ACCESS_CLIENT_ID and CF_ACCESS_CLIENT_SECRET; the URL must be https, without a fingerprint',
    });
  // a mistyped token must not replace a valid one
  await new Client({ url, cluster: undefined, token: undefined, serviceTokens }).call('health');
  const path = await saveServiceTokens(stateDir, serviceTokens).catch((cause: unknown) => {
    throw new CliError(EXIT.refused, textOf(cause), { cause });
  });
  printDone(setting, `saved the service token for ${url.origin} in ${path}; the agent needs no restart`);
}
