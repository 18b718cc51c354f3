/** The steps of an upgrade in order, each with its commands and its impact. Commands are for this machine's package manager. */

import { runsOn } from '../../../messages/refusals.ts';
import { ruledOut, successor } from '../../../messages/takeover.ts';
import { packageCommand } from '../../../node-agent/system/index.ts';
import { chosenTiming } from '../../../schemas/api/auto-lease.ts';
import { formatElapsed } from '../../../schemas/duration.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { someOf } from '../../../schemas/phrases.ts';
import { newestOf, type Part, partText, type UpgradeFacts } from './parts.ts';

export interface Step {
  readonly kind: Part['kind'] | 'backup';
  /** The node, or the host of a standby. */
  readonly name: string | null;
  /** What to do and where. */
  readonly title: string;
  readonly commands: readonly string[];
  readonly costs: readonly string[];
}

/** With less time than this for its restart, the agent of a slow or busy machine loses its leases. */
const TIGHT_MS = 2_000;
const DATA = '/var/lib/holdfast-coordinator';
const DEPLOY = 'git pull && npm install && npm run deploy';

const install = (packages: string) => packageCommand('upgrade', packages);

const COSTS = {
  command: [
    'this also upgrades an agent or a coordinator on this machine: if there is one, leave it to its own step',
    'then run `holdfast upgrade` again',
  ],
  standby: [
    'it restarts and replicates all data again; the cluster does not notice',
    'it comes before the coordinator, because it refuses data of a newer version',
  ],
  guard: [
    'the new guard takes over leases and watchdog, and nothing stops; if the old one stays, `holdfast doctor` there says why',
  ],
};

/** @param parts the parts to upgrade. */
export function stepsFor(parts: readonly Part[], facts: UpgradeFacts): Step[] {
  const { status } = facts;
  const of = (kind: Part['kind']) => parts.filter((part) => part.kind === kind);
  const agents = of('agent').map(({ name }) => name ?? '');
  // the nodes with the fewest groups come first, so that a bad release shows there
  const inOrder = agents.toSorted((a, b) => runsOn(a, status.groups).length - runsOn(b, status.groups).length);
  return [
    // before the command: on the coordinator's machine, the package manager upgrades both together
    ...(of('coordinator').length > 0 ? [backupStep(facts)] : []),
    ...of('command').map((part) => upgradeStep(part, [install('holdfast')], COSTS.command)),
    ...of('standby').map((part) => upgradeStep(part, [install('holdfast holdfast-coordinator')], COSTS.standby)),
    ...of('coordinator').map((part) => coordinatorStep(part, facts)),
    ...inOrder.map((node) => agentStep(node, facts)),
    ...of('guard')
      .filter(({ name }) => !agents.includes(name ?? ''))
      .map((part) => upgradeStep(part, [`systemctl restart holdfast   # on ${part.name}`], COSTS.guard)),
  ];
}

function upgradeStep(part: Pick<Part, 'kind' | 'name'>, commands: readonly string[], costs: readonly string[]): Step {
  return { kind: part.kind, name: part.name, title: `upgrade ${partText(part)}`, commands, costs };
}

function backupStep({ versions, platform, status }: UpgradeFacts): Step {
  const step = { kind: 'backup', name: null } as const;
  const { cluster } = status;
  if (versions !== undefined) {
    const costs = ['nothing stops. Do the same for every other cluster of this coordinator'];
    const commands = [`holdfast --cluster ${cluster} cluster backup ${cluster}.backup`];
    return { ...step, title: 'take a backup', commands, costs };
  }
  const save = `holdfast --cluster ${cluster} config get > ${cluster}.yaml`;
  const copy = `systemctl stop holdfast-coordinator && cp -a ${DATA} /var/backups/holdfast-$(date +%F); systemctl start holdfast-coordinator`;
  return {
    ...step,
    title: 'save the coordinator’s data; it is too old for `cluster backup`',
    commands: [save, platform === 'own' ? copy : `${copy}   # on its machine, unless it is on Cloudflare`],
    costs: ['the coordinator is down during the copy, as during its upgrade'],
  };
}

function coordinatorStep(part: Part, facts: UpgradeFacts): Step {
  const { status, platform, versions } = facts;
  const packages = install('holdfast holdfast-coordinator');
  const either = [`${packages}   # on its machine`, `${DEPLOY}   # or on Cloudflare`];
  const commands = platform === undefined ? either : [platform === 'own' ? packages : DEPLOY];
  const exposed = Object.entries(status.groups).flatMap(([name, { owner, outage }]) =>
    owner !== null && outage?.survives !== true ? [name] : [],
  );
  const { leaseMs, stopMs, renewMs } = chosenTiming(status.autoLease) ?? facts.timing ?? LEASE_PROFILES.default;
  const [from, to] = [versions?.coordinator.dataVersion, newestOf(facts).dataVersion];
  const back = versions === undefined ? 'the copy of its data' : 'the backup';
  return upgradeStep(part, commands, [
    'it restarts; nothing fails over until it is back and the nodes have reported',
    exposed.length === 0
      ? 'groups keep running on the promises of the nodes'
      : `these groups stop if it is down for more than ${formatElapsed(leaseMs - stopMs - renewMs)}, and start again afterwards: ${someOf(exposed, ', ')}`,
    from !== undefined && from < to
      ? `it migrates its data from version ${from} to ${to}, and that cannot be undone: a rollback needs the older release with ${back}`
      : `if it migrates its data, that cannot be undone: a rollback needs the older release with ${back}`,
  ]);
}

function agentStep(node: string, { status, timing = LEASE_PROFILES.default }: UpgradeFacts): Step {
  const groups = runsOn(node, status.groups);
  const leftMs = timing.leaseMs - timing.stopMs;
  const stranded = Object.entries(status.groups).flatMap(([name, group]) =>
    group.owner === node && (successor(group) ?? ruledOut(group)) === undefined ? [name] : [],
  );
  // a drain would stop these for the whole step
  const isTight = groups.length > 0 && stranded.length === 0 && leftMs < TIGHT_MS;
  const upgrade = `${install('holdfast')}   # on ${node}`;
  const running = `${someOf(groups, ', ')} ${groups.length === 1 ? 'keeps' : 'keep'} running if the new agent starts within ${formatElapsed(leftMs)}; otherwise the lease expires and ${stranded.length === 0 ? 'another node takes over' : `${someOf(stranded, ', ')} ${stranded.length === 1 ? 'is' : 'are'} down until then, because no other node would take over`}`;
  const drained = `the lease leaves only ${formatElapsed(leftMs)} for that, so the drain moves ${someOf(groups, ', ')} first`;
  const costs = [`the agent restarts and replaces its guard; ${node} takes over nothing meanwhile`];
  if (groups.length > 0) costs.push(isTight ? drained : running);
  const commands = isTight ? [`holdfast node drain ${node}`, upgrade, `holdfast node ready ${node}`] : [upgrade];
  return upgradeStep({ kind: 'agent', name: node }, commands, costs);
}
