import { deepEqual, equal, ok } from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { until } from './testing/system.ts';
import { TextWebSocket } from './websocket.ts';

/** A client, and the raw socket of its server. */
async function connected(t: TestContext) {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const texts: string[] = [];
  const opening = TextWebSocket.open(
    new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`),
    { headers: {}, timeoutMs: 60_000, maxBytes: 100 },
    { onText: (text) => texts.push(text), onClose() {} },
  );
  const [request, peer] = await once(server, 'upgrade');
  t.after(() => peer.destroy());
  const key = `${request.headers['sec-websocket-key']}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`;
  const accept = createHash('sha1').update(key).digest('base64');
  peer.write(`HTTP/1.1 101 \r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-accept: ${accept}\r\n\r\n`);
  return { client: await opening, peer, texts };
}

/** Decodes masked text frames byte by byte, as RFC 6455 section 5.3 describes it. */
function* framesIn(bytes: Buffer) {
  for (let at = 0; at < bytes.length;) {
    equal(bytes[at], 0x81);
    const short = bytes.readUInt8(at + 1) - 0x80;
    const length = short < 126 ? short : short === 126 ? bytes.readUInt16BE(at + 2) : bytes.readUIntBE(at + 4, 6);
    at += short < 126 ? 2 : short === 126 ? 4 : 10;
    const mask = bytes.subarray(at, at + 4);
    const payload = bytes.subarray(at + 4, at + 4 + length).map((byte, index) => byte ^ mask.readUInt8(index % 4));
    yield { mask: mask.toString('hex'), text: Buffer.from(payload).toString() };
    at += 4 + length;
  }
}

test('texts of every length are framed, each with a fresh mask', async (t) => {
  const { client, peer } = await connected(t);
  const lengths = [...Array(600).keys(), 4_095, 4_096, 65_535, 65_536, 65_537];
  const sent = [...lengths.map((length) => 'abcdefg'.repeat(length).slice(0, length)), 'é“”'];
  const chunks: Buffer[] = [];
  peer.on('data', (chunk: Buffer) => chunks.push(chunk));
  for (const text of sent) client.send(text);
  client.close(1000);
  await once(peer, 'end');
  // without the closing frame
  const frames = [...framesIn(Buffer.concat(chunks).subarray(0, -8))];
  deepEqual(
    frames.map(({ text }) => text),
    sent,
  );
  ok(new Set(frames.map(({ mask }) => mask)).size > frames.length - 3);
});

test('a text arrives whole, from one frame or from fragments that split a character', async (t) => {
  const { peer, texts } = await connected(t);
  peer.write(Buffer.from([0x81, 2, 0xc3, 0xa9, 0x01, 1, 0xc3, 0x80, 1, 0xa9, 0x81, 0]));
  await until('three texts have arrived', () => texts.length === 3);
  deepEqual(texts, ['é', 'é', '']);
});
