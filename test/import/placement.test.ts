/**
 * Compares imported placements with `crm_simulate` on random configurations.
 * `HOLDFAST_IMPORT_SEEDS=FIRST-LAST` chooses other seeds.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { describe, test } from 'node:test';
import { compare } from '../../importer/index.ts';
import { importOf } from './corpus.ts';
import { randomCib } from './random-cib.ts';

const skip = existsSync('/usr/sbin/crm_simulate') || process.env.CI ? false : 'crm_simulate is not installed';
const [first = 1, last = first] = (process.env.HOLDFAST_IMPORT_SEEDS ?? '1-200').split('-').map(Number);

const FEATURES = [
  /<group/,
  /<clone/,
  /"drbd"/,
  /"redis"/,
  /cli-ban/,
  /<rule/,
  /symmetric-cluster/,
  /<rsc_colocation/,
  /<rsc_order/,
  /<resource_set/,
  /resource-stickiness/,
  /standby/,
  /"Stopped"/,
];

describe('an import that is whole and reports no placement difference', { skip, concurrency: 2 }, () => {
  const seeds = Array.from({ length: last - first + 1 }, (_, index) => first + index);
  const claims = seeds.flatMap((seed) => {
    const source = { name: 'cib.xml', text: randomCib(seed) };
    const output = importOf([source]);
    return output.whole && output.findings.every(({ affects }) => affects === undefined)
      ? { seed, source, output }
      : [];
  });

  test('is common, and occurs with every feature', { skip: seeds.length < 150 && 'too few seeds' }, () => {
    ok(claims.length >= seeds.length / 4, `${claims.length} of ${seeds.length}`);
    deepEqual(
      FEATURES.filter((feature) => claims.filter(({ source }) => feature.test(source.text)).length < 3),
      [],
    );
  });

  for (const { seed, source, output } of claims)
    test(`places every resource as Pacemaker does: seed ${seed}`, async () => {
      const { rows, scenarios, withoutPacemaker, notCompared } = await compare(output, [source], ['/usr/sbin']);
      deepEqual([withoutPacemaker, notCompared], [undefined, []]);
      const differences = rows.flatMap(({ resource, cells }) =>
        cells.flatMap(({ holdfast, pacemaker, verdict }, column) =>
          verdict === 'same' || verdict === 'either'
            ? []
            : `${scenarios[column]}: ${resource} on [${holdfast}], in Pacemaker on [${pacemaker}]`,
        ),
      );
      equal(differences.length, 0, [...differences, source.text, output.document].join('\n'));
    });
});
