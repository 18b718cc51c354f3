/** Which version each part of a cluster runs, and which parts are older than others. Pure. */

import { capabilitiesWith } from '../../../node-agent/leases/index.ts';
import type { Status } from '../../../schemas/api/api.ts';
import type { Release, Versions } from '../../../schemas/api/versions.ts';
import type { LeaseTiming } from '../../../schemas/lease-timing.ts';
import * as can from '../../../schemas/wire/capabilities.ts';

export interface UpgradeFacts {
  /** The release of this executable. */
  readonly command: Release;
  readonly status: Status;
  /** Undefined if the coordinator is too old to report versions. */
  readonly versions: Versions | undefined;
  /** The coordinator's platform, if it reports one. */
  readonly platform: Versions['coordinator']['platform'] | undefined;
  /** The timing of the current document. Undefined before the first `apply`. */
  readonly timing: LeaseTiming | undefined;
}

export interface Part {
  readonly kind: 'command' | 'standby' | 'coordinator' | 'agent' | 'guard';
  /** The node, or the host of a standby. */
  readonly name: string | null;
  /** Null if the part reports no version. */
  readonly version: string | null;
  /** Compared with the newest part. */
  readonly state: 'current' | 'older' | 'unknown';
  /** Why it is older or unknown. */
  readonly detail: string | null;
  /** Missing capabilities. */
  readonly lacks: readonly string[];
}

const AGENT_CAPABILITIES = capabilitiesWith({ resets: false, passes: false, rests: false }, false);
const ALL_CAPABILITIES = capabilitiesWith({ resets: true, passes: true, rests: true }, false);
const GUARD_CAPABILITIES = ALL_CAPABILITIES.filter((capability) => !AGENT_CAPABILITIES.includes(capability));

/** The feature that depends on each capability. */
const FEATURES: Readonly<Record<string, string>> = {
  [can.ABSTAINS]: 'surviving the loss of a node during a coordinator outage',
  [can.DELAYS_ABSTENTION]: '`outage.abstainAfter`',
  [can.RELEASES_ON_REQUEST]: 'releasing a removed group after a restart of the agent',
  [can.KEEPS_RECOVERY_SNAPSHOT]: '`coordinator adopt`',
  [can.CHECKS]: '`check` of a resource',
  [can.REPORTS_NEEDS]: '`needs` of a group',
  [can.RUNS_EVERYWHERE]: '`everywhere: true`',
  [can.PROMOTES]: '`promotable` and `promote`',
  [can.PROBES_REPLICATION]: 'probes of a database’s replication',
  [can.RUNS_SCRIPTS]: '`onStart` and `onStop`',
  [can.RUNS_TIMERS]: 'systemd timers',
  [can.ROUTES]: 'routes and rules of an address',
  [can.SHORT_LEASES]: '`lease: lan`',
  [can.ADAPTS_LEASE]: '`lease: auto`',
  [can.RESTARTS]: '`group restart`',
  [can.DRILLS]: '`drill coordinator`',
  [can.RUNS_PREFLIGHT]: 'preflight checks before a document is applied',
  [can.RESTARTS_FEWEST]: 'restarting only what a document changes',
  [can.DEFERS_STARTS]: 'obeying `after` when a document takes a disk out of a running group',
  [can.SUPPORTS_LINK_GRACE]: 'a grace period for a link that is down',
  [can.RESETS_ALWAYS]: '`fence: always`',
  [can.FENCES_POWER]: 'power fencing',
  [can.TRANSFERS_RESOURCES]: 'moving a resource to another group without a stop',
  [can.EXTENDS_PAUSED_LEASES]: 'a paused group surviving loss of contact with the coordinator',
};

export const featureOf = (capability: string): string => FEATURES[capability] ?? capability;

/** Compares semantic versions: 0.9.0 < 0.10.0-rc.1 < 0.10.0. */
export function byVersion(a: string, b: string): number {
  const split = (version: string) => /^([^-+]*)(?:-([^+]*))?/.exec(version)?.slice(1) ?? [];
  const [[coreA = '', preA], [coreB = '', preB]] = [split(a), split(b)];
  const compare = (x: string, y: string) => x.localeCompare(y, 'en', { numeric: true });
  if (compare(coreA, coreB) !== 0) return compare(coreA, coreB);
  return preA === undefined || preB === undefined
    ? Number(preA === undefined) - Number(preB === undefined)
    : compare(preA, preB);
}

/** The newest release that any part runs. */
export function newestOf({ command, versions, status }: UpgradeFacts): Release {
  const others =
    versions === undefined ? [] : [versions.coordinator, ...versions.standbys.flatMap(({ release }) => release ?? [])];
  const releases = [command, ...others];
  const named = [...releases.map(({ version }) => version), ...agentsIn(status).map(({ version }) => version)];
  return {
    version: named.toSorted(byVersion).at(-1) ?? command.version,
    dataVersion: Math.max(...releases.map(({ dataVersion }) => dataVersion)),
  };
}

function agentsIn({ nodes }: Status) {
  return Object.entries(nodes).flatMap(([name, { agentVersion, joined, oldGuard }]) =>
    agentVersion === null || !joined ? [] : [{ name, version: agentVersion, oldGuard: oldGuard === true }],
  );
}

/** Lists the parts in upgrade order. */
export function partsOf(facts: UpgradeFacts): Part[] {
  const { command, versions, status } = facts;
  const newest = newestOf(facts);
  const toPart = (kind: Part['kind'], name: string | null, { version, dataVersion }: Release): Part => {
    const data = `stores data of version ${dataVersion}, not ${newest.dataVersion}`;
    const why = olderNumber(version, newest) ?? (dataVersion < newest.dataVersion ? data : null);
    return { kind, name, version, state: why === null ? 'current' : 'older', detail: why, lacks: [] };
  };
  const unreported = { version: null, state: 'older', detail: 'is too old to report its version', lacks: [] } as const;
  const standbys = (status.standbys ?? []).map(({ host }): Part => {
    const release = versions?.standbys.find((one) => one.host === host)?.release;
    if (release != null) return toPart('standby', host, release);
    const detail = 'has not reported its version: it is older, or has not connected since the coordinator started';
    return { ...unreported, kind: 'standby', name: host, state: 'unknown', detail };
  });
  return [
    toPart('command', null, command),
    ...standbys,
    versions === undefined
      ? { kind: 'coordinator', name: null, ...unreported }
      : toPart('coordinator', null, versions.coordinator),
    ...agentsIn(status).flatMap((agent) => nodeParts(agent, versions, newest)),
  ];
}

const olderNumber = (version: string, newest: Release) =>
  byVersion(version, newest.version) < 0 ? `is ${version}, the newest part is ${newest.version}` : null;

function nodeParts(
  { name, version, oldGuard }: ReturnType<typeof agentsIn>[number],
  versions: Versions | undefined,
  newest: Release,
): Part[] {
  const capabilities = versions?.nodes[name]?.abilities;
  const lacking = (all: readonly string[]) => all.filter((capability) => capabilities?.includes(capability) === false);
  const lacks = lacking(AGENT_CAPABILITIES);
  const build = `is an older build of ${version}`;
  const why = olderNumber(version, newest) ?? (lacks.length > 0 ? build : null);
  const unknown = { state: 'unknown', detail: 'the coordinator is too old to report which build it is' } as const;
  const known =
    why === null ? ({ state: 'current', detail: null } as const) : ({ state: 'older', detail: why } as const);
  const agent: Part = {
    kind: 'agent',
    name,
    version,
    ...(why === null && capabilities === undefined ? unknown : known),
    lacks,
  };
  const guard: Part = { ...agent, kind: 'guard', lacks: lacking(GUARD_CAPABILITIES) };
  if (oldGuard || (agent.state === 'current' && guard.lacks.length > 0))
    return [agent, { ...guard, version: null, state: 'older', detail: 'is not the same version as its agent' }];
  return [agent, { ...guard, detail: agent.state === 'current' ? null : 'as its agent' }];
}

/** `the coordinator`, `the agent of alice` */
export function partText({ kind, name }: Pick<Part, 'kind' | 'name'>): string {
  if (name === null) return kind === 'command' ? 'this command' : `the ${kind}`;
  return kind === 'standby' ? `the standby at ${name}` : `the ${kind} of ${name}`;
}
