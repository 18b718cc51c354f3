/** Puts a document in force. */
import type { Config } from '../../../schemas/document/config.ts';
import { nextRevision } from '../leases/history.ts';
import type { Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { withDurable } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { corrected } from '../placement/failure.ts';
import { succeed } from './successors.ts';

export function onApply(state: ClusterState, config: Config, now: number): Outcome {
  const revision = nextRevision(state);
  const { state: succeeded, renamed } = succeed(state, config, now);
  const groups = Object.fromEntries(
    Object.entries(succeeded.durable.groups).map(([name, group]) => [
      name,
      corrected(group, state.durable.config?.groups[name], config.groups[name]),
    ]),
  );
  return {
    state: withDurable(succeeded, { config, revision, groups }),
    effects: [
      ...(renamed.size === 0
        ? []
        : [{ kind: 'renamed', groups: renamed, replaced: replacedBy(config, renamed) } as const]),
      event(now, 'config.applied', { revision, groups: Object.keys(config.groups).length, nodes: config.nodes.length }),
      ...[...renamed].map(([from, to]) => event(now, 'config.applied/renamed', { group: to, revision, from })),
    ],
  };
}

/** Old names of groups that had to give them up to new groups. */
function replacedBy(config: Config, renamed: ReadonlyMap<string, string>): string[] {
  return [...renamed].flatMap(([from, to]) => (config.groups[to] === undefined ? [from] : []));
}
