import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { plainValue, readText, withPlainBlanks, withPlainLines } from './text.ts';

const TEXT = 'cluster: shop\n# Müller\nnodes: [alice]\n';
const utf16le = Buffer.from(TEXT, 'utf16le');
const utf16be = Buffer.from(utf16le).swap16();

for (const [what, bytes] of Object.entries({
  'UTF-8': Buffer.from(TEXT),
  'UTF-8 with a byte order mark': Buffer.from(`\ufeff${TEXT}`),
  'UTF-16 as Windows writes it': Buffer.from(`\ufeff${TEXT}`, 'utf16le'),
  'UTF-16 without its mark': utf16le,
  'UTF-16 in the other order': Buffer.concat([Buffer.from([0xfe, 0xff]), utf16be]),
  'the same without its mark': utf16be,
}))
  test(`read: ${what}`, () => deepEqual(readText(bytes), { ok: true, text: TEXT }));

test('other encodings are refused with the line number', () => {
  const refused = (line: number) => ({ ok: false, line, detail: `not UTF-8 (line ${line}); save it as UTF-8` });
  deepEqual(readText(Buffer.from(TEXT, 'latin1')), refused(2));
  deepEqual(readText(Buffer.from('a: b\nc: \u00fc', 'latin1')), refused(2));
  deepEqual(readText(Buffer.from([0xff, 0xfe, 0x61])), {
    ok: false,
    line: 1,
    detail: 'not UTF-16 (line 1); save it as UTF-8',
  });
  deepEqual(readText(new Uint8Array()), { ok: true, text: '' });
});

test('line ends and blanks become plain', () => {
  equal(withPlainLines('a\r\nb\rc\n'), 'a\nb\nc\n');
  equal(withPlainBlanks('\ufeffa\u00a0\u2009b\u200b\u00adc'), 'a  bc');
});

test('typographic quotes, dashes and spaces in a value are normalised', () => {
  const cases = [
    ['192.0.2.10/24\u00a0\u00a0', '192.0.2.10/24'],
    ['“nginx”', 'nginx'],
    ['„nginx“', 'nginx'],
    ['«\u00a0nginx\u00a0»', 'nginx'],
    ['"nginx"', 'nginx'],
    ['`nginx`', 'nginx'],
    ['my\u2013app', 'my-app'],
    ['my\u2014app', 'my\u2014app'],
    ['the "app"', 'the "app"'],
    ['"', '"'],
    ['"/dev/sda" "/srv"', '"/dev/sda" "/srv"'],
  ] as const;
  for (const [typed, meant] of cases) equal(plainValue(typed), meant, JSON.stringify(typed));
});
