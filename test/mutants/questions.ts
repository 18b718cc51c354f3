/** What a question about a document may do on a node, and which policy holds there. */
import type { Mutant } from './mutant.ts';
import { force, remove, set } from './source/edits.ts';

const KEEPER_TEST = 'node-agent/policy/in-use.test.ts';
const QUESTIONED: Mutant['check'] = [
  'node-agent/agent/questioned.test.ts',
  'whatever a node is asked about a document, it only looks, and tells of nothing that its policy does not name',
];

export const QUESTIONS: readonly Mutant[] = [
  {
    name: 'examine/policy',
    rule: 'policy',
    guard: 'of a document that is not in force, too, nothing is looked at that the policy of the node refuses',
    edit: force(false),
    why: 'whoever has the coordinator runs any agent that is installed, and learns what there is on every node',
    check: QUESTIONED,
  },
  {
    name: 'examine/looks',
    rule: 'policy',
    guard: 'a question about a document changes nothing of the unit that it names',
    edit: remove(),
    why: 'a document that was only planned changes how systemd treats a unit that has nothing to do with the cluster',
    check: QUESTIONED,
  },
  {
    name: 'examine/tells',
    rule: 'policy',
    guard: 'only what the policy allows is proposed in place of a name that there is not',
    edit: set('argument 1 > body', 'true'),
    why: 'whoever has the coordinator learns by guesses what is installed on every node',
    check: ['node-agent/groups/examine.test.ts', 'proposes nothing that its policy does not allow'],
  },
  {
    name: 'policy/foreign',
    rule: 'policy',
    guard: 'a policy that others could have written counts for nothing',
    edit: force(false),
    why: 'whoever can write to the file says what the node runs as root',
    check: [
      KEEPER_TEST,
      'what others could have written counts for nothing, and takes nothing away; a copy that they can write is none',
    ],
  },
  {
    name: 'policy/older-copy',
    rule: 'policy',
    guard: 'where the copy of the policy cannot be written, no older one is left',
    edit: remove(),
    why: 'what an administrator has taken away is allowed again after a mistake and a reboot',
    check: [
      KEEPER_TEST,
      'where the copy cannot be written, no older one is left, and it is written with the next look',
    ],
  },
];
