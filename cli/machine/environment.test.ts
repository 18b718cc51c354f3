import { deepEqual, equal, match, throws } from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { ran, type Stub, stubCoordinator } from '../testing/terminal.ts';
import { asTyped } from '../typed-arguments.ts';
import { listenAddress, standbyIn, tlsChoice } from './environment.ts';

let stub: Stub;
before(async () => {
  stub = await stubCoordinator(() => ({ body: { schema: 'holdfast/revisions/v1', revisions: [] } }));
});
after(() => stub.close());

describe('environment variables from files and tools', () => {
  const formats: Readonly<Record<string, (value: string) => string>> = {
    'with quotes, as docker --env-file keeps them': (value) => `"${value}"`,
    'with the line end of Windows': (value) => `${value}\r`,
    'with blanks around': (value) => ` ${value} `,
  };
  for (const [how, written] of Object.entries(formats))
    test(how, async () => {
      const env = Object.fromEntries(Object.entries(stub.env).map(([name, value]) => [name, written(value)]));
      const { exit, err } = await ran(['config', 'history'], { env });
      equal(exit, 0, err);
      equal(stub.asked.at(-1)?.headers.authorization, 'Bearer secret');
      equal(stub.asked.at(-1)?.path, '/v1/clusters/shop/config/history');
    });

  test('an invalid variable is named in the error', async () => {
    const { err } = await ran(['config', 'history'], { env: { ...stub.env, HOLDFAST_URL: 'http://[' } });
    match(err, /HOLDFAST_URL: “http:\/\/\[” is not a URL/);
    const { err: token } = await ran(['config', 'history'], { env: { ...stub.env, HOLDFAST_TOKEN: 'a b' } });
    match(token, /HOLDFAST_TOKEN holds more than one token/);
  });
});

describe('where the coordinator listens', () => {
  for (const given of [
    '192.0.2.13:8443',
    '"192.0.2.13:8443"',
    '192.0.2.13:8443\r',
    '192.0.2.13:8443 # the LAN',
    '192.0.2.13:8443# the LAN',
    'http://192.0.2.13:8443/',
  ])
    test(JSON.stringify(given), () => equal(listenAddress(given, {}), '192.0.2.13:8443'));

  const place =
    /HOLDFAST_LISTEN in \/etc\/default\/holdfast-coordinator is .*\nNext: write it there as HOLDFAST_LISTEN=127.0.0.1:8443, without `export`/;
  const serve = (listen: string, env = {}) => ran(['serve', '--listen', listen, '--data', '/nonexistent'], { env });
  test('a line that systemd ignores is reported with its file', async () => {
    const { exit, err } = await serve('');
    match(err, place);
    equal(exit, 64);
  });
  test('an invalid address is reported with its file', async () => {
    const { err } = await serve('8443', { HOLDFAST_LISTEN: '8443' });
    match(err, place);
    match(err, /is “8443”, not ADDRESS:PORT/);
  });
});

for (const given of ['https://ha.example.org', '"https://ha.example.org"', '"https://ha.example.org" # the first'])
  test(`HOLDFAST_STANDBY_OF=${given}`, () =>
    equal(standbyIn({ HOLDFAST_STANDBY_OF: given }), 'https://ha.example.org'));

test('an agent whose unit passes a wrong option names the file that sets it', async () => {
  const { exit, err } = await ran(['agent', '--rest=none'], { env: { HOLDFAST_AGENT_OPTIONS: '--rest=none' } });
  match(err, /HOLDFAST_AGENT_OPTIONS in \/etc\/default\/holdfast is “--rest=none”/);
  equal(exit, 64);
});

describe('arguments pasted from a chat or a web page', () => {
  const commands: readonly (readonly [typed: string, meant: readonly string[]])[] = [
    ['move db –wait 5m', ['move', 'db', '--wait', '5m']],
    ['events –f —since 2h', ['events', '-f', '--since', '2h']],
    [
      'group pause „db“ --reason “new disk swap” --for 1h',
      ['group', 'pause', 'db', '--reason', 'new disk swap', '--for', '1h'],
    ],
    ['group pause db --reason “new disk', ['group', 'pause', 'db', '--reason', '“new', 'disk']],
  ];
  for (const [typed, meant] of commands) test(typed, () => deepEqual(asTyped(typed.split(' ')), meant));

  test('are normalised before the command receives them', async () => {
    const { exit, err } = await ran(['config', 'history', '–json'], { env: stub.env });
    equal(exit, 0, err);
  });
});

test('a token file as PowerShell writes it', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-token-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'token');
  writeFileSync(file, Buffer.from('\ufeffsecret\r\n', 'utf16le'), { mode: 0o600 });
  const { exit, err } = await ran(['config', 'history', '--token-file', file], { env: stub.env });
  equal(exit, 0, err);
  equal(stub.asked.at(-1)?.headers.authorization, 'Bearer secret');
});

describe('whether the coordinator speaks TLS', () => {
  const own = { files: undefined, allowsHttp: false };
  const files = { HOLDFAST_TLS_CERT: 'c.pem', HOLDFAST_TLS_KEY: '"k.pem"' };

  test('is off unless an option or a variable enables it', () => {
    equal(tlsChoice({}, {}), undefined);
    equal(tlsChoice({}, { HOLDFAST_TLS: 'no', ...files }), undefined);
    deepEqual(tlsChoice({ tls: true }, { HOLDFAST_TLS: 'no' }), own);
    deepEqual(tlsChoice({}, { HOLDFAST_TLS: 'Yes # since May', HOLDFAST_ALLOW_HTTP: '1' }), {
      ...own,
      allowsHttp: true,
    });
    deepEqual(tlsChoice({}, files), { ...own, files: { cert: 'c.pem', key: 'k.pem' } });
  });

  test('is never off because of an invalid setting', () => {
    throws(() => tlsChoice({}, { HOLDFAST_TLS: 'ys' }), /HOLDFAST_TLS is “ys”, not yes or no/);
    throws(() => tlsChoice({ cert: 'c.pem' }, {}), /go together/);
  });

  test('the pin in the URL of a standby’s primary is not treated as a comment', () => {
    equal(standbyIn({ HOLDFAST_STANDBY_OF: 'https://a/#sha256=00 # the first' }), 'https://a/#sha256=00');
  });
});
