/** Power fencing with real files and processes. */
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { type TestContext, test } from 'node:test';
import { powerDeviceSchema, type WrittenPowerDevice } from '../policy/index.ts';
import { textAt } from '../system/index.ts';
import { isAlive, until } from '../system/testing/system.ts';
import { hardwareId } from './hardware.ts';
import { FenceAgents, type PowerEntry, powerMachine, readHardware } from './index.ts';

const UUID = '5f3a9c1e-7b24-4d68-9e01-c2d4f6a8b0e3';
const NEVER = new AbortController().signal;
const PARAMETERS = `<parameter name="plug" required="1" obsoletes="port"/><parameter name="port" required="1" deprecated="1"/>
<parameter name="password"/><parameter name="uuid"/><parameter name="ip"/>
<parameter name="ssh"><content type="boolean"/></parameter><parameter name="ipmitool_path"/>
<parameter name="lanplus"><content type="boolean" default="1"/></parameter>`;

/** A directory with the fence agent `fence_test`, which saves its input and runs `script`. */
function setUp(t: TestContext, script = '') {
  const root = mkdtempSync(`${tmpdir()}/holdfast-power-`);
  t.after(() => rmSync(root, { recursive: true }));
  const write = (name: string, text: string, mode = 0o600) => {
    mkdirSync(dirname(`${root}/${name}`), { recursive: true });
    writeFileSync(`${root}/${name}`, text);
    chmodSync(`${root}/${name}`, mode);
    return `${root}/${name}`;
  };
  write('metadata', `<resource-agent>${PARAMETERS}<action name="off"/><action name="status"/></resource-agent>`);
  write(
    'fence_test',
    `#!/bin/sh\ncd ${root}; cat >input; grep -q =metadata input && exec cat metadata\ntrue\n${script}`,
    0o700,
  );
  const agents = new FenceAgents(root, [root]);
  const device = (keys: Partial<WrittenPowerDevice> = {}) =>
    powerDeviceSchema.parse({ agent: 'fence_test', params: { plug: 1 }, ...keys });
  const status = async (keys: Partial<WrittenPowerDevice> = {}, signal = NEVER) => {
    const result = await agents.run(device(keys), 'status', signal, 'p:2');
    return result.state === 'failed' ? result.detail : result.state;
  };
  return { root, write, agents, device, status, read: (name: string) => textAt(`${root}/${name}`) };
}

test('parameters go by standard input, in the form that fence agents read', async (t) => {
  const { status, write, read } = setUp(t, 'exit $#');
  const secrets = { password: write('secret', '\uFEFF"a b" \r\n') };
  equal(await status({ params: { port: 3, ssh: false, lanplus: 'no' }, secrets }), 'on');
  equal(read('input'), 'plug=3\nlanplus=0\npassword=""a b" "\naction=status');
});

test('exit code 2 means off unless it comes with an error, and a failure quotes no secret', async (t) => {
  equal(await setUp(t, 'echo Status: OFF; echo warning >&2; exit 2').status(), 'off');
  equal(await setUp(t, 'exit 2').status(), 'off');
  match(await setUp(t, 'fi').status(), /syntax error/i);
  equal(await setUp(t, 'echo http://u:hunter2@pdu/; exit 1').status(), 'fence_test status: http://***@pdu/');
  const { status, write } = setUp(
    t,
    `echo "2027-01-02 10:00:00,1 ERROR: bad $(grep passw input)\n\nPlease use '-h' for usage" >&2; exit 2`,
  );
  equal(await status({ secrets: { password: write('secret', 'hunter2\n') } }), 'fence_test status: bad password=***');
});

test('an unusable device fails with its place and the fix, before any action', async (t) => {
  const { status, write, read, root } = setUp(t);
  match(await status({ agent: 'fence_tset' }), /^p:2: .*did you mean fence_test/);
  match(await status({ params: { plugg: 1 } }), /did you mean plug/);
  match(await status({ params: {} }), /plug is required/);
  match(await status({ params: { plug: 1, port: 2 } }), /set twice/);
  match(await status({ params: { plug: 1, ssh: 'maybe' } }), /true or false/);
  match(await status({ secrets: { password: `${root}/absent` } }), /ENOENT/);
  match(await status({ secrets: { password: write('secret', 'a', 0o640) } }), /chmod 600/);
  match(await status({ secrets: { password: write('secret', 'a\nb') } }), /one line/);
  chmodSync(`${root}/fence_test`, 0o777);
  match(await status(), /chmod go-w/);
  equal(read('input'), 'action=metadata');
});

const HANGS = 'sleep 120 & echo $! >pid; wait';

test('a timeout or an abort kills the fence agent with its children', async (t) => {
  match(await setUp(t, HANGS).status({ timeout: '1s' }), /timed out after 1s/);
  const { status, read } = setUp(t, HANGS);
  const abort = new AbortController();
  const result = status({}, abort.signal);
  await until('the child starts', () => Boolean(read('pid')));
  abort.abort();
  match(await result, /SIGKILL/);
  await until('the child ends', () => !isAlive(Number(read('pid'))));
});

test('the children of a fence agent die with the agent', async (t) => {
  const { root, device, read } = setUp(t, HANGS);
  const source = `import { FenceAgents } from '${import.meta.resolve('./index.ts')}';
    await new FenceAgents('${root}', ['${root}']).run(${JSON.stringify(device())}, 'off', new AbortController().signal, '');`;
  using agent = spawn(process.execPath, ['--input-type=module', '-e', source], { stdio: 'ignore' });
  await until('the child starts', () => Boolean(read('pid')));
  agent.kill('SIGKILL');
  await until('the child ends', () => !isAlive(Number(read('pid'))));
});

test('ipmitool gets the password in its environment, and its GUID matches the DMI UUID', async (t) => {
  const { agents, device, status, write, read, root } = setUp(t, '. ./input; $ipmitool_path -P "$password"');
  const guid = ' 1e 9c 3a 5f 24 7b 68 4d 9e 01 c2 d4 f6 a8 b0 e3';
  const ipmitool = write('ipmitool', `#!/bin/sh\necho "$IPMI_PASSWORD: $*" >>${root}/calls; echo '${guid}'`, 0o700);
  const keys = {
    params: { ip: '127.0.0.1', plug: 1, ipmitool_path: ipmitool },
    secrets: { password: write('secret', 'pw') },
  };
  equal(await status(keys), 'on');
  write('sys/class/dmi/id/product_uuid', UUID);
  ok(readHardware(root).ids.includes((await agents.identify(device(keys), NEVER)) ?? ''));
  equal(read('calls'), 'pw: -P  -E\npw: -I lanplus -H 127.0.0.1 -E raw 0x06 0x37');
});

test('only an unambiguous selector is an identity, and a placeholder is no hardware id', async (t) => {
  const { agents, device, write, root } = setUp(t);
  const identify = (params: Record<string, string>) => agents.identify(device({ params }), NEVER);
  equal(await identify({ port: UUID.toUpperCase() }), hardwareId(UUID));
  equal(await identify({ plug: 'carol', uuid: UUID }), undefined);
  write('sys/class/dmi/id/product_uuid', '03000200-0400-0500-0006-000700080009');
  write('sys/class/dmi/id/board_asset_tag', 'i-0a1b2c3d4e5f60718\n');
  deepEqual(readHardware(root).ids, [await identify({ plug: 'i-0a1b2c3d4e5f60718' })]);
});

test('a machine hibernates if the kernel can resume and systemd allows one of the targets', (t) => {
  const { write, root } = setUp(t);
  for (const [file, text, hibernates] of [
    ['sys/power/state', 'freeze mem disk\n', undefined],
    ['sys/power/resume', '8:2\n', true],
    ['etc/systemd/system/hibernate.target', '', true],
    ['etc/systemd/sleep.conf', '[Sleep]\n#AllowHibernation=no\n', true],
    ['etc/systemd/sleep.conf', '[Sleep]\nAllowHibernation=no\n', undefined],
    ['run/systemd/sleep.conf.d/a.conf', '[Sleep]\nAllowHybridSleep=yes\n', true],
    ['etc/systemd/system/hybrid-sleep.target', '', undefined],
  ] as const) {
    write(file, text);
    equal(readHardware(root).hibernates, hibernates, file);
  }
});

test('a changed secret is delivered with the same digest, a changed parameter with another', async (t) => {
  const { write, root } = setUp(t);
  const policy = (plug: number) =>
    write(
      'policy.yaml',
      `power:\n  alice: { agent: fence_test, params: { plug: ${plug} }, secrets: { password: ${root}/secret } }\n`,
    );
  policy(1);
  const seen: PowerEntry[] = [];
  t.after(powerMachine(root).watch((entries) => seen.push(...entries)));
  await until('the policy is read', () => seen.length === 1);
  policy(2);
  await until('the policy is read again', () => seen.length === 2);
  write('secret', 'new');
  await until('the secret is detected', () => seen.length > 2);
  notEqual(seen[0]?.digest, seen[1]?.digest);
  equal(seen[1]?.digest, seen[2]?.digest);
});
