import { deepEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type MemberState, next } from './next.ts';

const up: MemberState = {
  order: 'run',
  turn: false,
  is: 'up',
  isLeftAlone: false,
  pending: 'nothing',
  mustRestart: false,
  isBackingOff: false,
};

describe('a group that runs everywhere', () => {
  for (const [what, change, ...expected] of [
    ['that runs is left alone', {}],
    ['that was not probed yet keeps running', { is: 'unseen' }, 'start'],
    ['that was not probed yet is adopted before a new declaration', { is: 'unseen', pending: 'stops' }, 'start'],
    ['that was not probed yet obeys a stop order', { is: 'unseen', order: 'stop' }, 'stop'],
    ['applies a declaration at once if it stops nothing', { pending: 'goes-on' }, 'take-up'],
    ['waits for the rollout slot to stop a running resource', { pending: 'stops' }, 'waits'],
    ['waits for the rollout slot to restart', { mustRestart: true }, 'waits'],
    [
      'applies a declaration at once if it stops nothing, but waits to restart',
      { pending: 'goes-on', mustRestart: true },
      'take-up',
      'waits',
    ],
    ['does both in its slot', { pending: 'stops', mustRestart: true, turn: true }, 'take-up', 'restart'],
    ['that is down needs no slot', { is: 'down', pending: 'stops', mustRestart: true }, 'take-up', 'is-fresh', 'start'],
    ['that has failed waits for its backoff', { is: 'down', isBackingOff: true }],
    [
      'that has failed is retried at once under a new declaration',
      { is: 'down', isBackingOff: true, pending: 'goes-on' },
      'take-up',
      'start',
    ],
    ['obeys a stop order without a rollout slot', { order: 'stop', pending: 'stops' }, 'stop'],
    ['that is to be down knows the newest declaration', { order: 'stop', is: 'down', pending: 'stops' }, 'take-up'],
    ['that is being stopped is waited for', { is: 'ending', pending: 'stops', turn: true }],
    ['that is paused or on hold is left as it is', { isLeftAlone: true, pending: 'stops', turn: true }],
    ['that is paused knows the newest revision', { isLeftAlone: true, pending: 'same' }, 'take-up'],
    ['that is paused while down is probed', { is: 'down', order: 'pause' }, 'start'],
  ] as const)
    test(what, () => {
      const { steps, waits } = next({ ...up, ...change });
      deepEqual([...steps, ...(waits ? ['waits'] : [])], expected);
    });
});
