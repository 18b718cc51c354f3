/** Applies a document: shows the plan, and asks before it interrupts a service. */

import { setTimeout as pause } from 'node:timers/promises';
import { Option } from 'commander';
import { trialText } from '../../messages/operations.ts';
import { awaitsFirstReports } from '../../messages/overview.ts';
import { refusalText } from '../../messages/refusals.ts';
import { awaitsSuccessor, isFailoverSuspended, lacksSuccessor, serviceOf } from '../../messages/takeover.ts';
import { interrupts } from '../../messages/warnings.ts';
import type { Plan, Status, Trial } from '../../schemas/api/api.ts';
import { UNABLE_RISK } from '../../schemas/api/warnings.ts';
import { type Client, Refused } from '../client/client.ts';
import { CliError, EXIT } from '../exit.ts';
import type { Io } from '../io.ts';
import { preservingResult } from '../json-output.ts';
import { momentText } from '../moment.ts';
import { askToContinue } from '../options.ts';
import { printJson, type Setting } from '../setting.ts';
import { oneLine } from '../text/format.ts';
import { planText, problemLines } from '../text/plan.ts';
import { unusableDocument, type Written } from './document-file.ts';

export function badDocument(document: Written, errors: NonNullable<Refused['problem']['errors']>): CliError {
  const [risk] = errors.map(({ acceptRisk }) => acceptRisk);
  return new CliError(EXIT.badConfiguration, `${document.name} is refused; the configuration in force stays as it is`, {
    lines: problemLines(document, errors),
    errors,
    next: risk && `correct it; or, to apply it anyway, add --accept-risk=${risk}`,
  });
}

export const riskOption = () =>
  new Option('--accept-risk <name>', `${UNABLE_RISK}: proceed even if no node passes a group’s preflight`).choices([
    UNABLE_RISK,
  ]);

/** The `--accept-risk` option. */
export interface Accepting {
  readonly acceptRisk?: typeof UNABLE_RISK | undefined;
}

/** Adds the position in the document to each validation error. */
export async function explainingRefusal<T>(document: Written, attempt: () => Promise<T>): Promise<T> {
  try {
    return await attempt();
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    const { code, detail, errors } = error.problem;
    if (code === 'invalid-configuration' && errors !== undefined) throw badDocument(document, errors);
    if (code === 'body-too-large') throw unusableDocument(document.name, `too large (${detail})`);
    throw error;
  }
}

export function planOf(client: Client, document: Written, { acceptRisk }: Accepting) {
  const request = { query: { acceptRisk }, body: document.text };
  return explainingRefusal(document, () => client.call('planConfiguration', request));
}

interface Applying extends Accepting {
  readonly yes: boolean;
  /** The command with `--yes`, suggested if there is no terminal to prompt on. */
  readonly command: string;
  /** The document is rolled back unless somebody confirms it within this time. */
  readonly confirmMs?: number | undefined;
  /** How long to wait until the groups are served. Default: not at all. */
  readonly waitMs?: number;
}

/** @throws {CliError} `timedOut` if an awaited group is not served in time. The document stays applied. */
export async function applyDocument(
  setting: Setting,
  client: Client,
  document: Written,
  options: Applying,
): Promise<void> {
  const { io, json } = setting;
  const { waitMs = 0 } = options;
  const applied = await planAndApply(setting, client, document, options);
  if (waitMs === 0) return json ? printJson(io, applied.result) : undefined;
  const wait = awaitGroups(io, client, applied, waitMs);
  const groups = await (json ? preservingResult(io, applied.result, wait) : wait);
  if (json) printJson(io, { ...applied.result, groups });
  reportGroups(io, groups, waitMs);
}

interface Applied {
  readonly planned: Plan;
  /** For `--json`. */
  readonly result: { readonly schema: string; readonly newRevision: number };
}

async function planAndApply(
  setting: Setting,
  client: Client,
  document: Written,
  { yes, command, acceptRisk, confirmMs }: Applying,
): Promise<Applied> {
  const { io, json } = setting;
  const { value: planned } = await planOf(client, document, { acceptRisk });
  io.note(planText(planned, io));
  if (planned.unconfirmed !== undefined) io.note(earlierTrialText(planned.unconfirmed, planned.changed, confirmMs));
  if (!planned.changed)
    return { planned, result: { ...planned, schema: 'holdfast/applied/v1', newRevision: planned.revision } };
  if (!yes)
    await confirmInterruption(
      io,
      planned,
      acceptRisk === undefined ? command : `${command} --accept-risk=${acceptRisk}`,
    );
  const answer = await explainingRefusal(document, () =>
    client.call('applyConfiguration', {
      query: { acceptRisk, confirmMs },
      body: document.text,
      headers: { 'if-match': `"rev-${planned.revision}"` },
    }),
  );
  if (!json) io.data(`applied: ${client.cluster} is at revision ${answer.value.newRevision}`);
  const { unconfirmed } = answer.value;
  if (unconfirmed !== undefined)
    io.note(
      `NOT CONFIRMED: the document of revision ${unconfirmed.backTo} returns at ${momentText(Date.parse(unconfirmed.until), io)}\n` +
        `to keep this one: holdfast config confirm ${unconfirmed.revision}`,
    );
  return { planned, result: { ...answer.value, ...answer.sent } };
}

/** What this apply does to a document that waits for its confirmation. */
function earlierTrialText(trial: Trial, isChanged: boolean, confirmMs: number | undefined): string {
  if (!isChanged) return `warning: ${trialText(trial)}; holdfast config confirm ${trial.revision} keeps it`;
  const then =
    confirmMs === undefined ? 'the rollback is cancelled' : `a rollback still goes to revision ${trial.backTo}`;
  return `warning: revision ${trial.revision} is not confirmed; this document replaces it, and ${then}`;
}

async function confirmInterruption(io: Io, planned: Plan, command: string): Promise<void> {
  const interrupted = planned.effects.filter(interrupts).map(({ group }) => group);
  if (interrupted.length === 0) return;
  const question = `This interrupts ${interrupted.join(', ')}.`;
  if (!io.mayAsk)
    throw new CliError(EXIT.refused, `${question} Nothing was changed, because there is no terminal to confirm on`, {
      next: command,
    });
  await askToContinue(io, `${question} Apply?`);
}

const POLL_MS = 500;

type GroupOutcome = ReturnType<typeof outcomeOf>;

function outcomeOf(status: Status, group: Status['groups'][string], awaited: boolean) {
  const { state, owner, reason } = group;
  const isStale = awaitsFirstReports(status);
  const service = serviceOf(group);
  return { state, owner, reason, service: service === 'served' && isStale ? 'unheard' : service, awaited };
}

const isSettled = ({ service }: GroupOutcome) => service === 'served' || service === 'stopped';

const pendingIn = (groups: Record<string, GroupOutcome>) =>
  Object.entries(groups).flatMap(([name, group]) => (group.awaited && !isSettled(group) ? [name] : []));

/** The groups that a plan changes. If it changes none, as in the retry of a failed job, all groups. */
function awaitedGroups({ effects }: Plan, status: Status): string[] {
  const changed = effects.filter(({ group, effect }) => group !== '*' && effect !== 'unchanged');
  if (changed.length === 0) return Object.keys(status.groups);
  return changed.filter(({ effect }) => effect !== 'removed').map(({ group }) => group);
}

/**
 * Waits until each awaited group is served or deliberately stopped in two consecutive polls, and none is about to get
 * its successor. Prints each refusal once, and warns of served groups that are left without a successor.
 * @returns the last state of all groups, also after a timeout.
 */
async function awaitGroups(
  io: Io,
  client: Client,
  { planned, result }: Applied,
  waitMs: number,
): Promise<Record<string, GroupOutcome>> {
  const until = io.now() + waitMs;
  const reported = new Set<string>();
  const reportOnce = (line: string) => {
    if (!reported.has(line)) io.note(line);
    reported.add(line);
  };
  for (let healthyPolls = 0; ;) {
    const { value: status } = await client.call('getStatus');
    // after the rollback of `--confirm`, the groups of the old document are served
    if (status.revision > result.newRevision)
      throw new CliError(
        EXIT.refused,
        `revision ${result.newRevision} was rolled back or replaced during the wait; revision ${status.revision} is in force`,
        { next: 'holdfast config history' },
      );
    const awaited = awaitedGroups(planned, status);
    const mayRun = (group: string, name: string) =>
      status.groups[group]?.candidates.some(({ node }) => node === name) === true;
    for (const [node, { refusals }] of Object.entries(status.nodes))
      for (const refusal of refusals)
        if (
          awaited.includes(refusal.group) ||
          (refusal.ofNode === true && awaited.some((group) => mayRun(group, node)))
        )
          reportOnce(`! ${node} ${oneLine(refusalText(refusal, []))}`);
    const groups = Object.fromEntries(
      Object.entries(status.groups).map(([name, group]) => [name, outcomeOf(status, group, awaited.includes(name))]),
    );
    const pending = pendingIn(groups);
    const served = Object.entries(status.groups).filter(
      ([name, group]) =>
        awaited.includes(name) && serviceOf(group) === 'served' && !isFailoverSuspended(group, status.nodes),
    );
    const isDone = pending.length === 0 && !served.some(([, group]) => awaitsSuccessor(group));
    healthyPolls = isDone ? healthyPolls + 1 : 0;
    const leftMs = until - io.now();
    // other nodes may report a refusal after the group is served
    if (healthyPolls > 1 || leftMs <= 0) {
      for (const [name, group] of served)
        if (lacksSuccessor(group)) io.note(`warning: no other node could take ${name} over; holdfast why ${name}`);
      return groups;
    }
    for (const group of pending) reportOnce(`${group}: ${status.groups[group]?.state}`);
    await pause(Math.min(POLL_MS, leftMs));
  }
}

function reportGroups(io: Io, groups: Record<string, GroupOutcome>, waitMs: number): void {
  for (const [name, group] of Object.entries(groups)) {
    const {
      state,
      owner,
      service,
      reason = service === 'unheard' ? 'the owner’s reports are overdue' : undefined,
    } = group;
    const text = `${state}${owner === null ? '' : ` on ${owner}`}${reason === undefined ? '' : `: ${oneLine(reason)}`}`;
    if (group.awaited) io.note(`${name}: ${text}`);
    else if (service === 'down') io.note(`warning: ${name} is not served, and was not waited for: ${text}`);
  }
  const pending = pendingIn(groups);
  if (pending.length === 0) return;
  const message = `the document is in force, and after ${waitMs / 1_000} s not served: ${pending.join(', ')}`;
  throw new CliError(EXIT.timedOut, message, { next: `holdfast why ${pending[0]}` });
}
