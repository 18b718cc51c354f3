import { deepEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { next, type Standing } from './next.ts';

const up: Standing = {
  order: 'run',
  turn: false,
  is: 'up',
  isLeftAlone: false,
  later: 'nothing',
  mustRestart: false,
  rests: false,
};

describe('a group that runs everywhere', () => {
  for (const [what, change, ...expected] of [
    ['that runs is left alone', {}],
    ['that was not probed yet keeps running', { is: 'unseen' }, 'start'],
    ['that was not probed yet is adopted before a new declaration', { is: 'unseen', later: 'stops' }, 'start'],
    ['that was not probed yet obeys a stop order', { is: 'unseen', order: 'stop' }, 'stop'],
    ['applies a declaration at once if it stops nothing', { later: 'goes-on' }, 'take-up'],
    ['waits for the rollout slot to stop a running resource', { later: 'stops' }, 'waits'],
    ['waits for the rollout slot to restart', { mustRestart: true }, 'waits'],
    [
      'applies a declaration at once if it stops nothing, but waits to restart',
      { later: 'goes-on', mustRestart: true },
      'take-up',
      'waits',
    ],
    ['does both in its slot', { later: 'stops', mustRestart: true, turn: true }, 'take-up', 'restart'],
    ['that is down needs no slot', { is: 'down', later: 'stops', mustRestart: true }, 'take-up', 'is-fresh', 'start'],
    ['that has failed waits for its backoff', { is: 'down', rests: true }],
    [
      'that has failed is retried at once under a new declaration',
      { is: 'down', rests: true, later: 'goes-on' },
      'take-up',
      'start',
    ],
    ['obeys a stop order without a rollout slot', { order: 'stop', later: 'stops' }, 'stop'],
    ['that is to be down knows the newest declaration', { order: 'stop', is: 'down', later: 'stops' }, 'take-up'],
    ['that is being stopped is waited for', { is: 'ending', later: 'stops', turn: true }],
    ['that is paused or on hold is left as it is', { isLeftAlone: true, later: 'stops', turn: true }],
    ['that is paused knows the newest revision', { isLeftAlone: true, later: 'same' }, 'take-up'],
    ['that is paused while down is probed', { is: 'down', order: 'pause' }, 'start'],
  ] as const)
    test(what, () => {
      const { steps, waits } = next({ ...up, ...change });
      deepEqual([...steps, ...(waits ? ['waits'] : [])], expected);
    });
});
