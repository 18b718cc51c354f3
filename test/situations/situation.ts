/** A row of the table of situations. */
import type { Cluster, Descriptions } from './cluster.ts';

export interface Situation extends Partial<Descriptions> {
  readonly groups?: ConstructorParameters<typeof Cluster>[0];
  /** The group passed to `why`; `db` by default. */
  readonly asked?: string;
  readonly happens: (cluster: Cluster) => void;
  /** How long after that it is described; 5 s by default. */
  readonly afterMs?: number;
  readonly status: string;
  readonly check: string;
  readonly why: string;
}

export const ON = { on: ['alice', 'bob'] };

export const refuses = (cluster: Cluster, node: string, reason: string) => {
  cluster.keepReporting(node, { refusals: [{ group: 'db', resource: 'ip', reason }] });
  cluster.runFor(5_000);
};
