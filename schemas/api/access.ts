/** API tokens, their roles, and the audit log. */
import * as z from 'zod';
import { RESERVED_NAME } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { roles } from './roles.ts';

const at = z.iso.datetime();

export const MAX_ACCESS_TOKENS = 100;
const ACCESS_TOKEN_DEFAULT_TTL_MS = 90 * 86_400_000;
const ACCESS_TOKEN_MAX_TTL_MS = 366 * 86_400_000;
/** Groups that one token names. */
const MAX_TOKEN_GROUPS = 50;
/** Lines; each change has two. */
export const MAX_STORED_AUDIT = 20_000;
export const MAX_AUDIT_PER_PAGE = 500;

/** `Idempotency-Key` of an action. */
export const idempotencyKeyPattern = /^[\x21-\x7e]{1,64}$/;

/** Name of the coordinator's own token in the audit. */
export const ADMINISTRATOR_NAME = 'administrator';

export const createAccessTokenSchema = z.strictObject({
  /** The token's owner. */
  name: nameSchema
    .refine((name) => name !== ADMINISTRATOR_NAME, 'that is the name of the coordinator’s own token')
    .meta({ not: { enum: [RESERVED_NAME, ADMINISTRATOR_NAME] } }),
  role: z.enum(roles),
  /** The groups that the token may change. Default: all, and the cluster itself. It may always read everything. */
  groups: z.array(nameSchema).min(1, 'name a group, or omit the list').max(MAX_TOKEN_GROUPS).optional(),
  ttlMs: z.int().positive().max(ACCESS_TOKEN_MAX_TTL_MS).default(ACCESS_TOKEN_DEFAULT_TTL_MS),
});
export type CreateAccessToken = z.infer<typeof createAccessTokenSchema>;

const accessTokenSchema = z.object({
  id: z.string(),
  name: nameSchema,
  role: z.enum(roles),
  groups: z.array(nameSchema).nullable(),
  createdAt: at,
  expiresAt: at,
});
export type AccessToken = z.infer<typeof accessTokenSchema>;

export const accessTokenListSchema = z.object({
  schema: z.literal('holdfast/access-tokens/v1'),
  tokens: z.array(accessTokenSchema),
});
/** `secret`: the token itself, shown here and never again. */
export const accessTokenCreatedSchema = z.object({
  schema: z.literal('holdfast/access-token-created/v1'),
  token: accessTokenSchema,
  secret: z.string(),
});

/** The name and permissions of a request's token. */
export const meSchema = z.object({
  schema: z.literal('holdfast/me/v1'),
  cluster: nameSchema,
  /** `administrator` for the coordinator's own token. */
  name: z.string(),
  role: z.enum(roles),
  /** The only groups that it may change; null: all. */
  groups: z.array(nameSchema).nullable(),
  /** Null if the token does not expire. */
  expiresAt: at.nullable(),
});
export type Me = z.infer<typeof meSchema>;

const auditEntrySchema = z.object({
  seq: z.int().positive(),
  at,
  /** Name of the token; `administrator` for the coordinator's own token. */
  who: z.string(),
  role: z.enum(roles),
  /** Method and path. */
  what: z.string(),
  /** The HTTP status. Null if the coordinator stopped before it responded: the change may or may not have been made. */
  status: z.int().nullable(),
  /** Why the request was rejected. */
  problem: z.string().nullable(),
  /** The caller's reason, if the action takes one. */
  reason: z.string().nullable(),
  /** The previous and the new revision of the configuration. For a long-running action, `after` is its operation. */
  before: z.string().nullable(),
  after: z.string().nullable(),
});
export type AuditEntry = z.infer<typeof auditEntrySchema>;
/** Oldest first; without `after` the newest. */
export const auditPageSchema = z.object({
  schema: z.literal('holdfast/audit/v1'),
  entries: z.array(auditEntrySchema),
  /** Pass as `after` for the next page. */
  next: z.int(),
});
