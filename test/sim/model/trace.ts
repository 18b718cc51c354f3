/** Formats a trace for people. */
import { NODE_NAMES } from './bounds.ts';
import { CAUSE } from './layout.ts';
import { MOVES, type MoveName } from './moves.ts';
import type { Step } from './walk.ts';

function name(node: number): string {
  return NODE_NAMES[node] ?? `node ${node}`;
}

function set(mask: number): string {
  const named = NODE_NAMES.filter((_, node) => ((mask >> node) & 1) === 1);
  return named.length === 0 ? 'nobody' : named.join(', ');
}

function causeText(cause: number): string {
  switch (cause) {
    case CAUSE.release:
      return 'after the release';
    case CAUSE.proof:
      return 'after the proof of death';
    default:
      return 'after the wait';
  }
}

/** @returns one line. */
export function stepText(step: Step): string {
  const move: MoveName = MOVES[step.move] ?? 'time passes';
  const node = name(step.node);
  const epoch = `epoch ${step.epoch}`;
  switch (move) {
    case 'time passes':
      return step.extra === 0 ? 'time passes' : `time passes; down on ${set(step.extra)}: the lease has expired`;
    case 'learns':
      return `${node} applies the new voters of ${epoch}`;
    case 'extends by answer':
      return `${node} receives a reply to a request ${step.extra} old, and extends ${epoch}`;
    case 'extends by promise':
      return `${node} receives the promise of ${name(step.other)}, and extends ${epoch}`;
    case 'adopts':
      return `${node} receives the grant of ${epoch} (its claim is ${step.extra} old)`;
    case 'decides to start':
      return `${node} arms its guard and decides to start in ${epoch}`;
    case 'starts':
      return `${node} STARTS the group in ${epoch}`;
    case 'stops and forgets':
      return `${node} stops and drops ${epoch} without reporting it`;
    case 'releases':
      return `${node} sends its release of ${epoch}`;
    case 'gives back':
      return `${node}, granted ${epoch} again after it was lost, releases it`;
    case 'promises':
      return `${node} promises ${name(step.other)} to keep out of ${epoch}`;
    case 'forfeits':
      return `${node} stores ${epoch}, whose grant has not reached it`;
    case 'is answered':
      return `${node} receives a reply from the coordinator`;
    case 'abstains and leaves':
      return `${node} abstains from ${epoch}, and its agent ends`;
    case 'abstains':
      return `${node} promises ${name(step.other)} and ABSTAINS from ${epoch}`;
    case 'counts on an abstention':
      return `${node} learns that ${name(step.other)} abstains from ${epoch}, and continues without it`;
    case 'takes back an abstention':
      return `${node} needs the promise of ${name(step.other)} again, and frees it`;
    case 'learns that it is free':
      return `${node} learns that it is free, and promises ${name(step.other)} to keep out of ${epoch}`;
    case 'learns of a higher epoch':
      return `${node} is asked for an epoch above ${step.epoch}: it abstains no longer`;
    case 'learns of a confirmed epoch':
      return `${node} learns from the coordinator that an epoch above ${step.epoch} has begun: it abstains no longer`;
    case 'learns of a release':
      return `${node} learns that ${epoch} or a later one was released: it abstains no longer`;
    case 'forgets its abstention':
      return `${node} takes the owner’s silence for the end of ${epoch}: it abstains no longer`;
    case 'renews':
      return `the coordinator renews ${epoch} of ${node} (request ${step.extra} old)`;
    case 'grants':
      return `the coordinator GRANTS ${epoch} to ${node} ${causeText(step.extra)}, voters ${set(step.other)}`;
    case 'grants to a dead incarnation':
      return `the coordinator GRANTS ${epoch} to an incarnation of ${node} that has ended, ${causeText(step.extra)}, voters ${set(step.other)}`;
    case 'repeats the grant':
      return `the coordinator repeats the grant of ${epoch} to ${node} (claim ${step.extra} old)`;
    case 'receives the release':
      return `the coordinator receives the release of ${epoch} by ${node}`;
    case 'renews an old epoch':
      return `the coordinator renews ${epoch} of ${node}, which is over`;
    case 'stale instance renews':
      return `a replaced instance of the coordinator renews ${epoch} of ${node}`;
    case 'grants and forgets':
      return `the coordinator grants ${epoch} to ${node}, and dies before that is written`;
    case 'enters the owner':
      return `the coordinator learns that ${node} holds ${epoch}, and records it as the owner`;
    case 'receives the held leases':
      return step.epoch === 0
        ? `the coordinator learns that ${node} holds nothing`
        : `the coordinator learns that ${node} holds ${epoch}`;
    case 'switches coordinator':
      return `${node} switches to the new coordinator${step.extra === 0 ? '' : ', the last to do so'}`;
    case 'coordinator replaced':
      return 'a new coordinator replaces the old one, which keeps running';
    case 'pauses':
      return `the agent on ${node} is paused`;
    case 'resumes':
      return `the agent on ${node} resumes`;
    case 'fuse fires early':
      return `the guard on ${node} takes everything down`;
    case 'crashes':
      return `the agent on ${node} dies, its guard lives`;
    case 'agent starts again':
      return `the agent on ${node} starts again and asks its guard`;
    case 'loses power':
      return `${node} loses power`;
    case 'boots':
      return `${node} boots as a new incarnation`;
    case 'loses its guard':
      return `the guard on ${node} dies: a new incarnation`;
    case 'coordinator restarts':
      return 'the coordinator restarts and loses its memory';
    case 'clock forward':
      return 'the clock of the coordinator jumps forward';
    case 'clock back':
      return 'the clock of the coordinator jumps back';
    case 'changes voters':
      return `the coordinator changes the voters of ${epoch} to ${set(step.other)}`;
    case 'is proven dead':
      return `the coordinator is told that ${node} is off: ${epoch} is free ${step.extra === 2 ? 'at once' : 'after T_C'}`;
    case 'data restored':
      return `the coordinator is restored from a snapshot that knows ${step.epoch === 0 ? 'of no epoch' : epoch}`;
    case 'clock is fast':
      return `the clock on ${node} is fast: its lease ends sooner`;
    case 'clock is slow':
      return `the clock on ${node} is slow: its promise and its quarantine end later`;
    case 'orders fencing':
      return `the coordinator ORDERS ${node} to switch ${name(step.other)} off${step.extra === 0 ? '' : ', even if it is alive'}`;
    case 'withdraws the order':
      return `the coordinator withdraws the order against ${node}`;
    case 'receives a report of the target':
      return `the coordinator receives a report from ${node}`;
    case 'receives a contact':
      return `the coordinator learns that ${node} has contact with ${name(step.other)}`;
    case 'receives the fence result':
      return `the coordinator receives the result that ${node} is off${step.epoch === 0 ? '' : `: a proof of death for ${epoch}`}`;
    case 'reads the power status':
      return `${node} reads the power status of ${name(step.other)}: ${step.extra === 0 ? 'on' : 'off'}`;
    case 'skips the read-back':
      return `${node} reports ${name(step.other)} as off without reading the status`;
    case 'sends off':
      return `${node} sends off to the device of ${name(step.other)}`;
    case 'is switched off':
      return `${node} is SWITCHED OFF by the command of ${name(step.other)}`;
    case 'hangs':
      return `${node} hangs, and keeps running the group`;
    case 'stops its orphan':
      return `${node} stops its orphan`;
    case 'receives another incarnation':
      return `the coordinator receives a report from ${step.extra === 0 ? 'a later' : 'an earlier'} incarnation of ${node}`;
    default:
      return move satisfies never;
  }
}

/** The trace as numbered lines, and how it ends. */
export function traceText(trace: readonly Step[], end: string): string[] {
  return [...trace.map((step, index) => `${String(index + 1).padStart(4)}  ${stepText(step)}`), `      ${end}`];
}
