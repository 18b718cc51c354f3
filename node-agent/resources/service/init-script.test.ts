import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { daemonHealth, type Evidence, hasStatusAction } from './init-script.ts';

const none: Evidence = { status: 'unknown', hasStatusPassed: false, processes: 'never', usesLauncher: false };
const passes = { status: 'running', hasStatusPassed: true } as const;
const CASES: readonly [string, Partial<Evidence>, ReturnType<typeof daemonHealth>][] = [
  ['no daemon and no status action', {}, 'healthy'],
  ['a short-lived helper', { processes: 'at-start' }, 'healthy'],
  ['a launcher for a command that exits', { usesLauncher: true }, 'healthy'],
  ['a live daemon and a broken status action', { status: 'stopped', processes: 'now', usesLauncher: true }, 'healthy'],
  ['no daemon and a broken status action', { status: 'stopped' }, 'unconfirmed'],
  ['an exited process and no status action', { processes: 'at-monitor' }, 'unconfirmed'],
  ['a status action that times out', { hasStatusPassed: true, processes: 'now' }, 'unconfirmed'],
  ['a finished helper and a passing status', { ...passes, processes: 'at-monitor' }, 'healthy'],
  ['a dead daemon and a status that always passes', { ...passes, processes: 'long-lived' }, 'unconfirmed'],
  [
    'a launched daemon that died early, and such a status',
    { ...passes, processes: 'at-monitor', usesLauncher: true },
    'unconfirmed',
  ],
  ['a daemon that died before the first monitor', { status: 'stopped', processes: 'at-start' }, 'dead'],
  ['a daemon that died before the agent started', { status: 'stopped', usesLauncher: true }, 'dead'],
  ['a dead daemon whose workers remain', { status: 'stopped', hasStatusPassed: true, processes: 'now' }, 'dead'],
];

for (const [name, evidence, health] of CASES)
  test(`an init script with ${name} is ${health}`, () => equal(daemonHealth({ ...none, ...evidence }), health));

test('only a case label is a status action', () => {
  for (const line of ['\tstatus)', ' ("status")', 'start | status|stop)', 'case $1 in status)', 'stop) ;; status)'])
    equal(hasStatusAction(`#!/bin/sh\n${line}\n`), true, line);
  for (const line of [
    '# status)',
    'x=$(ufw status)',
    'ufw status | grep on',
    'echo "failed ($status)"',
    'full-status)',
  ])
    equal(hasStatusAction(`#!/bin/sh\n${line}\n`), false, line);
});
