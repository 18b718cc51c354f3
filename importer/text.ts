/** Decodes a configuration to plain text, undoing what editors, terminals and web pages did to it. */
import { isUtf8 } from 'node:buffer';
import { readText, withPlainBlanks, withPlainLines } from '../schemas/text.ts';
import { ImportError } from './source.ts';

/** Magic numbers, each with its decompressor. Pacemaker compresses its `pe-input` files with bzip2. */
const COMPRESSED: readonly (readonly [magic: RegExp, program: string])[] = [
  [/^1f8b/, 'zcat'],
  [/^425a683[1-9]31415926/, 'bzcat'],
  [/^fd377a585a00/, 'xzcat'],
  [/^28b52ffd/, 'zstdcat'],
  [/^504b0304/, 'unzip -p'],
];

/**
 * Reads UTF-8, UTF-16, and lines in Latin-1.
 * @returns text with `\n` at the end of each line.
 * @throws {ImportError} if it is compressed or binary.
 */
export function decode(bytes: Buffer, name: string): string {
  const start = bytes.toString('hex', 0, 8);
  const [, program] = COMPRESSED.find(([magic]) => magic.test(start)) ?? [];
  if (program !== undefined)
    throw new ImportError(`${name} is compressed`, `unpack it: ${program} FILE | holdfast import -`);
  const isWide = bytes[0] === 0 || bytes[1] === 0 || /^(?:fffe|feff)/.test(start);
  const read = isWide || isUtf8(bytes) ? readText(bytes) : ({ ok: true, text: withLatin1(bytes) } as const);
  if (!read.ok || read.text.includes('\0'))
    throw new ImportError(`${name} is not text`, 'pass the configuration file itself; unpack an archive first');
  const text = withPlainCharacters(withPlainLines(read.text));
  return text === '' || text.endsWith('\n') ? text : `${text}\n`;
}

function withLatin1(bytes: Buffer): string {
  return bytes.toString('latin1').replace(/[\u0080-\u00ff][^\n]*/g, (rest) => {
    const own = Buffer.from(rest, 'latin1');
    return isUtf8(own) ? own.toString() : rest;
  });
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: `crm configure show` colours what it prints to a terminal
const COLOURS = /\u001b(?:\[[0-9;]{0,20}m|\(B)/g;
const TYPOGRAPHIC = /[\u2010-\u2014\u2018-\u201e\u2032\u2033\u2212]/;
/** Quoted text. Typographic quotes inside plain ones are part of the value. */
const QUOTED = /"[^"]*"|[“”„″][^"“”„″]*["“”„″]|(?<=^|[\s=])(?:'[^']*'|[‘’‚′][^'‘’‚′]*['‘’‚′])/g;
/** Blogs turn `--group` into `–group`. `-inf:`, `-INFINITY`, `-100` and `-f` keep one hyphen. */
const LONG_OPTION = /(?<=\s)[\u2013\u2014](?!inf\b|infinity\b)(?=[a-z]{2})/g;
const HYPHEN = /[\u2010\u2011\u2212]|(?<=[\s="])[\u2013\u2014](?=\w)/g;

function withPlainCharacters(text: string): string {
  const plain = withPlainBlanks(text.replace(COLOURS, ''));
  if (!TYPOGRAPHIC.test(plain)) return plain;
  return plain.replace(/[^\n]+/g, (line) => (TYPOGRAPHIC.test(line) ? withPlainMarks(line) : line));
}

function withPlainMarks(line: string): string {
  const plainly = (quoted: string) => {
    const mark = /^["“”„″]/.test(quoted) ? '"' : "'";
    return mark + quoted.slice(1, -1) + mark;
  };
  return line.replace(QUOTED, plainly).replace(LONG_OPTION, '--').replace(HYPHEN, '-');
}

/** Preserves line numbers, and returns non-XML text unchanged. A shell prompt may precede the XML. */
export function withoutXmlComments(text: string): string {
  if (!/^(?:[^\n]*\n\s*)?<[?!a-z]/.test(text.slice(0, 4_096).trimStart())) return text;
  return text.replace(/<!--[\s\S]*?(?:-->|$)/g, (comment) => comment.replace(/[^\n]+/g, ''));
}
