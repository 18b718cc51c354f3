/** `upgrade`: gathers the facts for the plan in cli/doctor/upgrade/. */

import { VERSION } from '../../node-agent/version.ts';
import type { Status } from '../../schemas/api/api.ts';
import { DATA_VERSION } from '../../schemas/api/versions.ts';
import type { Config } from '../../schemas/document/config.ts';
import { parseDocument } from '../../schemas/document/document.ts';
import { type Client, Refused } from '../client/client.ts';
import type { UpgradePlan } from '../doctor/index.ts';
import { type CliError, orUndefined } from '../exit.ts';
import { print, type Register, type Setting } from '../setting.ts';
import { upgradeText } from '../text/upgrade.ts';

/** @returns undefined before the first document. */
export async function fetchConfig(client: Client): Promise<Config | undefined> {
  const { document } = (await client.call('getConfiguration')).value;
  const parsed = document === '' ? undefined : parseDocument(document);
  return parsed?.ok === true ? parsed.config : undefined;
}

export async function fetchUpgradePlan(
  client: Client,
  status: Status,
  config: Config | undefined,
): Promise<UpgradePlan> {
  const { upgradePlan } = await import('../doctor/index.ts');
  const isTooOld = (error: CliError) => error instanceof Refused && error.problem.code === 'not-found';
  const versions = (await orUndefined(client.call('getVersions'), isTooOld))?.value;
  const { operations } = (await client.call('listOperations')).value;
  const platform = versions?.coordinator.platform ?? (await platformByHealth(client));
  const command = { version: VERSION, dataVersion: DATA_VERSION };
  return upgradePlan({ command, status, versions, platform, timing: config?.timing }, operations);
}

/** A missing `machine` does not prove Cloudflare: the first release reports none on any platform. */
async function platformByHealth(client: Client): Promise<'own' | undefined> {
  return (await client.call('health')).value.machine === undefined ? undefined : 'own';
}

async function upgrade(setting: Setting): Promise<void> {
  const client = await setting.connect();
  const { value: status } = await client.call('getStatus');
  const plan = await fetchUpgradePlan(client, status, await fetchConfig(client));
  const { cluster } = status;
  print(setting, { schema: 'holdfast/upgrade/v1', cluster, ...plan }, upgradeText(cluster, plan, setting.io));
}

export const registerUpgrade: Register = (program, action) => {
  program
    .command('upgrade')
    .description('Show which versions run, what to upgrade next, and what that costs; installs nothing')
    .epilogue(`
It compares this command, the coordinator, its standbys, and each agent and guard with the newest of them. It does not look for releases: until a part
runs a newer one, it shows the steps for the next. Take the backup before you install anything. A token of any role will do. \`holdfast doctor\` checks the same, and has the exit codes for a monitor.

Example: holdfast upgrade
Example: holdfast upgrade --json | jq -e '.obstacles == []'   (before each step of a script)`)
    .action(action(upgrade));
};
