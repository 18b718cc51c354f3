/** The HTTP API and the command line accept the same document encodings, and reject others for the same reason. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { type Coordinator, startCoordinator } from '../../test/coordinator/harness.ts';
import { ran } from '../testing/terminal.ts';

const folder = mkdtempSync(join(tmpdir(), 'holdfast-forms-'));
let coordinator: Coordinator;
let token: string;
before(async () => {
  coordinator = await startCoordinator();
  await coordinator.createCluster('shop');
  const created = await coordinator.admin('POST', '/v1/clusters/shop/tokens', { name: 'carla', role: 'admin' });
  token = created.body.secret;
});
after(async () => {
  await coordinator.close();
  rmSync(folder, { recursive: true });
});

/** @returns the results of the API and of `holdfast plan` for these bytes. */
async function planned(bytes: Uint8Array) {
  const path = `${coordinator.origin}/v1/clusters/shop/config/plan`;
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/yaml' };
  const response = await fetch(path, { method: 'POST', headers, body: Buffer.from(bytes) });
  const file = join(folder, 'shop.yaml');
  writeFileSync(file, bytes);
  const env = { HOLDFAST_URL: coordinator.origin, HOLDFAST_TOKEN: token };
  const { exit, err } = await ran(['plan', '--cluster', 'shop', file], { env });
  return { status: response.status, responseText: JSON.stringify(await response.json()), exit, err };
}

const HEAD = 'cluster: shop\nnodes: [alice, bob]\ngroups:\n';
const web = (lines: string) => `${HEAD}  web:\n${lines}`;
const RESOURCES = '    resources:\n      - vip: 192.0.2.10/24\n';

const taken: Readonly<Record<string, Uint8Array>> = {
  'in UTF-16': Buffer.from(`\ufeff${web(RESOURCES)}`, 'utf16le'),
  'with a no-break space after a value': Buffer.from(web(RESOURCES.replace('/24', '/24\u00a0'))),
  'in which a YAML 1.1 tool has read `on`': Buffer.from(web(`    true: [alice, bob]\n${RESOURCES}`)),
  'whose groups are all commented out': Buffer.from(`${HEAD}#  web:\n`),
};
for (const [what, bytes] of Object.entries(taken))
  test(`accepted: a document ${what}`, async () => {
    const { status, responseText, exit, err } = await planned(bytes);
    deepEqual([status, exit], [200, 0], `${responseText}\n${err}`);
  });

const refused: readonly (readonly [what: string, bytes: Uint8Array, status: number, why: RegExp])[] = [
  ['in Latin-1', Buffer.from(`${HEAD}# Müller\n`, 'latin1'), 400, /not UTF-8 \(line 4\); save it as UTF-8/],
  [
    'whose resources have no dashes',
    Buffer.from(web('    resources:\n      vip: 192.0.2.1/24\n      service: nginx\n')),
    422,
    /each resource begins with a dash: `- vip: 192\.0\.2\.1\/24`/,
  ],
  [
    'without a space after a colon',
    Buffer.from(web(RESOURCES.replace('vip: ', 'vip:'))),
    422,
    /a space is missing after `vip:`/,
  ],
];
for (const [what, bytes, wanted, why] of refused)
  test(`refused with its cause: a document ${what}`, async () => {
    const { status, responseText, exit, err } = await planned(bytes);
    deepEqual([status, exit], [wanted, 65], `${responseText}\n${err}`);
    match(responseText, why);
    match(err, why);
  });

test('a document saved in UTF-16 round-trips without changes', async () => {
  const path = '/v1/clusters/shop/config';
  const text = web(RESOURCES.replace('/24', '/24\u00a0'));
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/yaml' };
  const body = Buffer.from(`\ufeff${text}`, 'utf16le');
  const first = await fetch(`${coordinator.origin}${path}`, {
    method: 'PUT',
    headers: { ...headers, 'if-match': '"rev-0"' },
    body,
  });
  equal(first.status, 200, await first.text());
  const stored = await (
    await fetch(`${coordinator.origin}${path}`, { headers: { ...headers, accept: 'application/yaml' } })
  ).text();
  equal(stored, text);
  const again = await fetch(`${coordinator.origin}${path}/plan`, { method: 'POST', headers, body: stored });
  equal(((await again.json()) as { changed: boolean }).changed, false);
});
