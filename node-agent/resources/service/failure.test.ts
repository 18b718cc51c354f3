import assert from 'node:assert/strict';
import { test } from 'node:test';
import { unitState } from '../../system/testing/system.ts';
import { progressOf, whyDown, whyNotActive } from './failure.ts';

const healthy = unitState('a.service', { active: 'active', sub: 'running', mainPid: 1 });

const exited = (status: number) => ({ exit: { how: 'exited' as const, status, pid: 7 } });
for (const [what, change, reason] of [
  ['an exit code', { result: 'exit-code', ...exited(3) }, /ended with exit code 3/],
  ['a failed ExecStartPre=', { result: 'exit-code' }, /one of its commands failed/],
  ['a signal', { result: 'signal', exit: { how: 'killed', status: 9, pid: 7 } }, /ended by SIGKILL/],
  ['a crash', { result: 'core-dump', exit: { how: 'dumped', status: 11, pid: 7 } }, /crashed with SIGSEGV/],
  ['an end without an error', exited(0), /exit code 0: somebody has stopped it .*without an error.*Type=forking/],
  [
    'a stop by hand',
    { type: 'forking', ...exited(0) },
    /somebody has stopped it .*, or it ended by itself without an error$/,
  ],
  ['an end of which nothing is known any more', { conditions: false }, /by itself without an error/],
  ['no PIDFile=', { result: 'protocol', type: 'forking' }, /PIDFile=/],
  ['no READY=1', { result: 'protocol', type: 'notify', ...exited(0) }, /READY=1/],
  ['memory', { result: 'oom-kill' }, /lack of memory/],
  ['a result from a newer systemd', { result: 'bored', active: 'failed' }, /systemd says failed, result bored/],
] as const)
  test(`it is down because of ${what}`, () => {
    const found = whyDown('a.service', { ...healthy, active: 'inactive', ...change });
    assert.match(found.reason, reason);
    assert.equal(found.severity, 'soft');
  });

test('an unmet unit condition is a hard failure right after a start', () => {
  assert.equal(whyDown('a.service', { ...healthy, conditions: false }, { starting: true }).severity, 'hard');
});

test('a start timeout names what the service type waits for', () => {
  const late = (type: string) => whyNotActive({ ...healthy, active: 'activating', sub: 'start', type }, 1_500);
  assert.match(late('notify'), /within 1\.5 s \(systemd: activating, start\); Type=notify waits for READY=1/);
  assert.match(late('dbus'), /BusName=/);
  assert.match(late('exec'), /\(systemd: activating, start\)$/);
});

const nginx = { path: '/usr/sbin/nginx', began: true, succeeded: false, exitCode: 1 };
const refused = { ...healthy, active: 'failed', result: 'exit-code', starts: [nginx] };

test('the reason is the unit’s own output, followed by its exit status', () => {
  const causeLine = 'nginx: [emerg] unknown directive "sever" in /etc/nginx/nginx.conf:12';
  const failure = whyDown('a.service', refused, { starting: true, causeLine });
  assert.deepEqual(failure, { severity: 'soft', reason: `${causeLine} (/usr/sbin/nginx ended with exit code 1)` });
  assert.equal(
    whyDown('a.service', refused, { starting: true }).reason,
    '/usr/sbin/nginx ended with exit code 1; journalctl -u a.service',
  );
});

for (const [code, reason] of [
  [200, /working directory is not there.*200\/CHDIR.*create it, or fix WorkingDirectory=: systemctl cat a\.service/],
  [203, /program is not there.*203\/EXEC of \/usr\/sbin\/nginx.*fix the path in ExecStart=/],
  [209, /standard output could not be opened.*209\/STDOUT.*StandardOutput=/],
  [217, /user does not exist here.*217\/USER.*fix User=/],
  [226, /directory that it names is not there.*226\/NAMESPACE.*ReadWritePaths=/],
] as const)
  test(`systemd exit code ${code} is explained, and is a hard failure`, () => {
    const found = whyDown('a.service', { ...refused, starts: [{ ...nginx, exitCode: code }] });
    assert.match(found.reason, reason);
    assert.equal(found.severity, 'hard');
  });

test('the progress of a start includes the unit’s status text', () => {
  const recovers = { ...healthy, active: 'activating', sub: 'start', mainPid: 7 };
  assert.equal(progressOf('start', recovers), 'it is still starting (systemd: activating, start)');
  assert.equal(
    progressOf('start', { ...recovers, statusText: 'redo in progress,\u0007 40 %' }),
    'it is still starting, and says: redo in progress,? 40 %',
  );
  assert.match(progressOf('start', { ...healthy, active: 'inactive', job: true }), /waits for another unit/);
  assert.equal(progressOf('start', healthy), '');
});
