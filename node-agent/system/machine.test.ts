/** Reads machine facts from a fake sysfs. */
import { deepEqual } from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { watchdogDevices } from './machine.ts';

function sysfs(t: TestContext, files: Readonly<Record<string, string>>): string {
  const root = mkdtempSync(join(tmpdir(), 'hfsys-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  }
  return root;
}

test('core watchdogs are read from their attributes, and an IPMI watchdog is found without any', (t) => {
  const softdog = {
    'class/watchdog/watchdog0/identity': 'Software Watchdog',
    'class/watchdog/watchdog0/min_timeout': '1',
    'class/watchdog/watchdog0/max_timeout': '65535',
    'class/watchdog/watchdog0/nowayout': '0',
    'class/misc/watchdog/dev': '10:130',
  };
  const read = (files: Readonly<Record<string, string>>) => watchdogDevices(sysfs(t, files));
  const found = { name: 'watchdog0', identity: 'Software Watchdog', leastS: 1, mostS: 65_535, noWayOut: false };
  deepEqual(read(softdog), [{ ...found, flaw: undefined }]);
  const stopped = 'it is stopped whenever it is closed, also when its guard is killed';
  const options: readonly [options: string, nowayout: string, flaw: string | undefined][] = [
    ['0x8180', '0', undefined],
    ['0x8080', '0', stopped],
    ['0x8080', '1', undefined],
    ['0x8480', '1', 'it raises an alarm and resets nothing'],
  ];
  for (const [text, nowayout, flaw] of options) {
    const files = {
      ...softdog,
      'class/watchdog/watchdog0/options': text,
      'class/watchdog/watchdog0/nowayout': nowayout,
    };
    deepEqual(read(files), [{ ...found, noWayOut: nowayout === '1', flaw }], text);
  }
  const ipmi = {
    'class/misc/watchdog/dev': '10:130',
    'module/ipmi_watchdog/parameters/action': 'reset',
    'module/ipmi_watchdog/parameters/nowayout': 'N',
  };
  const apart = { name: 'watchdog', identity: 'IPMI', leastS: undefined, mostS: undefined, noWayOut: false };
  deepEqual(read(ipmi), [{ ...apart, flaw: undefined }]);
  deepEqual(read({ ...ipmi, 'module/ipmi_watchdog/parameters/action': 'none' }), [
    { ...apart, flaw: 'its module has action=none and resets nothing' },
  ]);
  deepEqual(read({}), []);
});
