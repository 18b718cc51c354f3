import { deepEqual, equal, rejects } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createServer, type SecureVersion } from 'node:tls';
import { promisify } from 'node:util';
import { selfSigned, type Validity } from '../../cli/machine/tls/self-signed.ts';
import { pinOfKey, withPin } from '../../schemas/wire/pin.ts';
import { agentFor, PIN_MISMATCH } from './tls-trust.ts';
import { TextWebSocket } from './websocket.ts';

/** A TLS server that answers anything with 204, and records the requests. */
async function server(t: TestContext, host: string, validity?: Validity, maxVersion: SecureVersion = 'TLSv1.3') {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const cert = selfSigned(privateKey, [host], validity);
  const received: string[] = [];
  const listener = createServer(
    { cert, key: privateKey.export({ type: 'pkcs8', format: 'pem' }), maxVersion },
    (socket) => {
      socket.on('error', () => socket.destroy());
      socket.once('data', (bytes) => {
        received.push(String(bytes));
        socket.end('HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n');
      });
    },
  );
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  t.after(() => listener.close());
  const url = new URL(`https://127.0.0.1:${(listener.address() as AddressInfo).port}/`);
  const closed = () => new Promise((resolve) => listener.close(resolve));
  return { url, cert, pin: pinOfKey(publicKey), received, closed };
}

async function ask(url: URL, agent = agentFor(url)): Promise<number> {
  const [response] = await once(request(url, { agent, headers: { authorization: 'secret' } }).end(), 'response');
  response.resume();
  return response.statusCode;
}

for (const version of ['TLSv1.2', 'TLSv1.3'] as const)
  test(`a server with another key than the pinned one gets no byte of a request (${version})`, async (t) => {
    const { url, received, closed } = await server(t, '127.0.0.1', undefined, version);
    const wrong = withPin(url, '0'.repeat(64));
    const agent = agentFor(wrong);
    // the second would resume the session of the first
    await rejects(ask(wrong, agent), { code: PIN_MISMATCH });
    await rejects(ask(wrong, agent), { code: PIN_MISMATCH });
    const options = { headers: {}, timeoutMs: 60_000, maxBytes: 100 };
    await rejects(TextWebSocket.open(wrong, options, { onText() {}, onClose() {} }), { code: PIN_MISMATCH });
    await closed();
    deepEqual(received, []);
  });

test('a pinned key is trusted whatever the certificate’s names and dates, and no request contains the pin', async (t) => {
  const { url, pin, received } = await server(t, 'elsewhere.example', { from: new Date(0), to: new Date(1_000) });
  const agent = agentFor(withPin(url, pin));
  equal(await ask(withPin(url, pin), agent), 204);
  equal(await ask(withPin(url, pin), agent), 204);
  equal(received.join().includes(pin), false);
  await rejects(ask(url));
});

test('without a pin, the system’s certificate store is used', async (t) => {
  const { url, cert } = await server(t, '127.0.0.1');
  const dir = await mkdtemp(join(tmpdir(), 'holdfast-trust-'));
  t.after(() => rm(dir, { recursive: true }));
  await writeFile(join(dir, 'store.pem'), cert);
  const script = `
    import { once } from 'node:events';
    import { get } from 'node:https';
    import { withSystemAuthorities } from ${JSON.stringify(join(import.meta.dirname, 'tls-trust.ts'))};
    const ask = () => once(get(process.argv[1]), 'response').then(([response]) => response.resume().statusCode);
    console.log(await ask().catch((error) => error.code), String(await withSystemAuthorities(ask)));`;
  const env = { SSL_CERT_FILE: join(dir, 'store.pem'), SSL_CERT_DIR: dir };
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script, url.href], {
    env,
  });
  equal(stdout, 'DEPTH_ZERO_SELF_SIGNED_CERT 204\n');
});
