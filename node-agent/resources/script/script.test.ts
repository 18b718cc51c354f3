import { deepEqual, equal, match } from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { type DeclarationOf, declare } from '../../../schemas/resources/index.ts';
import { isAlive, keeperProgram, noCgroups, testCgroups, until } from '../../system/testing/system.ts';
import type { Outcome, Resource, Scripts } from '../resource.ts';
import { ScriptResource } from './script.ts';

const dir = mkdtempSync(join(tmpdir(), 'holdfast-scripts-'));
after(() => rmSync(dir, { recursive: true, force: true }));
const logFile = join(dir, 'calls');
const signal = () => AbortSignal.timeout(60_000);

/** The scripts in the node's policy. */
const COMMANDS: Readonly<Record<string, string>> = {
  up: `echo "up $HOLDFAST_GROUP $HOLDFAST_NODE $HOLDFAST_REASON" >> ${logFile}`,
  down: `echo "down $HOLDFAST_GROUP $HOLDFAST_NODE $HOLDFAST_REASON" >> ${logFile}`,
  fails: `echo "tried" >> ${logFile}; echo "no route" >&2; exit 3`,
  hangs: `echo $$ > ${dir}/pid; sleep 600`,
  alone: `if grep -qs sleep /proc/$(cat ${dir}/pid)/cmdline; then echo concurrent >> ${logFile}; fi`,
  daemon: `sleep 600 & echo $! > ${dir}/pid`,
};

test('scripts of a group', { skip: noCgroups() }, async (t) => {
  const scripts: Scripts = {
    find(name) {
      const command = COMMANDS[name];
      return command === undefined ? { problem: `there is no script ${name}` } : { command };
    },
    node: 'alice',
    group: () => 'web',
  };
  const context = { scripts, cgroups: testCgroups(), group: 'g', keeper: keeperProgram() };
  /** Also simulates an agent restart, because all state is on disk. */
  const make = async (declared: Partial<DeclarationOf<'script'>>): Promise<Resource> => {
    const made = await ScriptResource.create(declare({ type: 'script', ...declared }), context, join(dir, 'marks'));
    if ('problem' in made) throw new Error(made.problem);
    return made;
  };
  const stateOf = async (resource: Resource) => (await resource.probe({ recurring: false, signal: signal() })).state;
  const takeLog = () => {
    const lines = existsSync(logFile) ? readFileSync(logFile, 'utf8').trim().split('\n') : [];
    rmSync(logFile, { force: true });
    return lines;
  };
  const reasonOf = (outcome: Outcome) => (outcome.ok ? (outcome.warning ?? '') : outcome.reason);

  await t.test('run once at start and once at stop, and receive group, node and reason', async () => {
    const resource = await make({ onStart: 'up', onStop: 'down' });
    equal(await stateOf(resource), 'stopped');
    for (let n = 0; n < 2; n += 1) deepEqual(await resource.start(signal()), { ok: true });
    equal(await stateOf(resource), 'running');
    for (let n = 0; n < 2; n += 1) deepEqual(await resource.stop(signal()), { ok: true });
    equal(await stateOf(resource), 'stopped');
    deepEqual(takeLog(), ['up web alice start', 'down web alice stop']);
  });

  await t.test('receive the reasons restart and failure', async () => {
    const resource = await make({ onStart: 'up', onStop: 'down' });
    await resource.start(signal());
    await resource.stop(signal(), undefined, 'restart');
    await resource.start(signal());
    await resource.stop(signal(), undefined, 'failure');
    const reasons = ['start', 'restart', 'restart', 'failure'];
    deepEqual(
      takeLog().map((line) => line.split(' ').at(-1)),
      reasons,
    );
  });

  await t.test('do not run again for the next agent', async () => {
    await (await make({ onStart: 'up', onStop: 'down' })).start(signal());
    const next = await make({ onStart: 'up', onStop: 'down' });
    equal(await stateOf(next), 'running');
    await next.stop(signal());
    equal(takeLog().length, 2);
  });

  await t.test('the next agent detects an unfinished onStop, and kills it before it runs its own', async () => {
    const resource = await make({ onStop: 'hangs' });
    await resource.start(signal());
    const unfinished = resource.stop(signal());
    await until('onStop to run', () => existsSync(join(dir, 'pid')) && readFileSync(join(dir, 'pid')).length > 0);
    const next = await make({ onStop: 'alone' });
    deepEqual(await next.probe({ recurring: false, signal: signal() }), { state: 'running', isStopping: true });
    await Promise.all([next.stop(signal()), unfinished]);
    deepEqual(takeLog(), []);
    equal(await stateOf(next), 'stopped');
  });

  await t.test('a failed start quotes the last output line, and onStop still runs', async () => {
    const resource = await make({ onStart: 'fails', onStop: 'down' });
    equal(reasonOf(await resource.start(signal())), 'onStart: fails ended with 3: no route');
    equal(await stateOf(resource), 'failed');
    deepEqual(await resource.stop(signal()), { ok: true });
    equal(await stateOf(resource), 'stopped');
    deepEqual(takeLog(), ['tried', 'down web alice stop']);
  });

  await t.test('a failed onStop is a warning, and does not block the stop', async () => {
    const resource = await make({ onStop: 'fails' });
    deepEqual(await resource.start(signal()), { ok: true });
    deepEqual(await resource.stop(signal()), { ok: true, warning: 'onStop: fails ended with 3: no route' });
    equal(await stateOf(resource), 'stopped');
    takeLog();
  });

  await t.test('a script that hangs is killed at its timeout, with its children', async () => {
    const resource = await make({ onStart: 'hangs', times: { startMs: 300 } });
    match(reasonOf(await resource.start(signal())), /^onStart: hangs did not end within 0.3s, and was ended/);
    const pid = Number(readFileSync(join(dir, 'pid'), 'utf8'));
    await until('its process to end', () => !isAlive(pid));
    await resource.stop(signal());
  });

  await t.test('a forced stop skips onStop and kills remaining processes', async () => {
    const resource = await make({ onStart: 'daemon', onStop: 'down' });
    deepEqual(await resource.start(signal()), { ok: true });
    const pid = Number(readFileSync(join(dir, 'pid'), 'utf8'));
    equal(isAlive(pid), true);
    deepEqual(await resource.forceStop(signal()), { ok: true });
    await until('its process to end', () => !isAlive(pid));
    equal(await stateOf(resource), 'stopped');
    deepEqual(takeLog(), []);
  });

  await t.test('a script that was removed from the policy fails with that reason', async () => {
    const resource = await make({ onStart: 'gone' });
    equal(reasonOf(await resource.start(signal())), 'onStart: gone: there is no script gone');
  });
});
