/** Reads request bodies: limited in size, checked by a schema, refused with the name of the wrong field. */
import { ZodObject, type z } from 'zod';
import type { ProblemError } from '../../schemas/api/api.ts';
import { MAX_BODY_BYTES } from '../../schemas/limits.ts';
import { readText } from '../../schemas/text.ts';
import type { RequestContext } from './context.ts';
import { ProblemException, problem, unknownNameError } from './problem.ts';
import { coerceValues, valueAt } from './text-values.ts';

const MAX_DRAINED_BYTES = 4 * MAX_BODY_BYTES;

/**
 * Drains a rejected body of known, small length: a client that is still sending might otherwise see a broken connection
 * instead of the response. Larger and unbounded bodies are not waited for.
 */
export async function dropBody({ body, headers }: Request): Promise<void> {
  const length = Number(headers.get('content-length') ?? 0);
  if (body === null || body.locked || length === 0 || length > MAX_DRAINED_BYTES) return;
  // the client may have disconnected
  await body.pipeTo(new WritableStream()).catch(() => undefined);
}

/** Reads a body of at most `limit` bytes, and stops at the first byte beyond. */
export async function readBytes(request: Request, limit: number): Promise<Uint8Array<ArrayBuffer>> {
  const tooLarge = () => problem('body-too-large', `at most ${limit} bytes`);
  if (Number(request.headers.get('content-length') ?? 0) > limit) throw tooLarge();
  if (request.body === null) return new Uint8Array();
  const coding = request.headers.get('content-encoding') ?? '';
  // some clients name the character set here
  if (/gzip|deflate|br|zstd|compress/i.test(coding)) {
    throw problem('unsupported-media-type', `send the body as it is, without content-encoding: ${coding}`);
  }
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of request.body) {
    length += chunk.byteLength;
    if (length > limit) throw tooLarge();
    chunks.push(chunk);
  }
  return new Uint8Array(await new Blob(chunks).arrayBuffer());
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
export async function readJson<T>(c: RequestContext, schema: z.ZodType<T>, limit = MAX_BODY_BYTES): Promise<T> {
  const text = decode(await readBytes(c.req.raw, limit));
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
  const duplicate = duplicateKey(text);
  // a proxy in between may use the other one of the two values
  if (duplicate !== undefined)
    throw problem('malformed-body', `“${duplicate}” occurs twice in one object; keep one of them`);
  const parsed = parseWith(schema, value);
  // for the audit (audit.ts)
  if (typeof parsed === 'object' && parsed !== null && 'reason' in parsed) c.set('reason', String(parsed.reason));
  return parsed;
}

/** @returns a key that occurs twice in one object. @param json valid JSON. */
function duplicateKey(json: string): string | undefined {
  /** The keys seen in each enclosing object or array. */
  const open: Set<string>[] = [];
  for (const [token] of json.matchAll(/"(?:[^"\\]|\\.)*"(?:\s*:)?|[{}[\]]/g)) {
    if (token === '{' || token === '[') open.push(new Set());
    else if (token === '}' || token === ']') open.pop();
    else if (token.endsWith(':')) {
      const key: string = JSON.parse(token.slice(0, token.lastIndexOf('"') + 1));
      const keys = open.at(-1);
      if (keys?.has(key)) return key;
      keys?.add(key);
    }
  }
  return undefined;
}

function parseWith<T>(schema: z.ZodType<T>, value: unknown): T {
  let parsed = schema.safeParse(value);
  if (!parsed.success && coerceValues(value, parsed.error.issues)) parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  // an unknown key first: it is often a mistyped one that is reported as missing
  const rank = ({ code }: z.core.$ZodIssue) => (code === 'unrecognized_keys' ? 0 : 1);
  const issues = parsed.error.issues.toSorted((a, b) => rank(a) - rank(b));
  const errors = issues.flatMap((issue) => errorsOf(issue, schema, value));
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
  return issue.keys.map((key) => unknownNameError(key, Object.keys(schema.shape), 'key', 'this body has none'));
}

function detailOf(issue: z.core.$ZodIssue, body: unknown): string {
  const missing = valueAt(body, issue.path) === undefined;
  if (issue.code !== 'invalid_value') return missing && issue.code === 'invalid_type' ? 'is missing' : issue.message;
  return `${missing ? 'is missing; it is' : 'must be'} one of ${issue.values.map(String).join(', ')}`;
}

/** Reads the text of a configuration document, YAML or JSON. */
export async function readDocumentText(c: RequestContext): Promise<string> {
  const bytes = await readBytes(c.req.raw, MAX_BODY_BYTES);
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
