/** Protects the host's own addresses and routes, and its ability to run other groups. */
import type { Mutant } from './mutant.ts';
import { remove, set } from './source/edits.ts';

const VIP_TEST = 'node-agent/resources/vip/vip.test.ts';
const ROUTES_TEST = 'node-agent/guard/routes.test.ts';
const BY_DHCP = 'an address that DHCP or a router has given is the node’s own';

export const HOSTS_OWN: readonly Mutant[] = [
  {
    name: 'own/refused',
    rule: '0027',
    guard: 'a node refuses a group whose address is there without a lease',
    edit: set('value', '$(else).filter((found) => !found.entry.finite)'),
    why: 'a host’s DHCP address is mistaken for a virtual address, and the host is cut off',
    check: [VIP_TEST, BY_DHCP],
  },
  {
    name: 'own/adopted',
    rule: '0027',
    guard: 'an address that appeared without a lease does not count as a running resource',
    edit: set('then > value', "{ state: 'running' }"),
    why: 'the guard makes the host’s own address expire with a lease',
    check: [VIP_TEST, BY_DHCP],
  },
  {
    name: 'own/deleted',
    rule: '0027',
    guard: 'no stop deletes an address of the host’s own',
    edit: remove('condition > operand 1'),
    why: 'a host is cut off by a group that does not even run there',
    check: [VIP_TEST, BY_DHCP],
  },
  {
    name: 'own/guard',
    rule: '0027',
    guard: 'the guard neither deletes a DHCP address of the host nor sets its expiry',
    edit: remove('operand 1'),
    why: 'the guard cuts the host off where DHCP gave it the address of a group',
    check: [ROUTES_TEST, 'keeps an address that the host has from DHCP, and removes only its own duplicate'],
  },
  {
    name: 'own/routes',
    rule: '0027',
    guard: 'a host route that disappears with a virtual address is restored',
    edit: set('value', 'false'),
    why: 'a host whose default route has the virtual address as its source is cut off when the address moves',
    check: [
      ROUTES_TEST,
      'restores the host’s routes when their virtual source address is removed, and those of services when it returns',
    ],
  },
  {
    name: 'own/renumbered',
    rule: '0027',
    guard: 'routes that disappear with one of the host’s own addresses are not restored',
    edit: set('else > condition', '$() || ifa->ifa_family == AF_INET'),
    why: 'a host whose address is moved to a bridge keeps the old routes, and is cut off',
    check: [ROUTES_TEST, 'does not touch the routes when the host removes one of its own addresses'],
  },
  {
    name: 'own/time',
    rule: '0027',
    guard: 'a group that the guard had to end, because it could not be stopped, has failed on its node',
    edit: remove(),
    why: 'the group restarts at once, the guard kills the agent repeatedly, and the node takes no other group',
    check: [
      'node-agent/agent/loop-restart.test.ts',
      'with a guard that has fenced a stuck group reports the group as failed',
    ],
  },
];
