import { equal, match } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { Policy } from '../../node-agent/policy/policy.ts';
import { policyFindings } from '../doctor/policy.ts';
import { declaredBy } from '../doctor/testing/findings.ts';
import { ran } from '../testing/terminal.ts';

let dir: string;
let path: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'holdfast-policy-'));
  path = join(dir, 'policy.yaml');
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const policy = (...args: string[]) => ran(['policy', ...args, '--state-dir', dir]);
const MINE = '# mine\nallow:\n  vip: ["192.0.2.0/24"]\n  service: [nginx.service] # the web\n';

test('allow adds to the file and keeps the rest, and is idempotent', async () => {
  writeFileSync(path, MINE, { mode: 0o600 });
  const first = await policy('allow', 'service=mariadb', 'ocf=heartbeat:nginx:port=80');
  equal(first.exit, 0, first.err);
  match(first.out, /policy\.yaml allows it now; the agent reads it at once/);
  const text = readFileSync(path, 'utf8');
  equal(
    text,
    `${MINE.replace('nginx.service]', 'nginx.service, mariadb]')}  ocf: { "heartbeat:nginx": { port: ["80"] } }\n`,
  );
  match((await policy('allow', 'service=mariadb')).out, /allows it already/);
  equal(readFileSync(path, 'utf8'), text);
  const { out } = await policy('show');
  match(out, /^service +nginx\.service, mariadb +line 4$/m);
  match(out, /^ocf +heartbeat:nginx port=80 +line 5$/m);
  match(out, /^mount +nothing$/m);
  const { allow } = JSON.parse((await policy('show', '--json')).out);
  equal(JSON.stringify(allow.vip), '["192.0.2.0/24"]');
});

test('an invalid rule is refused with the correct syntax, and nothing is written', async () => {
  writeFileSync(path, MINE, { mode: 0o644 });
  const two = await policy('allow', 'service=redis', 'ocf=heartbeat:nginx:port=80,configfile=/x');
  equal(two.exit, 64);
  match(two.err, /one parameter at a time: ocf=heartbeat:nginx:port=80 and ocf=heartbeat:nginx:configfile=\/x/);
  match((await policy('allow', 'servce=redis')).err, /did you mean service\?/);
  equal(readFileSync(path, 'utf8'), MINE);
});

test('an invalid file is not rewritten, and a file that others can write is not trusted', async () => {
  writeFileSync(path, 'alow: {}\n', { mode: 0o644 });
  const refused = await policy('allow', 'service=redis');
  equal(refused.exit, 1);
  match(refused.err, /policy\.yaml:1: unknown key alow; did you mean allow\?/);
  writeFileSync(join(dir, 'policy.last.yaml'), MINE, { mode: 0o600 });
  match((await policy('allow', 'service=redis')).err, /unknown key alow.*\nNext: fix .*run the same command again/);
  match((await policy('show')).err, /^! .*unknown key alow.*policy\.last\.yaml applies$/m);
  equal(readFileSync(path, 'utf8'), 'alow: {}\n');
  chmodSync(path, 0o666);
  match((await policy('show')).err, /can be written by group or others; chmod go-w/);
});

test('a missing file is recreated from the effective policy, or else from the commented template', async () => {
  match((await policy('allow', 'service=redis')).out, /allows it now/);
  match(readFileSync(path, 'utf8'), /# service: \[mariadb\.service\]\n {2}service: \[redis\]\n/);
  rmSync(path);
  writeFileSync(join(dir, 'policy.last.yaml'), MINE, { mode: 0o600 });
  match((await policy('allow', 'service=nginx.service')).out, /allows it now/);
  equal(readFileSync(path, 'utf8'), MINE);
});

test('blanks around the sign are ignored; a full disk is reported', async () => {
  writeFileSync(path, MINE, { mode: 0o644 });
  equal((await policy('allow', 'service = redis')).exit, 0);
  match(readFileSync(path, 'utf8'), /\[nginx\.service, redis\]/);
  // nothing can be written where a directory is in the way
  mkdirSync(join(dir, '.policy.yaml.new'));
  match((await policy('allow', 'service=memcached')).err, /Next: fix that, then run the same command again/);
});

for (const [what, mine] of Object.entries({
  'as it was written by hand': MINE,
  'that allows nothing': 'allow: {}\n',
  'that has some of it': 'allow:\n  ocf:\n    "heartbeat:mysql":\n      datadir: ["/srv/*"]\n  service: nginx\n',
}))
  test(`the command that doctor prints allows the resource, with a policy ${what}`, async () => {
    writeFileSync(path, mine, { mode: 0o644 });
    const declared = declaredBy([
      'vip: 10.1.2.3/16',
      'service: "app@one"',
      'mount: { device: /dev/sdb1, directory: /srv/www, fstype: ext4, disk: local }',
      `ocf: { agent: "heartbeat:mysql", params: { datadir: /srv/mysql, log: "/var/log/it's", options: '"a b" $c,d=e' } }`,
      'ocf: { agent: "heartbeat:Dummy" }',
    ]);
    const findings = async () =>
      policyFindings({ path, joined: true, policy: await Policy.load(path, { vip: ['192.0.2.0/24'] }) }, declared);
    const fixes = new Set((await findings()).map(({ fix = '' }) => fix));
    equal(fixes.size, 1, [...fixes].join('\n'));
    // as a shell takes it
    const words = execFileSync('sh', ['-c', `holdfast() { printf '%s\\0' "$@"; }; ${[...fixes].join()}`], {
      encoding: 'utf8',
    });
    const done = await ran(words.split('\0').slice(0, -1));
    equal(done.exit, 0, done.err);
    equal((await findings()).map(({ level }) => level).join(), 'ok');
  });
