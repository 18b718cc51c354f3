import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { capabilitiesWith } from '../../../node-agent/leases/index.ts';
import type { Operation, Status } from '../../../schemas/api/api.ts';
import type { Versions } from '../../../schemas/api/versions.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { expectFindings } from '../testing/findings.ts';
import type { UpgradeFacts } from './parts.ts';
import { upgradePlan, versionFindings } from './plan.ts';

const at = '2026-11-22T11:00:00.000Z';
const release = { version: '0.9.0', dataVersion: 8 };
const node: Status['nodes'][string] = {
  state: 'ready',
  lastSeenMs: 1,
  joined: true,
  agentVersion: '0.9.0',
  refusals: [],
};
const outage = { survives: true, takeover: true, voters: ['alice', 'bob'] };
const web: Status['groups'][string] = {
  state: 'running',
  owner: 'alice',
  epoch: 1,
  since: at,
  resources: [],
  candidates: ['alice', 'bob'].map((name) => ({ node: name, eligible: true, chosen: name === 'alice', reasons: [] })),
  outage,
};
const agent = { version: '0.9.0', abilities: capabilitiesWith({ resets: true, passes: true, rests: true }, false) };

function planOf(
  status: Partial<Status> = {},
  versions: Partial<Versions> = {},
  facts: Partial<UpgradeFacts> = {},
  operations: readonly Operation[] = [],
) {
  const usual: UpgradeFacts = {
    command: release,
    platform: 'own',
    timing: LEASE_PROFILES.default,
    status: {
      schema: 'holdfast/status/v1',
      cluster: 'shop',
      at,
      revision: 1,
      groups: { web },
      nodes: { alice: node, bob: node },
      ...status,
    },
    versions: {
      schema: 'holdfast/versions/v1',
      coordinator: { ...release, platform: 'own' },
      standbys: [],
      nodes: { alice: agent, bob: agent },
      ...versions,
    },
  };
  return upgradePlan({ ...usual, ...facts }, operations);
}

const orderOf = ({ steps }: ReturnType<typeof planOf>) =>
  steps.map(({ kind, name }) => (name === null ? kind : `${kind} ${name}`));
const textOf = ({ steps }: ReturnType<typeof planOf>) =>
  steps.flatMap(({ commands, costs }) => [...commands, ...costs]).join('\n');

test('a cluster that is up to date is shown the steps for the next release', () => {
  const plan = planOf();
  equal(plan.upToDate, true);
  deepEqual(orderOf(plan), ['backup', 'coordinator', 'agent bob', 'agent alice']);
  expectFindings(versionFindings(plan), [[/^ok all parts: are 0\.9\.0$/]]);
});

test('with a newer command the order is backup, standby, coordinator, idle nodes, owners', () => {
  const plan = planOf(
    { standbys: [{ host: 'spare', behindMs: 0 }] },
    { standbys: [{ host: 'spare', release }] },
    { command: { version: '0.10.0', dataVersion: 9 } },
  );
  deepEqual(orderOf(plan), ['backup', 'standby spare', 'coordinator', 'agent bob', 'agent alice']);
  match(
    textOf(plan),
    /cluster backup shop\.backup.*from version 8 to 9, and that cannot be undone.*web keeps running if the new agent starts within 2\.5s/s,
  );
});

test('a command that is older than the cluster comes first; a release is newer than its candidate', () => {
  deepEqual(orderOf(planOf({}, {}, { command: { ...release, version: '0.9.0-rc.1' } })), ['command']);
  deepEqual(orderOf(planOf({}, {}, { command: { ...release, dataVersion: 7 } })), ['command']);
});

test('capabilities distinguish builds of one version and name the unavailable features', () => {
  const bob = { ...agent, abilities: agent.abilities.filter((capability) => capability !== 'checks') };
  const plan = planOf({}, { nodes: { alice: agent, bob } });
  deepEqual(plan.waiting, [{ ability: 'checks', feature: '`check` of a resource', nodes: ['bob'] }]);
  expectFindings(versionFindings(plan), [
    [/^warning the agent of bob: is an older build of 0\.9\.0/, /^holdfast upgrade$/],
  ]);
});

test('a guard that an upgrade has not reached has a step of its own', () => {
  const plan = planOf({ nodes: { alice: { ...node, oldGuard: true }, bob: node } });
  deepEqual(
    plan.steps.map(({ commands }) => commands),
    [['systemctl restart holdfast   # on alice']],
  );
});

test('the costs depend on the lease, the platform and the groups that an outage would stop', () => {
  const exposed = { groups: { web: { ...web, outage: { ...outage, survives: false } } } };
  const text = textOf(planOf(exposed, {}, { platform: 'cloudflare', timing: LEASE_PROFILES.fast }));
  match(
    text,
    /npm run deploy.*stop if it is down for more than .*: web.*node drain alice.*node ready alice.*only 1\.2s/s,
  );
});

test('a lost node, a pause and a running operation are blockers; the doctor reports them only during an upgrade', () => {
  const paused = { since: at, until: at, reason: 'disk swap' };
  const status = {
    nodes: { alice: node, bob: { ...node, state: 'lost' } },
    groups: { web: { ...web, paused } },
  } as const;
  const move = {
    id: 'op_1',
    kind: 'move',
    group: 'web',
    node: null,
    startedAt: at,
    finishedAt: null,
    progress: 'stops',
  } as const;
  const operations: Operation[] = [
    { ...move, state: 'running' },
    { ...move, id: 'op_0', state: 'failed' },
  ];
  const idle = planOf(status, {}, {}, operations);
  deepEqual(
    idle.obstacles.map(({ subject }) => subject),
    ['bob', 'web', 'op_1'],
  );
  equal(versionFindings(idle).length, 1);
  expectFindings(versionFindings(planOf(status, {}, { versions: undefined }, operations)), [
    [/^warning the coordinator: is too old to report its version/, /^holdfast upgrade$/],
    [/^warning bob: blocks the upgrade: it does not report/, /node remove bob$/],
    [/^warning web: .* it is paused/, /group resume web$/],
    [/^warning op_1: .* it is still running: stops/, /op wait op_1$/],
  ]);
});

test('no drain is advised that would stop a group', () => {
  const alone = { groups: { web: { ...web, candidates: web.candidates.slice(0, 1) } } };
  const text = textOf(planOf(alone, {}, { timing: LEASE_PROFILES.fast }));
  match(text, /web is down until then, because no other node would take over/);
  equal(text.includes('node drain'), false);
});
