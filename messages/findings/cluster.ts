/** Findings about the coordinator and the cluster as a whole. */
import { formatElapsed } from '../../schemas/duration.ts';
import { shellWord } from '../../schemas/phrases.ts';
import { restoredRemedy, restoredText, restoredTitle, restoredWaitsFor } from '../restored.ts';
import { exceedsWording } from '../usage.ts';
import { placesOf, placeWording } from '../warnings.ts';
import { scoped } from './entry.ts';

const entry = scoped('cluster', (status) => [{ name: '', status }]);

/** A standby coordinator polls every few seconds. This leaves it time to restart. */
const STANDBY_SILENT_MS = 60_000;

export const CLUSTER_FINDINGS = {
  coordinator: entry({
    rank: 30,
    severity: 'error',
    find: ({ status }) => placesOf(status.coordinator),
    text: placeWording,
    summary: 'the coordinator is a part of the cluster',
  }),

  usage: entry({
    rank: 40,
    severity: 'warning',
    find: ({ status: { usage } }) => usage?.exceeds && { ...usage, exceeds: usage.exceeds },
    text: (usage, subject) => exceedsWording(usage, usage.exceeds, subject),
    summary: 'Cloudflare’s free plan is running out',
    doctor: false,
    alertAfterMs: { 'coordinator.limit-near': 0 },
  }),

  restored: entry({
    rank: 150,
    severity: 'error',
    page: 'alarm',
    check: 'history',
    find: ({ status }) => status.restored,
    text: (restored) => {
      const { condition, fix } = restoredRemedy(restored);
      return {
        title: restoredTitle(restored, restored.since),
        effect: `waiting for ${restoredWaitsFor(restored)}. ${condition}:`,
        fix,
      };
    },
    summary: (_, { gathers }) =>
      gathers === undefined ? 'the coordinator was restored and grants nothing' : 'a new coordinator waits for nodes',
    doctor: (_, restored) => ({ detail: restoredText(restored, restored.since), fix: restoredRemedy(restored).doctor }),
    blocksUpgrade: () => ({
      detail: 'was restored, and each restart begins its wait for the nodes again',
      fix: 'holdfast status',
    }),
    alertAfterMs: { 'coordinator.restored': 0 },
  }),

  webhook: entry({
    rank: 160,
    severity: 'warning',
    find: ({ status }) => status.disabledWebhooks,
    text: ({ id, host, reason }, { stress }) => ({
      title: `the webhook to ${host} is disabled, and ${stress('sends nothing')} any more`,
      cause: reason,
      fix: { advice: `repair the receiver, then: holdfast webhook enable ${id}` },
    }),
    summary: 'a webhook is disabled',
    // `doctor` checks the list of webhooks, which has more detail.
    doctor: false,
    alertAfterMs: { 'webhook.disabled': 0 },
  }),

  standby: entry({
    rank: 170,
    severity: 'warning',
    find: ({ status }) => status.standbys?.filter(({ behindMs }) => behindMs > STANDBY_SILENT_MS),
    text: ({ host, behindMs }) => ({
      title: `the standby coordinator at ${host} has copied nothing for ${formatElapsed(behindMs)}, and would take over with data as old as that`,
      fix: {
        advice: `read its log: journalctl -u holdfast-coordinator, on ${host}; if the standby is permanently gone: holdfast coordinator forget-standby ${shellWord(host)}`,
      },
    }),
    summary: 'a standby coordinator is silent',
    doctor: false,
  }),
};
