/** The policy of each node: the narrowest one that allows the groups which the node may run. */

import { Policy, PolicyError, PolicyText } from '../../node-agent/policy/index.ts';
import type { Config, GroupConfig } from '../../schemas/document/config.ts';
import { type Condition, type ResourceDeclaration, scriptNames } from '../../schemas/resources/index.ts';
import type { DraftPower, DraftScript } from '../draft.ts';
import { powerLines } from './power.ts';

/** Scripts by name. Each entry is for one node or for all. */
export type Scripts = ReadonlyMap<string, readonly DraftScript[]>;

export interface Rejection {
  readonly reason: string;
  /** The index of the rejected resource in its group. */
  readonly resource?: number;
}

const ANY_ADDRESS = { vip: ['0.0.0.0/0', '::/0'] };

const hasRouting = (one: ResourceDeclaration) => one.type === 'vip' && (one.routes ?? one.rules) !== undefined;

const conditionsOf = ({ resources, needs = [] }: GroupConfig): Condition[] => [
  ...resources.flatMap(({ check }) => check ?? []),
  ...needs,
];

function scriptsOf(group: GroupConfig): string[] {
  return [
    ...group.resources.flatMap((one) => (one.type === 'script' ? scriptNames(one) : [])),
    ...conditionsOf(group).flatMap((one) => (one.kind === 'script' ? [one.name] : [])),
  ];
}

function commandOf(scripts: Scripts, name: string, node: string): string | undefined {
  const all = scripts.get(name) ?? [];
  return (all.find((one) => one.node === node) ?? all.find((one) => one.node === undefined))?.command;
}

/** @returns why no policy can allow the group on all its nodes. */
export function policyRejection(group: GroupConfig, scripts: Scripts): Rejection | undefined {
  for (const name of scriptsOf(group)) {
    const isUsable = (command = '') => command.trim() !== '' && !command.includes('\0');
    const without = group.on.filter((node) => !isUsable(commandOf(scripts, name, node)));
    if (without.length > 0) return { reason: `the script ${name} has no command for ${without.join(', ')}` };
  }
  const text = new PolicyText();
  // Checking each address against every listed network is slow, so `ANY_ADDRESS` replaces the list.
  const networks = group.resources.some(hasRouting) ? text : new PolicyText();
  for (const [resource, one] of group.resources.entries()) {
    const reason = (one.type === 'vip' ? networks : text).addDeclaration(one);
    if (reason !== undefined) return { reason, resource };
  }
  for (const condition of conditionsOf(group)) {
    const reason = text.addCondition(condition);
    if (reason !== undefined) return { reason };
  }
  try {
    return rejectionBy(new Policy(text.rules(), ANY_ADDRESS), group);
  } catch (error) {
    if (error instanceof PolicyError) return { reason: error.message };
    throw error;
  }
}

/** @returns the first resource or need of the group that the policy does not allow. */
export function rejectionBy(policy: Policy, { resources, needs = [] }: GroupConfig): Rejection | undefined {
  for (const [resource, one] of resources.entries()) {
    const verdict = policy.checkWhole(one, resources);
    if (!verdict.allowed) return { reason: verdict.reason, resource };
  }
  for (const need of needs) {
    const verdict = policy.checkCondition(need, resources);
    if (!verdict.allowed) return { reason: verdict.reason };
  }
  return undefined;
}

/** An address without an interface runs only in a subnet of the node, and the defaults allow those. */
const mayBeForeign = (one: ResourceDeclaration) => one.type === 'vip' && one.interface !== undefined;

/** @param config must have no group with a `policyRejection`. @returns the policy text by node. */
export function policiesOf(
  { nodes, groups: all }: Config,
  scripts: Scripts,
  power: readonly DraftPower[],
): Map<string, string> {
  // most nodes may run the same groups
  const known = new Map<string, string[]>();
  const policyOf = (node: string) => {
    const groups = Object.values(all).filter(({ on }) => on.includes(node));
    const key = groups.map(({ name }) => name).join();
    const allowed = known.get(key) ?? allowedLines(groups);
    known.set(key, allowed);
    const commands = new PolicyText();
    for (const name of groups.flatMap(scriptsOf)) commands.addScript(name, commandOf(scripts, name, node) ?? '');
    return [
      `# What Holdfast may run on ${node}, as /var/lib/holdfast/policy.yaml there. Only root may write this file.`,
      '# Left out and so allowed: the DRBD resources of the node and, without `vip`, addresses in its subnets.',
      ...(allowed.length === 0 ? ['allow: {}'] : ['allow:', ...allowed]),
      ...commands.scriptLines(),
      ...powerLines(power.filter(({ executor }) => executor === node)),
      '',
    ].join('\n');
  };
  return new Map(nodes.map((node) => [node, policyOf(node)]));
}

/** The lines below `allow:`, without the lists whose defaults are enough. */
function allowedLines(groups: readonly GroupConfig[]): string[] {
  const text = new PolicyText();
  const resources = groups.flatMap((group) => group.resources);
  for (const one of resources) text.addDeclaration(one);
  for (const condition of groups.flatMap(conditionsOf)) text.addCondition(condition);
  const defaults = new Policy(new PolicyText().rules(), ANY_ADDRESS);
  const mayRoute = (one: ResourceDeclaration) => !hasRouting(one) || defaults.check(one).allowed;
  const mayProbe = (group: GroupConfig) =>
    conditionsOf(group).every((one) => one.kind === 'script' || defaults.checkCondition(one, group.resources).allowed);
  return [
    ...(resources.some(mayBeForeign) ? text.linesOf('vip') : []),
    ...(resources.every(mayRoute) ? [] : text.linesOf('route')),
    ...text.linesOf('mount'),
    ...(['service', 'container', 'compose', 'vm'] as const).flatMap((list) => text.linesOf(list)),
    ...(groups.every(mayProbe) ? [] : text.linesOf('check')),
    ...text.linesOf('ocf'),
  ];
}
