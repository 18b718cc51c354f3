/**
 * Reads text from users: files in the encodings that editors save, and values with the typographic quotes, dashes and
 * spaces that word processors, chats and web pages insert.
 */

type ReadText =
  { readonly ok: true; readonly text: string } | { readonly ok: false; readonly line: number; readonly detail: string };

const STRICTLY = { fatal: true, ignoreBOM: false };

/** Decodes UTF-8 or UTF-16, with or without a byte order mark. An error names the first invalid line. */
export function readText(bytes: Uint8Array): ReadText {
  const encoding = encodingOf(bytes);
  try {
    return { ok: true, text: new TextDecoder(encoding, STRICTLY).decode(bytes) };
  } catch {
    const name = encoding === 'utf-8' ? 'UTF-8' : 'UTF-16';
    const line = encoding === 'utf-8' ? firstBadLine(bytes) : 1;
    return { ok: false, line, detail: `not ${name} (line ${line}); save it as UTF-8` };
  }
}

/** Like {@link readText}, but replaces invalid bytes, for the caller's validation to reject. */
export const decoded = (bytes: Uint8Array): string => new TextDecoder(encodingOf(bytes)).decode(bytes);

/** The encoding by the first two bytes (YAML 1.2, 5.2): documents begin with an ASCII character. */
function encodingOf([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be';
  return 'utf-8';
}

function firstBadLine(bytes: Uint8Array): number {
  const decoder = new TextDecoder('utf-8', STRICTLY);
  for (let line = 1, start = 0; ; line++) {
    const end = bytes.indexOf(0x0a, start);
    try {
      decoder.decode(bytes.subarray(start, end === -1 ? undefined : end));
    } catch {
      return line;
    }
    if (end === -1) return line;
    start = end + 1;
  }
}

/** Turns CRLF and CR into LF. */
export const withPlainLines = (text: string): string => text.replaceAll(/\r\n?/g, '\n');

/** Turns line breaks and tabs into a space, and other controls, direction overrides and lone surrogates into U+FFFD. */
export const singleLine = (text: string): string =>
  text
    .replaceAll(/[\t-\r\u0085\u2028\u2029]+/g, ' ')
    .replaceAll(/[\p{Cc}\p{Cs}\u202a-\u202e\u2066-\u2069]/gu, '\ufffd');

/** Characters that look like a blank. */
const ODD_BLANKS = '\\u00a0\\u1680\\u2000-\\u200a\\u202f\\u205f\\u3000';
/** Invisible characters: soft hyphens, joiners, marks of writing direction and byte order. */
const INVISIBLE = '\\u00ad\\u200b-\\u200f\\u202a-\\u202e\\u2060-\\u2064\\u2066-\\u2069\\ufeff';
const oddBlanks = new RegExp(`[${ODD_BLANKS}]`, 'g');
const invisible = new RegExp(`[${INVISIBLE}]`, 'g');
const anyOdd = new RegExp(`[${ODD_BLANKS}${INVISIBLE}]`);

export const hasOddBlanks = (text: string): boolean => anyOdd.test(text);

/** Replaces odd blanks by plain ones, and removes invisible characters. */
export const withPlainBlanks = (text: string): string => text.replaceAll(invisible, '').replaceAll(oddBlanks, ' ');

/** Dashes that stand for one hyphen. The long dash (—) is not among them: some programs put it for two. */
const DASHES = /[\u2010-\u2013\u2212\ufe63\uff0d]/g;
const PLAIN = /^[\w./:@%+=,-]*$/;
/** Quotation marks, also of Markdown. */
const MARKS = '"\'`\\u00ab\\u00bb\\u2018-\\u201f\\u2039\\u203a';
const QUOTED = new RegExp(`^[${MARKS}]([^${MARKS}]*)[${MARKS}]$`);

/** Normalises spaces and dashes, and strips surrounding quotes. For values that never contain them on purpose. */
export function plainValue(text: string): string {
  if (PLAIN.test(text)) return text;
  // full-width letters, as keyboards for Chinese and Japanese write them
  const plain = withPlainBlanks(text.normalize('NFKC')).trim().replaceAll(DASHES, '-');
  return QUOTED.exec(plain)?.[1]?.trim() ?? plain;
}

/**
 * Finds `vip:192.0.2.10/24` and `vip=192.0.2.10/24`, which YAML reads as one word.
 * @param keys the keys that are valid there; default: any.
 */
export function mistypedPair(
  text: string,
  keys?: readonly string[],
): { detail: string; suggestion: string } | undefined {
  const [, key, mark, value] = /^([A-Za-z][\w-]*)(:| *[=\uff1a] *)([^\s:=].*)$/.exec(text) ?? [];
  if (key === undefined || keys?.includes(key) === false) return undefined;
  if (mark === ':' && value?.startsWith('//'))
    return { detail: `a URL must follow its key, \`${key}\``, suggestion: `${key}: ${text}` };
  const detail =
    mark === ':' ? `a space is missing after \`${key}:\`` : 'separate key and value with a colon and a space';
  return { detail, suggestion: `${key}: ${value}` };
}
