/** Reads request bodies: limited in size, checked by a schema, refused with the name of the wrong field. */
import { ZodObject, type z } from 'zod';
import type { ProblemError } from '../../schemas/api/api.ts';
import type { Route } from '../../schemas/api/route.ts';
import { MAX_BODY_BYTES } from '../../schemas/limits.ts';
import { readText } from '../../schemas/text.ts';
import { receive, tooLarge } from '../cluster/index.ts';
import { reauthenticate } from './authorise.ts';
import type { RequestContext } from './context.ts';
import { invalidValue, ProblemException, problem, unknownNameError, unwrap } from './problem.ts';
import { withoutSecrets } from './secrets.ts';
import { coerceValues, valueAt } from './text-values.ts';

const MAX_DRAINED_BYTES = 4 * MAX_BODY_BYTES;
const MAX_DRAIN_MS = 3_000;
/** Entries of one object or array, and levels of nesting. No valid body comes close, and each entry can be an error. */
const MAX_ENTRIES = 1_000;
const MAX_DEPTH = 32;
const MAX_LISTED_ERRORS = 10;

/**
 * Drains a rejected body of known, small length: a client that is still sending might otherwise see a broken connection
 * instead of the response. Larger, slow and unbounded bodies are not waited for.
 */
export async function dropBody({ body, headers }: Request): Promise<void> {
  const length = Number(headers.get('content-length') ?? 0);
  if (body === null || body.locked || length === 0 || length > MAX_DRAINED_BYTES) return;
  await receive(body, { maxBytes: length, maxMs: MAX_DRAIN_MS }, () => {});
}

/** Reads a body of at most `limit` bytes. @throws {ProblemException} if it is larger, or stalls. */
export async function readBytes(request: Request, limit: number): Promise<Uint8Array<ArrayBuffer>> {
  if (Number(request.headers.get('content-length') ?? 0) > limit) unwrap(tooLarge(limit));
  if (request.body === null) return new Uint8Array();
  const coding = request.headers.get('content-encoding') ?? '';
  // some clients name the character set here
  if (/gzip|deflate|br|zstd|compress/i.test(coding)) {
    throw problem('unsupported-media-type', `send the body as it is, without content-encoding: ${coding}`);
  }
  const chunks: Uint8Array[] = [];
  unwrap(await receive(request.body, { maxBytes: limit }, (chunk) => chunks.push(chunk)));
  return new Uint8Array(await new Blob(chunks).arrayBuffer());
}

/** Reads the body once. Fails if the token was revoked or expired while the body was on its way. */
export function readBody(c: RequestContext, limit = MAX_BODY_BYTES): Promise<Uint8Array<ArrayBuffer>> {
  const read = async () => {
    const bytes = await readBytes(c.req.raw, limit);
    if (c.req.raw.body !== null) await reauthenticate(c);
    return bytes;
  };
  const body = c.get('body') ?? read();
  c.set('body', body);
  return body;
}

function decode(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: false }).decode(bytes);
  } catch {
    throw problem('malformed-body', 'the body is not UTF-8');
  }
}

export const YAML: readonly string[] = ['application/yaml', 'text/yaml', 'application/x-yaml', 'text/x-yaml'];
/** Content types that clients send by default; curl labels every body as a form. */
const DEFAULT_TYPES: readonly string[] = [
  '',
  'text/plain',
  'application/octet-stream',
  'application/x-www-form-urlencoded',
];

function mediaType(c: RequestContext): string {
  return (c.req.header('content-type') ?? '').split(';')[0]?.trim().toLowerCase() ?? '';
}

const isJson = (type: string) => /^(application|text)\/([\w.-]+\+)?json$/.test(type);

/** Reads a JSON body by its schema. A body may be absent where the schema accepts `{}`. */
export async function readJson<T>(c: RequestContext, route: Route, schema: z.ZodType<T>): Promise<T> {
  const text = decode(await readBody(c, route.maxBodyBytes));
  if (text.trim() === '') return parseWith(schema, {});
  const type = mediaType(c);
  const unsupported = () => problem('unsupported-media-type', 'send JSON, with content-type: application/json');
  if (!isJson(type) && !DEFAULT_TYPES.includes(type)) throw unsupported();
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    if (!isJson(type)) throw unsupported();
    throw problem('malformed-body', `the body is not JSON: ${error instanceof Error ? error.message : error}`);
  }
  checkStructure(text);
  const parsed = parseWith(schema, withoutSecrets(c, route, value));
  // for the audit (audit.ts)
  if (typeof parsed === 'object' && parsed !== null && 'reason' in parsed) c.set('reason', String(parsed.reason));
  return parsed;
}

/** Rejects oversized structures, and duplicate keys: a proxy may use the other value. @param json valid JSON. */
function checkStructure(json: string): void {
  /** The enclosing objects and arrays. */
  const open: { keys: Set<string>; entries: number }[] = [];
  for (const [token] of json.matchAll(/"(?:[^"\\]|\\.)*"(?:\s*:)?|[{}[\],]/g)) {
    const inner = open.at(-1);
    if (token === '{' || token === '[') open.push({ keys: new Set(), entries: 1 });
    else if (token === '}' || token === ']') open.pop();
    else if (token === ',' && inner !== undefined && ++inner.entries > MAX_ENTRIES)
      throw invalidValue('', `an object or array has more than ${MAX_ENTRIES} entries`);
    else if (token.endsWith(':')) {
      const key: string = JSON.parse(token.slice(0, token.lastIndexOf('"') + 1));
      if (inner?.keys.has(key))
        throw problem('malformed-body', `“${key}” occurs twice in one object; keep one of them`);
      inner?.keys.add(key);
    }
    if (open.length > MAX_DEPTH) throw invalidValue('', `the body is nested more than ${MAX_DEPTH} levels deep`);
  }
}

function parseWith<T>(schema: z.ZodType<T>, value: unknown): T {
  let parsed = schema.safeParse(value);
  if (!parsed.success && coerceValues(value, parsed.error.issues)) parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  // an unknown key first: it is often a mistyped one that is reported as missing
  const rank = ({ code }: z.core.$ZodIssue) => (code === 'unrecognized_keys' ? 0 : 1);
  const issues = parsed.error.issues.toSorted((a, b) => rank(a) - rank(b));
  const errors = issues.slice(0, MAX_LISTED_ERRORS).flatMap((issue) => errorsOf(issue, schema, value));
  const [first] = errors;
  const where = first === undefined || first.path === '' ? '' : `${first.path}: `;
  const detail = `${where}${first?.detail ?? 'not what is expected here'}`;
  const unknownName = issues[0]?.code === 'unrecognized_keys' ? issues[0].keys[0] : undefined;
  throw new ProblemException({ code: 'invalid-value', detail, errors, unknownName });
}

function errorsOf(issue: z.core.$ZodIssue, schema: z.ZodType, body: unknown): ProblemError[] {
  const path = issue.path.join('.');
  if (issue.code !== 'unrecognized_keys' || path !== '' || !(schema instanceof ZodObject))
    return [{ path, detail: detailOf(issue, body) }];
  return issue.keys
    .slice(0, MAX_LISTED_ERRORS)
    .map((key) => unknownNameError(key, Object.keys(schema.shape), 'key', 'this body has none'));
}

function detailOf(issue: z.core.$ZodIssue, body: unknown): string {
  const missing = valueAt(body, issue.path) === undefined;
  if (issue.code !== 'invalid_value') return missing && issue.code === 'invalid_type' ? 'is missing' : issue.message;
  return `${missing ? 'is missing; it is' : 'must be'} one of ${issue.values.map(String).join(', ')}`;
}

/** Reads the text of a configuration document, YAML or JSON. */
export async function readDocumentText(c: RequestContext): Promise<string> {
  const bytes = await readBody(c);
  const type = mediaType(c);
  if (!YAML.includes(type) && !isJson(type) && !DEFAULT_TYPES.includes(type)) {
    throw problem('unsupported-media-type', 'send the document as application/yaml, text/yaml or application/json');
  }
  const read = readText(bytes);
  if (!read.ok) throw problem('malformed-body', `the document is ${read.detail}`);
  const { text } = read;
  if (DEFAULT_TYPES.includes(type) && /^[^{"\r\n]+$/.test(text)) {
    throw problem(
      'malformed-body',
      'the document is one line: curl -d takes the line breaks out of a file; send it with --data-binary @FILE',
    );
  }
  return text;
}
