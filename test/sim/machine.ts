/** The `Machine` of a simulated host: it replaces the system calls of the product's agent loop. */

import { generateKeyPairSync } from 'node:crypto';
import type { Machine } from '../../node-agent/agent/machine.ts';
import { fail, PASSED } from '../../node-agent/conditions/probe.ts';
import type { GroupMachine } from '../../node-agent/groups/index.ts';
import type { GroupContext } from '../../node-agent/groups/machine.ts';
import type { Identity } from '../../node-agent/link/index.ts';
import { Policy } from '../../node-agent/policy/index.ts';
import type { Created } from '../../node-agent/resources/index.ts';
import { StateFile } from '../../node-agent/state/index.ts';
import type { Condition, Need, ResourceDeclaration } from '../../schemas/resources/index.ts';
import type { Agent } from './agent.ts';
import { watchedKeeper, watchedRunner } from './agent-decisions.ts';
import { LOOSE } from './clusters.ts';
import { SimulatedCgroups } from './databases/cgroups.ts';
import { instanceMachineOf } from './databases/instance-machine.ts';
import { INSTANCE } from './databases/kind.ts';
import { databaseResource } from './databases/resources.ts';
import { SimulatedDrbd } from './drbd/resource.ts';
import { DRBD_RESOURCE, PLAIN_AGENT, SCRIPTS, VOLUME, VOLUME_AGENT } from './features.ts';
import { addressOf, resourceAt } from './guard.ts';
import { GuardConnection } from './guard-connection.ts';
import type { Host } from './host.ts';
import { SimulatedPeers } from './peers.ts';
import { FenceAgents } from './power/fence-agents.ts';
import { RepairableResource, SimulatedResource } from './resource.ts';

const HISTORY = 'history';
const SUBNET = '192.0.2';
const ADDRESSES = Array.from({ length: 30 }, (_, index) => `${SUBNET}.${index + 1}`);
/** Nothing is signed here. */
const KEY = generateKeyPairSync('x25519').privateKey;
const nothing = () => undefined;

export function identityOf({ node, disk, place }: Host): Identity {
  const history = disk.read(HISTORY) ?? null;
  return { ...place, cluster: 'storm', node, history, key: KEY };
}

export function machineOf(agent: Agent): Machine {
  const { host, process, guard, disk } = agent;
  const { clock } = process;
  const files = new StateFile('', disk);
  return {
    decisions: watchedKeeper(agent),
    clock,
    files,
    cgroups: host.server && new SimulatedCgroups(process),
    newId: () => host.world.newId(),
    cpuMs: () => host.troubles.startMs,
    saveHistory: (history) => disk.write(HISTORY, history ?? ''),
    // the simulated join restarts the agent
    joinedSince: async () => undefined,
    peerKey: async () => KEY,
    upgradeGuard: async () => undefined,
    connectGuard: async (onLost) => {
      const isFirst = agent.onGuardLost === undefined;
      agent.onGuardLost = onLost;
      if (!isFirst) host.world.count('guard replaced in a pause');
      return new GuardConnection(isFirst ? guard : host.startGuard(), process);
    },
    guardIsDead: () => () => !guard.alive,
    watchdog: () => ({ flaw: nothing, runs: () => false, holder: nothing }),
    addresses: {
      read: ({ only = '' } = {}) => process.answer(() => interfacesWith(host, only)),
      mark: async () => ({ ok: true }),
      // an orphaned resource is stopped by force, which usually succeeds
      delete: (_interface, address) =>
        process.answer(() => {
          const isBusy = host.troubles.volumeIsBusy && address === VOLUME;
          if (isBusy || host.world.random.chance(0.3)) return { ok: false, reason: 'it stays' };
          for (const group of groupsWith(host, address)) host.world.referee.down(group, resourceAt(address), host.name);
          return { ok: true };
        }),
    },
    fileChanges: { all: async () => '', of: async () => '' },
    groups: () => groupMachineOf(agent, files),
    instances: instanceMachineOf(agent),
    link: (options) => agent.link(options),
    moves: {
      find: (place) =>
        process.answer(() => {
          const found = host.wires.find?.(host, place.url) ?? { problem: 'there is no other coordinator' };
          return 'problem' in found ? found : { ...found, identity: { ...identityOf(host), ...place } };
        }),
      save: async ({ url, clusterKey = host.place.clusterKey }) => {
        await disk.write('node.json', url);
        host.place = { url, clusterKey };
      },
      mayFollow: async () => true,
    },
    peers: (options) => {
      agent.peers = new SimulatedPeers(agent, options);
      return agent.peers;
    },
    power: new FenceAgents(agent),
    notifier: () => ({ close: nothing }),
  };
}

function groupMachineOf(agent: Agent, files: StateFile): GroupMachine {
  const { host, process } = agent;
  const { clock } = process;
  return {
    run: watchedRunner(agent),
    clock,
    files,
    cgroups: undefined,
    policy: () => ({
      load: () => process.answer(() => ({ policy: policyOf(host) })),
      notice: () => [],
      script: () => ({ problem: 'hosts have no scripts here' }),
    }),
    watchPolicy: (changed) => {
      agent.onPolicy = changed;
      return nothing;
    },
    watchHost: () => nothing,
    probes: {
      addresses: { read: async () => [], watchHost: () => nothing },
      units: {
        activity: async () => ({ active: 'inactive', sub: 'dead', job: false }),
        origin: () => Promise.reject(new Error('hosts have no units here')),
        watch: () => nothing,
      },
      cgroup: undefined,
      prober: (condition) => () => process.answer(() => (isMet(host, condition) ? PASSED : fail('it fails'))),
    },
    nodeBlocker: () => process.answer(() => (host.troubles.diskFails ? 'the disk is full' : undefined)),
    totalCpuMs: () => 0,
    releaseUnits: async () => true,
    create: async (declared, group) => resourceOf(agent, declared, group),
    alternatives: async () => undefined,
  };
}

function resourceOf(agent: Agent, declared: ResourceDeclaration, group: GroupContext): Created {
  const { drbd, workloads } = agent.host;
  if (declared.type === 'container' || declared.type === 'compose' || declared.type === 'vm')
    return workloads?.resource(agent, declared, group.group) ?? { problem: 'it has no runtimes' };
  if (declared.type === 'drbd')
    return drbd === undefined ? { problem: 'it has no DRBD' } : new SimulatedDrbd(agent, group, drbd);
  if (declared.type === 'promote' || (declared.type === 'ocf' && declared.id === INSTANCE))
    return databaseResource(agent, declared, group);
  return new (declared.id === 'ip' ? RepairableResource : SimulatedResource)(agent, declared, group);
}

/** Only a resource's check has a grace period. */
function isMet({ troubles, isLeader }: Host, condition: Condition | Need): boolean {
  if ('graceMs' in condition) return !troubles.checksFail;
  return !troubles.needsFail && (isLeader || !('leader' in condition));
}

/** Every address, agent and workload of the cluster but those that are refused here. */
function policyOf({ refuses, workloads }: Host): Policy {
  const names = [...(workloads?.layout.types.keys() ?? [])].filter((name) => !refuses.has(name));
  const allowed = refuses.size === 0 ? [`${SUBNET}.0/24`] : ADDRESSES.filter((address) => !refuses.has(address));
  const entry = (value: string) => ({ value, line: 1 });
  const params = new Map(
    Object.entries({ tuned: ['true'], vgname: ['vg0', 'vg1'], state: LOOSE }).map(([name, values]) => [
      name,
      { line: 1, values: values.map(entry) },
    ]),
  );
  const agents = [VOLUME_AGENT, PLAIN_AGENT, ...(refuses.has(INSTANCE) ? [] : ['heartbeat:pgsql', 'heartbeat:redis'])];
  return new Policy(
    {
      hasAllowKey: true,
      lists: {
        vip: allowed.map(entry),
        container: names.map(entry),
        compose: names.map((name) => entry(`/srv/${name}`)),
        vm: names.map(entry),
        drbd: [entry(DRBD_RESOURCE)],
        service: LOOSE.flatMap((id) => [entry(`${id}.service`), entry(`${id}.timer`)]),
      },
      agents: new Map(agents.filter((name) => !refuses.has(name)).map((name) => [name, { line: 1, params }])),
      scripts: new Map(SCRIPTS.map((name) => [name, entry(`/usr/local/bin/${name}`)])),
    },
    { vip: [`${SUBNET}.0/24`] },
  );
}

/** The groups that have this resource up on this host. */
function groupsWith({ world, name }: Host, address: string): string[] {
  const id = resourceAt(address);
  return world.referee.groups.filter(
    (group) => addressOf(group, id) === address && world.referee.isUp(group, id, name),
  );
}

function interfacesWith(host: Host, address: string) {
  if (groupsWith(host, address).length === 0) return [];
  const entry = { family: 4, address, prefixLength: 32, finite: true, marked: true } as const;
  return [{ name: 'eth0', up: true, loopback: false, neighbours: true, addresses: [entry] }];
}
