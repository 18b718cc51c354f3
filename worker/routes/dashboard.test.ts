/** The files of the dashboard, and its first page without JavaScript, as a browser asks for them. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { after, test } from 'node:test';
import { ADMIN_TOKEN, documentOf, PATIENT_MS, startCoordinator } from '../../test/coordinator/harness.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());
await coordinator.createCluster('shop', documentOf('shop', ['alice', 'bob']));
await coordinator.joinOwner('shop', 'alice', PATIENT_MS);
const { body } = await coordinator.admin('POST', '/v1/clusters/shop/tokens', { name: 'tom', role: 'viewer' });
const token: string = body.secret;

const get = (path: string, headers: Record<string, string> = {}) =>
  fetch(coordinator.origin + path, { headers, redirect: 'manual' });
const post = (fields: Record<string, string>) =>
  fetch(`${coordinator.origin}/status`, { method: 'POST', body: new URLSearchParams(fields), redirect: 'manual' });

test('the page and its files: nothing inline, nothing from elsewhere, and small', async () => {
  const page = await get('/');
  const html = await page.text();
  equal(page.headers.get('content-type'), 'text/html; charset=utf-8');
  match(page.headers.get('content-security-policy') ?? '', /default-src 'none'.*frame-ancestors 'none'/);
  doesNotMatch(html, /<style|<script>|style=|https?:/);
  const files = [...html.matchAll(/(?:src|href)="\.(\/assets\/[^"]+)"/g)].map(([, path = '']) => path);
  equal(files.length, 3);
  let bytes = 0;
  for (const path of files) {
    const file = await get(path, { 'accept-encoding': 'gzip' });
    equal(file.status, 200, path);
    equal(file.headers.get('content-encoding'), 'gzip');
    const text = await file.text();
    bytes += new Response(text).body === null ? 0 : (await compressed(text)).byteLength;
  }
  ok(bytes < 64_000, `${bytes} bytes compressed`);
});

const compressed = (text: string) =>
  new Response(new Blob([text]).stream().pipeThrough(new CompressionStream('gzip'))).arrayBuffer();

test('a cached file is not sent again, and an unknown file is refused', async () => {
  const first = await get('/assets/app.js');
  await first.body?.cancel();
  const again = await get('/assets/app.js', { 'if-none-match': `W/${first.headers.get('etag')}` });
  equal(again.status, 304);
  for (const path of ['/assets/none.js', '/assets/..%2findex.html', '/assets/%2e%2e%2f%2e%2e%2findex.js']) {
    const missing = await get(path);
    equal(missing.status, 404, path);
    equal((await missing.json()).code, 'not-found');
  }
});

test('/status: a form, a cookie that scripts cannot read, and the state of the cluster', async () => {
  match(await (await get('/status')).text(), /<form[^>]* method="post" action="status"/);
  const entered = await post({ cluster: 'shop', token: ` ${token}\n` });
  deepEqual([entered.status, entered.headers.get('location')], [303, 'status/shop']);
  const cookie = entered.headers.get('set-cookie') ?? '';
  match(cookie, /; HttpOnly; SameSite=Lax$/i);
  const page = await get('/status/shop', { cookie: cookie.split(';')[0] ?? '' });
  equal(page.status, 200);
  const html = await page.text();
  match(html, /<h1>/);
  match(html, /192\.0\.2\.10/);
  doesNotMatch(html, /<script|style=/);
});

test('/status leads to the cluster of its cookie, unless another one is wanted', async () => {
  const known = { cookie: 'holdfast-shop=hfa1_none' };
  const again = await fetch(`${coordinator.origin}/status`, { headers: known, redirect: 'manual' });
  deepEqual([again.status, again.headers.get('location')], [303, 'status/shop']);
  match(await (await get('/status?other', known)).text(), /<form/);
});

test('/status without a token, or with an invalid one, shows the form again with the reason', async () => {
  const nobody = await get('/status/shop');
  deepEqual([nobody.status, /value="shop"/.test(await nobody.text())], [401, true]);
  const stranger = await get('/status/shop', { cookie: 'holdfast-shop=hfa1_none' });
  match(await stranger.text(), /not valid for cluster shop/);
  equal((await post({ cluster: '"><script>', token: '' })).status, 422);
  doesNotMatch(await (await post({ cluster: '"><script>', token: '' })).text(), /<script>/);
  // the cookie is good for this page alone
  equal((await get('/v1/clusters/shop/status', { cookie: `holdfast-shop=${token}` })).status, 401);
});

const ODD = [
  'my shop',
  'bücher',
  'a;b=c',
  'a\r\nb',
  '\u0000',
  '%',
  '%ff',
  '"',
  '..',
  '💥',
  'constructor',
  'x'.repeat(999),
];

test('/status answers any field, cookie or path with a page', async () => {
  for (const odd of ODD) {
    const escaped = encodeURIComponent(odd);
    const raw = /^[ -~]+$/.test(odd) ? odd : escaped;
    for (const response of [
      await post({ cluster: odd, token }),
      await post({ cluster: 'shop', token: odd }),
      await fetch(`${coordinator.origin}/status`, { method: 'POST', body: odd }),
      await get('/status', { cookie: `holdfast-${raw}=1; =; ${raw}` }),
      await get('/status/shop', { cookie: `holdfast-shop=${raw}` }),
      await get(`/status/${escaped}`, { cookie: `holdfast-${raw}=${ADMIN_TOKEN}` }),
    ]) {
      const text = await response.text();
      ok(response.status === 303 || /^<!doctype/i.test(text), `${escaped}: ${text}`);
    }
  }
});

test('/status does not repeat a token that was entered as the cluster', async () => {
  const response = await post({ cluster: token, token: 'shop' });
  deepEqual([response.status, (await response.text()).includes(token)], [422, false]);
});
