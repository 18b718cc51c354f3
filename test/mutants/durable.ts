/** Messages and actions of the agent that must wait for the disk or the guard. */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const LOOP_TEST = 'node-agent/agent/loop-guards.test.ts';
const RESTART_TEST = 'node-agent/agent/loop-restart.test.ts';
const FILES_TEST = 'node-agent/system/files-durable.test.ts';
const KEEPER_GUARDS = 'node-agent/leases/keeper/guards.test.ts';

export const DURABLE: readonly Mutant[] = [
  {
    name: 'guard-keeps-promise',
    rule: 'P1, guard',
    edit: remove('value > receiver > element 2'),
    why: 'the next agent knows nothing of the promise and starts',
    check: [LOOP_TEST, 'is answered when its epoch is on disk and the guard has it'],
  },
  {
    name: 'guard-keeps-promise/reported',
    rule: 'P1, guard',
    guard: 'every promise is stored in the guard',
    edit: set('value', 'Promise.resolve()'),
    why: 'the next agent knows nothing of the promise and starts',
    check: [LOOP_TEST, 'is answered when its epoch is on disk and the guard has it'],
  },
  {
    name: 'guard-keeps-promise/found',
    rule: 'P1, guard',
    guard: 'an agent that starts keeps the promises that the guard remembers',
    edit: set('value', '{}'),
    why: 'a restarted agent claims a group despite its promise',
    check: [RESTART_TEST, 'with a promise in the guard claims nothing, and reports the promise'],
  },
  {
    name: 'highest-durable/answer',
    rule: 'P1',
    guard: 'a promise is sent only when its epoch is on disk',
    edit: remove('value > receiver > element 1'),
    why: 'a voter reboots, forgets the epoch and promises to the owner before it',
    check: [LOOP_TEST, 'is not answered when its epoch cannot be written'],
  },
  {
    name: 'highest-durable/written',
    rule: 'P1',
    guard: 'a failed write is retried, and no reply is sent until it succeeds',
    edit: remove(),
    why: 'a voter reboots, forgets the epoch and promises to the owner before it',
    check: [LOOP_TEST, 'is not answered when its epoch cannot be written'],
  },
  {
    name: 'promise-refused',
    rule: 'P1',
    guard: 'no reply is sent if disk or guard fail',
    edit: set('argument 3', 'verdict'),
    why: 'an owner counts on a promise that nobody keeps',
    check: [LOOP_TEST, 'is not answered when the guard refuses it'],
  },
  {
    name: 'highest-durable/saved',
    rule: 'P1, P2',
    guard: 'the keeper’s durable state is written before any later effect',
    edit: remove(),
    why: 'a node reboots, forgets its epoch and promises to the owner before it',
    check: [LOOP_TEST, 'is answered when its epoch is on disk and the guard has it'],
  },
  {
    name: 'highest-durable/shared-write',
    rule: 'P1, P2',
    guard: 'a batched write contains the epoch of every caller',
    edit: remove(),
    why: 'of many simultaneous grants, all but the first are used without being stored',
    check: ['node-agent/state/state-file-guards.test.ts', 'epochs that share a write are all in it'],
  },
  {
    name: 'highest-durable/sync',
    rule: 'P1, P2',
    guard: 'a file counts as stored only after it is synced',
    edit: remove(),
    why: 'a power cut loses an epoch that was already used',
    check: [FILES_TEST, 'content is synced before it takes the old one’s place, and its directory after'],
  },
  {
    name: 'highest-durable/directory',
    rule: 'P1, P2',
    guard: 'the directory of a stored file is synced as well',
    edit: remove(),
    why: 'a power cut brings the old file back',
    check: [FILES_TEST, 'content is synced before it takes the old one’s place, and its directory after'],
  },
  {
    name: 'highest-durable/read',
    rule: 'P1, P2',
    guard: 'a starting agent continues from the epochs on disk',
    edit: force(true),
    why: 'a node reboots, forgets its epoch and promises to the owner before it',
    check: [
      RESTART_TEST,
      'with a new guard waits out the longest earlier promise, and notes that before the incarnation',
    ],
  },
  {
    name: 'highest-durable/damaged',
    rule: 'P1, P2',
    guard: 'a file of epochs that cannot be read is not taken for an empty one',
    edit: set(
      'then',
      'return { history: null, epochs: {}, promiseMs: 0, coordinator: null, frees: false, abstentions: {} };',
    ),
    why: 'a node forgets its epoch and promises to the owner before it',
    check: [RESTART_TEST, 'does not begin with epochs that cannot be read'],
  },
  {
    name: 'generation-durable',
    rule: 'C7',
    guard: 'a newer coordinator start is stored as soon as the agent learns of it',
    edit: remove('condition > operand 1'),
    why: 'a restarted agent vouches for an older snapshot of the data',
    check: [KEEPER_GUARDS, 'is stored with its first reply'],
  },
];
