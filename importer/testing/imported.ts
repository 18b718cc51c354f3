/** Imports a test's files and gives access to the document and report. */
import { deepEqual, ok } from 'node:assert/strict';
import * as fc from 'fast-check';
import { parse } from 'yaml';
import type { Draft } from '../draft.ts';
import { NOT_UNDERSTOOD, outputOf } from '../output/index.ts';
import { type Given, ImportError, type Source } from '../source.ts';

type Translator = (sources: readonly Source[], given: Given) => Draft;

export interface Context {
  readonly nodes?: readonly string[];
  /** The results of `find`, by pattern. */
  readonly found?: Readonly<Record<string, string>>;
}

/** Fails if a line has no verdict. A string is the content of a file. */
export function imported(translate: Translator, files: readonly (string | Source)[], context: Context = {}) {
  const sources = files.map((file, index) => (typeof file === 'string' ? { name: `file${index}`, text: file } : file));
  const found = new Map(Object.entries(context.found ?? {}).map(([name, text]) => [name, { name, text }]));
  const find: Given['find'] = (pattern) => [found.get(pattern) ?? []].flat();
  const draft = translate(sources, { find, ...(context.nodes === undefined ? {} : { nodes: context.nodes }) });
  const output = outputOf(draft, sources, [...found.values()]);
  const passages = output.sources.flatMap((source) => source.passages);
  deepEqual(
    passages.filter(({ findings }) => findings.includes(NOT_UNDERSTOOD)).flatMap(({ lines }) => lines),
    [],
    'lines without a verdict',
  );
  const { nodes, groups } = parse(output.document);
  return {
    nodes,
    groups,
    whole: output.whole,
    findings: output.findings,
    /** The steps before `apply`, each with its commands on further lines. */
    steps: output.steps.before.map(({ why, commands }) => [why, ...commands].join('\n')),
    /** The verdict and the findings of the first line that has this text. */
    verdictOn(text: string): string {
      const source = [...sources, ...found.values()].find((one) => one.text.includes(text));
      const line = (source?.text.split('\n') ?? []).findIndex((one) => one.includes(text)) + 1;
      const own = output.sources.find(({ name }) => name === source?.name)?.passages;
      const passage = own?.find(({ lines }) => lines.includes(line));
      ok(passage, `no line has ${text}`);
      return `${passage.verdict}: ${passage.findings.map(({ what }) => what).join(' | ')}`;
    },
    script: (name: string, node?: string) =>
      draft.scripts.find((one) => one.name === name && one.node === node)?.command ?? '',
    file: (name: string, node?: string) =>
      draft.files.find((one) => one.path.endsWith(`/${name}`) && one.node === node)?.text ?? '',
  };
}

/** Asserts that random text and corrupted copies of `valid` give an `ImportError` or a verdict for every line. */
export async function survivesCorruption(translate: Translator, valid: string, numRuns = 40): Promise<void> {
  const piece = fc.oneof(
    fc.constantFrom(...new Set(valid.split(/ +/))),
    fc.constantFrom(...'{}[]"\'\\\n#$@~=,:/. ', '', '__proto__', 'constructor', '-1', '1e99'),
  );
  const edits = fc.array(fc.tuple(fc.nat(valid.length), fc.nat(12), piece), { minLength: 1, maxLength: 4 });
  const damaged = edits.map((all) =>
    all.reduce((text, [at, cut, put]) => text.slice(0, at) + put + text.slice(at + cut), valid),
  );
  const random = fc.oneof(
    fc.string({ unit: 'binary' }),
    fc.array(piece, { maxLength: 60, size: 'max' }).map((pieces) => pieces.join(' ')),
  );
  await fc.assert(
    fc.property(fc.oneof({ arbitrary: damaged, weight: 4 }, { arbitrary: random, weight: 1 }), (text) => {
      try {
        imported(translate, [`${text}\n`]);
      } catch (error) {
        if (!(error instanceof ImportError)) throw error;
      }
    }),
    { seed: 21, numRuns },
  );
}
