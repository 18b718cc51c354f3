/** Shared steps for power fencing: clusters with fence devices, their policies, and their state in the status. */
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import type { Device, NodePower } from '../../../schemas/api/power.ts';
import { type Client, type Cluster, documentOf, type Host, resources, until } from '../index.ts';
import { FenceDevice, PASSWORD, PASSWORD_FILE, type PolicyDevice, type Protocol } from '../power/device.ts';
import { fencePackages, selectFenceAgents } from '../power/fence-agents.ts';
import { installFirmware } from '../power/hardware.ts';
import { ipmi } from '../power/ipmi.ts';
import { PowerSwitch } from '../power/switch.ts';
import { goesOnWithout, safe, takeoverMs } from './outage-steps.ts';
import { lasting, type ScenarioOptions, stateDir } from './steps.ts';

export const pair = ['alice', 'bob'];
const POLL_MS = 500;
const DEADLINE_MS = 90_000;

/** Two nodes with fence agents and the devices' password, but without devices or a document. */
export const fenceable = {
  hosts: pair,
  services: ['server'],
  packages: fencePackages,
  document: null,
  pollMs: POLL_MS,
  timeoutMs: 500_000,
  async prepare(host) {
    await installFirmware(host);
    await selectFenceAgents(host);
    await host.writeFile(PASSWORD_FILE, `${PASSWORD}\n`, 0o600);
  },
} as const satisfies ScenarioOptions;

/** The group `web` on alice and bob. @param setting one more line of the group, such as `fence: power`. */
export function webWith(setting = '', lines: readonly string[] = [resources.vip, resources.server]): string {
  return `${documentOf(pair, lines)}    ${setting}\n`;
}

export async function bmcOf(cluster: Cluster, name: string, protocol: Protocol = ipmi): Promise<FenceDevice> {
  return await FenceDevice.create(cluster.lab, protocol, PowerSwitch.chassis(cluster.host(name)));
}

/** Replaces the `power` section of a node's policy. */
export async function setDevices(host: Host, power: Record<string, PolicyDevice | PolicyDevice[]>): Promise<void> {
  const file = `${stateDir}/policy.yaml`;
  await host.writeFile(`${file}.new`, stringify({ ...parse(await host.readFile(file)), power }), 0o600);
  await rename(await host.path(`${file}.new`), await host.path(file));
}

/** Waits until alice's `power` in the status satisfies the predicate. @returns it. */
export async function waitForPower(
  cluster: Cluster,
  what: string,
  predicate: (power: NodePower) => boolean,
  deadlineMs = DEADLINE_MS,
): Promise<NodePower> {
  const satisfied = async () => {
    const power = (await cluster.status()).nodes.alice?.power;
    if (power === undefined || !predicate(power)) throw new Error(`the status has ${JSON.stringify(power)}`);
    return power;
  };
  return await until(satisfied, { deadlineMs, everyMs: POLL_MS, what });
}

/** Waits until bob's device for alice has this state and verification. */
export async function waitForDevice(
  cluster: Cluster,
  state: Device['state'],
  verification: Device['verification'],
): Promise<NodePower> {
  return await waitForPower(cluster, `a device that is ${state}, with verification ${verification}`, ({ devices }) =>
    devices.some((device) => device.via === 'bob' && device.state === state && device.verification === verification),
  );
}

export const FENCE_ALICE = ['node', 'fence', 'alice', '--yes'];

/** Gives bob a verified BMC of alice, with an empty log. Only `ipmi` reports an identity; the others take a `node fence`. */
export async function verifiedBmc(cluster: Cluster, protocol: Protocol = ipmi): Promise<FenceDevice> {
  const bmc = await bmcOf(cluster, 'alice', protocol);
  await setDevices(cluster.host('bob'), { alice: bmc.entry });
  if (protocol !== ipmi) {
    await waitForDevice(cluster, 'on', 'none');
    await cluster.product.mustCli(FENCE_ALICE);
    await cluster.host('alice').boot();
    bmc.power.commands.length = 0;
  }
  await waitForDevice(cluster, 'on', protocol === ipmi ? 'identity' : 'fence');
  return bmc;
}

/** Boots alice if it is off, and makes it the owner of a group that bob can take over. @returns alice. */
export async function ownedByAlice(cluster: Cluster, group = 'web'): Promise<Host> {
  const alice = cluster.host('alice');
  if (alice.state.is === 'off') await alice.boot();
  await cluster.healthy(group, DEADLINE_MS, pair.length);
  if ((await cluster.why(group)).owner !== 'alice') await cluster.product.mustCli(['move', group, '--to', 'alice']);
  await cluster.settled('running', { group, on: 'alice' });
  await safe(cluster, group);
  return alice;
}

/** Freezes every process of the host. Its BMC still reads on. */
export async function hang(host: Host): Promise<void> {
  await writeFile(join(host.cgroup, 'cgroup.freeze'), '1');
}

/** Waits until bob serves a request sent after `sinceMs`. @returns the time from `sinceMs` to its first response. */
export async function servedByBob(client: Client, sinceMs: number, deadlineMs = DEADLINE_MS): Promise<number> {
  const first = () => client.answers.find(({ sentMs, text }) => sentMs >= sinceMs && text === 'bob');
  return (await until(first, { deadlineMs, everyMs: 100, what: 'a response from bob' })).answeredMs - sinceMs;
}

export const DEATHS = { 'loses power': (host: Host) => host.powerCut(), hangs: hang };

export const OUTAGES = {
  'coordinator restarts': {
    begin: ({ product }: Cluster) => product.stopCoordinator('SIGKILL'),
    end: ({ product }: Cluster) => product.startCoordinator(),
  },
  'uplink returns': {
    begin: ({ lab }: Cluster) => lab.arbiter.cut('uplink'),
    end: ({ lab }: Cluster) => lab.arbiter.mend('uplink'),
  },
};

/** Plays an outage in which bob abstains and then alice, the owner, dies. Resolves when the outage has ended. */
export async function ownerDiesInOutage(
  cluster: Cluster,
  death: keyof typeof DEATHS,
  outage: keyof typeof OUTAGES,
): Promise<void> {
  const alice = await ownedByAlice(cluster);
  await OUTAGES[outage].begin(cluster);
  await goesOnWithout(alice, ['bob']);
  await DEATHS[death](alice);
  await lasting(takeoverMs, 'the rest of the outage');
  await OUTAGES[outage].end(cluster);
}
