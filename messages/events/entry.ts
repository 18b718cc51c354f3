/** The shape of an entry in the catalogue of events. */
import type { EventKind, EventSeverity } from '../../schemas/events.ts';

interface Entry<Params> {
  /** The default; `newEvent` takes another. */
  readonly severity: EventSeverity;
  readonly text: (params: Params) => string;
}

/** By code: the event's kind, or `kind/cause` where a kind has several causes. */
export type Catalogue = Partial<Record<EventKind | `${EventKind}/${string}`, Entry<never>>>;

const withSeverity =
  (severity: EventSeverity) =>
  <Params>(text: string | ((params: Params) => string)): Entry<NoInfer<Params>> => ({
    severity,
    text: typeof text === 'string' ? () => text : text,
  });

export const info = withSeverity('info');
export const warning = withSeverity('warning');
export const error = withSeverity('error');

export type Names = readonly string[];
