/** Text with emphasis, as data. Markup is read only from literals in the source, never from users’ text. */

type Span = string | { readonly style: 'code' | 'bold'; readonly text: string };
/** A string is always plain text. */
export type RichText = string | readonly Span[];

export const spansOf = (text: RichText): readonly Span[] => (typeof text === 'string' ? [text] : text);

export const bold = (text: string): RichText => [{ style: 'bold', text }];

/** A template in which backticks enclose code. Backticks in its values are ordinary characters. */
export function rich(literals: TemplateStringsArray, ...values: readonly (RichText | number | undefined)[]): RichText {
  const sections: Span[][] = [[]];
  for (const [index, literal] of literals.entries()) {
    const [first = '', ...others] = literal.split('`');
    sections.at(-1)?.push(first);
    sections.push(...others.map((text) => [text]));
    const value = values[index] ?? '';
    sections.at(-1)?.push(...(typeof value === 'object' ? value : [String(value)]));
  }
  return sections.flatMap((spans, index) => (index % 2 === 0 ? spans : { style: 'code', text: plainText(spans) }));
}

/** Reads backticks as code. Only for a text that consists of literals and validated names, such as advice. */
export const withCodeSpans = (text: string): RichText =>
  text.split(/`([^`]+)`/).map((part, index) => (index % 2 === 0 ? part : { style: 'code', text: part }));

export const joinRich = (texts: readonly RichText[], separator: string): RichText =>
  texts.flatMap((text, index) => (index === 0 ? text : [separator, ...spansOf(text)]));

/** For terminals and the API, which show code in backticks. */
export function plainText(text: RichText): string {
  if (typeof text === 'string') return text;
  return text
    .map((span) => (typeof span === 'string' ? span : span.style === 'code' ? `\`${span.text}\`` : span.text))
    .join('');
}
