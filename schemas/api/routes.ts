/**
 * Every route of the HTTP API, by its OpenAPI operation id. The router, access control, the OpenAPI document and the
 * command line's client are derived from this table. The agent must not import it: it loads every schema of the API.
 */

import * as z from 'zod';
import { eventSchema } from '../events.ts';
import { CONFIRM_MAX_MS, CONFIRM_MIN_MS, MAX_EVENTS_PER_PAGE, MAX_PUBLIC_BODY_BYTES } from '../limits.ts';
import { adoptionSchema } from '../wire/recovery-snapshot.ts';
import { setUrlSchema, urlProgressSchema } from '../wire/url-order.ts';
import * as access from './access.ts';
import * as api from './api.ts';
import { anyAuditChainPageSchema, auditChainPageSchema } from './audit-chain.ts';
import { backupSchema, deletionResponseSchema, MAX_BACKUP_BYTES, restoredSchema } from './backup.ts';
import { copyPageSchema, takenPagesSchema } from './copy.ts';
import { incidentListSchema, incidentStorySchema } from './incident.ts';
import { createOverviewTokenSchema, overviewSchema } from './overview.ts';
import { fenceNodeSchema } from './power.ts';
import { type Route, route } from './route.ts';
import { acceptRisk, done, empty, flag, integer, operation, part, text, wait } from './route-parts.ts';
import * as slot from './slot.ts';
import { versionsSchema } from './versions.ts';
import * as webhook from './webhook.ts';

const CLUSTER = '/v1/clusters/:cluster';
const GROUP = `${CLUSTER}/groups/:group`;
const NODE = `${CLUSTER}/nodes/:node`;
const WEBHOOK = `${CLUSTER}/webhooks/:webhook`;

export const ROUTES = {
  health: route('GET', '/healthz', 'public', {
    summary: 'Check that the coordinator is up and can write',
    response: api.healthSchema,
  }),
  listClusters: route('GET', '/v1/clusters', 'admin', {
    summary: 'List the clusters',
    response: api.clusterListSchema,
  }),
  createCluster: route('POST', '/v1/clusters', 'admin', {
    summary: 'Create a cluster',
    body: api.createClusterSchema,
    status: 201,
    response: api.clusterCreatedSchema,
    clientResponse: z.unknown(),
    responseHeaders: ['location'],
    problems: ['cluster-exists', 'standby'],
  }),
  deleteCluster: route('DELETE', CLUSTER, 'admin', {
    summary: 'Delete a cluster in which nothing runs; `confirm` repeats its name, `force` says that every node is off',
    query: { confirm: text, dryRun: flag, force: flag },
    response: deletionResponseSchema,
    problems: ['not-possible'],
  }),
  getOverview: route('GET', '/v1/status', 'viewer', {
    summary: 'Get the verdict of every cluster, worst first',
    response: overviewSchema,
  }),
  getOverviewMetrics: route('GET', '/v1/metrics', 'viewer', {
    summary: 'Get the Prometheus metrics of every cluster',
    offloaded: true,
  }),
  listOverviewTokens: route('GET', '/v1/tokens', 'admin', {
    summary: 'List the overview tokens',
    response: access.accessTokenListSchema,
  }),
  createOverviewToken: route('POST', '/v1/tokens', 'admin', {
    summary: 'Create a token that reads only the verdicts and metrics of every cluster',
    body: createOverviewTokenSchema,
    status: 201,
    response: access.accessTokenCreatedSchema,
    responseHeaders: ['location'],
    problems: ['token-exists', 'not-possible'],
  }),
  revokeOverviewToken: route('DELETE', '/v1/tokens/:token', 'admin', {
    summary: 'Revoke an overview token, by name or id',
    response: api.doneSchema,
  }),
  // Backups and copies contain keys and secrets, which would outlive a revoked token. Their paths are therefore not
  // below the cluster, and only the administrator's token is valid for them.
  readBackup: route('GET', '/v1/backups/:cluster', 'admin', {
    summary: 'Read a page of a backup; pass its `next` as `cursor` until a page is `whole`, for each `part`',
    query: { part, cursor: text },
    response: copyPageSchema,
    offloaded: true,
  }),
  restoreBackup: route('PUT', '/v1/backups/:cluster', 'admin', {
    summary: 'Restore a backup; `confirm` repeats the name of a cluster that it replaces',
    query: { confirm: text, dryRun: flag },
    streamsBody: true,
    body: backupSchema,
    maxBodyBytes: MAX_BACKUP_BYTES,
    response: restoredSchema,
    problems: ['cluster-exists', 'not-possible'],
    offloaded: true,
  }),
  getVersions: route('GET', `${CLUSTER}/versions`, 'viewer', {
    summary: 'Show the versions of the coordinator, its standbys and the agents',
    response: versionsSchema,
  }),
  getConfiguration: route('GET', `${CLUSTER}/config`, 'viewer', {
    summary: 'Get the current configuration, or an older revision; with `Accept: application/yaml` the document alone',
    query: { revision: integer(1) },
    response: api.configurationSchema,
    responseHeaders: ['etag'],
    conditional: true,
  }),
  listRevisions: route('GET', `${CLUSTER}/config/history`, 'viewer', {
    summary: 'List the stored revisions, newest first',
    response: api.revisionListSchema,
  }),
  applyConfiguration: route('PUT', `${CLUSTER}/config`, 'admin', {
    summary: 'Apply a configuration, or only plan it (dryRun)',
    query: { dryRun: flag, acceptRisk, confirmMs: integer(CONFIRM_MIN_MS, CONFIRM_MAX_MS) },
    body: 'document',
    response: api.appliedOrPlanSchema,
    clientResponse: api.appliedSchema,
    responseHeaders: ['etag'],
    conditional: true,
    problems: ['invalid-configuration', 'revision-mismatch', 'if-match-required', 'not-possible'],
    offloaded: true,
  }),
  confirmConfiguration: route('POST', `${CLUSTER}/config/confirm`, 'admin', {
    summary: 'Keep a configuration that was applied with confirmMs',
    body: api.confirmSchema,
    response: api.operationSchema,
    problems: ['not-possible'],
  }),
  planConfiguration: route('POST', `${CLUSTER}/config/plan`, 'viewer', {
    summary: 'Plan a configuration; changes nothing',
    query: { acceptRisk },
    body: 'document',
    response: api.planSchema,
    problems: ['invalid-configuration', 'not-possible'],
    offloaded: true,
  }),
  getStatus: route('GET', `${CLUSTER}/status`, 'viewer', {
    summary: 'Get the status of groups and nodes',
    response: api.statusResponseSchema,
    clientResponse: api.statusSchema,
  }),
  listEvents: route('GET', `${CLUSTER}/events`, 'viewer', {
    summary: 'List events after a sequence number, or the newest; `wait` makes it a long poll',
    query: { after: integer(0), limit: integer(1, MAX_EVENTS_PER_PAGE), wait },
    response: api.eventPageSchema,
    clientResponse: api.eventPageSchema.extend({ events: z.array(eventSchema.extend({ kind: z.string() })) }),
    streams: eventSchema,
    offloaded: true,
  }),
  getMetrics: route('GET', `${CLUSTER}/metrics`, 'viewer', { summary: 'Get Prometheus metrics', offloaded: true }),
  listFailures: route('GET', `${CLUSTER}/simulate`, 'viewer', {
    summary: 'Predict the effect of each single failure',
    response: api.failuresSchema,
    offloaded: true,
  }),
  simulate: route('POST', `${CLUSTER}/simulate`, 'viewer', {
    summary: 'Predict the effect of a scenario on each group; changes nothing',
    body: api.simulateSchema,
    verbatimKeys: ['document'],
    response: api.simulationSchema,
    problems: ['invalid-configuration', 'node-unknown', 'group-unknown', 'not-possible'],
    offloaded: true,
  }),
  why: route('GET', `${GROUP}/why`, 'viewer', {
    summary: 'Explain a group’s placement and its last grant',
    response: api.whySchema,
  }),
  moveGroup: route('POST', `${GROUP}/move`, 'operator', {
    ...operation,
    summary: 'Move a group to another node, in order, now or at a time',
    body: api.moveSchema,
    problems: ['node-unknown', 'not-possible'],
  }),
  drillGroup: route('POST', `${GROUP}/drill`, 'operator', {
    ...operation,
    summary: 'Move a group to another node and back, and measure both moves; interrupts it twice',
    body: api.groupDrillSchema,
    problems: ['node-unknown', 'not-possible'],
  }),
  stopGroup: route('POST', `${GROUP}/stop`, 'operator', {
    ...operation,
    summary: 'Stop a group until it is started',
    body: api.stopSchema,
  }),
  startGroup: route('POST', `${GROUP}/start`, 'operator', {
    ...operation,
    summary: 'Start a stopped group, or retry a failed one',
  }),
  restartGroup: route('POST', `${GROUP}/restart`, 'operator', {
    ...operation,
    summary: 'Restart a group in place, or one resource and its dependents',
    body: api.restartSchema,
  }),
  cleanUpGroup: route('POST', `${GROUP}/cleanup`, 'operator', { ...done, summary: 'Clear the failures of a group' }),
  pauseGroup: route('POST', `${GROUP}/pause`, 'operator', {
    ...done,
    summary: 'Leave a group unmanaged until the pause ends',
    body: api.pauseSchema,
  }),
  resumeGroup: route('POST', `${GROUP}/resume`, 'operator', { ...done, summary: 'End the pause of a group' }),
  pauseCluster: route('POST', `${CLUSTER}/pause`, 'operator', {
    ...done,
    summary: 'Pause every group',
    body: api.pauseSchema,
  }),
  resumeCluster: route('POST', `${CLUSTER}/resume`, 'operator', { ...done, summary: 'End every pause' }),
  listNodes: route('GET', `${CLUSTER}/nodes`, 'viewer', {
    summary: 'List the nodes',
    response: api.nodesSchema,
    offloaded: true,
  }),
  removeNode: route('DELETE', NODE, 'admin', {
    ...done,
    summary: 'Remove a node; its key is refused at once',
    query: { force: flag },
    body: api.removeNodeSchema,
    problems: ['node-owns-groups', 'not-possible'],
  }),
  createJoinToken: route('POST', `${NODE}/token`, 'admin', {
    summary: 'Create a one-time join token for this node',
    body: api.createTokenSchema,
    status: 201,
    response: api.tokenCreatedSchema,
    clientResponse: api.tokenCreatedSchema.loose(),
    problems: ['too-many-nodes'],
  }),
  drainNode: route('POST', `${NODE}/standby`, 'operator', {
    ...operation,
    summary: 'Drain a node, now or at a time',
    body: api.drainSchema,
  }),
  drainNodeAlias: route('POST', `${NODE}/drain`, 'operator', {
    ...operation,
    summary: 'Drain a node: an alias of `standby`',
    body: api.drainSchema,
  }),
  readyNode: route('POST', `${NODE}/ready`, 'operator', {
    ...done,
    summary: 'End the drain and maintenance of a node',
    problems: ['not-possible'],
  }),
  maintainNode: route('POST', `${NODE}/maintenance`, 'operator', {
    ...done,
    summary: 'Leave a node’s groups unmanaged until the maintenance ends',
    body: api.pauseSchema,
  }),
  getSlot: route('GET', `${NODE}/slot`, 'viewer', {
    summary:
      'Get the maintenance slot and a node’s readiness; `task` adds why it cannot acquire the slot; an operator who polls with the slot’s id in `attends` prevents a takeover',
    query: { task: text, attends: text },
    response: slot.slotViewSchema,
  }),
  acquireSlot: route('POST', `${NODE}/slot`, 'operator', {
    summary: 'Acquire the maintenance slot and drain the node, if every group stays served; work in the phase `held`',
    body: slot.acquireSlotSchema,
    response: slot.slotViewSchema,
    problems: ['slot-unavailable', 'not-possible'],
  }),
  releaseSlot: route('POST', `${NODE}/slot/release`, 'operator', {
    summary: 'End the work on a node; the slot is free once the node is back and healthy',
    body: slot.releaseSlotSchema,
    response: slot.slotViewSchema,
    problems: ['not-possible'],
  }),
  clearSlotResult: route('DELETE', `${NODE}/slot/last`, 'operator', {
    summary: 'Clear the result of a node’s last maintenance slot',
    response: api.doneSchema,
  }),
  confirmNodeDead: route('POST', `${NODE}/confirm-dead`, 'operator', {
    ...done,
    summary: 'Confirm that a node is powered off',
    body: api.confirmDeadSchema,
    problems: ['node-alive', 'not-possible'],
  }),
  fenceNode: route('POST', `${NODE}/fence`, 'operator', {
    ...operation,
    summary: 'Switch a node off by its power device, even if it is healthy',
    body: fenceNodeSchema,
  }),
  drill: route('POST', `${CLUSTER}/drill`, 'operator', {
    ...operation,
    summary: 'Test whether each group would survive a coordinator outage; changes nothing',
    body: api.drillSchema,
  }),
  listDrills: route('GET', `${CLUSTER}/drills`, 'viewer', {
    summary: 'List the reports of the last drill of the coordinator and of each group',
    response: api.operationListSchema,
  }),
  listOperations: route('GET', `${CLUSTER}/operations`, 'viewer', {
    summary: 'List recent operations',
    response: api.operationListSchema,
  }),
  getOperation: route('GET', `${CLUSTER}/operations/:operation`, 'viewer', {
    summary: 'Get an operation; `wait` makes it a long poll for its end',
    query: { wait },
    response: api.operationSchema,
  }),
  cancelOperation: route('POST', `${CLUSTER}/operations/:operation/cancel`, 'operator', {
    summary: 'Cancel an operation; completed steps are not undone',
    body: empty,
    response: api.operationSchema,
    problems: ['not-possible'],
  }),
  confirmHistory: route('POST', `${CLUSTER}/confirm-history`, 'admin', {
    ...done,
    summary: 'After a restore of the coordinator’s data: grant again without waiting for every node',
  }),
  getNodeUrl: route('GET', `${CLUSTER}/node-url`, 'viewer', {
    summary: 'Get the URL last sent to the nodes, and which of them have switched',
    response: urlProgressSchema,
    offloaded: true,
  }),
  setNodeUrl: route('POST', `${CLUSTER}/node-url`, 'admin', {
    summary: 'Send every node to another URL of this coordinator; each checks it before it moves',
    body: setUrlSchema,
    verbatimKeys: ['url'],
    response: urlProgressSchema,
    offloaded: true,
  }),
  listKeys: route('GET', `${CLUSTER}/keys`, 'viewer', {
    summary: 'List the cluster’s public keys, newest first',
    response: api.clusterKeysSchema,
  }),
  rotateKey: route('POST', `${CLUSTER}/keys/rotate`, 'admin', {
    summary: 'Rotate the cluster’s key; the previous key is deleted when every node trusts the new one',
    body: empty,
    response: api.clusterKeysSchema,
    problems: ['not-possible'],
  }),
  listIncidents: route('GET', `${CLUSTER}/incidents`, 'viewer', {
    summary: 'List incidents, newest first',
    response: incidentListSchema,
  }),
  getIncident: route('GET', `${CLUSTER}/incidents/:incident`, 'viewer', {
    summary: 'Get an incident with its timeline; `last` is the newest',
    response: incidentStorySchema,
    offloaded: true,
  }),
  forgetStandby: route('DELETE', `${CLUSTER}/standbys/:standby`, 'admin', {
    summary: 'Stop monitoring a standby coordinator, by its host',
    response: api.doneSchema,
    problems: ['not-found'],
  }),
  me: route('GET', `${CLUSTER}/me`, 'viewer', {
    summary: 'Get the name and permissions of the request’s token',
    response: access.meSchema,
  }),
  listTokens: route('GET', `${CLUSTER}/tokens`, 'admin', {
    summary: 'List the API tokens',
    response: access.accessTokenListSchema,
  }),
  createToken: route('POST', `${CLUSTER}/tokens`, 'admin', {
    summary: 'Create a token with a role; only this response contains its secret',
    body: access.createAccessTokenSchema,
    status: 201,
    response: access.accessTokenCreatedSchema,
    responseHeaders: ['location'],
    problems: ['token-exists', 'not-possible'],
  }),
  revokeToken: route('DELETE', `${CLUSTER}/tokens/:token`, 'admin', {
    summary: 'Revoke a token, by name or id',
    response: api.doneSchema,
  }),
  listAudit: route('GET', `${CLUSTER}/audit`, 'admin', {
    summary: 'List audit entries after a sequence number, or the newest',
    query: { after: integer(0), limit: integer(1, access.MAX_AUDIT_PER_PAGE) },
    response: access.auditPageSchema,
    offloaded: true,
  }),
  listAuditChain: route('GET', `${CLUSTER}/audit/chain`, 'admin', {
    summary: 'List the hash-chained audit lines after a sequence number, or from the oldest',
    query: { after: integer(0), limit: integer(1, access.MAX_AUDIT_PER_PAGE) },
    response: auditChainPageSchema,
    clientResponse: anyAuditChainPageSchema,
    offloaded: true,
  }),
  listWebhooks: route('GET', `${CLUSTER}/webhooks`, 'admin', {
    summary: 'List the webhooks and their delivery state',
    response: webhook.webhookListSchema,
  }),
  createWebhook: route('POST', `${CLUSTER}/webhooks`, 'admin', {
    summary: 'Create a webhook; only this response contains its secret',
    body: webhook.createWebhookSchema,
    verbatimKeys: ['url', 'key'],
    status: 201,
    response: webhook.webhookCreatedSchema,
    responseHeaders: ['location'],
    problems: ['not-possible'],
  }),
  getWebhook: route('GET', WEBHOOK, 'admin', { summary: 'Get a webhook', response: webhook.webhookSchema }),
  deleteWebhook: route('DELETE', WEBHOOK, 'admin', {
    summary: 'Delete a webhook',
    response: api.doneSchema,
  }),
  listDeliveries: route('GET', `${WEBHOOK}/deliveries`, 'admin', {
    summary: 'List recent delivery attempts',
    response: webhook.deliveriesSchema,
  }),
  testWebhook: route('POST', `${WEBHOOK}/test`, 'admin', {
    summary: 'Send a test now',
    body: empty,
    response: webhook.deliverySchema,
  }),
  enableWebhook: route('POST', `${WEBHOOK}/enable`, 'admin', {
    summary: 'Enable a disabled webhook',
    body: empty,
    response: webhook.webhookSchema,
  }),
  replayWebhook: route('POST', `${WEBHOOK}/replay`, 'admin', {
    ...done,
    summary: 'Send a delivered notice again',
    body: webhook.replaySchema,
  }),
  rotateWebhookSecret: route('POST', `${WEBHOOK}/rotate-secret`, 'admin', {
    summary: 'Create a new secret; the old one also signs for a day',
    body: empty,
    response: webhook.webhookSecretSchema,
    problems: ['not-possible'],
  }),

  // A standby reads copies from its coordinator, and writes them into its own objects.
  readCopy: route('GET', '/v1/copies/:cluster', 'admin', {
    query: { part, after: text, wait, standby: text },
    response: copyPageSchema,
    offloaded: true,
  }),
  writeCopy: route('PUT', '/v1/copies/:cluster', 'admin', {
    query: { part },
    body: takenPagesSchema,
    streamsBody: true,
    response: api.doneSchema,
  }),
  adoptCluster: route('POST', `${CLUSTER}/adopt`, 'admin', {
    body: adoptionSchema,
    verbatimKeys: ['spare'],
    // room for the largest document as a JSON string, and for the rest of the snapshot
    maxBodyBytes: 1024 * 1024,
    response: api.adoptedSchema,
    auditedByHandler: true,
    offloaded: true,
  }),

  // The agents' protocol (schemas/wire/). Two routes are public: `enrol` carries a join token, `nonce` reveals nothing.
  agentEnrol: route('POST', `${CLUSTER}/agent/enrol`, 'public', {
    body: api.enrolSchema,
    maxBodyBytes: MAX_PUBLIC_BODY_BYTES,
    verbatimKeys: ['token'],
    response: api.enrolledSchema,
  }),
  agentNonce: route('POST', `${CLUSTER}/agent/nonce`, 'public', {
    body: api.nonceRequestSchema,
    maxBodyBytes: MAX_PUBLIC_BODY_BYTES,
  }),
  agentSocket: route('GET', `${CLUSTER}/agent/socket`, 'node', {}),
  agentReport: route('POST', `${CLUSTER}/agent/report`, 'node', {}),
  agentWait: route('POST', `${CLUSTER}/agent/wait`, 'node', {}),
  agentRekey: route('POST', `${CLUSTER}/agent/rekey`, 'node', {}),
  agentSlot: route('POST', `${CLUSTER}/agent/slot`, 'node', {}),
  agentRead: route('POST', `${CLUSTER}/agent/read`, 'node', {}),

  // Pages and files have no operation id, and go by their address.
  'GET /': route('GET', '/', 'public', {}),
  'GET /assets/:file': route('GET', '/assets/:file', 'public', {}),
  'GET /status': route('GET', '/status', 'public', {}),
  'POST /status': route('POST', '/status', 'public', {}),
  'GET /status/:cluster': route('GET', '/status/:cluster', 'public', { offloaded: true }),
  'GET /openapi.json': route('GET', '/openapi.json', 'public', { offloaded: true }),
  'GET /reference': route('GET', '/reference', 'public', { offloaded: true }),

  // Only with TEST_HOOKS=1 (worker/cluster/clock.ts).
  shiftClock: route('POST', '/v1/test/clock', 'admin', { body: z.strictObject({ offsetMs: z.int() }) }),
} as const satisfies Record<string, Route>;

export type Routes = typeof ROUTES;
export type RouteId = keyof Routes;

/** The routes that the OpenAPI document describes. */
export const documentedRoutes = () => Object.entries<Route>(ROUTES).filter(([, { summary }]) => summary !== undefined);

/** @returns the methods that a path allows; none if no route has the path. */
export function methodsFor(path: string): string[] {
  const parts = path.split('/');
  const matches = (pattern: string[]) =>
    pattern.length === parts.length &&
    pattern.every((part, i) => (part.startsWith(':') ? parts[i] !== '' : part === parts[i]));
  return Object.values(ROUTES).flatMap((one) => (matches(one.path.split('/')) ? [one.method] : []));
}
