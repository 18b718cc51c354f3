/** The error responses of the API. */
import * as z from 'zod';

/** HTTP status and title, by problem code. */
export const PROBLEMS = {
  'malformed-body': { status: 400, title: 'The body could not be read' },
  'invalid-configuration': { status: 422, title: 'The configuration was refused' },
  'invalid-value': { status: 422, title: 'A value was refused' },
  unauthorized: { status: 401, title: 'Not authenticated' },
  'not-found': { status: 404, title: 'Not found' },
  'method-not-allowed': { status: 405, title: 'Method not allowed' },
  'request-timeout': { status: 408, title: 'The body arrived too slowly' },
  'body-too-large': { status: 413, title: 'The body is too large' },
  'unsupported-media-type': { status: 415, title: 'The content type is not supported' },
  'cluster-exists': { status: 409, title: 'The cluster exists' },
  'cluster-unknown': { status: 404, title: 'Unknown cluster' },
  'node-unknown': { status: 404, title: 'Unknown node' },
  'group-unknown': { status: 404, title: 'Unknown group' },
  'operation-unknown': { status: 404, title: 'Unknown operation' },
  'webhook-unknown': { status: 404, title: 'Unknown webhook' },
  'incident-unknown': { status: 404, title: 'Unknown incident' },
  'revision-mismatch': { status: 412, title: 'The configuration has changed meanwhile' },
  'if-match-required': { status: 428, title: 'If-Match is required' },
  forbidden: { status: 403, title: 'Not allowed' },
  'token-exists': { status: 409, title: 'The token exists' },
  'token-unknown': { status: 404, title: 'Unknown token' },
  'token-invalid': { status: 401, title: 'The join token is not valid' },
  'token-used': { status: 409, title: 'The join token was used' },
  'token-expired': { status: 401, title: 'The join token has expired' },
  'token-wrong-node': { status: 403, title: 'The join token is for another node' },
  'node-exists': { status: 409, title: 'The node exists' },
  'too-many-nodes': { status: 409, title: 'Too many nodes' },
  'slot-unavailable': { status: 409, title: 'The maintenance slot is not available' },
  'node-owns-groups': { status: 409, title: 'The node runs groups' },
  'node-alive': { status: 409, title: 'The node is alive' },
  'not-possible': { status: 409, title: 'Not possible now' },
  'too-many-requests': { status: 429, title: 'Too many requests' },
  'key-unknown': { status: 409, title: 'The node knows the cluster by another key' },
  'nonce-stale': { status: 401, title: 'The nonce is invalid or expired' },
  'signature-invalid': { status: 401, title: 'The signature is invalid' },
  'version-unsupported': { status: 426, title: 'The protocol version is not supported' },
  internal: { status: 500, title: 'The coordinator failed' },
  standby: { status: 503, title: 'This coordinator is a standby' },
} as const;
export type ProblemCode = keyof typeof PROBLEMS;

/** RFC 9457 problem document. `errors` points at each bad field; for YAML with line and column (counted from 1). */
export const problemSchema = z.object({
  type: z.string(),
  title: z.string(),
  status: z.int(),
  code: z.enum(Object.keys(PROBLEMS) as [ProblemCode, ...ProblemCode[]]),
  detail: z.string(),
  errors: z
    .array(
      z.object({
        path: z.string(),
        line: z.int().optional(),
        column: z.int().optional(),
        detail: z.string(),
        suggestion: z.string().optional(),
        /** The risk by which this error can be accepted. */
        acceptRisk: z.string().optional(),
      }),
    )
    .optional(),
  /** With `not-found`: no route has this path. */
  unknownPath: z.string().optional(),
  /** With `invalid-value`: the route has no query parameter or body key of this name. */
  unknownName: z.string().optional(),
});
export type Problem = z.infer<typeof problemSchema>;
export type ProblemError = NonNullable<Problem['errors']>[number];
