/** The events that a runner sends about its resources. Pure, as runner.ts. */
import type { Severity } from '../../resources/index.ts';
import type { ResourceEvent, RunEffect, RunResource } from './state.ts';

export interface Failure {
  readonly severity: Severity;
  readonly reason: string;
  readonly output?: string | undefined;
  /** As in `Probe`. */
  readonly ignored?: true;
}

/** Characters of a reason, in an event and in a release. */
export const MAX_REASON = 1_900;
/** Characters of a program's output, in an event. */
const MAX_OUTPUT = 1_000;

export const resourceEvent = (
  kind: ResourceEvent['kind'],
  severity: ResourceEvent['severity'],
  resource: string,
  detail: string,
): RunEffect => ({ kind: 'event', event: { kind, severity, resource, detail } });

/** The beginning of an event about an orphan. */
export const orphanText = (everywhere: boolean) =>
  everywhere ? 'runs here although the group should be down' : 'runs here without a lease';

export const recovered = (id: string) => resourceEvent('resource.recovered', 'info', id, 'is healthy again');

export function reportFailure(resource: RunResource, failure: Failure): RunEffect[] {
  return resource.isReported ? [] : [resourceEvent('resource.failed', 'error', resource.id, fullReason(failure))];
}

/** The reason, and the end of the output, where the cause usually is. */
export function fullReason({ reason, output = '' }: Failure): string {
  return (output.trim() === '' ? reason : `${reason}\n${output.trim().slice(-MAX_OUTPUT)}`).slice(0, MAX_REASON);
}

/** Puts the failed action before the reason, unless it is there already: `start: …`, `onStart: …`. */
export function during(action: string, failure: Failure & { readonly action?: string }): Failure {
  return failure.action === action ? failure : { ...failure, reason: `${action}: ${failure.reason}` };
}
