/** Checks that the coordinator responds to this node fast enough for the lease. */

import { request as httpRequest } from 'node:http';
import { explainCloudflareError } from '../../messages/cloudflare-errors.ts';
import { ANOTHER_PLACE, placeWarnings } from '../../messages/warnings.ts';
import { clientHeaders, type Membership, type NodeFile, type ServiceTokens } from '../../node-agent/link/index.ts';
import {
  agentFor,
  isValidityError,
  machineIdentity,
  parseJson,
  readAnswer,
  unreachableBecause,
  withSystemAuthorities,
} from '../../node-agent/system/index.ts';
import { healthSchema } from '../../schemas/api/api.ts';
import { problemSchema } from '../../schemas/api/problem.ts';
import { type CloudflareError, cloudflareErrorIn } from '../../schemas/cloudflare-errors.ts';
import { batchWindowMs, isShort, type LeaseTiming } from '../../schemas/lease-timing.ts';
import { pinIn } from '../../schemas/wire/pin.ts';
import { type Finding, findingMaker } from './finding.ts';

type ErrorResponse = { readonly unhealthy: string } | { readonly cloudflare: CloudflareError };

export interface CoordinatorFacts {
  readonly url: string;
  /** Round-trip times in ms, an error response, or a connection error (`byClock`: check the local clock). */
  readonly trips: readonly number[] | ErrorResponse | { readonly unreachable: string; readonly byClock?: boolean };
  /** The coordinator runs on this machine. */
  readonly here?: true;
}

/** Reports nothing for a member, or if the coordinator is unreachable, which has its own finding. */
export function membershipFindings({ url, cluster, node }: NodeFile, membership: Membership): Finding[] {
  const { is } = membership;
  const rejoin = `holdfast node token create --node ${node}; then here, with that token on standard input: holdfast join ${joinUrl(url, cluster)} --name ${node} --token-file -`;
  const leave = 'systemctl disable --now holdfast';
  switch (is) {
    case 'member':
      return [];
    case 'unknown':
      return membership.lacksCluster
        ? error(url, membership.why, `restore the cluster (docs/coordinator.md#restore), or: ${leave}`)
        : [];
    case 'removed':
      return error(
        node,
        `was removed from cluster ${cluster}, and runs nothing for it any more`,
        `to join it again: ${rejoin}\nto keep it out: ${leave}`,
      );
    case 'replaced':
      return error(
        node,
        `another machine has joined cluster ${cluster} under this name, or the key was changed by somebody else: this one runs nothing for it any more`,
        `if this machine is to be ${node}: holdfast node remove ${node}; ${rejoin}\notherwise: ${leave}`,
      );
    case 'stranger':
      return error(
        url,
        `is not the cluster ${cluster} that this machine has joined`,
        'check the address; if that cluster is permanently gone, holdfast join says how to join the new one',
      );
    default:
      return is satisfies never;
  }
}

function joinUrl(url: string, cluster: string): string {
  const whole = new URL(url);
  whole.pathname += cluster;
  return whole.href;
}

const { ok, warning, error } = findingMaker('coordinator');

/**
 * A renewal without a reply is retried. The reply to the last retry must arrive before the forced stop, so a round trip
 * has to fit into the rest of the lease (I1).
 */
export function coordinatorFindings(facts: CoordinatorFacts, timing: LeaseTiming | undefined): Finding[] {
  const here = facts.here === true ? placeWarnings({ node: 'this machine' }) : [];
  return [...here.flatMap((warning) => error(facts.url, warning, ANOTHER_PLACE)), ...latencyFindings(facts, timing)];
}

const MOVED = '\nif the coordinator has another address or key: holdfast node set-url URL --here';

function latencyFindings({ url, trips }: CoordinatorFacts, timing: LeaseTiming | undefined): Finding[] {
  const isPinned = pinIn(new URL(url)) !== undefined;
  if ('unreachable' in trips)
    return error(
      url,
      `cannot be reached from here: ${trips.unreachable}`,
      trips.byClock === true
        ? 'timedatectl; if the clock is right, renew the certificate'
        : `check routing, firewall and DNS: curl ${isPinned ? '-k ' : ''}${new URL('healthz', url)}${isPinned ? MOVED : ''}`,
    );
  if ('cloudflare' in trips) {
    const { reason, remedy } = explainCloudflareError(trips.cloudflare);
    return error(url, reason, remedy);
  }
  if ('unhealthy' in trips) return error(url, trips.unhealthy, 'check the coordinator’s machine and its log');
  const slowest = Math.max(...trips);
  const ms = `${slowest.toFixed(slowest < 10 ? 1 : 0)} ms`;
  if (timing === undefined) return ok(url, `answers within ${ms}`);
  const batchingMs = batchWindowMs(timing);
  const needed = slowest + batchingMs;
  const marginMs = timing.leaseMs - timing.stopMs - timing.renewMs - timing.retries * timing.retryMs;
  const profile = isShort(timing) ? 'fast' : 'wan';
  const longer = `bring the coordinator nearer, or use \`lease: ${profile}\` in the document`;
  if (needed >= marginMs)
    return error(
      url,
      `takes up to ${ms} to answer, and ${batchingMs} ms to batch; after the last retry of a renewal ${marginMs} ms are left before everything is stopped`,
      longer,
    );
  if (needed >= timing.retryMs / 2)
    return warning(
      url,
      `takes up to ${ms} to answer, and ${batchingMs} ms to batch; renewals are retried after ${timing.retryMs} ms, which should be at least twice as long`,
      longer,
    );
  return ok(url, `answers within ${ms}; a renewal is retried after ${timing.retryMs} ms`);
}

const TRIPS = 5;
const TRIP_MS = 5_000;
/** Allows for a proxy's error page. */
const MAX_HEALTH_BYTES = 1024 * 1024;

class UnhealthyError extends Error {
  readonly response: ErrorResponse;
  constructor(response: ErrorResponse) {
    super('the health check failed');
    this.response = response;
  }
}

/** Times small requests on an open connection, excluding connection setup. Needs no token. */
export async function readCoordinator(url: string, serviceTokens?: ServiceTokens): Promise<CoordinatorFacts> {
  const target = new URL('healthz', url);
  const agent = agentFor(new URL(url), { keepAlive: true, maxSockets: 1 });
  const headers = clientHeaders(target, serviceTokens);
  const once = () =>
    new Promise<string | undefined>((resolve, reject) => {
      const outgoing = httpRequest(target, { agent, headers, signal: AbortSignal.timeout(TRIP_MS) }, (incoming) => {
        readAnswer(incoming, MAX_HEALTH_BYTES).then((bytes) => {
          const { statusCode: status = 0 } = incoming;
          const body = bytes.toString('utf8');
          if (status === 200) return resolve(healthSchema.safeParse(parseJson(body)).data?.machine);
          const cloudflare = cloudflareErrorIn({ status, headers: incoming.headers, body });
          const unhealthy = problemSchema.safeParse(parseJson(body)).data?.detail ?? `it answered ${status}`;
          reject(new UnhealthyError(cloudflare === undefined ? { unhealthy } : { cloudflare }));
        }, reject);
      });
      outgoing.on('error', reject);
      outgoing.end();
    });
  try {
    const machine = await withSystemAuthorities(once);
    const here = machine !== undefined && machine === machineIdentity();
    const trips: number[] = [];
    for (let n = 0; n < TRIPS; n += 1) {
      const before = performance.now();
      await once();
      trips.push(performance.now() - before);
    }
    return { url, trips, ...(here ? { here } : {}) };
  } catch (error) {
    if (error instanceof UnhealthyError) return { url, trips: error.response };
    return { url, trips: { unreachable: unreachableBecause(error, new URL(url)), byClock: isValidityError(error) } };
  } finally {
    agent.destroy();
  }
}
