import { deepEqual, equal, match, notEqual, ok, rejects } from 'node:assert/strict';
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { chmod, mkdtemp, readFile, rename, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { GivenCertificate } from './given-certificate.ts';
import { ownCertificate, pinnableCertificates } from './own-certificate.ts';
import { selfSigned } from './self-signed.ts';

const DAY_MS = 24 * 3_600_000;
const NOW = Date.now();

let dir: string;
let logged: string[];
const log = (text: string) => void logged.push(text);
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'holdfast-tls-'));
  logged = [];
});
afterEach(() => rm(dir, { recursive: true }));

describe('the coordinator’s own certificate', () => {
  const at = (main: string) => ownCertificate(dir, { main, others: ['localhost', '2001:db8::1'] }, log);

  test('is created once, names the machine, is not a CA, and is valid at any date', async () => {
    const first = await at('192.0.2.1');
    deepEqual(await at('192.0.2.1'), first);
    deepEqual(logged, []);
    equal((await stat(join(dir, 'tls.key'))).mode & 0o777, 0o600);
    const cert = new X509Certificate(await readFile(join(dir, 'tls.crt')));
    ok(cert.verify(cert.publicKey) && cert.checkIP('192.0.2.1') && cert.checkIP('2001:db8::1') && !cert.ca);
    deepEqual([cert.validFromDate.getTime(), cert.validToDate.getUTCFullYear()], [0, 9999]);
  });

  test('keeps its pin when the address changes or the certificate is damaged', async () => {
    const { pin } = await at('192.0.2.1');
    const moved = await at('ha.example.org');
    equal(moved.pin, pin);
    ok(new X509Certificate(moved.cert).checkHost('ha.example.org'));
    await writeFile(join(dir, 'tls.crt'), 'half');
    equal((await at('ha.example.org')).pin, pin);
  });

  test('gets a new key when the old one is renamed, logs that, and still serves clients that pin the old one', async () => {
    const old = await at('192.0.2.1');
    await rename(join(dir, 'tls.key'), join(dir, 'tls.key.old'));
    const next = await at('192.0.2.1');
    notEqual(next.pin, old.pin);
    match(logged.join(), /made a new .*node set-url/);
    deepEqual(
      (await pinnableCertificates(dir)).map(({ pin }) => pin),
      [next.pin, old.pin],
    );
  });

  test('is never replaced because its key is damaged or readable by others', async () => {
    await at('192.0.2.1');
    await writeFile(join(dir, 'tls.key'), 'half');
    await rejects(at('192.0.2.1'), /tls\.key is not a P-256 private key: restore it/);
    await chmod(join(dir, 'tls.key'), 0o644);
    await rejects(at('192.0.2.1'), /can be read by others.*chmod 600/);
  });
});

describe('the administrator’s certificate', () => {
  const files = () => ({ cert: join(dir, 'fullchain.pem'), key: join(dir, 'privkey.pem') });

  /** Renews like certbot: writes new files, then switches the links one after the other. */
  async function issue(number: number, fromDay = -1, toDay = 89) {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    const validity = { from: new Date(NOW + fromDay * DAY_MS), to: new Date(NOW + toDay * DAY_MS) };
    const pair = {
      key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
      cert: selfSigned(privateKey, ['*.example.org', 'ha.example.org'], validity),
    };
    const link = async (...which: ('cert' | 'key')[]) => {
      for (const one of which) {
        await writeFile(join(dir, `${one}${number}`), pair[one]);
        await rm(files()[one], { force: true });
        await symlink(`${one}${number}`, files()[one]);
      }
    };
    return { pair, link };
  }

  async function started() {
    const first = await issue(1);
    await first.link('cert', 'key');
    return { first, given: await GivenCertificate.read(files(), log) };
  }

  test('is renewed without a warning when its two files are replaced at different moments', async () => {
    const { first, given } = await started();
    equal(given.hostFor('0.0.0.0'), 'ha.example.org');
    const second = await issue(2);
    await second.link('cert');
    equal(await given.poll(NOW), false);
    deepEqual(given.pair, first.pair);
    await second.link('key');
    equal(await given.poll(NOW), true);
    deepEqual(given.pair, second.pair);
    equal(await given.poll(NOW), false);
    match(logged.join('\n'), /^uses the renewed [^\n]*$/);
  });

  for (const [what, spoil, expected] of [
    ['a key that does not match', async () => (await issue(2)).link('key'), /is not the key of the first certificate/],
    ['a missing file', () => rm(files().key), /cannot read .*privkey\.pem/],
    ['an empty file', () => writeFile(files().cert, ''), /is not a PEM certificate/],
    ['an expired one', async () => (await issue(2, -9, -1)).link('cert', 'key'), /has expired/],
    ['one that is not valid yet', async () => (await issue(2, 1, 9)).link('cert', 'key'), /is not valid before/],
  ] as const)
    test(`stays in use after ${what}, with one warning`, async () => {
      const { first, given } = await started();
      await spoil();
      for (let poll = 0; poll < 4; poll++) equal(await given.poll(NOW), false);
      deepEqual(given.pair, first.pair);
      equal(logged.length, 1);
      match(logged.join(), expected);
    });

  test('causes one warning a day before and after its expiry', async () => {
    const { given } = await started();
    for (const day of [70, 80, 80.5, 81.5, 90]) await given.poll(NOW + day * DAY_MS);
    deepEqual(
      logged.map((line) => /expires at|has expired/.exec(line)?.[0]),
      ['expires at', 'expires at', 'has expired'],
    );
  });
});
