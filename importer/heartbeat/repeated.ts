/** A service that stands on several lines. Heartbeat started it for whichever came first; here a unit belongs to one group. */
import type { Line } from './files.ts';
import { fromWord, isService, type Surroundings } from './resources.ts';

export interface Runner {
  readonly group: string;
  /** The node that its line begins with. Undefined: it runs on every node. */
  readonly first?: string;
}

/** By the word of the service. */
export type Running = Map<string, Runner>;

const isAddress = (word: string) => /^((\d+\.){3}\d+(\/|$)|IP(addr2?|v6addr)::)/i.test(word);

/** Gives a group of its own to each service that several nodes run at once, unless it may need a disk or a script of its line. */
export function runEverywhere(lines: readonly Line[], surroundings: Surroundings): Running {
  const { sheet } = surroundings;
  const running: Running = new Map();
  const uses = lines.flatMap((line) => line.rest.map((word) => ({ line, word })));
  const plain = new Map<Line, boolean>();
  const isPlain = (line: Line) =>
    plain.get(line) ??
    plain
      .set(
        line,
        line.rest.every(({ text }) => isAddress(text) || isService(text, surroundings)),
      )
      .get(line);
  for (const [text, own] of Map.groupBy(uses, ({ word }) => word.text)) {
    const word = own[0]?.word;
    const nodes = new Set(own.map(({ line }) => line.first.text.toLowerCase()));
    if (word === undefined || nodes.size < 2 || isAddress(text) || !own.every(({ line }) => isPlain(line))) continue;
    const made = fromWord(word, surroundings);
    if (made.is !== 'carried') continue;
    const name = sheet.groupNames.take(text);
    sheet.add(made.findings, name);
    sheet.group({
      name,
      comment: 'on the lines of several nodes',
      rules: { everywhere: true },
      comments: {},
      at: word.at,
      resources: [{ written: made.written, old: [text], at: word.at }],
    });
    running.set(text, { group: name });
  }
  return running;
}
