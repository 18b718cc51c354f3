import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { daemonHealth, type Evidence } from './init-script.ts';

const none: Evidence = { status: 'unknown', hasStatusPassed: false, processes: 'never', usesLauncher: false };
const CASES: readonly [string, Partial<Evidence>, ReturnType<typeof daemonHealth>][] = [
  ['no daemon and no status action', {}, 'healthy'],
  ['a short-lived helper', { processes: 'at-start' }, 'healthy'],
  ['a launcher for a command that exits', { usesLauncher: true }, 'healthy'],
  ['a live daemon and a broken status action', { status: 'stopped', processes: 'now', usesLauncher: true }, 'healthy'],
  ['no daemon and a broken status action', { status: 'stopped' }, 'unconfirmed'],
  ['an exited process and no status action', { processes: 'at-monitor' }, 'unconfirmed'],
  ['a status action that times out', { hasStatusPassed: true, processes: 'now' }, 'unconfirmed'],
  ['a daemon that died before the first monitor', { status: 'stopped', processes: 'at-start' }, 'dead'],
  ['a daemon that died before the agent started', { status: 'stopped', usesLauncher: true }, 'dead'],
  ['a dead daemon whose workers remain', { status: 'stopped', hasStatusPassed: true, processes: 'now' }, 'dead'],
];

for (const [name, evidence, health] of CASES)
  test(`an init script with ${name} is ${health}`, () => equal(daemonHealth({ ...none, ...evidence }), health));
