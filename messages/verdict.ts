/**
 * The first line of `status` and its notes: is everything served, and would it survive the next failure? Pure.
 *
 * It is DEGRADED (1 of `--check`) if no other node would take a group over, or an outage of the coordinator would stop it, unless the document says
 * so: `on` with one node, `failover: manual` while a person could move it, `requires: uplink`. Values that will change in a moment (`settling`)
 * cause no warning and no note.
 */
import type { Status } from '../schemas/api/api.ts';
import type { Reason } from '../schemas/api/decisions.ts';
import { lasting } from '../schemas/duration.ts';
import { because, count, namesText, someOf } from '../schemas/phrases.ts';
import { uncheckedNote } from './checks.ts';
import { type Findings, findingsOf, type Group, type Node } from './findings.ts';
import type { Note } from './note.ts';
import { reasonText } from './reasons.ts';
import { refusalText, runsOn } from './refusals.ts';
import { restoredNote, restoredPart } from './restored.ts';
import { drainedFor, hasNoTakeover, missingAfter, serviceOf, successor } from './takeover.ts';
import { usageNotes } from './usage.ts';
import { placeNotes, riskNote, silentStandbys, standbyNotes, webhookNotes } from './warnings.ts';

export { type Group, isAwaited, type Node, neverStarted } from './findings.ts';

export type Level = 'OK' | 'DEGRADED' | 'DOWN';
export interface Verdict {
  readonly level: Level;
  readonly text: string;
  /** Worst first. */
  readonly notes: readonly Note[];
}

export function verdictOf(status: Status): Verdict {
  const found = findingsOf(status);
  const groups = Object.values(status.groups);
  const stopped = groups.filter((group) => group.state === 'stopped').length;
  const notes = notesOf(status, found);
  const problems = problemsOf(status, found);
  const down = found.down.length + found.held.length > 0;
  const level = down ? 'DOWN' : problems.length > 0 || notes.length > 0 ? 'DEGRADED' : 'OK';
  if (level === 'OK') return { level, text: fineText(status, stopped), notes };
  const isKnown = !down && found.changing.length + found.unheard.length + found.unwell.length === 0;
  const served = isKnown ? servedText(groups.length, stopped) : [];
  const text = [problems.join(', ') || 'a node refuses what it should run', ...served, ...stoppedText(stopped)];
  return { level, text: text.join(', '), notes };
}

function notesOf(status: Status, found: Findings): Note[] {
  const { groups, nodes } = status;
  type Say = (kind: string, subject: string, text: string, on?: string) => Note;
  const why: Say = (kind, subject, text) => ({ kind, subject, text, command: `holdfast why ${subject}` });
  const details: Say = (kind, subject, text) => ({ kind, subject, text, command: `holdfast status ${subject}` });
  const doctor: Say = (kind, subject, text, on = subject) => ({ kind, subject, text, command: 'holdfast doctor', on });
  return [
    ...found.halted.flatMap(([name, group]) => haltedNote(name, group) ?? []),
    ...found.down
      .filter(([, group]) => group.halted === undefined)
      .map(([name, group]) => {
        const note = why('down', name, downText(name, group));
        const drained = drainedFor(group);
        if (drained !== undefined) return { ...note, command: `holdfast node ready ${drained}` };
        return withDoctor(note, name, status);
      }),
    ...placeNotes(status.coordinator),
    ...usageNotes(status.usage),
    ...silentNotes(found),
    ...found.unheard
      .filter(([, { owner }]) => nodes[owner ?? '']?.silent !== true)
      .map(([name, group]) => why('unheard', name, unheardText(name, group, status))),
    ...found.degraded.map(([name, { reason }]) =>
      withDoctor(details('degraded', name, `${name} runs degraded${because(reason)}`), name, status),
    ),
    ...found.unwell.map(([name, what]) => details('check', name, `${name} runs, but ${what}`)),
    ...found.changing
      .filter(([, { state, reason }]) => state === 'starting' && reason !== undefined)
      .map(([name, { reason }]) => why('starting', name, `${name} is not complete yet${because(reason)}`)),
    ...found.changing.flatMap(([name, { state, reason, resources }]) => {
      // clients may wait for it: a server that hangs is killed late
      const slow = resources.find(
        (one) => state === 'stopping' && one.state === 'stopping' && one.reason !== undefined,
      );
      return slow === undefined
        ? []
        : [details('stopping', name, `${name} is stopping${because(reason)}; ${slow.id}: ${slow.reason}`)];
    }),
    ...found.changing
      .filter(([, one]) => one.state === 'moving' && one.reason !== undefined && !isOfLost(one, status))
      .map(([name, { reason }]) => why('moving', name, `${name} is moving${because(reason)}`)),
    ...found.changing
      .filter(([, one]) => one.state !== 'starting' && isOfLost(one, status))
      .map(([name, { reason }]) => why('unheard', name, `${name} may still run${because(reason)}`)),
    ...found.paused.map(([name, { paused, candidates }]) => ({
      kind: 'paused',
      subject: name,
      text: `${name} is paused ${untilText(paused, status)}; ${candidates.length === 0 ? 'it is no longer configured, and stops when that ends' : 'nobody takes it over meanwhile'}`,
      command: `holdfast group resume ${name}`,
    })),
    ...found.resting.map(([name, { maintenance }]) => ({
      kind: 'maintenance',
      subject: name,
      text: `${name} is in maintenance ${untilText(maintenance, status)}; nobody takes over what it runs`,
      command: `holdfast node ready ${name}`,
    })),
    ...restoredNote(status),
    ...webhookNotes(status.disabledWebhooks),
    ...standbyNotes(status.standbys),
    ...found.clinging.flatMap(([name, node]) => leftoverNotes(name, node, status)),
    ...found.lost.map(([name, node]) => lostNote(name, node)),
    ...found.idle.map(([name]) => ({
      kind: 'not-started',
      subject: name,
      text: `${name} has joined, but its agent has not started`,
      command: START_AGENT,
      on: name,
    })),
    ...found.absent.map(([name]) => ({
      kind: 'not-joined',
      subject: name,
      text: `${name} is configured but has not joined`,
      command: `holdfast node token create --node ${name}`,
    })),
    ...Object.entries(nodes).flatMap(([name, node]) =>
      node.refusals.flatMap((refusal) => {
        if (isSaid(name, refusal, groups[refusal.group])) return [];
        const note = doctor('refuses', name, `${name} ${refusalText(refusal, runsOn(name, groups))}`);
        if (refusal.ofNode !== true) return note;
        return { ...note, advice: `mend that on ${name}, which sees it within seconds` };
      }),
    ),
    ...found.unfit.map(([name, node]) =>
      doctor(
        'watchdog',
        name,
        `${name} cannot use the watchdog that it is to have, and starts nothing${because(node.fuse?.problem)}`,
      ),
    ),
    ...found.unfenced.map(([group, node, unable]): Note => {
      const runs = groups[group]?.owner === node;
      if (unable !== undefined) {
        const text = runs ? `runs on ${node} WITHOUT` : `does not start on ${node}, which lacks`;
        return { kind: 'watchdog', subject: group, text: `${group} ${text} the reset that it demands`, advice: unable };
      }
      if (!runs)
        return doctor(
          'watchdog',
          group,
          `${node} has no watchdog, which ${group} demands: it does not start there`,
          node,
        );
      const text = `${group} runs on ${node} WITHOUT the watchdog that it demands`;
      return {
        kind: 'watchdog',
        subject: group,
        text,
        advice: `holdfast move ${group}, or holdfast doctor, on ${node}`,
      };
    }),
    ...found.unmet.map(([group, node, text]) =>
      why('unmet', group, `${group} would not start on ${node}, which ${text}`),
    ),
    ...found.risky.flatMap(([name, { risk }]) => (risk === undefined ? [] : riskNote(name, risk))),
    ...found.unkept.map(([name, { unkeptLease }]) => ({
      kind: 'lease',
      subject: name,
      text: `${name} cannot keep the lease of the document${because(unkeptLease)}`,
      advice: 'mend that, or write `lease: fast` in the document',
    })),
    ...found.outdated.map(([name]) => ({
      kind: 'old-guard',
      subject: name,
      text: `the guard of ${name} is of another version than its agent`,
      advice: `systemctl restart holdfast, on ${name}, replaces it; why it does not: holdfast doctor, there`,
    })),
    ...found.unchecked.map(([name]) => uncheckedNote(name)),
    ...found.alone.map(([name, group]) => why('no-takeover', name, aloneText(name, group))),
    ...found.exposed.map(([name, { outage }]) =>
      details('outage', name, `an outage of the coordinator would stop ${name}${because(outage?.reason)}`),
    ),
    ...found.partial.flatMap(([name, group]) =>
      missingAfter(group).map(({ node, resource, reason }) => ({
        kind: 'partial',
        subject: name,
        text: `${name} would run on ${node} without ${resource}${because(reason)}`,
        advice: `mend that on ${node}`,
      })),
    ),
  ];
}

/** Does the reason why the group does not run have this refusal? */
function isSaid(
  node: string,
  { resource, reason, ofNode }: Node['refusals'][number],
  group: Group | undefined,
): boolean {
  if (group === undefined || ofNode === true || group.halted !== undefined) return false;
  const isTold = group.state === 'degraded' || serviceOf(group) === 'down';
  return isTold && group.reason?.includes(`${node} refuses ${resource}: ${reason}`) === true;
}

/** Where nodes refuse the group, they say how to mend that. */
function withDoctor(note: Note, name: string, { groups, nodes }: Status): Note {
  const refusing = Object.entries(nodes).flatMap(([node, { refusals }]) =>
    refusals.some((refusal) => refusal.group === name && isSaid(node, refusal, groups[name])) ? [node] : [],
  );
  return refusing.length === 0 ? note : { ...note, advice: `holdfast doctor, on ${namesText(refusing)}` };
}

const isOfLost = ({ owner }: Group, { nodes }: Status) => nodes[owner ?? '']?.state === 'lost';

function problemsOf(status: Status, found: Findings): string[] {
  const groups = Object.keys(status.groups).length;
  const nodes = Object.keys(status.nodes).length;
  return [
    ...part(found.held, groups, 'group', 'on hold'),
    ...part(found.down, groups, 'group', 'not served'),
    ...(status.coordinator === undefined ? [] : ['the coordinator is a part of the cluster']),
    ...(status.usage?.exceeds === undefined ? [] : ['Cloudflare’s free plan is running out']),
    ...(status.disabledWebhooks === undefined ? [] : ['a webhook is disabled']),
    ...(silentStandbys(status.standbys).length === 0 ? [] : ['a standby coordinator is silent']),
    ...silentText(found.silent, nodes),
    ...part(found.unheard, groups, 'group', 'not heard of'),
    ...part(found.degraded, groups, 'group', 'degraded'),
    ...part(found.unwell, groups, 'group', 'with a check that fails'),
    ...part(found.paused, groups, 'group', 'paused'),
    ...part(found.resting, nodes, 'node', 'in maintenance'),
    ...part(found.clinging, nodes, 'node', 'with something that it has no lease of'),
    ...part(found.lost, nodes, 'node', 'lost'),
    ...part(found.idle, nodes, 'node', 'not started'),
    ...part(found.absent, nodes, 'node', 'not joined'),
    ...part(found.unfit, nodes, 'node', 'without a watchdog that works'),
    ...part(found.unfenced, groups, 'group', 'with nodes that lack its watchdog'),
    ...part(found.unmet, groups, 'group', 'with nodes that do not meet its needs'),
    ...part(found.risky, groups, 'group', 'that may run twice'),
    ...part(found.unkept, nodes, 'node', 'that cannot keep the lease'),
    ...part(found.outdated, nodes, 'node', 'with a guard of another version'),
    ...part(found.unchecked, nodes, 'node', 'with an agent that makes no checks'),
    ...part(found.unable, nodes, 'node', 'that could start nothing'),
    ...part(found.misread, nodes, 'node', 'with a policy that has a mistake'),
    ...part(found.alone, groups, 'group', 'without a second node'),
    ...part(found.exposed, groups, 'group', 'not safe from an outage of the coordinator'),
    ...part(found.partial, groups, 'group', 'that a takeover would degrade'),
    ...restoredPart(status),
    ...changingText(found.changing.map(([name]) => name)),
  ];
}

function leftoverNotes(name: string, { leftovers = [] }: Node, { groups }: Status): Note[] {
  return leftovers.map(({ group, resource, reason }) => {
    const shown = groups[group];
    const owner = shown?.owner ?? null;
    const alone = shown === undefined || owner === null || owner === name;
    const twice = alone || serviceOf(shown) !== 'served' ? 'may run it as well' : 'RUNS IT AS WELL';
    const meanwhile = alone ? 'nobody is given it meanwhile' : `${owner} ${twice}`;
    return {
      kind: 'leftover',
      subject: name,
      text: `${name} still has ${resource} of ${group} without a lease, ${meanwhile}: ${reason}`,
      advice: `stop it there; or switch it off, and holdfast confirm-dead ${name}`,
    };
  });
}

function aloneText(name: string, group: Group): string {
  if (hasNoTakeover(group)) return `no automatic takeover of ${name}${because(group.outage?.reason)}`;
  const others = group.candidates.filter(({ node, eligible }) => node !== group.owner && !eligible);
  const why = others.flatMap(({ node, reasons: [first] }) =>
    first === undefined || isToldOfNode(first) ? [] : [`${node} ${reasonText(first, { group: name, node })}`],
  );
  for (const node of group.outage?.abstaining ?? []) why.push(`${node} keeps out since the coordinator was away`);
  return `no other node could take ${name} over from ${group.owner}${because(someOf(why, '; ') || undefined)}`;
}

/** Has the node a note of its own that says so? */
function isToldOfNode(reason: Reason): boolean {
  return OF_NODES.has(reason.rule) || (reason.rule === 'refuses' && reason.needs === undefined);
}

const OF_NODES: ReadonlySet<Reason['rule']> = new Set([
  ...(['lost', 'unheard', 'not-joined', 'not-started', 'agent-ended', 'declared-dead', 'maintenance'] as const),
  ...(['no-watchdog', 'fuse-unfit'] as const),
]);

function silentText(silent: Findings['silent'], nodes: number): string[] {
  const [first, second] = silent;
  if (first === undefined || second !== undefined) return part(silent, nodes, 'node', 'not answering');
  return [unanswered(...first)];
}

const unanswered = (name: string, { lastSeenMs }: Node) =>
  `${name} has not answered ${lastSeenMs === null ? 'since the coordinator started' : `for ${lasting(lastSeenMs)}`}`;

/** For silent nodes: which groups may be down, and who takes them over if the silence lasts. */
function silentNotes({ silent, unheard }: Findings): Note[] {
  return silent.flatMap(([name, node]) => {
    const has = unheard.filter(([, { owner }]) => owner === name);
    const [first, second] = has;
    const note = (text: string, command: string): Note => ({ kind: 'silent', subject: name, text, command });
    if (first === undefined) return silent.length === 1 ? [] : [note(unanswered(name, node), 'holdfast events')];
    const [group, shown] = first;
    const groups = someOf(
      has.map(([each]) => each),
      ', ',
    );
    if (second !== undefined) return [note(`nobody knows whether ${groups} still run on ${name}`, 'holdfast watch')];
    const next = shown.paused === undefined ? `; if that lasts, ${successor(shown) ?? 'nobody'} takes it over` : '';
    return [note(`nobody knows whether ${group} still runs on ${name}${next}`, 'holdfast watch')];
  });
}

/** For a group that was paused or in maintenance when its owner fell silent. */
function unheardText(name: string, { owner, unheardMs = 0, paused }: Group, { nodes }: Status): string {
  const { until, reason } = paused ?? nodes[owner ?? '']?.maintenance ?? {};
  const untouched = until === undefined ? '' : `, and is not touched until ${until} (${reason ?? ''})`;
  return `${name} was left alone on ${owner}, of which nothing has been heard for ${lasting(unheardMs)}: it may run there still${untouched}`;
}

function downText(name: string, group: Group): string {
  if (group.down !== undefined)
    return `${name} is not served: ${group.down.join(', ')} does not run on ${group.owner}, and nobody starts it meanwhile`;
  return `${name} ${group.state === 'failed' ? 'has failed' : 'is waiting'}${because(group.reason)}`;
}

function servedText(groups: number, stopped: number): string[] {
  if (groups === stopped) return [];
  return [stopped === 0 ? 'every group is served' : 'every other group is served'];
}

function stoppedText(stopped: number): string[] {
  return stopped === 0 ? [] : [`${count(stopped, 'group')} stopped on purpose`];
}

/** @returns undefined if the group does not wait for a cleanup. */
export function haltedNote(name: string, { halted }: Group): Note | undefined {
  if (halted === undefined) return undefined;
  const why = `${halted.resource} failed on ${halted.node} (${halted.reason})`;
  const text =
    halted.kind === 'hold'
      ? `${name} is ON HOLD: ${why}; nothing of it is touched until a person decides`
      : `${name} has failed: ${why} and it starts nowhere until a person decides`;
  return { kind: 'halted', subject: name, text, command: `holdfast group cleanup ${name}` };
}

function untilText(pause: Group['paused'], status: Status): string {
  if (pause === undefined) return '';
  const left = lasting(Date.parse(pause.until) - Date.parse(status.at));
  return `until ${pause.until}, for another ${left} (${pause.reason})`;
}

/** By the unit of the packages; without one: `holdfast agent`. */
const START_AGENT = 'systemctl enable --now holdfast';

function lostNote(name: string, { lastSeenMs, note }: Node): Note {
  const silent = lastSeenMs === null ? 'since the coordinator started' : `for ${lasting(lastSeenMs)}`;
  const about = { kind: 'lost', subject: name };
  switch (note) {
    case 'declared dead':
      return {
        ...about,
        text: `${name} was declared dead and has not started again`,
        advice: `${START_AGENT}, on ${name}, brings it back`,
      };
    case 'agent ended':
      return {
        ...about,
        text: `the agent of ${name} ended and has not started again ${silent}`,
        command: START_AGENT,
        on: name,
      };
    default:
      return {
        ...about,
        text: `${name} has not reported ${silent}`,
        advice: `see whether it has power and a network; then holdfast status, on ${name}`,
      };
  }
}

/** More names would hide the rest of the line. */
const NAMED = 3;

/** `1 of 2 groups not served (web)`. @param found each with its name first. */
function part(found: readonly (readonly [string, ...unknown[]])[], all: number, noun: string, what: string): string[] {
  const names = [...new Set(found.map(([name]) => name))];
  if (names.length === 0) return [];
  return [`${names.length} of ${count(all, noun)} ${what}${named(names)}`];
}

function changingText(names: readonly string[]): string[] {
  if (names.length === 0) return [];
  return [`${count(names.length, 'group')} ${names.length === 1 ? 'is' : 'are'} changing${named(names)}`];
}

const named = (names: readonly string[]) => (names.length <= NAMED ? ` (${names.join(', ')})` : '');

function fineText(status: Status, stopped: number): string {
  const groups = Object.keys(status.groups).length;
  if (status.revision === 0) return 'nothing is configured yet';
  if (groups === 0) return 'no groups are configured';
  const running = `${count(groups - stopped, 'group')} ${groups - stopped === 1 ? 'runs' : 'run'}`;
  return [running, ...stoppedText(stopped)].join(', ');
}
