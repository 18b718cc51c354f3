/** Runs the report's commands against the coordinator's decisions, letting time pass after each. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import type { Draft } from '../../importer/draft.ts';
import { group, written } from '../../importer/output/testing/drafts.ts';
import type { Config } from '../../schemas/document/config.ts';
import { RUNS_EVERYWHERE } from '../../schemas/wire/capabilities.ts';
import type { CoordinatorEvent } from '../../worker/decide/index.ts';
import { ClusterWithAgents, SOON_MS, stateOf } from '../../worker/decide/testing/cluster-with-agents.ts';

function eventOf(command: string, config: Config): CoordinatorEvent | undefined {
  const [, family, verb, name = ''] = command.split(' ');
  const pause = { forMs: 3_600_000, reason: 'import' };
  const some = name === '--all' ? null : name;
  const events: Record<string, CoordinatorEvent> = {
    'apply cluster.yaml': { type: 'apply', config },
    'node drain': { type: 'node-standby', node: name, operation: command },
    'node maintenance': { type: 'node-maintenance', node: name, ...pause },
    'node ready': { type: 'node-ready', node: name },
    'group stop': { type: 'group-stop', group: name, operation: command },
    'group pause': { type: 'pause', group: some, ...pause },
    'group resume': { type: 'resume', group: some },
  };
  return events[`${family} ${verb}`];
}

function followed(draft: Partial<Draft>): ClusterWithAgents {
  const { config, steps } = written(draft);
  const cluster = new ClusterWithAgents({ ...config, groups: {} });
  for (const agent of cluster.agents.values()) agent.reportFields = { abilities: [RUNS_EVERYWHERE] };
  for (const command of [...steps.before, steps.apply, ...steps.after].flatMap(({ commands }) => commands)) {
    const event = eventOf(command, config);
    if (event === undefined) continue;
    equal(cluster.handle(event).refused, undefined, command);
    cluster.runFor(SOON_MS);
    for (const { instances } of cluster.agents.values())
      ok((instances.running.get('cache')?.state ?? 'stopped') === 'stopped', `cache has started after ${command}`);
  }
  return cluster;
}

const web = group('web', [{ service: 'web' }], { rules: { on: ['bob', 'alice'] } });

test('a group that was stopped or unmanaged never starts, and the others start on their best node', () => {
  const cluster = followed({
    groups: [
      web,
      group('db', [{ service: 'db' }], { state: 'stopped' }),
      group('cache', [{ service: 'cache' }], { state: 'stopped', rules: { everywhere: true } }),
      group('mail', [{ service: 'mail' }], { state: 'paused' }),
    ],
  });
  deepEqual(cluster.log, ['+web bob']);
  equal(stateOf(cluster, 'db'), 'stopped');
  ok(cluster.group('mail').pause !== null && cluster.group('db').pause === null);
});

test('a node that was in standby gets nothing, and stays in standby', () => {
  const nodes = [{ name: 'alice', old: 'alice' }, { name: 'bob', old: 'bob', state: 'standby' } as const];
  const cluster = followed({ nodes, groups: [web, group('db', [{ service: 'db' }], { state: 'stopped' })] });
  deepEqual(cluster.log, ['+web alice']);
  equal(cluster.state.durable.nodes.bob?.mode, 'standby');
});
