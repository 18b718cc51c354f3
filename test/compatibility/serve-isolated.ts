/**
 * For data.test.ts: serves a data directory, restores a backup if one is given, and writes the API's responses about
 * the cluster `lab` to a file.
 *
 * @example node serve-isolated.ts COORDINATOR_DIR DATA_DIR RESPONSES_FILE [BACKUP]
 */
import { deepEqual, equal } from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { serve } from '../../cli/machine/serve.ts';
import { ran } from '../../cli/testing/terminal.ts';
import { until } from '../lab/tools/until.ts';

deepEqual(
  Object.keys(networkInterfaces()),
  ['lo'],
  'the data has live webhooks: run this in a network namespace of its own',
);

const [coordinatorDir = '', data = '', responsesFile = '', backup] = process.argv.slice(2);
const listen = '127.0.0.1:8787';
const origin = `http://${listen}`;

// workerd ends with this process
void serve({ listen, data, coordinatorDir }).then((code) => process.exit(code === 0 ? 1 : code));
const isListening = () =>
  fetch(`${origin}/openapi.json`).then(
    ({ ok }) => ok,
    () => false,
  );
await until(isListening, { deadlineMs: 60_000, what: 'the coordinator to listen' });
const token = (await readFile(join(data, 'admin.token'), 'utf8')).trim();
const env = { HOLDFAST_URL: origin, HOLDFAST_TOKEN: token };

if (backup !== undefined) {
  const { exit, err } = await ran(['cluster', 'restore', backup, '--wait', '0s'], { env });
  equal(exit, 0, err);
}

const responses: Record<string, unknown> = {};
for (const path of ['status', 'events?after=0', 'incidents', 'webhooks']) {
  const response = await fetch(`${origin}/v1/clusters/lab/${path}`, { headers: { authorization: `Bearer ${token}` } });
  const text = await response.text();
  equal(response.status, 200, `${path}: ${text}`);
  responses[path.replace(/\?.*/, '')] = JSON.parse(text);
}
const overview = await ran(['status', '--all', '--json'], { env });
responses.overview = JSON.parse(overview.out);
await writeFile(responsesFile, JSON.stringify(responses));
process.exit(0);
