/** What the preflight of a document may do on a node, and which policy applies there. */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const KEEPER_TEST = 'node-agent/policy/keeper.test.ts';
const QUESTIONED: Mutant['check'] = [
  'node-agent/agent/hostile-preflight.test.ts',
  'any preflight only reads, and reveals nothing that the policy does not name',
];

export const PREFLIGHT: readonly Mutant[] = [
  {
    name: 'preflight/policy',
    rule: 'policy',
    guard: 'a preflight probes no resource that the node’s policy refuses',
    edit: force(false),
    why: 'whoever controls the coordinator runs any installed agent, and learns what exists on every node',
    check: QUESTIONED,
  },
  {
    name: 'preflight/probes',
    rule: 'policy',
    guard: 'a preflight does not change the unit that it names',
    edit: remove(),
    why: 'a document that was only planned changes how systemd treats a unit that has nothing to do with the cluster',
    check: QUESTIONED,
  },
  {
    name: 'preflight/reports',
    rule: 'policy',
    guard: 'only names that the policy allows are suggested for an unknown name',
    edit: set('argument 1 > body', 'true'),
    why: 'whoever controls the coordinator learns by guessing what is installed on every node',
    check: ['node-agent/groups/preflight.test.ts', 'proposes nothing that its policy does not allow'],
  },
  {
    name: 'policy/foreign',
    rule: 'policy',
    guard: 'a policy file that other users can write is rejected',
    edit: force(false),
    why: 'whoever can write to the file decides what the node runs as root',
    check: [KEEPER_TEST, 'a policy or copy that others can write is ignored'],
  },
  {
    name: 'policy/older-copy',
    rule: 'policy',
    guard: 'if the copy of the policy cannot be written, the older copy is removed',
    edit: remove(),
    why: 'a revoked permission returns after an error in the policy and a reboot',
    check: [KEEPER_TEST, 'a failed write deletes the older copy, and the next load retries it'],
  },
];
