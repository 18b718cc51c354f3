import { deepEqual, doesNotMatch, equal, match, throws } from 'node:assert/strict';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { withAllowed } from './edit.ts';
import { parsePolicy } from './file.ts';
import { policyInForce } from './in-force.ts';

const POWER = `power:
  alice: &pdu
    agent: fence_apc
    params: { plug: 010, ssh: yes }
    powerOn: yes
  bob:
    - <<: *pdu
      timeout: 2m
    - agent: fence_wti # second supply
`;
const devicesIn = (text: string) => parsePolicy(text, 'p').power?.map(({ devices }) => devices);

test('values keep their source text, and lists and merge keys work', () => {
  const defaults = { params: {}, secrets: {}, powerOn: false, neverSaved: false, timeout: 60_000 };
  const pdu = { ...defaults, agent: 'fence_apc', params: { plug: '010', ssh: 'yes' }, powerOn: true };
  deepEqual(devicesIn(POWER), [
    [pdu],
    [
      { ...pdu, timeout: 120_000 },
      { ...defaults, agent: 'fence_wti' },
    ],
  ]);
});

test('an invalid entry names its place, quotes no value, and leaves the rest in force', () => {
  const device = (keys: string) => `{ agent: fence_apc, ${keys} }`;
  for (const [entry, expected] of [
    ['', /alice: must be a map/],
    ['[]', /1 to 8/],
    ['{ agent: /bin/sh }', /agent: must be the name/],
    ['{ agent: fence_scsi }', /does not switch power/],
    ['{ agnet: fence_apc }', /did you mean agent/],
    [device('ip: 192.0.2.1'), /move it under `params`/],
    [device('password: hunter2'), /its file under `secrets`/],
    [device('params: { pass: hunter2 }'), /is a secret/],
    [device('timeout: 1h'), /timeout: must be a duration/],
    [device('powerOn: maybe'), /powerOn: must be true or false/],
    [device('params: { action: reboot }'), /params.action/],
    [device('params: { method: Cycle }'), /params.method/],
    [device('params: { missing-as-off: 1 }'), /could read as off/],
    [device('params: { ip: "a\\naction=on" }'), /line break/],
    [device('params: { plug: [1, 2] }'), /single value/],
    [device('params: { passwd: hunter2 }'), /is a secret/],
    [device('params: { password:hunter2 }'), /space after each colon/],
    [device('params: { password: a,hunter2 }'), /comma/],
    [device('secrets: { password: hunter2 }'), /absolute path/],
    [device('secrets: { plug: /etc/plug }'), /selects the machine/],
  ] as const) {
    const { lists, power } = parsePolicy(
      `allow: { service: [a.service] }\npower:\n  alice: ${entry}\n  bob: { agent: fence_apc }\n`,
      'p',
    );
    const problem = power?.[0]?.problem ?? '';
    match(problem, /^p:3: power\.alice/);
    match(problem, expected);
    doesNotMatch(problem, /hunter2/);
    deepEqual([lists.service?.length, power?.[1]?.devices.length], [1, 1]);
  }
});

test('a YAML error does not quote a password', () => {
  for (const value of ['*hunter2', '|hunter2', '"a"hunter2', '!x!hunter2', ']hunter2', '\n        *hunter2'])
    throws(
      () => parsePolicy(`power:\n  alice:\n    params:\n      password: ${value}\n`, 'p'),
      (error: Error) => /^p:\d/.test(error.message) && !error.message.includes('hunter2'),
    );
});

test('policy allow preserves the devices', () => {
  for (const text of [POWER, `allow:\n${POWER}`, `${POWER}allow: {}\n`])
    deepEqual(devicesIn(withAllowed(text, { list: 'service', value: 'a.service' }, 'p')), devicesIn(POWER));
});

test('power alone is a policy, unless allowed resources have vanished', async () => {
  await using directory = await mkdtempDisposable(`${tmpdir()}/holdfast-power-`);
  const path = `${directory.path}/policy.yaml`;
  await writeFile(path, POWER, { mode: 0o644 });
  for (const before of [POWER, 'allow:\n']) equal((await policyInForce(path, before)).fileError, undefined);
  equal((await policyInForce(path, `${POWER}allow: { service: [a.service] }\n`)).rules.lists.service?.length, 1);
});
