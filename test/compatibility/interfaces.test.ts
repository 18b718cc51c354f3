/** Scripts, API clients and documents written for a release still work: its commands, routes and keys all exist. */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import * as z from 'zod';
import { ROUTES } from '../../schemas/api/routes.ts';
import { commandReference } from '../../scripts/reference/commands.ts';
import { jsonSchemaText } from '../../scripts/write-json-schema.ts';
import { openapi } from '../../scripts/write-openapi.ts';
import { FIRST_RELEASE, RELEASES, releaseUnavailable } from '../lab/product/released.ts';
import { releasedFile, releasedModule } from '../released.ts';
import { withEnforcedRequestLimits } from './enforced-limits.ts';
import { dereferenced, fieldsOf, rejections, type Schema } from './json-schema.ts';

type Content = Readonly<Record<string, { readonly schema: Schema }>>;

interface Operation {
  readonly operationId: string;
  readonly parameters: readonly { name: string; in: string; required: boolean; schema: Schema }[];
  readonly requestBody?: { readonly required: boolean; readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content }>>;
}

/** By `METHOD /path`. */
function operationsOf(document: ReturnType<typeof openapi>): Map<string, Operation> {
  return new Map(
    Object.entries(dereferenced(document).paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, one]) => [`${method.toUpperCase()} ${path}`, one as Operation] as const),
    ),
  );
}

/** Parameters and bodies as the fields of one object. */
function requestOf({ parameters, requestBody }: Operation): Schema {
  const bodies = Object.entries(requestBody?.content ?? {}).map(([type, { schema }]) => [`body.${type}`, schema]);
  return {
    type: 'object',
    properties: Object.fromEntries([...parameters.map((one) => [`${one.in}.${one.name}`, one.schema]), ...bodies]),
    required: [
      ...parameters.filter(({ required }) => required).map((one) => `${one.in}.${one.name}`),
      ...(requestBody?.required === true ? ['body'] : []),
    ],
  };
}

function responseFieldsOf({ operationId, responses }: Operation): string[] {
  const fields = Object.entries(responses).flatMap(([status, { content = {} }]) =>
    Object.entries(content).flatMap(([type, { schema }]) => fieldsOf(schema, `${status} ${type} `)),
  );
  return [`operationId ${operationId}`, ...fields];
}

/** Responses that the document describes in words, because generated clients cannot use a union. */
function impliedFields(): Record<string, string[]> {
  return {
    listEvents: fieldsOf(z.toJSONSchema(ROUTES.listEvents.streams), '200 text/event-stream '),
    applyConfiguration: fieldsOf(z.toJSONSchema(ROUTES.applyConfiguration.clientResponse), '200 application/json '),
  };
}

interface Usage {
  /** Whether each positional argument is required. */
  readonly args: readonly boolean[];
  readonly maxArgs: number;
  /** Flags, with `<>` if they require a value. */
  readonly options: readonly string[];
}

/** @param reference the text of commands.md. @returns the usage of each command, by its full name. */
function commandsOf(reference: string): Map<string, Usage> {
  const sections = reference.split(/^## /m).slice(1);
  return new Map(
    sections.flatMap((section) => {
      const usage = /^Usage: .*/m.exec(section)?.[0] ?? '';
      const args = [...usage.matchAll(/ (<|\[(?!options\]|command\]))/g)].map(([, bracket]) => bracket === '<');
      const options = [...section.matchAll(/^ {2}(?:(-\w), )?(--[\w-]+)( <)?/gm)].flatMap(([, short, long, value]) =>
        [short, long].flatMap((flag) => (flag === undefined ? [] : [value === undefined ? flag : `${flag} <>`])),
      );
      const name = section.slice(0, section.indexOf('\n'));
      const alias = /^Usage: [\w -]+\|([\w-]+)/.exec(usage)?.[1];
      const names = alias === undefined ? [name] : [name, name.replace(/\S+$/, alias)];
      return names.map(
        (one) => [one, { args, maxArgs: usage.includes('...') ? Infinity : args.length, options }] as const,
      );
    }),
  );
}

function missing(before: readonly string[], now: readonly string[]): string[] {
  return [...new Set(before).difference(new Set(now))];
}

/** Limits of document keys that the releases enforce, although their JSON Schema has wider ones. */
const ENFORCED_LIMITS = [
  { keys: ['after', 'with', 'apart', 'near'], type: 'array', limits: { maxItems: 32 } },
  { keys: ['prefer'], type: 'array', limits: { maxItems: 9 } },
  { keys: ['status'], type: 'integer', limits: { minimum: 100, maximum: 599 } },
];

function withEnforcedLimits(released: Schema): Schema {
  return JSON.parse(JSON.stringify(released), (key, value) => {
    const enforced = ENFORCED_LIMITS.find(({ keys }) => keys.includes(key));
    for (const one of value?.anyOf ?? []) if (one.type === enforced?.type) Object.assign(one, enforced?.limits);
    return value;
  });
}

for (const release of RELEASES) {
  const skip = releaseUnavailable(release) ?? false;
  // The second release has widened patterns of the first (durations, OCF agents, keys of webhooks), which `rejections` cannot
  // decide. It accepts all input of the first, so its input schemas stand for both.
  const comparesInput = release !== FIRST_RELEASE;

  test(`the routes of ${release.name} still exist, with their fields`, { skip }, async () => {
    // git does not keep openapi.json, so the release's own script generates it
    const script = await releasedModule<{ openapi: typeof openapi }>(release, 'scripts/write-openapi.ts');
    const [before, today] = [operationsOf(script.openapi()), operationsOf(openapi())];
    ok(before.has('GET /v1/clusters/{cluster}/status'));
    const { eventKinds } = await releasedModule<{ eventKinds: string[] }>(release, 'schemas/events.ts');
    const implied = impliedFields();
    const breaks = [...before].flatMap(([route, old]) => {
      const now = today.get(route);
      if (now === undefined) return [`${route} is gone`];
      const request = withEnforcedRequestLimits(old.operationId, withEnforcedLimits(requestOf(old)), eventKinds);
      const fields = [...responseFieldsOf(now), ...(implied[now.operationId] ?? [])];
      return [
        ...(comparesInput ? rejections(request, requestOf(now), 'forbidden', `${route} `) : []),
        ...missing(responseFieldsOf(old), fields).map((field) => `${route} lacks ${field}`),
      ];
    });
    deepEqual(breaks, []);
  });

  test(`the commands of ${release.name} take its arguments and options`, { skip }, async () => {
    const before = commandsOf(await releasedFile(release, 'docs/reference/commands.md'));
    const today = commandsOf(commandReference());
    ok(before.get('holdfast why')?.options.includes('--on <>'));
    const breaks = [...before].flatMap(([command, old]) => {
      const now = today.get(command);
      if (now === undefined) return [`${command} is gone`];
      return [
        ...missing(old.options, now.options).map((option) => `${command} lacks ${option}`),
        ...(now.maxArgs < old.maxArgs ? [`${command} takes fewer arguments`] : []),
        ...(now.args.some((isRequired, at) => isRequired && old.args[at] !== true)
          ? [`${command} requires another argument`]
          : []),
      ];
    });
    deepEqual(breaks, []);
  });

  if (comparesInput)
    test(`the configuration schema accepts every document of ${release.name}`, { skip }, async () => {
      const before: Schema = JSON.parse(await releasedFile(release, 'docs/schema/config.v1.json'));
      ok(before.properties?.groups);
      deepEqual(
        rejections(withEnforcedLimits(dereferenced(before)), dereferenced(JSON.parse(jsonSchemaText())), 'forbidden'),
        [],
      );
    });
}
