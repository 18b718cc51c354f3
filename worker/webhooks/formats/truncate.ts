const ELLIPSIS = '…';
/** An HTML entity, a backslash escape or a code point. */
const INDIVISIBLE = /&[a-z]{2,3};|\\?./gsu;

const encoder = new TextEncoder();
const bytesOf = (text: string) => encoder.encode(text).length;

/** Limits text to `maxBytes` of UTF-8, which also satisfies a limit in characters. It never splits an escape. */
export function truncate(text: string, maxBytes: number): string {
  if (bytesOf(text) <= maxBytes) return text;
  let bytes = bytesOf(ELLIPSIS);
  for (const { 0: unit, index } of text.matchAll(INDIVISIBLE)) {
    bytes += bytesOf(unit);
    if (bytes > maxBytes) return text.slice(0, index) + ELLIPSIS;
  }
  return text;
}
