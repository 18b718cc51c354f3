/** For tests of what is made of a status: a healthy cluster, and changes of it. */
import type { Status } from '../api/api.ts';

export type Group = Status['groups'][string];
export type Node = Status['nodes'][string];

export const db: Group = {
  state: 'running',
  owner: 'alice',
  epoch: 4,
  since: '2026-11-22T06:55:10.000Z',
  resources: [
    { id: 'vip-192.0.2.10', state: 'running' },
    { id: 'nginx', state: 'running', reason: 'restarted\nonce' },
  ],
  candidates: [
    { node: 'alice', eligible: true, chosen: true, reasons: [{ rule: 'owner' }, { rule: 'preference', position: 1 }] },
    { node: 'bob', eligible: true, chosen: false, reasons: [{ rule: 'preference', position: 2 }] },
  ],
};

const alice: Node = { state: 'ready', lastSeenMs: 800, joined: true, agentVersion: '0.1.0', refusals: [] };
const bob: Node = { ...alice, lastSeenMs: 120 };

/** One group, `db`, and two nodes. @param group what differs of the group. @param nodes what differs of the nodes. */
export function clusterWith(
  group: Partial<Group> = {},
  nodes: { readonly alice?: Partial<Node>; readonly bob?: Partial<Node> } = {},
): Status {
  return {
    schema: 'holdfast/status/v1',
    cluster: 'shop',
    at: '2026-11-22T09:00:10.000Z',
    revision: 17,
    groups: { db: { ...db, ...group } },
    nodes: { alice: { ...alice, ...nodes.alice }, bob: { ...bob, ...nodes.bob } },
  };
}

export const healthy = clusterWith();

/** One group cannot be taken over, one waits; one node is lost, one has not joined. */
export const troubled: Status = {
  ...healthy,
  groups: {
    db: {
      ...db,
      candidates: db.candidates.map((one) =>
        one.node === 'alice' ? one : { ...one, eligible: false, reasons: [{ rule: 'lost', lastSeen: healthy.at }] },
      ),
    },
    web: {
      ...db,
      state: 'waiting',
      owner: null,
      reason: 'bob is lost; when its lease has expired, nobody takes over',
      candidates: [],
    },
  },
  nodes: {
    alice: { ...alice, refusals: [{ group: 'web', resource: 'nginx', reason: 'policy.yaml:9 does not list it' }] },
    bob: { ...bob, state: 'lost', lastSeenMs: 47_000 },
    carol: { ...alice, state: 'lost', lastSeenMs: null, joined: false, agentVersion: null },
  },
};

export const outage: NonNullable<Group['outage']> = { survives: true, takeover: true, voters: ['alice', 'bob'] };
/** The owner is the only voter. */
export const alone = {
  takeover: false,
  voters: ['alice'],
  reason: 'alice is its only voter, so no other node may take it over (bob is lost)',
};

/** A simulation in which no group goes down. */
export const HARMLESS = {
  schema: 'holdfast/simulation/v1',
  cluster: 'shop',
  at: '2026-11-22T09:00:00.000Z',
  revision: 1,
  assumed: { down: [], standby: [], coordinatorDown: false, document: false },
  simulatedMs: 0,
  settled: true,
  groups: {},
  down: [],
  warnings: [],
};
