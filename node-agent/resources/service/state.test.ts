import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { UnitState } from '../../system/index.ts';
import { unitState } from '../../system/testing/system.ts';
import { dropInText, removeDropIn, unitsWithDropIn, writeDropIn } from './drop-in.ts';
import { incompleteStop, isEndingByItself, isSettled, persistsWithoutProcesses, serviceProblem } from './state.ts';

const healthy = unitState('a.service', { active: 'active', sub: 'running', mainPid: 1 });

for (const [what, change, expected] of [
  ['a unit that is disabled', {}, undefined],
  ['a static unit', { file: 'static' }, undefined],
  ['a unit that other services want', { wantedBy: ['b.service'] }, undefined],
  ['a missing unit', { load: 'not-found' }, /does not exist on this node/],
  ['a masked unit', { load: 'masked' }, /systemctl unmask a\.service/],
  [
    'a broken unit',
    { load: 'bad-setting', loadError: 'no ExecStart=' },
    /bad-setting: no ExecStart=.*systemd-analyze verify/,
  ],
  ['an alias', { id: 'b.service' }, /another name of b\.service/],
  ['an enabled unit', { file: 'enabled' }, /systemctl disable a\.service/],
  ['a unit enabled until the next boot', { file: 'enabled-runtime' }, undefined],
  ['a unit started by a script in /etc/init.d', { file: 'generated', wantedBy: ['b.target'] }, /; systemctl disable a/],
  [
    'a Quadlet unit with an [Install] section',
    { file: 'generated', wantedBy: ['b.target'], source: '/etc/containers/systemd/a.container' },
    /; remove the \[Install\] section from \/etc\/containers\/systemd\/a\.container;/,
  ],
  ['a unit that a target starts', { wantedBy: ['b.service', 'multi-user.target'] }, /is started by multi-user\.target/],
  ['a oneshot', { type: 'oneshot' }, /RemainAfterExit/],
  ['a oneshot that remains', { type: 'oneshot', remainAfterExit: true }, undefined],
] as const)
  test(`${what} ${expected === undefined ? 'may run' : 'is refused, with what to do'}`, () => {
    const problem = serviceProblem('a.service', { ...healthy, ...change }, { activators: [], pullers: [] });
    if (expected === undefined) assert.equal(problem, undefined);
    else assert.match(`${problem?.what}; ${problem?.fix}`, expected);
  });

test('a database that Debian’s postgresql.service starts is refused, with what its generator reads', () => {
  const unit = 'postgresql@15-main.service';
  const starters = { activators: [], pullers: ['postgresql.service'] };
  const made = unitState(unit, { file: 'enabled-runtime', wantedBy: starters.pullers });
  const problem = serviceProblem(unit, made, starters);
  assert.equal(problem?.refused, true);
  assert.equal(problem?.fix, 'echo manual > /etc/postgresql/15/main/start.conf && systemctl daemon-reload');
  assert.equal(serviceProblem(unit, made, { activators: [], pullers: [] }), undefined, 'nothing starts that at boot');
});

test('a unit in transition or with a pending job is not settled', () => {
  for (const active of ['activating', 'deactivating', 'maintenance'])
    assert.equal(isSettled({ active, job: false }), false);
  for (const active of ['active', 'reloading', 'inactive', 'failed']) {
    assert.equal(isSettled({ active, job: false }), true);
    assert.equal(isSettled({ active, job: true }), false);
  }
});

test('a drop-in is written only when it differs, and removal leaves other drop-ins alone', () => {
  const root = mkdtempSync(join(tmpdir(), 'holdfast-drop-in-'));
  try {
    const text = dropInText('a.service', { stopMs: 1_000 });
    assert.match(text, /TimeoutStopSec=6000ms\n$/);
    assert.ok(!text.includes('TimeoutStartSec'));
    assert.equal(writeDropIn('a.service', text, root), true);
    assert.equal(writeDropIn('a.service', text, root), false);
    assert.equal(writeDropIn('a.service', dropInText('a.service', {}), root), true);
    writeDropIn('b.service', text, root);
    writeDropIn('c.service', text, root);
    writeFileSync(join(root, 'c.service.d/override.conf'), '');
    mkdirSync(join(root, 'd.service.d'));
    assert.deepEqual(unitsWithDropIn(root).sort(), ['a.service', 'b.service', 'c.service']);
    for (const unit of ['b.service', 'c.service', 'd.service', 'e.service']) removeDropIn(unit, root);
    assert.deepEqual(unitsWithDropIn(root), ['a.service']);
    assert.ok(existsSync(join(root, 'c.service.d/override.conf')));
    assert.equal(existsSync(join(root, 'b.service.d')), false);
    assert.deepEqual(unitsWithDropIn(join(root, 'none')), []);
  } finally {
    rmSync(root, { recursive: true });
  }
});

test('a unit that deactivates without a job is ending by itself', () => {
  assert.equal(isEndingByItself({ active: 'deactivating', job: false }), true);
  assert.equal(isEndingByItself({ active: 'deactivating', job: true }), false);
  assert.equal(isEndingByItself({ active: 'active', job: false }), false);
});

test('a unit with RemainAfterExit and ExecStop persists if it is a oneshot or has no process', () => {
  const stops = [{ path: '/bin/rm', began: false, succeeded: false }];
  const remains = { ...healthy, remainAfterExit: true, stops };
  const persists = (state: UnitState, processes: boolean) => persistsWithoutProcesses(state, processes);
  assert.deepEqual([persists(remains, false), persists(remains, true)], [true, false]);
  assert.equal(persists({ ...remains, type: 'oneshot' }, true), true);
  assert.equal(persists({ ...remains, stops: [] }, false), false, 'nothing would take it away');
  assert.equal(persists({ ...remains, remainAfterExit: false }, false), false);
});

test('a unit whose stop commands failed does not count as stopped until reset-failed', () => {
  const succeeded = { path: '/bin/rm', began: true, succeeded: true };
  const unsuccessful = { ...succeeded, succeeded: false };
  const failed: UnitState = { ...healthy, active: 'failed', stops: [succeeded, unsuccessful] };
  assert.match(
    incompleteStop('a.service', failed) ?? '',
    /ExecStop=.*; make sure.*then: systemctl reset-failed a\.service/,
  );
  assert.equal(incompleteStop('a.service', { ...failed, active: 'inactive' }), undefined);
  assert.equal(
    incompleteStop('a.service', { ...failed, stops: [succeeded] }),
    undefined,
    'something else of it failed',
  );
  const never = { ...unsuccessful, began: false };
  assert.notEqual(incompleteStop('a.service', { ...failed, stops: [unsuccessful, never] }), undefined);
  assert.equal(incompleteStop('a.service', { ...failed, stops: [never] }), undefined, 'it had not started');
});
