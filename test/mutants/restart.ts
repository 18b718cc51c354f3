/** The start of an agent, with a new or an existing guard, and its exit. */
import type { Mutant } from './mutant.ts';
import { force, keep, move, remove, set } from './source/edits.ts';

const FUSE_GUARDS = 'node-agent/leases/guarded-leases-guards.test.ts';
const RESTART_TEST = 'node-agent/agent/loop-restart.test.ts';
const RUN_TEST = 'node-agent/groups/runner/runner.test.ts';

export const RESTART: readonly Mutant[] = [
  {
    name: 'quarantine/noted',
    rule: 'P3',
    guard: 'a new guard receives the quarantine before the incarnation',
    edit: move(1),
    why: 'an agent that is killed between the two begins without a quarantine',
    check: [
      RESTART_TEST,
      'with a new guard waits out the longest earlier promise, and notes that before the incarnation',
    ],
  },
  {
    name: 'quarantine/new-guard',
    rule: 'P3',
    guard: 'a new incarnation starts nothing for T_P',
    edit: keep('else', 'left'),
    why: 'a voter reboots, forgets its promise and starts',
    check: [RESTART_TEST, 'waits at least its own promise length, whatever is on disk'],
  },
  {
    name: 'quarantine-length',
    rule: 'I5',
    guard: 'the quarantine is as long as the longest promise that may still run',
    edit: keep('else > right', 'argument 1'),
    why: 'a voter reboots, and starts before a promise for a longer lease has expired',
    check: [
      RESTART_TEST,
      'with a new guard waits out the longest earlier promise, and notes that before the incarnation',
    ],
  },
  {
    name: 'quarantine/found',
    rule: 'P3',
    guard: 'an agent that is started again waits out the quarantine of its incarnation',
    edit: set('value', '0'),
    why: 'killing the agent ends the quarantine',
    check: [RESTART_TEST, 'with a guard that remembers its quarantine waits it out'],
  },
  {
    name: 'guard-keeps-lease',
    rule: 'guard',
    guard: 'a starting agent adopts the guard’s leases, and ends those that have fired or are about to',
    edit: force(true),
    why: 'a restarted agent restores the resources that the guard has removed',
    check: [
      FUSE_GUARDS,
      'only running leases are resumed from the guard, with their voters, and paused until an order arrives',
    ],
  },
  {
    name: 'guard-keeps-lease/found',
    rule: 'guard',
    guard: 'a lease that the guard has armed counts as held',
    edit: set('argument 1', '{ ...$(), groups: new Map() }'),
    why: 'the next agent knows no deadline for the running group',
    check: [RESTART_TEST, 'with a lease in the guard continues it as the same incarnation'],
  },
  {
    name: 'guard-keeps-voters/found',
    rule: 'guard, C3',
    guard: 'a starting agent continues with the voters that the guard remembers',
    edit: set('value', '{ ...$(), names: [] }'),
    why: 'the next agent keeps the lease without any promise',
    check: [
      FUSE_GUARDS,
      'only running leases are resumed from the guard, with their voters, and paused until an order arrives',
    ],
  },
  {
    name: 'restart-stops',
    rule: 'P3',
    edit: force(false),
    why: 'a new incarnation knows of no lease, and the resources of the old one stay up',
    check: [RESTART_TEST, 'with a new guard kills the processes of unknown groups'],
  },
  {
    name: 'restart-stops/found',
    rule: 'P3',
    guard: 'a resource that runs without a lease is stopped by force',
    edit: force(false),
    why: 'a new incarnation knows of no lease, and the resources of the old one stay up',
    check: [RUN_TEST, 'without a lease is stopped by force, all at once: another node may already run it'],
  },
  {
    name: 'restart-stops/probed',
    rule: 'P3',
    guard: 'a group counts as down only when all its resources were probed',
    edit: remove('condition > operand 1'),
    why: 'a node claims a group that it may still run',
    check: [RUN_TEST, 'the group is not reported as down until every resource is probed'],
  },
  {
    name: 'restart-stops/operations',
    rule: 'guard',
    guard: 'a restarted agent kills the operations of its predecessor',
    edit: remove(),
    why: 'a start by the previous agent completes after this agent’s stop',
    check: [FUSE_GUARDS, 'adopting a lease kills the previous agent’s operations and registers the cgroup'],
  },
  {
    name: 'restart-stops/known',
    rule: 'P3',
    guard: 'the configuration on disk names everything that is not verified to be down',
    edit: remove('receiver > element 2'),
    why: 'after a power cut a node does not know which resources to probe',
    check: [RESTART_TEST, 'that leaves the configuration is known on disk until it is down'],
  },
  {
    name: 'stop-at-deadline/carried-out',
    rule: 'O3',
    guard: 'a stop waits for nothing',
    edit: remove(),
    why: 'everything is still up at the deadline, and only the guard is left to act',
    check: [RESTART_TEST, 'but may still be alive costs the lease at once, which is not released'],
  },
  {
    name: 'one-incarnation/retiring',
    rule: 'P3',
    guard: 'an agent reports that another incarnation may follow only when it holds no lease',
    edit: remove('operand 2'),
    why: 'the next incarnation is accepted while this one is still stopping',
    check: [RESTART_TEST, 'but may still be alive costs the lease at once, which is not released'],
  },
  {
    name: 'guard-lost',
    rule: 'O4, P3',
    guard: 'a lost guard costs every lease',
    edit: remove('body'),
    why: 'groups run without a guard',
    check: [RESTART_TEST, 'but may still be alive costs the lease at once, which is not released'],
  },
  {
    name: 'guard-lost/claims',
    rule: 'O4, P3',
    guard: 'nothing is claimed any more without a guard',
    edit: keep('value', 'else'),
    why: 'a node is granted a group that it cannot protect',
    check: [RESTART_TEST, 'while the node holds no lease ends its claims'],
  },
];
