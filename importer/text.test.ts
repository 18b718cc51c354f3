import { equal, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { decode } from './text.ts';

const read = (bytes: Buffer | string) => decode(Buffer.from(bytes), 'old');
const PLAIN = '# Müller\nnode alice\n';

for (const [name, bytes] of Object.entries({
  'a byte order mark': `\ufeff${PLAIN}`,
  CRLF: PLAIN.replaceAll('\n', '\r\n'),
  'UTF-16': Buffer.from(`\ufeff${PLAIN}`, 'utf16le'),
  'UTF-16 in big-endian order without a mark': Buffer.from(PLAIN, 'utf16le').swap16(),
  'Latin-1': Buffer.from(PLAIN, 'latin1'),
  'non-breaking spaces': PLAIN.replaceAll(' ', '\u00a0'),
  'colours of a terminal': PLAIN.replace('node', '\u001b[33mnode\u001b(B\u001b[m'),
  'no end of the last line': PLAIN.trimEnd(),
}))
  test(`a file with ${name} decodes to plain text`, () => equal(read(bytes), PLAIN));

test('a line in Latin-1 leaves the lines in UTF-8 as they are', () => {
  equal(read(Buffer.concat([Buffer.from('# ä\n', 'latin1'), Buffer.from('path=/srv/ä\n')])), '# ä\npath=/srv/ä\n');
});

test('typographic quotes and dashes become plain, except inside plain quotes', () => {
  for (const [pasted, meant] of [
    ['ip=”192.0.2.1″ nic=“eth0" a=‘b c’', `ip="192.0.2.1" nic="eth0" a='b c'`],
    ['pcs –f cib resource create a –group web', 'pcs -f cib resource create a --group web'],
    ['location l a –inf: bob score=–INFINITY', 'location l a -inf: bob score=-INFINITY'],
    ['description="the “main” one, Bob’s"', 'description="the “main” one, Bob’s"'],
  ])
    equal(read(`${pasted}\n`), `${meant}\n`);
});

test('compressed and binary files are rejected with advice', () => {
  throws(() => read(gzipSync(PLAIN)), { message: 'old is compressed', next: /zcat/ });
  throws(() => read(Buffer.from('\x7fELF\x02\x01\x01\0\0', 'latin1')), { message: 'old is not text' });
});
