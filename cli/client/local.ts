/**
 * Queries the local agent when the coordinator is unavailable: one line of JSON over its socket. The output names its
 * source, because one node does not see the whole cluster.
 */
import { connect } from 'node:net';
import { join } from 'node:path';
import * as z from 'zod';
import { probeCoordinator, readNodeFile, removedText, updateNodeFile } from '../../node-agent/link/index.ts';
import { formatElapsed } from '../../schemas/duration.ts';
import { someOf } from '../../schemas/phrases.ts';
import { CliError, EXIT } from '../exit.ts';
import { printJson, type Setting } from '../setting.ts';
import { oneLine, table } from '../text/format.ts';
import { type Client, CloudflareFailure, NodeReadsUnsupported, Refused } from './client.ts';

const ANSWER_WITHIN_MS = 2_000;
/** Longer, because the agent may have to wait for the coordinator. */
const DONE_WITHIN_MS = 20_000;
const MAX_ANSWER_BYTES = 4 * 1024 * 1024;

/** Every field is optional, because the agent may be of another version. */
const localStatusSchema = z.looseObject({
  cluster: z.string().optional(),
  node: z.string().optional(),
  revision: z.int().optional(),
  /** Present instead of everything else while the agent is starting. */
  error: z.string().optional(),
  connected: z.boolean().optional(),
  /** The coordinator no longer accepts this node as a member. */
  removed: z.boolean().optional(),
  coordinator: z.looseObject({ lastAnswerMs: z.number().optional(), trouble: z.string().optional() }).optional(),
  /** The time until a rejected agent probes the coordinator again. */
  backoffMs: z.number().optional(),
  quarantineMs: z.number().optional(),
  /** Why the running guard is of another version than the agent; null: it is the same. */
  oldGuard: z.string().nullable().optional(),
  /** Time since the last contact with each peer; null if there was none since the agent started. */
  peersHeardMs: z.record(z.string(), z.number().nullable()).optional(),
  groups: z
    .array(
      z.looseObject({
        group: z.string(),
        state: z.string(),
        epoch: z.int().optional(),
        reason: z.string().optional(),
        leaseRemainingMs: z.number().nullable().optional(),
        phase: z.string().nullable().optional(),
        voters: z.array(z.string()).optional(),
        livesOnPromises: z.boolean().optional(),
        /** Voters whose promises the owner does not need. */
        abstaining: z.array(z.string()).optional(),
        /** The owner from whose lease this node abstains. */
        abstainsFrom: z.string().nullable().optional(),
        /** The owner to which this node has promised not to start the group. */
        promisedTo: z.string().nullable().optional(),
        copies: z.array(z.looseObject({ name: z.string() })).optional(),
        /** Orphans: resources that are active here without a lease. */
        unleased: z.array(z.looseObject({ resource: z.string(), reason: z.string() })).optional(),
        resources: z
          .array(z.looseObject({ id: z.string(), state: z.string(), reason: z.string().optional() }))
          .optional(),
      }),
    )
    .optional(),
});
export type LocalStatus = z.infer<typeof localStatusSchema>;

/** @returns undefined if no agent responds on this machine. */
export const askLocalAgent = (stateDir: string) =>
  queryAgent(stateDir, { query: 'status' }, localStatusSchema, ANSWER_WITHIN_MS);

type Switch = { query: 'set-url'; url: string } | { query: 'follow'; url: string; clusterKey: string };

/**
 * Points this node at another URL or coordinator. A running agent switches without a restart; without one, the node's
 * file is updated.
 * @param next the advice if that fails.
 */
export async function switchLocalNode(stateDir: string, request: Switch, next: string): Promise<void> {
  const { query: _, ...target } = request;
  const response = await queryAgent(stateDir, request, z.object({ error: z.string().optional() }), DONE_WITHIN_MS);
  let problem = response?.error;
  if (response === undefined) {
    const found = await probeCoordinator(stateDir, target);
    if ('problem' in found) problem = found.problem;
    else await updateNodeFile(stateDir, { clusterKey: found.identity.clusterKey, ...target });
  }
  if (problem !== undefined)
    throw new CliError(EXIT.refused, `this node cannot switch to ${target.url}: ${problem}`, { next });
}

/** Sends one line of JSON and reads one. @returns undefined without a valid response. */
async function queryAgent<T>(stateDir: string, request: object, schema: z.ZodType<T>, withinMs: number) {
  try {
    const socket = connect({ path: join(stateDir, 'agent.sock'), signal: AbortSignal.timeout(withinMs) });
    socket.write(`${JSON.stringify(request)}\n`);
    let answer = '';
    // leaving the loop closes the socket
    for await (const text of socket.setEncoding('utf8')) {
      answer += text;
      const end = answer.indexOf('\n');
      if (end !== -1) return schema.parse(JSON.parse(answer.slice(0, end)));
      if (answer.length > MAX_ANSWER_BYTES) break;
    }
  } catch {
    // no socket, no permission, no response or an invalid one
  }
  return undefined;
}

/** @returns why the local agent is queried instead; undefined for errors such as a rejected token. */
function fallbackReason(failure: unknown): string | undefined {
  const rejected = failure instanceof Refused && failure.problem.code === 'unauthorized' ? failure.by : undefined;
  if (failure instanceof NodeReadsUnsupported || rejected === 'nothing')
    return 'The coordinator requires a token, and none was given';
  if (rejected === 'node') return 'The coordinator no longer accepts this node';
  if (failure instanceof Refused && failure.by === 'node' && failure.problem.code === 'cluster-unknown')
    return 'The coordinator does not have this node’s cluster';
  if (!(failure instanceof CliError)) return undefined;
  if (failure.exit === EXIT.unreachable || failure instanceof CloudflareFailure)
    return 'The coordinator did not answer';
  return failure.exit === EXIT.notSetUp ? `The coordinator was not asked: ${oneLine(failure.message)}` : undefined;
}

/**
 * Queries the coordinator. If it is unavailable, prints the local agent's status.
 * @param group limits that status to one group.
 * @throws the coordinator's error, even if the agent responded.
 */
export async function orLocally<T>(setting: Setting, ask: (client: Client) => Promise<T>, group?: string): Promise<T> {
  let client: Client | undefined;
  try {
    client = await setting.connectToRead();
    return await ask(client);
  } catch (failure) {
    await printLocalStatus(setting, failure, group);
    if (client !== undefined && failure instanceof CliError) await warnOfStaleContext(setting, client);
    throw failure;
  }
}

/** The saved context may name a coordinator that has since been replaced. */
async function warnOfStaleContext({ io, stateDir }: Setting, { base, cluster }: Client): Promise<void> {
  const here = await readNodeFile(stateDir).catch(() => undefined);
  if (here === undefined || here.cluster !== cluster || here.url === base.href) return;
  io.note(
    `the request went to ${base.href}, but the coordinator of this node is ${here.url}: holdfast context set --url ${here.url} --cluster ${cluster} --token-file FILE`,
  );
}

async function printLocalStatus({ io, json, stateDir }: Setting, failure: unknown, group?: string): Promise<void> {
  const why = fallbackReason(failure);
  const local = why === undefined ? undefined : await askLocalAgent(stateDir);
  if (local === undefined) {
    if (why !== undefined && (await readNodeFile(stateDir).catch(() => undefined)) !== undefined)
      io.note('The agent on this machine does not answer either: systemctl status holdfast');
    return;
  }
  io.note(`${why}; this is only what the agent on this machine knows:`);
  if (json) printJson(io, { schema: 'holdfast/local-status/v1', source: 'local-agent', ...local });
  else io.data(localText(local, group));
}

export function localText(local: LocalStatus, only?: string): string {
  if (local.error !== undefined) return oneLine(local.error);
  const { cluster = 'unknown cluster', node = 'this node' } = local;
  const groups = (local.groups ?? []).filter(({ group }) => only === undefined || group === only);
  const head = [
    `${cluster}  seen from ${node} alone${local.revision === undefined ? '' : `  (revision ${local.revision})`}`,
    ...contact(local),
    ...(local.backoffMs ? [`the agent is backing off, and probes again in ${formatElapsed(local.backoffMs)}`] : []),
    ...outageLines(local, only),
    ...(local.quarantineMs ? [`it restarted and may activate in ${formatElapsed(local.quarantineMs)}`] : []),
  ].join('\n');
  if (groups.length === 0) return `${head}\n\nit knows ${only === undefined ? 'no groups' : `nothing of ${only}`}`;
  const parts = [head, groupTable(groups)];
  const peers = Object.entries(local.peersHeardMs ?? {});
  if (peers.length > 0) parts.push(peerTable(peers));
  return parts.join('\n\n');
}

export type LocalGroup = NonNullable<LocalStatus['groups']>[number];

function groupTable(groups: readonly LocalGroup[]): string {
  const votes = groups.some(({ voters = [] }) => voters.length > 0);
  const rows = groups.map((group) => [
    group.group,
    group.state,
    group.epoch === undefined ? '-' : String(group.epoch),
    typeof group.leaseRemainingMs === 'number' ? formatElapsed(group.leaseRemainingMs) : '-',
    ...(votes ? [(group.voters ?? []).join(' ') || '-'] : []),
    oneLine(noteOf(group)),
  ]);
  return table(['GROUP', 'HERE', 'EPOCH', 'LEASE', ...(votes ? ['VOTERS'] : []), 'NOTE'], rows);
}

function noteOf({ promisedTo, abstainsFrom, reason, resources = [] }: LocalGroup): string {
  const detail = reason ?? resources.map(({ id, state }) => `${id} ${state}`).join(', ');
  if (promisedTo == null && abstainsFrom != null) return `abstaining: ${abstainsFrom} was the last owner`;
  if (promisedTo == null) return detail;
  // stopped resources are expected while another node owns the group
  const isIdle = reason === undefined && resources.every(({ state }) => state === 'stopped');
  return `${promisedTo} owns it${isIdle ? '' : `; ${detail}`}`;
}

function peerTable(peers: readonly (readonly [string, number | null])[]): string {
  const lastContact = (agoMs: number | null) =>
    agoMs === null ? 'not since the agent started' : `${formatElapsed(agoMs)} ago`;
  return table(
    ['PEER', 'HEARD'],
    peers.map(([node, agoMs]) => [node, lastContact(agoMs)]),
  );
}

/** What will happen to each group that runs here while the coordinator is away. */
export function outageLines({ groups = [], node = 'this node', connected }: LocalStatus, only?: string): string[] {
  const shown = groups.filter(({ group }) => only === undefined || group === only);
  const needed = shown
    .filter(({ promisedTo, abstainsFrom }) => connected === false && promisedTo != null && abstainsFrom == null)
    .map(({ group }) => group);
  const names = someOf(needed, ', ');
  return [
    ...shown.flatMap((group) => leaseLines(group, node, connected === false)),
    ...shown.flatMap((group) => waitsForOwner(group, connected !== false)),
    ...(connected === false ? shown.flatMap(runsNowhereKnown) : []),
    ...(needed.length === 0 ? [] : [`${names} on other nodes would stop without ${node}: DO NOT RESTART IT now`]),
  ];
}

/** True if this node knows that one of its groups is down. */
export function knowsDown({ groups = [] }: LocalStatus, only?: string): boolean {
  return groups.some(
    (group) => (only === undefined || group.group === only) && group.abstainsFrom != null && group.promisedTo == null,
  );
}

/** The owner is unreachable, and this node has promised that no other node takes the group over. */
function waitsForOwner({ group, promisedTo, abstainsFrom }: LocalGroup, connected: boolean): string[] {
  if (abstainsFrom == null || promisedTo != null) return [];
  const off = `if it is off, \`holdfast confirm-dead ${abstainsFrom}\``;
  const remedy = connected
    ? `boot it; or, ${off}`
    : `bring the coordinator back, then boot ${abstainsFrom}; or, ${off}`;
  return [`${group} waits for ${abstainsFrom}, which ran it without this node: ${remedy}`];
}

/** This node ran the group, and its lease may have expired because a voter did not respond. */
function runsNowhereKnown({ group, state, epoch, phase, promisedTo, abstainsFrom }: LocalGroup): string[] {
  const isFree = phase === null && promisedTo === null && abstainsFrom === null;
  if (state !== 'stopped' || !isFree || (epoch ?? 0) === 0) return [];
  return [`${group} does not run here, nor on a reachable peer: it stays down until the coordinator is back`];
}

/** Whose promises keep a group running, and how long the lease from the coordinator still lasts. */
function leaseLines(
  { group, voters = [], abstaining = [], livesOnPromises, leaseRemainingMs }: LocalGroup,
  node: string,
  cutOff: boolean,
): string[] {
  if (livesOnPromises !== true) {
    if (!cutOff || typeof leaseRemainingMs !== 'number') return [];
    const promised = voters.length === 0 ? '' : ' or its voters extend it by promises';
    return [
      `${group} stops when its lease expires, in ${formatElapsed(leaseRemainingMs)}, unless the coordinator answers${promised}`,
    ];
  }
  const needed = voters.filter((voter) => voter !== node && !abstaining.includes(voter));
  if (needed.length > 0)
    return [`${group} keeps running on promises from ${needed.join(', ')}, for as long as each of them answers`];
  const others = voters.filter((voter) => voter !== node);
  return [
    others.length === 0
      ? `${group} keeps running without the coordinator: no other node may take it over`
      : `${group} keeps running even without ${others.join(', ')}: ${others.length === 1 ? 'it abstains' : 'they abstain'}`,
  ];
}

function contact({ connected, coordinator, removed, node = 'NODE', cluster = 'CLUSTER' }: LocalStatus): string[] {
  if (removed === true) return [removedText(node, cluster)];
  if (connected === undefined) return [];
  const lastContact =
    coordinator?.lastAnswerMs === undefined ? '' : `, last answer ${formatElapsed(coordinator.lastAnswerMs)} ago`;
  const why = connected || coordinator?.trouble === undefined ? '' : `: ${coordinator.trouble}`;
  return [`the agent ${connected ? 'reaches' : 'does not reach'} the coordinator${lastContact}${why}`];
}
