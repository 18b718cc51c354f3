/** Accidental damage to policy.yaml revokes no permission. A deliberate removal does. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { type NetworkInterface, silent } from '../system/index.ts';
import { PolicyKeeper } from './keeper.ts';

const GOOD = `# two services
allow:
  vip: ["192.0.2.0/24"]
  service:
    - nginx.service
    - mariadb.service
`;
const CUT_OFF = '\nallow:\n  service:\n    - redis.service\n    - mari';
const MARIADB = { type: 'service', unit: 'mariadb.service' } as const;
const OWN = { type: 'vip', address: '198.51.100.7/24' } as const;

let dir: string;
let warnings: string[];
let unwritable: unknown[];

const write = (text: string | Uint8Array, mode = 0o644) => {
  rmSync(join(dir, 'policy.yaml'), { force: true });
  writeFileSync(join(dir, 'policy.yaml'), text, { mode });
};
const LAN: NetworkInterface = {
  name: 'lan0',
  up: true,
  loopback: false,
  neighbours: true,
  addresses: [{ address: '198.51.100.1', prefixLength: 24, family: 4, finite: false }],
};
const newKeeper = (read = async () => [LAN]) =>
  new PolicyKeeper({
    stateDir: dir,
    addresses: { read },
    log: { ...silent, warn: (text) => warnings.push(text) },
    onStateNotWritable: (error) => unwritable.push(error),
  });
const allows = async (keeper: PolicyKeeper) => (await keeper.load([])).policy?.check(MARIADB).allowed === true;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'holdfast-policy-'));
  warnings = [];
  unwritable = [];
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const damage: [what: string, change: () => void, expected: RegExp, resource: string][] = [
  ['a key that is misspelt', () => write(GOOD.replace('vip', 'vpi')), /unknown key vpi; did you mean vip\?/, 'line-3'],
  ['a tab for an indent', () => write('allow:\n\tservice: [nginx.service]\n'), /tab/i, 'line-2'],
  ['an empty file, which an editor is about to write', () => write(''), /has no `allow` key/, 'file'],
  ['the first comment of it', () => write('# two services\n'), /has no `allow` key/, 'file'],
  ['a part of it that can be read', () => write(GOOD.slice(0, -20)), /may be truncated/, 'file'],
  [
    'an edited file that a full disk has cut off',
    () => write(CUT_OFF.padStart(4_096, '#')),
    /may be truncated/,
    'file',
  ],
  ['no file', () => rmSync(join(dir, 'policy.yaml')), /is missing/, 'file'],
  [
    'a link in its place',
    () => {
      rmSync(join(dir, 'policy.yaml'));
      symlinkSync('/etc/hostname', join(dir, 'policy.yaml'));
    },
    /symbolic link/,
    'file',
  ],
  ['zeros after a power cut', () => write(new Uint8Array(200)), /./, 'line-1'],
];

describe('an error in the file revokes no permission', () => {
  for (const [what, change, expected, resource] of damage)
    test(what, async () => {
      write(GOOD);
      const keeper = newKeeper();
      ok(await allows(keeper));
      deepEqual(keeper.notice([]), []);
      change();
      for (const one of [keeper, newKeeper()]) {
        ok(await allows(one), 'also by an agent that has just started');
        const [notice, ...more] = one.notice(['web']);
        deepEqual([notice?.group, notice?.resource, more], ['policy.yaml', resource, []]);
        match(notice?.reason ?? '', expected);
        match(notice?.reason ?? '', /the last valid policy applies/);
      }
      equal(warnings.length, 2, 'each keeper logs it once');
      write(GOOD);
      ok(await allows(keeper));
      deepEqual(keeper.notice([]), []);
    });
});

test('a power device without a valid node name is reported, and the rest of the file applies', async () => {
  for (const power of ['{ Alice: { agent: fence_apc } }', '[alice: { agent: fence_apc }]', '{ agent: fence_apc }']) {
    write(`${GOOD}power: ${power}\n`);
    const keeper = newKeeper();
    ok(await allows(keeper));
    match(keeper.notice([])[0]?.reason ?? '', /policy\.yaml:7: power.* node name/);
  }
});

test('a removed entry stays revoked after a later error in the file', async () => {
  write(GOOD);
  const keeper = newKeeper();
  ok(await allows(keeper));
  write(GOOD.replace('    - mariadb.service\n', ''));
  equal(await allows(keeper), false);
  deepEqual(keeper.notice([]), []);
  write('alow:\n');
  equal(await allows(newKeeper()), false);
  write('allow: {}\n');
  equal(await allows(keeper), false);
  equal((await keeper.load([])).policy?.check(OWN).allowed, true, 'the defaults');
});

test('a policy or copy that others can write is ignored', async () => {
  write(GOOD);
  const keeper = newKeeper();
  ok(await allows(keeper));
  write(GOOD.replace('mariadb', 'redis'));
  chmodSync(join(dir, 'policy.yaml'), 0o664);
  for (const one of [keeper, newKeeper()]) {
    ok(await allows(one));
    match(one.notice([])[0]?.reason ?? '', /can be written by group or others; chmod go-w .*the last valid policy/);
  }
  write('alow:\n');
  chmodSync(join(dir, 'policy.last.yaml'), 0o666);
  match((await newKeeper().load([])).problem ?? '', /unknown key alow/);
});

test('an invalid first policy allows nothing; without a policy the defaults apply', async () => {
  deepEqual((await newKeeper().load([])).policy?.check(OWN), { allowed: true });
  write('alow:\n');
  match((await newKeeper().load([])).problem ?? '', /policy\.yaml:1: unknown key alow/);
});

test('an agent that starts on a full disk keeps an identical copy', async () => {
  write(GOOD);
  await newKeeper().load([]);
  mkdirSync(join(dir, '.policy.last.yaml.new'));
  ok(await allows(newKeeper()));
  deepEqual(unwritable, []);
  equal(readFileSync(join(dir, 'policy.last.yaml'), 'utf8'), GOOD);
});

test('a failed write deletes the older copy, and the next load retries it', async () => {
  write(GOOD);
  const keeper = newKeeper();
  await keeper.load([]);
  const copy = join(dir, 'policy.last.yaml');
  // a directory at this path makes the write fail
  mkdirSync(join(dir, '.policy.last.yaml.new'));
  const narrower = GOOD.replace('    - mariadb.service\n', '');
  write(narrower);
  equal(await allows(keeper), false);
  equal(unwritable.length, 1);
  equal(existsSync(copy), false);
  rmSync(join(dir, '.policy.last.yaml.new'), { recursive: true });
  await keeper.load([]);
  equal(readFileSync(copy, 'utf8'), narrower);
});

test('defaults stay in force when they cannot be read again', async () => {
  write('allow: {}\n');
  let fails = false;
  const keeper = newKeeper(async () => {
    if (fails) throw new Error('ip: too many open files');
    return [LAN];
  });
  deepEqual((await keeper.load([])).policy?.check(OWN), { allowed: true });
  fails = true;
  deepEqual((await keeper.load([])).policy?.check(OWN), { allowed: true });
  match(warnings.join(), /too many open files/);
});

test('a subnet that an interface has lost with its link stays allowed', async () => {
  write('allow: {}\n');
  let links = [LAN];
  const keeper = newKeeper(async () => links);
  const allowsOwn = async () => (await keeper.load([])).policy?.check(OWN).allowed;
  equal(await allowsOwn(), true);
  links = [{ ...LAN, up: false, addresses: [] }];
  equal(await allowsOwn(), true);
  const [address] = LAN.addresses;
  ok(address);
  links = [{ ...LAN, addresses: [{ ...address, address: '203.0.113.1' }] }];
  equal(await allowsOwn(), false, 'it has another one');
});
