/** How Holdfast reads the replication state from one kind of database. */
import type { Condition, Sample } from '../../../../../schemas/wire/replication.ts';
import type { RunResult } from '../../../../system/index.ts';

export interface Reading {
  readonly sample?: Sample;
  readonly condition?: Condition;
  /** The server itself reports that it is a standby. Needed where a primary's sample has `synchronous`. */
  readonly isStandby?: boolean;
  /** The host that a standby is set to follow; null: none. Absent if that never changes. */
  readonly follows?: string | null;
}

export interface Driver {
  /** Its agent never starts the server as a primary, not even for a moment. */
  readonly startsAsStandby: boolean;
  /** Queries the server. @param others the other nodes of the group. @throws with the reason if the query fails. */
  probe(others: readonly string[]): Promise<Reading>;
  /** Reads the files of a server that should be down. @throws as `probe`. */
  inspect?(): Promise<Reading & { readonly isRunning: boolean }>;
  /** Detaches a standby from its primary. Does nothing on a primary. @throws as `probe`. */
  detach?(): Promise<void>;
  /** Disconnects those of `nodes` that are synchronous and have stalled before `position`. @throws as `probe`. */
  disconnect?(nodes: readonly string[], position: number): Promise<void>;
  /** Makes a standby reconnect, if its connection has delivered nothing between the last two probes. @throws as `probe`. */
  reconnect?(): Promise<void>;
}

/** The value that the document gives, or the agent's default. */
export type Parameter = (name: string) => string;

/** Bytes that a probe may print. */
export const PROBE_OUTPUT_BYTES = 64 * 1024;

/** @returns the standard output. @throws unless the program has succeeded. */
export function outputOf(program: string, { code, stdout, output, timedOut, notStarted }: RunResult): string {
  if (code === 0) return stdout;
  const [firstLine] = output.trim().split('\n');
  throw new Error(
    notStarted ?? (timedOut ? `${program} did not answer in time` : firstLine || `${program} has failed`),
  );
}

/** The lines of a text that have a name and a value. */
export function fieldsOf(text: string, separator: string): ReadonlyMap<string, string> {
  const pairs = text.split('\n').flatMap((line): [string, string][] => {
    const at = line.indexOf(separator);
    return at === -1 ? [] : [[line.slice(0, at).trim(), line.slice(at + 1).trim()]];
  });
  return new Map(pairs);
}
