/** Runs `holdfast import` on each directory in examples/, and compares the document with its expected.yaml. */
import { deepEqual, doesNotMatch, equal } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ran } from '../../cli/testing/terminal.ts';
import type { Finding } from '../../importer/draft.ts';
import { parsePolicy } from '../../node-agent/policy/file.ts';

/** `./` is the example's directory. Its other files must be found through references. */
const EXAMPLES = [
  { name: 'cib', kind: 'pacemaker', args: './cib.xml' },
  { name: 'crmsh', kind: 'pacemaker', args: './cluster.crm' },
  { name: 'workloads', kind: 'pacemaker', args: './cluster.crm' },
  { name: 'pcs-script', kind: 'pacemaker', args: './setup.sh' },
  { name: 'pcs-config', kind: 'pacemaker', args: './config.txt', notPossible: ['location from-2030'] },
  { name: 'keepalived', kind: 'keepalived', args: '--node alice=./alice.conf --node bob=./bob.conf' },
  { name: 'heartbeat', kind: 'heartbeat', args: './haresources' },
  { name: 'drbd-reactor', kind: 'drbd-reactor', args: './git.toml' },
];

for (const { name, kind, args, notPossible = [] } of EXAMPLES)
  test(`the ${name} example gives the expected document, valid policies and no password`, async () => {
    const directory = join(import.meta.dirname, 'examples', name);
    const files = args.split(' ').map((arg) => arg.replace('./', `${directory}/`));
    const { exit, out, err } = await ran(['import', '--json', ...files]);
    equal(exit, 0, err);
    const result = JSON.parse(out);
    equal(result.kind, kind);
    // The header comment contains the path of the checkout.
    equal(result.document.replace(/^(?:#.*\n)+/, ''), readFileSync(join(directory, 'expected.yaml'), 'utf8'));
    const failed = result.findings.flatMap(({ verdict, old }: Finding) => (verdict === 'not possible' ? old : []));
    deepEqual(failed, notPossible);
    equal(result.whole, notPossible.length === 0);
    for (const node of result.nodes) parsePolicy(result.policies[node.name], node.name);
    doesNotMatch(out, /hunter2/);
  });
