/** The manual steps before and after `apply`. Their commands run in the `--out` directory. */

import { posix } from 'node:path';
import type { Config, GroupConfig } from '../../schemas/document/config.ts';
import { namesText, shellWord, someOf } from '../../schemas/phrases.ts';
import type { Draft, DraftFile, DraftGroup } from '../draft.ts';
import { powerSteps } from './power.ts';

export interface Instruction {
  /** Absent: any machine from which `holdfast` reaches the coordinator. */
  readonly nodes?: readonly string[];
  readonly why: string;
  readonly commands: readonly string[];
}

export interface Instructions {
  readonly before: readonly Instruction[];
  readonly apply: Instruction;
  readonly after: readonly Instruction[];
}

export const DOCUMENT_NAME = 'cluster.yaml';
export const policyName = (node: string): string => `policy/${node}.yaml`;
/** Always inside the output directory, even if the path contains `..`. */
export const fileName = ({ path, node }: DraftFile): string =>
  `files${node === undefined ? '' : `-${node}`}${posix.resolve('/', path)}`;

const LONGEST_PAUSE = '--for 30d';

export function instructionsOf(draft: Draft, groups: readonly DraftGroup[], config: Config): Instructions {
  const { before, after } = stateSteps(draft, groups);
  const { drbd, watchdog } = prerequisites(config);
  const { install, verify } = powerSteps(draft.power ?? []);
  const join = 'Join the cluster under this name (docs/get-started.md#join-the-nodes), then install the policy';
  return {
    before: [
      ...leftOut(groups),
      ...watchdog,
      ...install,
      ...config.nodes.map((node, index) => ({
        nodes: [node],
        why: index === 0 ? join : 'The same',
        commands: [`install -m 600 ${policyName(node)} /var/lib/holdfast/policy.yaml`],
      })),
      ...installations(draft.files, config),
      ...units(draft.files, config),
      ...draft.steps.map(({ why, command }) => ({ nodes: config.nodes, why, commands: command?.split('\n') ?? [] })),
      ...setups(groups, config),
      ...drbd,
      ...before,
    ],
    apply: {
      why: 'Review the plan, then apply',
      commands: ['plan', 'apply'].map((word) => `holdfast ${word} ${DOCUMENT_NAME}`),
    },
    after: [
      ...after,
      { why: 'Check that each group runs where you expect it', commands: ['holdfast status'] },
      ...verify,
    ],
  };
}

function leftOut(groups: readonly DraftGroup[]): Instruction[] {
  const names = groups.filter((group) => group.leftOut !== undefined).map(({ name }) => name);
  const why = `First repair the left-out groups (${someOf(names, ', ')}): nothing runs them once the old cluster manager has stopped`;
  return names.length === 0 ? [] : [{ why, commands: [] }];
}

function setups(groups: readonly DraftGroup[], config: Config): Instruction[] {
  return groups.flatMap(({ name, resources, leftOut }) => {
    const nodes = leftOut === undefined ? config.groups[name]?.on : undefined;
    return nodes === undefined
      ? []
      : resources.flatMap(({ setup }) => (setup === undefined ? [] : { nodes, ...setup }));
  });
}

function installations(files: readonly DraftFile[], { nodes }: Config): Instruction[] {
  return [...Map.groupBy(files, ({ node }) => node)].map(([node, own]) => {
    const isUnit = ({ path }: DraftFile) => path.includes('/systemd/');
    const modeOf = (file: DraftFile) => (file.text.startsWith('#!') ? 700 : isUnit(file) ? 644 : 600);
    const commands = own.map(
      (file) => `install -D -b -m ${modeOf(file)} ${shellWord(fileName(file))} ${shellWord(file.path)}`,
    );
    return {
      nodes: node === undefined ? nodes : [node],
      why: 'Read the generated files, and install them',
      commands: own.some(isUnit) ? [...commands, 'systemctl daemon-reload'] : commands,
    };
  });
}

/** One instruction for each set of nodes that has the same units. */
function units(files: readonly DraftFile[], { nodes, groups }: Config): Instruction[] {
  const generated = new Set(files.map(({ path }) => posix.basename(path)));
  const unitsOn = (node: string) =>
    Object.values(groups)
      .filter(({ on, everywhere }) => everywhere !== true && on.includes(node))
      .flatMap(({ resources }) => resources)
      .flatMap((one) => (one.type === 'service' && !generated.has(one.unit) ? [shellWord(one.unit)] : []))
      .join(' ');
  const why = 'Only Holdfast may start these units. Without --now, active units keep running';
  return [...Map.groupBy(nodes, unitsOn)].flatMap(([names, same]) =>
    names === '' ? [] : [{ nodes: same, why, commands: [`systemctl disable ${names}`] }],
  );
}

/** The node setup that DRBD and `fence` require. */
function prerequisites({ nodes, groups }: Config): Record<'drbd' | 'watchdog', Instruction[]> {
  const nodesOf = (some: readonly GroupConfig[]) => nodes.filter((node) => some.some(({ on }) => on.includes(node)));
  const drbdOf = ({ resources }: GroupConfig) =>
    resources.flatMap((one) => (one.type === 'drbd' ? [one.resource] : []));
  const replicated = Object.values(groups).filter((group) => drbdOf(group).length > 0);
  const fenced = Object.values(groups).filter(({ fence, powerFenced }) => fence === 'watchdog' && !powerFenced);
  const drbd = {
    nodes: nodesOf(replicated),
    why: `In /etc/drbd.d give ${namesText(replicated.flatMap(drbdOf))} \`fencing resource-and-stonith\`, the handlers \`fence-peer\` and \`unfence-peer\` of /usr/lib/holdfast/holdfast-drbd in place of the old ones, and in DRBD 9 \`auto-promote no\` (docs/recipes.md#drbd-configuration). Do it right before \`apply\`, with the old cluster manager stopped or in maintenance mode. \`doctor\` checks it`,
    commands: [...replicated.flatMap(drbdOf).map((name) => `drbdadm adjust ${shellWord(name)}`), 'holdfast doctor'],
  };
  const watchdog = {
    nodes: nodesOf(fenced),
    why: `Give the node a watchdog: ${namesText(fenced.map(({ name }) => name))} start${fenced.length === 1 ? 's' : ''} only on a node that can fence itself. Join with --reset=watchdog (docs/operate.md#watchdog); sbd must not hold the device. \`doctor\` lists the devices`,
    commands: ['holdfast doctor'],
  };
  return { drbd: replicated.length === 0 ? [] : [drbd], watchdog: fenced.length === 0 ? [] : [watchdog] };
}

/**
 * Restores stopped and paused groups, and nodes in standby or maintenance. A group can be stopped or paused only after
 * `apply`, which would start it, so all nodes are in maintenance meanwhile. All groups are paused while the nodes
 * return, or the first node would get them all.
 */
function stateSteps({ nodes }: Draft, groups: readonly DraftGroup[]): Pick<Instructions, 'before' | 'after'> {
  const kept = groups.filter(({ leftOut }) => leftOut === undefined);
  const groupsThat = (state: DraftGroup['state']) => kept.filter((one) => one.state === state).map(({ name }) => name);
  const nodesIn = (state?: string) => nodes.filter((one) => one.state === state).map(({ name }) => name);
  const [stopped, paused] = [groupsThat('stopped'), groupsThat('paused')];
  const held = stopped.length + paused.length === 0 ? [] : nodesIn(undefined);
  const each = (names: readonly string[], words: string, options = '') =>
    names.map((name) => `holdfast ${words} ${name} ${options}`.trimEnd());
  const asBefore = `--reason 'as before the import' ${LONGEST_PAUSE}`;
  const meanwhile = '--reason import --for 24h';
  const resume =
    paused.length === 0
      ? ['holdfast group resume --all']
      : each([...stopped, ...groupsThat(undefined)], 'group resume');
  const before = [
    { why: 'These nodes were in standby', commands: each(nodesIn('standby'), 'node drain') },
    {
      why: 'These nodes were in maintenance. In Holdfast, maintenance expires after 30 days at most',
      commands: each(nodesIn('maintenance'), 'node maintenance', asBefore),
    },
    {
      why: 'Keep `apply` from starting the groups that were stopped or unmanaged. Active resources keep running',
      commands: each(held, 'node maintenance', meanwhile),
    },
  ];
  const after = [
    { why: 'These groups were stopped', commands: each(stopped, 'group stop') },
    {
      why: 'End the maintenance. The pause keeps the first node that is ready from getting every group',
      commands:
        held.length === 0 ? [] : [`holdfast group pause --all ${meanwhile}`, ...each(held, 'node ready'), ...resume],
    },
    {
      why: 'These groups were unmanaged. A pause expires after 30 days at most',
      commands: each(paused, 'group pause', asBefore),
    },
  ];
  const isNeeded = ({ commands }: Instruction) => commands.length > 0;
  return { before: before.filter(isNeeded), after: after.filter(isNeeded) };
}
