/** Checks whether the coordinator answers this node fast enough for the lease. */

import { request as httpRequest } from 'node:http';
import { ANOTHER_PLACE, placeWarnings } from '../../messages/warnings.ts';
import type { Membership, NodeFile } from '../../node-agent/link/index.ts';
import {
  agentFor,
  isByDate,
  machineIdentity,
  parseJson,
  readAnswer,
  unreachableBecause,
  withSystemAuthorities,
} from '../../node-agent/system/index.ts';
import { healthSchema } from '../../schemas/api/api.ts';
import { problemSchema } from '../../schemas/api/problem.ts';
import { gatherMs, isShort, type LeaseTiming } from '../../schemas/limits.ts';
import { pinIn } from '../../schemas/wire/pin.ts';
import { type Finding, sayer } from './finding.ts';

export interface CoordinatorFacts {
  readonly url: string;
  /** Round trips on an open connection, ms; or the problem that the coordinator reports; or why it did not answer, and whether the clock of this machine may be the cause. */
  readonly trips:
    | readonly number[]
    | { readonly ill: string }
    | { readonly unreachable: string; readonly byClock?: boolean };
  /** It runs on this machine. */
  readonly here?: true;
}

/** No finding for a machine that has joined, nor where the coordinator did not answer: that has a finding of its own. */
export function membershipFindings({ url, cluster, node }: NodeFile, { is }: Membership): Finding[] {
  const again = `holdfast node token create --node ${node}; then here, with that token on standard input: holdfast join ${joinUrl(url, cluster)} --name ${node} --token-file -`;
  const leave = 'systemctl disable --now holdfast';
  switch (is) {
    case 'member':
    case 'unknown':
      return [];
    case 'removed':
      return error(
        node,
        `was removed from cluster ${cluster}, and runs nothing for it any more`,
        `to join it again: ${again}\nto leave it out: ${leave}`,
      );
    case 'replaced':
      return error(
        node,
        `another machine has joined cluster ${cluster} under this name, or the key was changed by somebody else: this one runs nothing for it any more`,
        `if this machine is to be ${node}: holdfast node remove ${node}; ${again}\notherwise: ${leave}`,
      );
    case 'stranger':
      return error(
        url,
        `is not the cluster ${cluster} that this machine has joined`,
        'see that the address is right; if that cluster is gone for good, holdfast join says how to join the new one',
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

const { ok, warning, error } = sayer('coordinator');

/**
 * A renewal is repeated when no answer has come after the retry time, and the answer to the last repetition has to come before the
 * forced stop: so much of the lease is left after all of them (I1).
 */
export function coordinatorFindings(facts: CoordinatorFacts, timing: LeaseTiming | undefined): Finding[] {
  const here = facts.here === true ? placeWarnings({ node: 'this machine' }) : [];
  return [...here.flatMap((warning) => error(facts.url, warning, ANOTHER_PLACE)), ...answerFindings(facts, timing)];
}

const MOVED = '\nif the coordinator has another address or key: holdfast node set-url URL --here';

function answerFindings({ url, trips }: CoordinatorFacts, timing: LeaseTiming | undefined): Finding[] {
  const isPinned = pinIn(new URL(url)) !== undefined;
  if ('unreachable' in trips)
    return error(
      url,
      `cannot be reached from here: ${trips.unreachable}`,
      trips.byClock === true
        ? 'timedatectl; if the clock is right, the certificate is to be renewed'
        : `look at the route, the firewall and the name: curl ${isPinned ? '-k ' : ''}${new URL('healthz', url)}${isPinned ? MOVED : ''}`,
    );
  if ('ill' in trips) return error(url, trips.ill, 'look at the machine that it runs on, and at what it logs there');
  const slowest = Math.max(...trips);
  const ms = `${slowest.toFixed(slowest < 10 ? 1 : 0)} ms`;
  if (timing === undefined) return ok(url, `answers within ${ms}`);
  const gather = gatherMs(timing);
  const needed = slowest + gather;
  const spare = timing.leaseMs - timing.stopMs - timing.renewMs - timing.retries * timing.retryMs;
  const profile = isShort(timing) ? 'fast' : 'wan';
  const longer = `bring the coordinator nearer, or use \`lease: ${profile}\` in the document`;
  if (needed >= spare)
    return error(
      url,
      `takes up to ${ms} to answer, and ${gather} ms to gather; after the last repetition of a renewal ${spare} ms are left before everything is stopped`,
      longer,
    );
  if (needed >= timing.retryMs / 2)
    return warning(
      url,
      `takes up to ${ms} to answer, and ${gather} ms to gather; renewals are repeated after ${timing.retryMs} ms, and twice the time should fit`,
      longer,
    );
  return ok(url, `answers within ${ms}; a renewal is repeated after ${timing.retryMs} ms`);
}

const TRIPS = 5;
const TRIP_MS = 5_000;
const MAX_HEALTH_BYTES = 64 * 1024;

/** The coordinator has answered that it has a problem. */
class Ill extends Error {}

/** Times small requests on an open connection, without the time to open it. Needs no token. */
export async function readCoordinator(url: string): Promise<CoordinatorFacts> {
  const target = new URL('healthz', url);
  const agent = agentFor(new URL(url), { keepAlive: true, maxSockets: 1 });
  const once = () =>
    new Promise<string | undefined>((resolve, reject) => {
      const outgoing = httpRequest(target, { agent, signal: AbortSignal.timeout(TRIP_MS) }, (incoming) => {
        readAnswer(incoming, MAX_HEALTH_BYTES).then((bytes) => {
          const said = parseJson(bytes.toString('utf8'));
          if (incoming.statusCode === 200) return resolve(healthSchema.safeParse(said).data?.machine);
          const problem = problemSchema.safeParse(said);
          reject(new Ill(problem.data?.detail ?? `it answered ${incoming.statusCode}`));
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
    if (error instanceof Ill) return { url, trips: { ill: error.message } };
    return { url, trips: { unreachable: unreachableBecause(error, new URL(url)), byClock: isByDate(error) } };
  } finally {
    agent.destroy();
  }
}
