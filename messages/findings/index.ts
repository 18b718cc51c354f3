/**
 * The catalogue of findings: everything that can be wrong with a cluster, as a pure function of its status. Clients
 * evaluate it themselves, so they also work with a coordinator that sends no findings.
 *
 * To add a finding, add an entry to the file of its subject. It then appears in `status`, `doctor`, the API,
 * the dashboard and the metrics. Webhooks are driven by events, which the entry names in `alertAfterMs`.
 */

import type { Plan } from '../../schemas/api/api.ts';
import type { Status, StatusResponse } from '../../schemas/api/status.ts';
import { adviceOf, type Note, noteOf } from '../note.ts';
import { laterRevisionCaveat } from '../restored.ts';
import { doubtText, placesOf } from '../warnings.ts';
import { CLUSTER_FINDINGS } from './cluster.ts';
import type { Occurrence, Traits } from './entry.ts';
import { GROUP_FINDINGS } from './groups.ts';
import { NODE_FINDINGS } from './nodes.ts';
import { POWER_FINDINGS } from './power.ts';

export { eligibility } from './groups.ts';
export { isAwaited, neverStarted } from './nodes.ts';

export const CATALOGUE = { ...CLUSTER_FINDINGS, ...NODE_FINDINGS, ...POWER_FINDINGS, ...GROUP_FINDINGS };
export type FindingCode = keyof typeof CATALOGUE;

const CODES = (Object.keys(CATALOGUE) as FindingCode[]).sort(
  (a, b) => CATALOGUE[a].traits.rank - CATALOGUE[b].traits.rank,
);

export interface Finding extends Occurrence {
  readonly code: FindingCode;
  readonly traits: Traits;
}

/** All findings, worst first. */
export function findingsOf(status: Status): Finding[] {
  return CODES.flatMap((code) => {
    const { traits, evaluate } = CATALOGUE[code];
    return evaluate(status).map((found) => ({ code, traits, ...found }));
  });
}

/** All findings by subject: the cluster, each node, each group. A pause comes first, as it explains the others. */
export function findingsBySubject(status: Status) {
  const all = findingsOf(status).sort((a, b) => Number(b.code === 'paused') - Number(a.code === 'paused'));
  const bySubject = Map.groupBy(all, ({ scope, subject }) => `${scope}/${subject}`);
  return (scope: Finding['scope'], name = ''): Finding[] => bySubject.get(`${scope}/${name}`) ?? [];
}

/**
 * Merges findings of groups that have the same code and parameters: one failed switch can affect 200 groups.
 * @param paramsOf the data that the caller's message depends on.
 * @returns the first finding of each set, with the names of all its subjects.
 */
export function together<F extends Finding>(
  findings: readonly F[],
  paramsOf: (finding: F) => unknown = ({ params }) => params,
): { readonly finding: F; readonly subjects: string[] }[] {
  const sets = new Map<string, { finding: F; subjects: string[] }>();
  for (const finding of findings) {
    const { code, scope, subject } = finding;
    const key = JSON.stringify([code, scope === 'group' || subject, paramsOf(finding)]);
    const set = sets.get(key) ?? { finding, subjects: [] };
    if (!set.subjects.includes(subject)) set.subjects.push(subject);
    sets.set(key, set);
  }
  return [...sets.values()];
}

/** The status as the API returns it. */
export function withFindings(status: Status): StatusResponse {
  const findings = findingsOf(status).map(({ code, traits: { severity }, scope, subject, params, render }) => {
    const note = render();
    const { title, detail } = note;
    return { code, severity, scope, subject, params: { ...params }, title, detail, fix: adviceOf(note) };
  });
  return { ...status, findings };
}

/** The warnings of a plan. Those that do not prevent an `apply` come last, where they are hardest to miss. */
export function planNotes(plan: Plan): (Note & { readonly isSevere?: true })[] {
  const { doubts = {}, risks = {}, unchecked = [], laterRevision, coordinator } = plan;
  return [
    ...Object.entries(doubts).map(([group, doubt]) => noteOf({ predicate: doubtText(doubt) }, group)),
    ...Object.entries(risks).map(([group, risk]) => CATALOGUE['runs-twice'].note(risk, group)),
    ...unchecked.map((node) => CATALOGUE.unchecked.note({}, node)),
    ...(laterRevision === undefined ? [] : [noteOf({ title: laterRevisionCaveat(laterRevision) })]),
    ...placesOf(coordinator).map((place) => ({ ...CATALOGUE.coordinator.note(place), isSevere: true as const })),
  ];
}
