/** Emits `resource.warning` and `resource.warning-cleared` when the warning of a running resource begins and ends. */
import type { Refusal, Report } from '../../../schemas/wire/report.ts';
import { runsEverywhere } from '../instances/instances.ts';
import { isDeclaredOn } from '../model/conditions.ts';
import type { Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { isEqual, withNode } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';

export function onResourceWarnings(state: ClusterState, { node, groups = [], leases }: Report, now: number): Outcome {
  const record = state.durable.nodes[node];
  if (record === undefined) return { state, effects: [] };
  const { warnings: known = [] } = record;
  const reported = groups.flatMap(({ group, resources }) =>
    resources.flatMap(({ id, warning }) => (warning === undefined ? [] : { group, resource: id, reason: warning })),
  );
  // a report omits the groups that have not changed
  const unchanged = known.filter((one) => !groups.some(({ group }) => group === one.group));
  const runsHere = ({ group }: Refusal) => runsEverywhere(state, group) || leases.some((one) => one.group === group);
  const warnings = [...unchanged, ...reported].filter((one) => isDeclaredOn(state, node, one) && runsHere(one));
  const begun = warnings.filter((one) => !known.some((other) => isEqual(one, other)));
  const ended = known.filter(
    (one) => !warnings.some(({ group, resource }) => group === one.group && resource === one.resource),
  );
  const effects = [
    ...ended.map(({ group, resource }) => event(now, 'resource.warning-cleared', { node, group, resource })),
    ...begun.map((one) => event(now, 'resource.warning', { node, ...one })),
  ];
  return { state: effects.length === 0 ? state : withNode(state, { ...record, warnings }), effects };
}
