/** One cause makes one message, however many groups it concerns: a switch that fails makes two hundred. */

interface About {
  readonly subject?: string | undefined;
  /** Of different kinds none are joined. */
  readonly kind: string;
  readonly texts: readonly string[];
}

/** Stands for the group. */
const IT = '\u0000';
const PLURALS: Readonly<Record<string, string>> = { is: 'are', was: 'were', has: 'have', runs: 'run' };

/**
 * @param names the names of several groups, as a part of a sentence.
 * @returns the items, each with its texts; of those that say the same of several groups the first, with the names of all.
 */
export function saidTogether<Item>(
  items: readonly Item[],
  about: (item: Item) => About,
  groups: Readonly<Record<string, unknown>>,
  names: (groups: readonly string[]) => string,
): { readonly item: Item; readonly texts: readonly string[] }[] {
  const told = new Map<string, { readonly item: Item; readonly texts: readonly string[]; readonly of: string[] }>();
  for (const item of items) {
    const { subject = '', kind, texts } = about(item);
    // letters of other words are not the group
    const name = new RegExp(`(?<![\\w-])${subject}(?![\\w-])`, 'g');
    const isOfGroup = groups[subject] !== undefined;
    const said = isOfGroup ? texts.map((text) => text.replace(name, IT)) : texts;
    const key = JSON.stringify([kind, ...said]);
    const same = told.get(key);
    if (same === undefined) told.set(key, { item, texts, of: [subject] });
    else if (isOfGroup) same.of.push(subject);
  }
  return [...told].map(([key, { item, texts, of }]) => {
    if (of.length < 2) return { item, texts };
    const [, ...said] = JSON.parse(key) as string[];
    return { item, texts: said.map((text) => named(text, names(of))) };
  });
}

const named = (text: string, all: string): string =>
  text
    .replace(new RegExp(`${IT} (${Object.keys(PLURALS).join('|')})\\b`, 'g'), (_, verb) => `${IT} ${PLURALS[verb]}`)
    .replaceAll(IT, all);
