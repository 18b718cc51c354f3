/** Repairs arguments copied from chats and web pages, which turn `--` into a dash and change quotation marks. */

const OPENING = /^[\u201c\u201e\u00ab]/;
const CLOSING = /[\u201c\u201d\u00bb]$/;

/** `–wait 5m --reason “disk swap”` is `--wait 5m --reason "disk swap"`. */
export function asTyped(args: readonly string[]): string[] {
  const meant: string[] = [];
  for (let index = 0; index < args.length; index++) {
    // the rest belongs to another program
    if (args[index] === '--') return [...meant, ...args.slice(index)];
    const word = (args[index] ?? '').replace(/^[\u2013\u2014](?=[a-z])/, (_, at: number, text: string) =>
      /^.[a-z]$/.test(text.slice(at)) ? '-' : '--',
    );
    const end = OPENING.test(word) ? args.findIndex((one, at) => at >= index && CLOSING.test(one)) : -1;
    if (end === -1) meant.push(word);
    else {
      meant.push([word, ...args.slice(index + 1, end + 1)].join(' ').slice(1, -1));
      index = end;
    }
  }
  return meant;
}
