/** An agent that finds a guard of another version replaces it, or reports why not and retries. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { OLD_GUARD } from '../../schemas/wire/capabilities.ts';
import { type AgentFixture, setUpAgent } from '../agent/testing/loop.ts';
import { bootMs } from '../system/index.ts';
import { until } from '../system/testing/system.ts';

const WHY = 'the guard that runs goes on: the group db has fired there';

/** A guard executable that runs this script for `--replace`. */
function install({ dir }: AgentFixture, script: string): string {
  const path = join(dir, 'holdfast-guard');
  writeFileSync(path, `#!/bin/sh\necho "$@" >>${dir}/asked\n${script}\n# holdfast-guard 0.2.0 abc123\n\0`, {
    mode: 0o755,
  });
  return path;
}

const reportsOldGuard = ({ coordinator }: AgentFixture) => coordinator.last?.abilities?.includes(OLD_GUARD);

test('a guard that cannot be replaced keeps running, and appears in reports and local status', async (t) => {
  const all = await setUpAgent(t);
  const loop = await all.start({ guardPath: install(all, `echo "holdfast-guard: ${WHY}" >&2; exit 1`) });
  equal(loop.status().oldGuard, WHY);
  ok(all.warnings.some((line) => line.includes(WHY)));
  ok(await until('a report', () => all.coordinator.last && reportsOldGuard(all)));
  match(all.guard.lines.join(), /^build,hello 1,/, 'no hello precedes the replacement, which would kill the agent');
});

test('a replaced guard, or one of the same build, is not reported as old', async (t) => {
  const all = await setUpAgent(t);
  const guardPath = install(all, 'exit 0');
  equal((await all.start({ guardPath })).status().oldGuard, null);
  equal(await until('a report', () => all.coordinator.last && reportsOldGuard(all) === false), true);
  all.guard.refusals.set('build', 'ok abc123');
  equal((await all.start({ guardPath: install(all, 'exit 1') })).status().oldGuard, null);
});

test('a supervised agent whose guard was busy exits once it holds no lease', async (t) => {
  const all = await setUpAgent(t);
  all.coordinator.grant = false;
  const deadline = Math.floor(bootMs()) - 100;
  all.guard.state = [
    'incarnation alice-1',
    `group db 4 ${deadline} ${deadline - 350} fired 2:alice,bob`,
    `fired db 4 ${deadline - 350} 100 clean`,
  ];
  const loop = await all.start({ guardPath: install(all, 'exit 1'), isSupervised: true });
  const { code, reason } = await loop.ended;
  deepEqual([code, /next agent/.test(reason)], [0, true]);
});

test('a hung guard is killed, so that the next agent can stop the groups without a lease', async (t) => {
  const all = await setUpAgent(t);
  const program = join(all.dir, 'holdfast-guard');
  copyFileSync('/bin/sleep', program);
  const hanging = spawn(program, ['60']);
  t.after(() => hanging.kill('SIGKILL'));
  await once(hanging, 'spawn');
  const ended = once(hanging, 'exit');
  t.after(all.guard.hold('build'));
  const lock = join(all.dir, 'guard.lock');
  writeFileSync(lock, `${process.pid}\n`);
  await rejects(all.start(), /did not answer within \d+ ms$/, 'what is no guard is left alone');
  writeFileSync(lock, `${hanging.pid}\n`);
  await rejects(all.start(), /was killed; the next start/);
  deepEqual(await ended, [null, 'SIGKILL']);
});
