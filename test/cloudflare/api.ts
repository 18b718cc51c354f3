/** The part of Cloudflare's API that wrangler needs to log in and deploy. Every other request fails. */
import { randomUUID } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type Context, Hono } from 'hono';
import * as z from 'zod';
import { ACCOUNT_ID, type Account, API_TOKEN, LOGIN_HOST } from './account.ts';
import { ApiError, manifestSchema, parseUpload, strategySchema, type Version } from './upload.ts';

const WORKERS = `/accounts/${ACCOUNT_ID}/workers`;
const SCRIPT = `${WORKERS}/scripts/:name`;

const deploymentSchema = z.object({
  versions: z.tuple([z.object({ version_id: z.string(), percentage: z.literal(100) })]),
  code_update_strategy: strategySchema,
});
const domainsSchema = z.object({ origins: z.array(z.object({ hostname: z.hostname() })) });

const ok = (result: unknown) => Response.json({ success: true, errors: [], messages: [], result });
const bearerOf = (c: Context) => c.req.header('authorization')?.replace('Bearer ', '') ?? '';
const unauthorized = () => new ApiError(10000, 'Authentication error', 403);

export function createApi(account: Account): Hono {
  const api = new Hono();
  api.onError((error, c) => {
    const { code, message, status } = error instanceof ApiError ? error : new ApiError(10021, error.message);
    return c.json({ success: false, errors: [{ code, message }], messages: [], result: null }, status);
  });
  api.use(async (c, next) => {
    if (account.failing?.test(`${c.req.method} ${c.req.path}`)) throw new ApiError(10013, 'injected failure');
    const hasOwnCredential = /^\/oauth2\/|\/assets\/upload$/.test(c.req.path);
    if (!hasOwnCredential && bearerOf(c) !== API_TOKEN) throw unauthorized();
    await next();
  });
  for (const add of [addLogin, addAssets, addScripts, addHostNames]) add(api, account);
  return api.all('*', (c) => {
    throw new ApiError(7003, `the stand-in has no route ${c.req.method} ${c.req.path}`, 404);
  });
}

function addLogin(api: Hono, account: Account): void {
  const verification_uri = `https://${LOGIN_HOST}/device`;
  api.post('/oauth2/device/auth', (c) =>
    c.json({ device_code: 'device', user_code: 'CODE', verification_uri, expires_in: 300, interval: 1 }),
  );
  api.post('/oauth2/token', (c) =>
    c.json({ access_token: API_TOKEN, refresh_token: 'refresh', expires_in: 3_600, scope: 'workers:write' }),
  );
  api.get('/user/tokens/verify', () => ok({ status: 'active' }));
  api.get('/user', () => ok({ email: 'admin@example.org' }));
  api.get('/accounts', () => ok(account.memberships));
  api.get('/memberships', () => ok(account.memberships.map((one) => ({ account: one }))));
}

function addAssets(api: Hono, account: Account): void {
  const sessions = new Map<string, z.infer<typeof manifestSchema>>();
  api.post(`${SCRIPT}/assets-upload-session`, async (c) => {
    const manifest = manifestSchema.parse((await c.req.json()).manifest);
    const jwt = randomUUID();
    sessions.set(jwt, manifest);
    return ok({ jwt, buckets: [Object.values(manifest).map(({ hash }) => hash)] });
  });
  api.post(`${WORKERS}/assets/upload`, async (c) => {
    const manifest = sessions.get(bearerOf(c));
    if (manifest === undefined) throw unauthorized();
    const form = await c.req.formData();
    const jwt = randomUUID();
    const dir = join(account.dir, 'assets', jwt);
    for (const [path, { hash }] of Object.entries(manifest)) {
      await mkdir(dirname(join(dir, path)), { recursive: true });
      await writeFile(join(dir, path), await z.instanceof(File).parse(form.get(hash)).text(), 'base64');
    }
    account.assets.set(jwt, dir);
    return ok({ jwt });
  });
}

function addScripts(api: Hono, account: Account): void {
  const undeployed = new Map<string, Version>();
  const bindingsOf = (name: string) =>
    account.versionOf(name).bindings.map((one) => (one.type === 'secret_text' ? { ...one, text: undefined } : one));

  api.get(`${WORKERS}/services/:name`, (c) => {
    const { name } = c.req.param();
    const script = { tag: name, last_deployed_from: 'wrangler', migration_tag: account.versionOf(name).migrationTag };
    return ok({ default_environment: { environment: 'production', script } });
  });
  api.put(SCRIPT, async (c) => {
    const { name } = c.req.param();
    const version = await parseUpload(await c.req.formData(), account.workers.get(name)?.version);
    await account.deploy(name, version);
    return ok({ id: name, deployment_id: version.id.replaceAll('-', '') });
  });
  api.post(`${SCRIPT}/versions`, async (c) => {
    const version = await parseUpload(await c.req.formData(), account.versionOf(c.req.param('name')));
    if (version.migrations !== undefined) throw new ApiError(10211, 'a migration needs a full deployment');
    undeployed.set(version.id, version);
    return ok({ id: version.id, resources: { script: { etag: version.id } } });
  });
  api.get(`${SCRIPT}/versions/:id`, (c) => {
    const { name, id } = c.req.param();
    if (id !== account.versionOf(name).id) throw new ApiError(100146, 'no such version', 404);
    return ok({ id, resources: { bindings: bindingsOf(name) } });
  });
  api.post(`${SCRIPT}/deployments`, async (c) => {
    const { versions, code_update_strategy } = deploymentSchema.parse(await c.req.json());
    const version = undeployed.get(versions[0].version_id);
    if (version === undefined) throw new ApiError(100146, 'no such version', 404);
    await account.deploy(c.req.param('name'), { ...version, code_update_strategy });
    return ok({ id: randomUUID() });
  });
  api.get(`${SCRIPT}/deployments`, (c) =>
    ok({ deployments: [{ versions: [{ version_id: account.versionOf(c.req.param('name')).id, percentage: 100 }] }] }),
  );
  api.get(`${SCRIPT}/secrets`, (c) => ok(bindingsOf(c.req.param('name')).filter(({ type }) => type === 'secret_text')));
  api.put(`${SCRIPT}/secrets`, async (c) => {
    const { name } = c.req.param();
    const secret = z
      .object({ type: z.literal('secret_text'), name: z.string(), text: z.string() })
      .parse(await c.req.json());
    const version = account.versionOf(name);
    const bindings = [...version.bindings.filter((one) => one.name !== secret.name), secret];
    await account.deploy(name, { ...version, id: randomUUID(), bindings });
    return ok({ name: secret.name, type: secret.type });
  });
  api.patch(`${SCRIPT}/script-settings`, async (c) => ok(await c.req.json()));
}

function addHostNames(api: Hono, account: Account): void {
  const hostOf = (name: string) => `${name}.${account.subdomain}.workers.dev`;
  api.get(`${WORKERS}/subdomain`, () => {
    if (account.subdomain === undefined) throw new ApiError(10007, 'no subdomain', 404);
    return ok({ subdomain: account.subdomain });
  });
  api.get(`${WORKERS}/workers/:name`, (c) =>
    ok({ subdomain: { enabled: account.hosts.has(hostOf(c.req.param('name'))) } }),
  );
  api.post(`${SCRIPT}/subdomain`, async (c) => {
    const { name } = c.req.param();
    const { enabled } = z.object({ enabled: z.boolean() }).parse(await c.req.json());
    if (enabled) account.hosts.set(hostOf(name), name);
    else account.hosts.delete(hostOf(name));
    return ok({ enabled, previews_enabled: false });
  });
  api.post(`${SCRIPT}/domains/changeset`, () => ok({ added: [], removed: [], updated: [], conflicting: [] }));
  api.put(`${SCRIPT}/domains/records`, async (c) => {
    for (const { hostname } of domainsSchema.parse(await c.req.json()).origins)
      account.hosts.set(hostname, c.req.param('name'));
    return ok([]);
  });
}
