/** The latest data from the coordinator, shared by all pages. */
import type { Me } from '../../schemas/api/access.ts';
import type { Failures, Operation, Status } from '../../schemas/api/api.ts';
import type { Incident } from '../../schemas/api/incident.ts';

export interface View {
  readonly status: Status;
  /** Newest first. */
  readonly incidents: readonly Incident[];
  readonly operations: readonly Operation[];
  /** The impact of each single failure. Undefined until it is computed for this status. */
  readonly failures: Failures | undefined;
  readonly me: Me;
}

export type Group = Status['groups'][string];
export type Node = Status['nodes'][string];

/** Severity on the page. `busy`: in transition. `off`: stopped on purpose. */
export type Tone = 'ok' | 'warn' | 'bad' | 'busy' | 'off' | 'pause';
