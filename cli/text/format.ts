/** Tables, and safe output of text from other machines. */
import { stripVTControlCharacters } from 'node:util';
import { formatElapsed } from '../../schemas/duration.ts';

const withoutBreaks = (text: string) => text.replaceAll(/\s*[\r\n\u2028\u2029]\s*/g, ' ');
const width = (text: string) => stripVTControlCharacters(text).length;

/** Aligned columns, two spaces apart, the header first. A row is one line, and does not end in a space. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [header, ...rows].map((line) => line.map(withoutBreaks));
  const widths = header.map((_, column) => Math.max(...lines.map((line) => width(line[column] ?? ''))));
  return lines
    .map((line) =>
      line
        .map((cell, column) => cell + ' '.repeat(Math.max(0, (widths[column] ?? 0) - width(cell))))
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}

/** How long a start or a stop took: `20ms`, `0.4s`, `1m 10s`. */
export const took = (ms: number): string => (ms < 100 ? `${ms}ms` : formatElapsed(ms));

/** Control characters except line breaks and tabs, and marks of writing direction, which can change how a line reads. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern has to match control characters
const CONTROLS = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g;

/** Text from another machine on one line, without control characters. */
export function oneLine(text: string): string {
  return printable(withoutBreaks(text)).replaceAll('\t', '?');
}

/** Text of several lines from another machine, without control characters. */
export function printable(text: string): string {
  return text.replaceAll('\r\n', '\n').replaceAll(CONTROLS, '?');
}

/** As {@link printable}, but keeps the colours of `paint`. */
export function printableInColour(text: string): string {
  return text
    .split(OUR_COLOURS)
    .map((part, index) => (index % 2 === 0 ? printable(part) : part))
    .join('');
}

/** The escape sequences that `paint` emits. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: terminals take their colours from these
const OUR_COLOURS = /(\u001b\[(?:1|2|22|31|32|33|39)m)/;

/** JSON with all control characters escaped: `JSON.stringify` leaves some. */
export function jsonText(value: unknown): string {
  return JSON.stringify(value).replaceAll(CONTROLS, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
