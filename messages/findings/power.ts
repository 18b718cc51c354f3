/** Findings about the power fencing of one node. */
import type { Unfenceable } from '../../schemas/api/power.ts';
import { namesText } from '../../schemas/phrases.ts';
import { attemptText } from '../power.ts';
import { ANOTHER_PLACE } from '../warnings.ts';
import { scoped } from './entry.ts';

const entry = scoped('node', (status) =>
  Object.entries(status.nodes).flatMap(([name, node]) =>
    node.power === undefined || node.state === 'removed' ? [] : { name, node, status, ...node.power },
  ),
);

const verify = (node: string, via?: string) =>
  `drain ${node} and verify the device: \`holdfast node fence ${node}${via === undefined ? '' : ` --via ${via}`}\``;

const OBSTACLES: Record<Unfenceable, { cause: string; fix: (node: string) => string }> = {
  'no-device': {
    cause: 'it has no power device',
    fix: (node) => `add \`power.${node}\` to the policy of another node (docs/power-fencing.md)`,
  },
  unverified: { cause: 'it has no verified power device', fix: verify },
  hibernates: {
    cause: 'it can hibernate',
    fix: (node) => `disable hibernation on ${node} (docs/power-fencing.md#limits)`,
  },
  'agent-too-old': { cause: 'its agent is too old', fix: (node) => `upgrade the agent of ${node}` },
  'hosts-coordinator': { cause: 'it hosts the coordinator', fix: () => ANOTHER_PLACE },
};

export const POWER_FINDINGS = {
  /** Ends by itself when no group waits for the node any more. */
  'fence-failed': entry({
    rank: 175,
    severity: 'error',
    page: 'alarm',
    find({ attempt, awaited, node: { state, lastSeenMs }, status }) {
      if (attempt?.phase !== 'failed' || awaited === undefined) return false;
      const predatesLoss =
        state === 'lost' && lastSeenMs !== null && Date.parse(attempt.since) < Date.parse(status.at) - lastSeenMs;
      return !predatesLoss && attempt;
    },
    text: (attempt, { name }) => ({
      predicate: 'could not be fenced',
      cause: attemptText(attempt, name),
      fix: {
        advice: `repair the device and, unless that starts a new attempt, run \`holdfast node fence ${name}\`; or switch ${name} off by hand, and \`holdfast confirm-dead ${name}\``,
      },
    }),
    summary: 'that could not be fenced',
    alertAfterMs: { 'node.fence-failed': 0 },
  }),

  'device-refuted': entry({
    rank: 232,
    severity: 'error',
    find: ({ devices }) => devices.flatMap(({ via, verification }) => (verification === 'refuted' ? { via } : [])),
    text: ({ via }, { name }) => ({
      predicate: `kept running while its power device on ${via} read off`,
      cause: 'the device may switch another machine, and is not used automatically',
      fix: { advice: `correct the wiring, or \`power.${name}\` in the policy of ${via}; then ${verify(name, via)}` },
    }),
    summary: 'with a wrong power device',
  }),

  'device-failed': entry({
    rank: 234,
    severity: 'warning',
    find: ({ devices }) => devices.flatMap(({ via, state, detail }) => (state === 'failed' ? { via, detail } : [])),
    text: ({ via, detail }, { name }) => ({
      predicate: `has a power device that fails on ${via}`,
      cause: detail,
      fix: { advice: `check the device, its credentials, and \`power.${name}\` in the policy of ${via}` },
    }),
    summary: 'with a failed power device',
    alertAfterMs: { 'device.failed': 0 },
  }),

  'unknown-power-target': entry({
    rank: 235,
    severity: 'warning',
    find: ({ unknownTargets = [] }) => unknownTargets.map((target) => ({ target })),
    text: ({ target }, { name }) => ({
      predicate: `has a power device for ${target}, which is not a node of the cluster`,
      fix: { advice: `rename or remove \`power.${target}\` in the policy of ${name}` },
    }),
    summary: 'with a power device for an unknown node',
  }),

  /** No device can prove the node off, although it has one or a group relies on one. */
  unfenceable: entry({
    rank: 236,
    severity: 'warning',
    find({ name, node, status, devices, unfenceable: reason }) {
      if (reason === undefined || node.state === 'lost') return false;
      const groups = Object.entries(status.groups).flatMap(([group, { powerFenced, onStopFailure, candidates }]) => {
        const relies = onStopFailure === 'fence' || (powerFenced && node.fuse?.kind !== 'watchdog');
        return relies && candidates.length > 1 && candidates.some((one) => one.node === name) ? group : [];
      });
      // a refuted device has its own finding
      const isRelevant =
        devices.length === 0 ? groups.length > 0 : devices.some((one) => one.verification !== 'refuted');
      return isRelevant && { reason, groups };
    },
    text: ({ reason, groups }, { name }) => ({
      predicate: 'cannot be fenced automatically',
      cause: OBSTACLES[reason].cause,
      effect: groups.length === 0 ? undefined : `after a failure there, ${namesText(groups)} may wait for an operator`,
      fix: { advice: OBSTACLES[reason].fix(name) },
    }),
    summary: 'that cannot be fenced',
  }),
};
