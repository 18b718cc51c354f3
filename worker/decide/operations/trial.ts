/**
 * `apply --confirm`: unless an operator confirms the document, the last confirmed one returns, however late. The trial
 * is an operation, stored in one transaction with its document, so a restart confirms nothing.
 */

import { trialText } from '../../../messages/operations.ts';
import type { Operation, Trial } from '../../../schemas/api/api.ts';
import type { Config } from '../../../schemas/document/config.ts';
import { MAX_STORED_REVISIONS } from '../../../schemas/limits.ts';
import { roleChangeBlocker } from '../documents/role-changes.ts';
import { formerNames, onApply } from '../documents/successors.ts';
import { isDataVerified } from '../leases/history.ts';
import type { EventOf, Outcome } from '../model/events.ts';
import { refuse } from '../model/outcome.ts';
import { iso, withDurable, withGroup, withOperation } from '../model/records.ts';
import type { ClusterState, Durable } from '../model/state.ts';
import { finish } from './operations.ts';

type OnTrial = Operation & { readonly trial: Trial };

export function onTrial({ operations }: Pick<Durable, 'operations'>): OnTrial | undefined {
  return Object.values(operations).find((operation): operation is OnTrial => operation.trial !== undefined);
}

/** Applies a document and ends any running trial. A new trial inherits the rollback target. */
export function onDocument(before: ClusterState, { config, trial: wanted }: EventOf<'apply'>, now: number): Outcome {
  const { durable } = before;
  const earlier = onTrial(durable);
  const backTo = earlier?.trial.backTo ?? durable.revision;
  const blocker = roleChangeBlocker(before, config, now) ?? (wanted && trialBlocker(durable, backTo));
  if (blocker !== undefined) return refuse(before, 'not-possible', blocker);
  const applied = onApply(before, config, now);
  const { revision } = applied.state.durable;
  const replaced = `revision ${revision} has replaced it${wanted === undefined ? ', and needs no confirmation' : ''}`;
  const ended =
    earlier === undefined ? { ...applied, effects: [] } : end(applied.state, earlier, 'cancelled', replaced, now);
  const effects = [...applied.effects, ...ended.effects];
  if (wanted === undefined) return { state: ended.state, effects };
  const fallback = (earlier === undefined ? durable.config : durable.fallback) ?? undefined;
  const rollbackBlocker = fallback && roleChangeBlocker(applied.state, fallback, now);
  if (rollbackBlocker !== undefined)
    return refuse(
      before,
      'not-possible',
      `apply it without --confirm, because it could not be rolled back: ${rollbackBlocker}`,
    );
  const stopped = fallback === undefined ? [] : stoppedOf(before, fallback, earlier?.trial.stopped ?? []);
  const trial = { revision, backTo, until: iso(now + wanted.forMs), ...(stopped.length === 0 ? {} : { stopped }) };
  const begun = { id: wanted.operation, kind: 'start', group: null, node: null, trial } as const;
  return {
    state: withOperation(withDurable(ended.state, { fallback }), { ...begun, progress: trialText(trial) }, now),
    effects,
  };
}

/**
 * The stopped groups, by their names in the fallback document.
 * @param earlier the stopped groups of the previous trial, which may have removed them.
 */
function stoppedOf(state: ClusterState, fallback: Config, earlier: readonly string[]): string[] {
  const names = formerNames(state, fallback);
  return Object.keys(fallback.groups).filter((name) => {
    const group = state.durable.groups[names.get(name) ?? ''];
    return group === undefined ? earlier.includes(name) : group.desired === 'stopped';
  });
}

function trialBlocker({ config, restored, revision }: Durable, backTo: number): string | undefined {
  if (config === null) return 'this is the first document, so there is none to go back to: apply it without --confirm';
  if (restored !== null)
    return 'the coordinator’s data was restored, so the document in force may be out of date and is no safe rollback target: apply without --confirm';
  if (revision + 1 - backTo >= MAX_STORED_REVISIONS)
    return `${revision - backTo} documents in a row are not confirmed, and only ${MAX_STORED_REVISIONS} are kept: \`holdfast config confirm\` first, or \`holdfast config rollback ${backTo}\``;
  return undefined;
}

/** @param revision the one that the operator has checked; null: whichever is on trial. */
export function onConfirm(state: ClusterState, revision: number | null, now: number): Outcome {
  const cannot = (why: string) => refuse(state, 'not-possible', why);
  const operation = onTrial(state.durable);
  if (operation === undefined)
    return cannot(`no document waits for a confirmation; revision ${state.durable.revision} is in force`);
  const { revision: tried } = operation.trial;
  if (revision !== null && revision !== tried)
    return cannot(
      `revision ${tried} waits for a confirmation, not ${revision}; \`holdfast config diff ${revision}\` shows what differs`,
    );
  return end(state, operation, 'succeeded', `revision ${tried} is confirmed`, now);
}

/** Rolls back when the time is up. */
export function followTrial(state: ClusterState, now: number): Outcome {
  const operation = onTrial(state.durable);
  if (operation === undefined) return { state, effects: [] };
  const { revision, backTo, until, stopped = [] } = operation.trial;
  const { fallback, restored } = state.durable;
  // Restored data may lack the confirmation.
  if (restored !== null || fallback === undefined || revision !== state.durable.revision) {
    const why = `the coordinator’s data was restored, so nobody knows whether revision ${revision} was confirmed. Nothing is rolled back; \`holdfast config rollback ${backTo}\` does that`;
    return end(state, operation, 'failed', why, now);
  }
  if (now < Date.parse(until) || !isDataVerified(state, now)) return { state, effects: [] };
  const blocker = roleChangeBlocker(state, fallback, now); // mutant: promotion/trial
  if (blocker !== undefined) {
    const why = `nobody confirmed revision ${revision} by ${until}, but it stays in force: ${blocker}. Then \`holdfast config rollback ${backTo}\``;
    return end(state, operation, 'failed', why, now);
  }
  const applied = onApply(state, fallback, now);
  let back = applied.state;
  for (const name of stoppedOf(state, fallback, stopped)) {
    const group = back.durable.groups[name];
    if (group?.desired === 'started')
      back = withGroup(back, { ...group, desired: 'stopped', ...(group.everywhere && { stoppedAt: now }) });
  }
  const { revision: next } = back.durable;
  const why = `nobody confirmed revision ${revision} by ${until}; the document of revision ${backTo} is in force again, as revision ${next}`;
  const ended = end(back, operation, 'failed', why, now);
  const stored = { kind: 'rolled-back', revision: next, backTo, at: now } as const;
  return { state: ended.state, effects: [stored, ...applied.effects, ...ended.effects] };
}

function end(state: ClusterState, operation: OnTrial, how: Operation['state'], progress: string, now: number): Outcome {
  return finish(withDurable(state, { fallback: undefined }), { ...operation, state: how, progress }, now);
}

/** When the rollback is due, if that is still ahead. */
export function trialTimes({ durable }: ClusterState, now: number): number[] {
  const until = Date.parse(onTrial(durable)?.trial.until ?? '');
  return until > now ? [until] : [];
}
