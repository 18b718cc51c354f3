/** Refusals of actions, events, and the progress of operations. */

import { type EventCode, type EventFacts, newEvent } from '../../../messages/events/index.ts';
import type { Operation, ProblemCode } from '../../../schemas/api/api.ts';
import { namesOffered } from '../../../schemas/spelling.ts';
import type { Effect, Outcome } from './events.ts';
import { membersOf } from './records.ts';
import type { ClusterState, GroupRecord, NodeRecord } from './state.ts';

export function refuse(state: ClusterState, code: ProblemCode, detail: string): Outcome {
  return { state, effects: [], refused: { code, detail } };
}

export function unknownGroup(state: ClusterState, name: string): Outcome {
  const names = Object.keys(state.durable.config?.groups ?? {});
  return refuse(state, 'group-unknown', `no group ${name} in the configuration${namesOffered(name, names)}`);
}

export function unknownNode(state: ClusterState, name: string): Outcome {
  return refuse(state, 'node-unknown', `no node ${name} has joined${namesOffered(name, membersOf(state))}`);
}

export function withKnownGroup(state: ClusterState, name: string, act: (group: GroupRecord) => Outcome): Outcome {
  const group = state.durable.groups[name];
  if (group === undefined || state.durable.config?.groups[name] === undefined) return unknownGroup(state, name);
  return act(group);
}

export function withJoinedNode(state: ClusterState, name: string, act: (node: NodeRecord) => Outcome): Outcome {
  const node = state.durable.nodes[name];
  return node === undefined || node.removed ? unknownNode(state, name) : act(node);
}

export function event<Code extends EventCode>(now: number, code: Code, facts: EventFacts<Code>): Effect {
  return { kind: 'event', event: newEvent(now, code, facts) };
}

export type Progress = Pick<Operation, 'state' | 'progress'>;

export const running = (progress: string): Progress => ({ state: 'running', progress });
export const succeeded = (progress: string): Progress => ({ state: 'succeeded', progress });
export const failed = (progress: string): Progress => ({ state: 'failed', progress });
