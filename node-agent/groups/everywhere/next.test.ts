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
    ['that nobody has looked at goes on', { is: 'unseen' }, 'start'],
    ['that nobody has looked at goes on before a later declaration', { is: 'unseen', later: 'stops' }, 'start'],
    ['that nobody has looked at is stopped by order', { is: 'unseen', order: 'stop' }, 'stop'],
    ['takes up at once what stops nothing', { later: 'goes-on' }, 'take-up'],
    ['waits for its turn to stop what works', { later: 'stops' }, 'waits'],
    ['waits for its turn to restart', { mustRestart: true }, 'waits'],
    [
      'takes up at once what stops nothing, and waits to restart',
      { later: 'goes-on', mustRestart: true },
      'take-up',
      'waits',
    ],
    ['does all of it in its turn', { later: 'stops', mustRestart: true, turn: true }, 'take-up', 'restart'],
    ['that is down needs no turn', { is: 'down', later: 'stops', mustRestart: true }, 'take-up', 'is-fresh', 'start'],
    ['that has failed waits for the next try', { is: 'down', rests: true }],
    [
      'that has failed is tried at once by a later declaration',
      { is: 'down', rests: true, later: 'goes-on' },
      'take-up',
      'start',
    ],
    ['is stopped by order, with or without a turn', { order: 'stop', later: 'stops' }, 'stop'],
    ['that is to be down knows the newest declaration', { order: 'stop', is: 'down', later: 'stops' }, 'take-up'],
    ['that is being stopped is waited for', { is: 'ending', later: 'stops', turn: true }],
    ['that is paused or on hold is left as it is', { isLeftAlone: true, later: 'stops', turn: true }],
    ['that is paused knows the newest revision', { isLeftAlone: true, later: 'same' }, 'take-up'],
    ['that is paused while it is down is looked at', { is: 'down', order: 'pause' }, 'start'],
  ] as const)
    test(what, () => {
      const { steps, waits } = next({ ...up, ...change });
      deepEqual([...steps, ...(waits ? ['waits'] : [])], expected);
    });
});
