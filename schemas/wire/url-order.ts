/** `holdfast node set-url`: the coordinator orders its nodes to reach it at another URL (decision 0030). */
import * as z from 'zod';
import { nameSchema } from '../names.ts';
import { MAX_COORDINATOR_URL, urlOrderNumberSchema } from './peer.ts';

export const MAX_URL_PROBLEM = 500;

const urlSchema = z
  .url({ protocol: /^https?$/, abort: true })
  .max(MAX_COORDINATOR_URL)
  .refine((text) => {
    const { username, password, search, pathname, protocol, hash } = new URL(text);
    const isPinValid = hash === '' || (protocol === 'https:' && /^#sha256=[0-9a-f]{64}$/.test(hash));
    return username + password + search === '' && pathname.endsWith('/') && isPinValid;
  }, 'must end with a slash, or with /#sha256= and 64 hex digits if it is https, and have no user or query')
  .meta({ pattern: '^https?://[^@/?#]+/([^?#]*/)?(#sha256=[0-9a-f]{64})?$' });

export const setUrlSchema = z.strictObject({ url: urlSchema });

/** In every reply to a node that has not carried it out. */
export const urlOrderSchema = z.object({ number: urlOrderNumberSchema, url: z.string().max(MAX_COORDINATOR_URL) });
export type UrlOrder = z.infer<typeof urlOrderSchema>;

/** In every report of an agent that can carry such an order out. */
export const urlStatusSchema = z.object({
  /** The newest order that the node has carried out; 0: none. */
  done: urlOrderNumberSchema,
  /** Why it has not carried out a later one. */
  failed: z.object({ number: urlOrderNumberSchema, problem: z.string().max(MAX_URL_PROBLEM) }).optional(),
});
export type UrlStatus = z.infer<typeof urlStatusSchema>;

const nodeMoveSchema = z.object({
  /**
   * `moved`: it reports by the new URL. `stays`: it has tried, and tries again. `too-old`: its agent does not support the order. `off`: it does not report.
   * `waiting`: it has not answered yet.
   */
  state: z.enum(['moved', 'stays', 'too-old', 'off', 'waiting']),
  /** With `stays`. */
  problem: z.string().optional(),
});
export type NodeMove = z.infer<typeof nodeMoveSchema>;

/** The progress of the latest order. */
export const urlProgressSchema = z.object({
  schema: z.literal('holdfast/node-url/v1'),
  /** Null: there was no order. */
  url: z.string().nullable(),
  /** The nodes that were members when the order was given. */
  nodes: z.record(nameSchema, nodeMoveSchema),
});
export type UrlProgress = z.infer<typeof urlProgressSchema>;
