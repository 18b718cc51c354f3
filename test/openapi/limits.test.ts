/** The coordinator refuses a value if, and only if, openapi.json does not allow it. Every response is as described. */
import { deepEqual, equal, notEqual, ok } from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { after, test } from 'node:test';
import { Ajv2020 } from 'ajv/dist/2020.js';
import { MAX_BODY_BYTES } from '../../schemas/limits.ts';
import { ADMIN_TOKEN, documentOf } from '../coordinator/harness.ts';
import { startDescribed } from './coordinator.ts';
import { type Found, operationsOf, type Schema } from './description.ts';
import { variations } from './variations.ts';

const { coordinator, description, receiverUrl, close } = await startDescribed();
after(close);
const document = documentOf('shop', ['alice', 'bob']);
await coordinator.createCluster('shop', document);

const ajv = new Ajv2020({ strict: false, validateFormats: false }).addSchema(description, 'api');
const allows = (schema: Schema, value: unknown) =>
  ajv.validate(schema.$ref === undefined ? schema : `api${schema.$ref}`, JSON.parse(JSON.stringify(value)));

type Values = Readonly<Record<string, unknown>>;

/** Parameters that every request has, if its operation takes them. */
const PARAMETERS: Values = { cluster: 'shop', group: 'web', node: 'alice', dryRun: true, after: 0, 'If-Match': '*' };
/** A valid value for each body field that is not a choice, a boolean or a number. */
const FIELDS: Values = {
  name: 'tom',
  to: 'bob',
  resource: 'vip',
  reason: 'upgrade',
  id: 'notice',
  url: receiverUrl,
  key: 'k'.repeat(32),
  format: 'pagerduty',
  at: new Date(Date.now() + 86_400_000).toISOString(),
  events: ['failover'],
  groups: ['web'],
  down: ['alice'],
  standby: ['bob'],
  drain: ['bob'],
  maintenance: ['bob'],
  remove: ['bob'],
  stop: ['web'],
  move: [{ group: 'web', to: 'bob' }],
  document,
};
/** Whether these are valid depends on other values, so the description states their rules in words. */
const DEPENDENT = /^(\w+ confirm|simulate \.document|createWebhook \.(key|format|allowPrivate))$/;

const exampleOf = (schema: Schema & { const?: unknown }) =>
  schema.const ?? schema.enum?.[0] ?? { boolean: true, integer: 60_000 }[schema.type ?? ''] ?? '1';

const pathOf = ({ path }: Found, values: Values) =>
  path.replaceAll(/\{(\w+)\}/g, (_, name) => encodeURIComponent(String(values[name] ?? 'absent')));

/** @returns the problem's detail if the request is refused as invalid. @throws if the response is not described. */
async function refusal(found: Found, changed: Values, body: unknown): Promise<string | undefined> {
  const { operationId, parameters, responses } = found.operation;
  const values = { ...PARAMETERS, ...changed };
  const inPlace = (place: string) =>
    Object.fromEntries(
      parameters
        .filter((one) => one.in === place && one.name in values)
        .map(({ name }) => [name, String(values[name])]),
    );
  const accept = 'Last-Event-ID' in changed ? 'text/event-stream' : '*/*';
  const response = await fetch(
    `${coordinator.origin}${pathOf(found, values)}?${new URLSearchParams(inPlace('query'))}`,
    {
      method: found.method,
      headers: {
        authorization: `Bearer ${ADMIN_TOKEN}`,
        'content-type': 'application/json',
        accept,
        ...inPlace('header'),
      },
      body: JSON.stringify(body),
    },
  );
  const type = response.headers.get('content-type')?.split(';')[0] ?? '';
  const described = responses[response.status];
  ok(described !== undefined && response.status < 500, `${operationId} responds with ${response.status}`);
  if (!type.endsWith('json')) return void (await response.body?.cancel());
  const answer = await response.json();
  const schema = described.content?.[type]?.schema;
  ok(schema !== undefined && allows(schema, answer), `${operationId}: ${ajv.errorsText()}`);
  ok(
    response.ok || described.description.includes(`\`${answer.code}\``),
    `${operationId} responds with ${answer.code}`,
  );
  return [400, 413, 422].includes(response.status) ? JSON.stringify(answer.errors ?? answer.detail) : undefined;
}

/** Sends a request, and describes it if coordinator and description disagree. */
async function mismatch(
  found: Found,
  place: string,
  part: unknown,
  isAllowed: boolean,
  changed: Values,
  body: unknown,
) {
  const refused = await refusal(found, changed, body);
  const name = `${found.operation.operationId} ${place}`;
  if (isAllowed === (refused === undefined) || (isAllowed && DEPENDENT.test(name))) return [];
  return [`${name} = ${JSON.stringify(part)?.slice(0, 40)}: ${refused?.slice(0, 200) ?? 'accepted'}`];
}

async function backup() {
  const pages = async (part: string, cursor = ''): Promise<unknown[]> => {
    const { body } = await coordinator.admin('GET', `/v1/backups/shop?part=${part}${cursor}`);
    return body.whole ? [body] : [body, ...(await pages(part, `&cursor=${encodeURIComponent(body.next)}`))];
  };
  return { schema: 'holdfast/backup/v1', cluster: await pages('cluster'), webhooks: await pages('webhooks') };
}

/** Valid bodies that together have every field. */
async function examplesOf(id: string, schema: Schema | undefined): Promise<unknown[]> {
  if (schema === undefined) return [];
  if (id === 'restoreBackup') return [await backup()];
  if (schema.properties === undefined) return [document];
  const all = Object.fromEntries(
    Object.entries(schema.properties).map(([name, one]) => [name, FIELDS[name] ?? exampleOf(one)]),
  );
  const { at: _, ...immediate } = all;
  const { acceptRisk: __, ...scheduled } = all;
  return id === 'moveGroup' ? [immediate, scheduled] : [all];
}

const operations = operationsOf(description);
const probedParameters = new Set<string>();

async function parameterMismatches(found: Found, body: unknown): Promise<string[]> {
  const mismatches: string[] = [];
  for (const { name, in: place, schema } of found.operation.parameters) {
    // only a join token is created for a name that does not exist yet
    if (place === 'path' && `${found.operation.operationId} ${name}` !== 'createJoinToken node') continue;
    // an idempotency key is valid for one request
    if (name === 'Idempotency-Key' && probedParameters.has(name)) continue;
    probedParameters.add(name);
    for (const { value } of variations(schema, exampleOf(schema))) {
      const deletes = name === 'dryRun' && value === false;
      if (deletes || (place === 'path' && value === '')) continue;
      mismatches.push(...(await mismatch(found, name, value, allows(schema, value), { [name]: value }, body)));
    }
  }
  return mismatches;
}

for (const found of operations) {
  const { operationId: id, requestBody } = found.operation;
  test(`${id}: parameters and fields`, async () => {
    const schema = requestBody?.content['application/json']?.schema;
    const examples = await examplesOf(id, schema);
    equal(await refusal(found, {}, examples[0]), undefined);
    const mismatches = await parameterMismatches(found, examples[0]);
    mismatches.push(...(await mismatch(found, 'body', undefined, requestBody?.required !== true, {}, undefined)));
    // a backup is opaque to clients
    if (schema?.properties !== undefined && id !== 'restoreBackup')
      for (const { place, part, value } of examples.flatMap((example) => [...variations(schema, example)]))
        mismatches.push(...(await mismatch(found, place, part, allows(schema, value), {}, value)));
    deepEqual(mismatches, []);
  });
}

test('the ranges of a configuration’s numbers', async () => {
  const found = operations.find(({ operation }) => operation.operationId === 'planConfiguration');
  const schema = description.components.schemas.Configuration;
  ok(found !== undefined && schema !== undefined);
  const check = { http: 'http://127.0.0.1/', status: 200, fall: 2, rise: 2 };
  const resources = [
    { service: 'nginx', check, failures: { count: 2, window: '1m' } },
    { service: 'redis', fall: 2, rise: 2 },
  ];
  const example = { cluster: 'shop', nodes: ['alice'], 'x-note': 1, groups: { web: { resources, needs: [check] } } };
  const mismatches: string[] = [];
  for (const { place, part, value } of variations(schema, example))
    if (typeof part === 'number')
      mismatches.push(...(await mismatch(found, place, part, allows(schema, value), {}, value)));
  deepEqual(mismatches, []);
});

test('the size of every body', async () => {
  for (const found of operations) {
    const { method, operation } = found;
    const limit = operation.requestBody?.['x-max-bytes'];
    if (limit === undefined) continue;
    const path = pathOf(found, PARAMETERS);
    const headers = { authorization: `Bearer ${ADMIN_TOKEN}`, 'content-type': 'application/json', 'if-match': '*' };
    const statusOf = async (bytes: number) =>
      (await coordinator.admin(method, path, '0'.padEnd(bytes), headers)).status;
    if (limit <= MAX_BODY_BYTES) {
      notEqual(await statusOf(limit), 413, path);
      equal(await statusOf(limit + 1), 413, path);
      continue;
    }
    // a large body is only announced
    const large = request(coordinator.origin + path, { method, headers: { ...headers, 'content-length': limit + 1 } });
    large.flushHeaders();
    equal((await once(large, 'response'))[0].statusCode, 413, path);
    large.on('error', () => undefined).destroy();
  }
});
