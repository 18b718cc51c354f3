/** The limits of requests that the second release enforces, although its OpenAPI document omits them. */
import type { Schema } from './json-schema.ts';

const BODY = 'body.application/json';
const NAME = { maxLength: 63 };
/** Described as the strings 0, 1, true and false, all of which worker/routes/query.ts accepts. */
const FLAG = { type: 'boolean', enum: undefined };

/** By the field's path, or by operation and path. */
const LIMITS: Readonly<Record<string, Schema>> = {
  'path.cluster': NAME,
  'path.group': NAME,
  'path.node': NAME,
  'query.dryRun': FLAG,
  'query.force': FLAG,
  'query.part': { type: 'string' },
  'query.acceptRisk': { type: 'string' },
  'query.after': { maximum: Number.MAX_SAFE_INTEGER },
  'query.revision': { minimum: 1, maximum: Number.MAX_SAFE_INTEGER },
  'query.limit': { minimum: 1, maximum: 500 },
  'query.wait': { maximum: 86_400 },
  'query.confirmMs': { minimum: 1_000, maximum: 86_400_000 },
  [`${BODY}.reason`]: { pattern: '\\S' },
  [`setNodeUrl ${BODY}.url`]: { pattern: '^https?://[^@/?#]+/([^?#]*/)?(#sha256=[0-9a-f]{64})?$' },
  [`createWebhook ${BODY}.url`]: { pattern: '^https?://.' },
  [`createJoinToken ${BODY}.ttlMs`]: { maximum: 86_400_000 },
  [`simulate ${BODY}`]: { minProperties: 1 },
  [`restoreBackup ${BODY}.cluster`]: { minItems: 1 },
  [`restoreBackup ${BODY}.webhooks`]: { minItems: 1 },
};

/** @param eventKinds those of the release. */
export function withEnforcedRequestLimits(operation: string, request: Schema, eventKinds: readonly string[]): Schema {
  const patterns = ['*', 'failover', 'attention', ...eventKinds.flatMap((kind) => [kind, kind.replace(/\..*/, '.*')])];
  const limits = { ...LIMITS, [`createWebhook ${BODY}.events`]: { items: { type: 'string', enum: patterns } } };
  const limited = (schema: Schema, path: readonly string[]): Schema => {
    const fields = Object.entries(schema.properties ?? {}).map(([key, field]) => [key, limited(field, [...path, key])]);
    const name = path.join('.');
    const properties = schema.properties && { properties: Object.fromEntries(fields) };
    return { ...schema, ...properties, ...limits[name], ...limits[`${operation} ${name}`] };
  };
  return limited(request, []);
}
