/** Promotable OCF agents: who may be promoted, what the guard kills, and what passes between nodes. */
import type { Mutant } from './mutant.ts';

const PROMOTABLE = 'node-agent/resources/ocf/promotable';
const ROLES_TEST = 'worker/decide/roles/roles.test.ts';

export const PROMOTION: readonly Mutant[] = [
  {
    name: 'promotion/score',
    rule: 'promote',
    guard: 'a group that promotes is not granted to a node with a negative score',
    file: 'worker/decide/roles/scores.ts',
    find: 'if (role === undefined || allowsPromotion(score)) return undefined;',
    replace: 'if (role === undefined || score !== undefined) return undefined;',
    why: 'a standby that lacks acknowledged writes becomes the primary',
    check: [ROLES_TEST, 'standbys that are behind take over only when a person accepts the loss'],
  },
  {
    name: 'promotion/old-view',
    rule: 'promote',
    guard: 'an instance cannot raise its score before it knows what the primary has said of it',
    file: 'worker/decide/roles/store.ts',
    find: '!raisesBlindly(roles, write, scoreName(resource.id))',
    replace: 'true',
    why: 'a standby that was cut off calls itself current, and is promoted',
    check: [ROLES_TEST, 'a standby cannot raise its score by a view from before the primary marked it'],
  },
  {
    name: 'promotion/restored',
    rule: 'promote',
    guard: 'no score of restored data outlasts the end of the restore',
    file: 'worker/decide/leases/history.ts',
    find: 'withoutRestoredRoles(state)',
    replace: 'state',
    why: 'a standby that has fallen behind since the backup is promoted',
    check: [ROLES_TEST, 'restored scores do not count either'],
  },
  {
    name: 'promotion/held',
    rule: 'promote',
    guard: 'the processes of an instance move into a cgroup of the lease before the promote',
    file: `${PROMOTABLE}/instance.ts`,
    find: '      if (lease !== undefined) this.processes.putUnder(lease);\n',
    replace: '',
    why: 'the guard does not kill the old primary, and two instances take writes',
    check: [`${PROMOTABLE}/promote.test.ts`, 'the server belongs to the lease'],
  },
  {
    name: 'promotion/values',
    rule: 'promote',
    guard: 'an attribute has no character that means something to a shell',
    file: 'schemas/wire/roles.ts',
    find: '.every((word) => WORD.test(word))',
    replace: ".some((word) => word !== '')",
    why: 'another node, or the coordinator, gets a command into a script that runs as root',
    check: [`${PROMOTABLE}/tools.test.ts`, 'no value that means something to a shell comes from another node'],
  },
  {
    name: 'promotion/ability',
    rule: 'promote',
    guard: 'an agent that cannot promote is not told of `promote`, and is not granted its group',
    file: 'schemas/wire/abilities.ts',
    find: '  promote: PROMOTES,\n',
    replace: '',
    why: 'an older agent drops every reply, and loses its leases',
    check: [ROLES_TEST, 'an agent that cannot promote is told neither the instances nor the promotion'],
  },
];
