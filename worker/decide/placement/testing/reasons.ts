/** Reasons and events as data, so that tests need not match their text. */
import type { Candidate, Reason } from '../../../../schemas/api/decisions.ts';
import type { NewEvent } from '../../model/events.ts';
import type { TestCluster } from '../../testing/cluster.ts';
import { rank } from '../ranking.ts';

/** The first violation of each ineligible candidate, by node. */
export function violationsIn(candidates: readonly Candidate[] = []): Record<string, Reason | undefined> {
  return Object.fromEntries(
    candidates.filter(({ eligible }) => !eligible).map(({ node, reasons }) => [node, reasons[0]]),
  );
}

export function violationsOf(cluster: TestCluster, group = 'db'): Record<string, Reason | undefined> {
  return violationsIn(rank(cluster.state, cluster.group(group), cluster.now));
}

/** The first event with this code that the last step emitted. */
export function eventOf(cluster: TestCluster, code: NewEvent['code']): NewEvent | undefined {
  return cluster.events.find((event) => event.code === code);
}
