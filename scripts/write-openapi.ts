/**
 * Generates worker/openapi.json (OpenAPI 3.1) from schemas/api/routes.ts. The file is not in Git: scripts/build.ts and
 * the build command in wrangler.toml write it before they bundle the Worker.
 * @example npm run openapi
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import * as z from 'zod';
import packageJson from '../package.json' with { type: 'json' };
import { idempotencyKeyPattern } from '../schemas/api/access.ts';
import { doneSchema, operationSchema, PROBLEMS, type ProblemCode, problemSchema } from '../schemas/api/api.ts';
import { candidateSchema, decisionSchema, reasonSchema } from '../schemas/api/decisions.ts';
import { incidentSchema } from '../schemas/api/incident.ts';
import { type QueryParameter, type Route, takesIdempotencyKey } from '../schemas/api/route.ts';
import { documentedRoutes } from '../schemas/api/routes.ts';
import { deliverySchema, webhookSchema } from '../schemas/api/webhook.ts';
import { documentSchema } from '../schemas/document/config.ts';
import { eventSchema } from '../schemas/events.ts';
import { MAX_BODY_BYTES, namePattern, RESERVED_NAME } from '../schemas/limits.ts';
import { nameSchema } from '../schemas/names.ts';
import { drbdReplicaSchema } from '../schemas/wire/replicas.ts';
import { resourceReportSchema } from '../schemas/wire/report.ts';

const openapiPath = resolve(import.meta.dirname, '../worker/openapi.json');

const NAMES: readonly string[] = ['cluster', 'group', 'node'];

const requestSchema = (schema: z.ZodType) => {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, {
    io: 'input',
    unrepresentable: 'any',
    override({ zodSchema, jsonSchema }) {
      // generated clients take a field with a default for one that is always present
      if (jsonSchema.default !== undefined)
        jsonSchema.description =
          `${jsonSchema.description ?? ''} Default: \`${JSON.stringify(jsonSchema.default)}\`.`.trim();
      delete jsonSchema.default;
      if (jsonSchema.pattern === namePattern.source) jsonSchema.not ??= { enum: [RESERVED_NAME] };
      if (zodSchema === documentSchema) jsonSchema.patternProperties = { '^x-': {} };
    },
  });
  return rest;
};

/** Schemas that several answers share, by their name in the document. */
const SHARED = {
  Problem: problemSchema,
  Reason: reasonSchema,
  Candidate: candidateSchema,
  Decision: decisionSchema,
  Event: eventSchema,
  Resource: resourceReportSchema,
  Copy: drbdReplicaSchema,
  Operation: operationSchema,
  Done: doneSchema,
  Webhook: webhookSchema,
  Delivery: deliverySchema,
  Incident: incidentSchema,
} as const;

const reference = (name: string) => `#/components/schemas/${name}`;

/** The schemas of all answers, by name. */
function answerSchemas() {
  const registry = z.registry<{ id: string }>();
  for (const [id, schema] of Object.entries(SHARED)) registry.add(schema, { id });
  for (const [id, { response }] of documentedRoutes())
    if (response !== undefined && !registry.has(response))
      registry.add(response, { id: `${id[0]?.toUpperCase()}${id.slice(1)}Answer` });
  const { schemas } = z.toJSONSchema(registry, {
    io: 'output',
    unrepresentable: 'any',
    uri: reference,
    override({ jsonSchema }) {
      // later versions add fields to answers
      if (jsonSchema.additionalProperties === false) delete jsonSchema.additionalProperties;
    },
  });
  const plain = Object.entries(schemas).map(([id, { $id: _, $schema: __, ...schema }]) => [id, schema] as const);
  return { registry, schemas: Object.fromEntries(plain) };
}

const answers = answerSchemas();

/** @returns the problems of a route: its own, and those that every route of its kind may answer with. */
function problemsOf(route: Route): readonly ProblemCode[] {
  const { access, body, problems = [] } = route;
  const parts = partsOf(route);
  return [
    ...problems,
    ...parts.flatMap((part) => problemSchema.shape.code.options.filter((code) => code === `${part}-unknown`)),
    ...(parts.length > 0 ? (['not-found'] as const) : []),
    ...(access === 'public' ? [] : (['unauthorized'] as const)),
    ...(access === 'public' || access === 'node' ? [] : (['forbidden', 'too-many-requests'] as const)),
    ...(access === 'public' ? [] : (['invalid-value'] as const)),
    ...(body === undefined
      ? []
      : (['malformed-body', 'request-timeout', 'body-too-large', 'unsupported-media-type'] as const)),
    ...(parts.includes('cluster') ? (['standby'] as const) : []),
    'internal',
  ];
}

function partsOf(route: Route): string[] {
  return [...route.path.matchAll(/:(\w+)/g)].map(([, part = '']) => part);
}

function schemaOfQuery(query: QueryParameter) {
  if (query.type === 'choice') return { type: 'string', enum: query.values };
  if (query.type === 'text') return { type: 'string' };
  return query.type === 'flag' ? { type: 'boolean' } : { type: 'integer', minimum: query.min, maximum: query.max };
}

function parameter(place: 'path' | 'query' | 'header', name: string, schema: object, description?: string) {
  return { name, in: place, required: place === 'path', ...(description === undefined ? {} : { description }), schema };
}

function parametersOf(route: Route) {
  const { query = {}, conditional, streams } = route;
  const text = { type: 'string' };
  const [condition, meaning] =
    route.method === 'GET'
      ? ['If-None-Match', 'The `ETag` of the revision that the client has: that revision is not sent again.']
      : ['If-Match', 'The `ETag` of the configuration revision to replace, or `*` for any; not needed for a dry run.'];
  const again = 'A request repeated with the same key gets the first response and does not repeat the action.';
  const newest = 'For a stream: the last event that the client received.';
  return [
    ...partsOf(route).map((name) => parameter('path', name, NAMES.includes(name) ? requestSchema(nameSchema) : text)),
    ...Object.entries(query).map(([name, one]) => parameter('query', name, schemaOfQuery(one))),
    ...(conditional ? [parameter('header', condition, text, meaning)] : []),
    ...(conditional && route.method === 'PUT'
      ? [
          parameter(
            'header',
            'If-None-Match',
            text,
            'In place of `If-Match`: with `*`, only the first configuration is applied.',
          ),
        ]
      : []),
    ...(takesIdempotencyKey(route)
      ? [parameter('header', 'Idempotency-Key', { ...text, pattern: idempotencyKeyPattern.source }, again)]
      : []),
    ...(streams === undefined
      ? []
      : [parameter('header', 'Last-Event-ID', { ...text, pattern: '^[0-9]{1,15}$' }, newest)]),
  ];
}

function bodyOf({ body, maxBodyBytes = MAX_BODY_BYTES }: Route) {
  if (body === undefined) return {};
  const required = body === 'document' || !body.safeParse({}).success;
  const text = { type: 'string', maxLength: MAX_BODY_BYTES };
  const content =
    body === 'document'
      ? {
          'application/yaml': { schema: text },
          // as a value, or its text as one JSON string, which generated clients send
          'application/json': { schema: { anyOf: [text, { $ref: reference('Configuration') }] } },
        }
      : { 'application/json': { schema: requestSchema(body) } };
  return {
    requestBody: { description: `At most ${maxBodyBytes} bytes.`, 'x-max-bytes': maxBodyBytes, required, content },
  };
}

const nameOf = (schema: z.ZodType) => answers.registry.get(schema)?.id ?? '';

/** A stream is described in words: generated clients would make a union of the response's media types. */
function successOf({ response, streams }: Route) {
  const stream =
    streams === undefined
      ? ''
      : ` With \`Accept: text/event-stream\`: server-sent events, whose data is \`${nameOf(streams)}\`.`;
  const content =
    response === undefined
      ? { 'text/plain': { schema: { type: 'string' } } }
      : { 'application/json': { schema: { $ref: reference(nameOf(response)) } } };
  return { description: `Success.${stream}`, content };
}

function answersOf(route: Route) {
  const { status = 200, responseHeaders: headers = [], conditional } = route;
  const byStatus = Map.groupBy(problemsOf(route), (code) => PROBLEMS[code].status);
  const problems = [...byStatus].sort(([a], [b]) => a - b);
  return {
    [status]: {
      ...successOf(route),
      ...(headers.length === 0
        ? {}
        : { headers: Object.fromEntries(headers.map((name) => [name, { schema: { type: 'string' } }])) }),
    },
    ...(route.method === 'GET' && conditional ? { 304: { description: 'Not modified.' } } : {}),
    ...Object.fromEntries(
      problems.map(([code, names]) => [
        code,
        {
          description: [...new Set(names)].map((name) => `\`${name}\``).join(', '),
          content: { 'application/problem+json': { schema: { $ref: reference('Problem') } } },
        },
      ]),
    ),
  };
}

export function openapi() {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const [id, route] of documentedRoutes()) {
    const { method, path, access, summary } = route;
    const template = path.replaceAll(/:(\w+)/g, '{$1}');
    paths[template] = {
      ...paths[template],
      [method.toLowerCase()]: {
        operationId: id,
        summary,
        ...(access === 'public' ? { security: [] } : { description: `For the role \`${access}\`.` }),
        parameters: parametersOf(route),
        ...bodyOf(route),
        responses: answersOf(route),
      },
    };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Holdfast',
      version: packageJson.version,
      summary: 'High availability for a handful of Linux machines: the coordinator',
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    servers: [{ url: '/' }],
    security: [{ token: [] }],
    paths,
    components: {
      securitySchemes: {
        token: { type: 'http', scheme: 'bearer', description: 'The administrator’s token, or one of the cluster.' },
      },
      schemas: { ...answers.schemas, Configuration: requestSchema(documentSchema) },
    },
  };
}

/** @returns the text of the file, ending with a line break. */
export function openapiText(): string {
  return `${JSON.stringify(openapi(), null, 1)}\n`;
}

/** Replaces the file in one step, and only if it changes: a bundler may be reading it. */
export function writeOpenapi(): void {
  const text = openapiText();
  if (existsSync(openapiPath) && readFileSync(openapiPath, 'utf8') === text) return;
  const unfinished = `${openapiPath}.${process.pid}`;
  writeFileSync(unfinished, text);
  renameSync(unfinished, openapiPath);
}

if (import.meta.main) writeOpenapi();
