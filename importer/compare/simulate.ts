/** Asks Pacemaker's `crm_simulate`. It works on files in a private directory, and is never told of a live cluster. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { run } from '../../node-agent/system/index.ts';
import { type PacemakerPlaces, placesIn, rename, setNode } from './cib.ts';
import { type Element, parseXml, xmlText } from './xml.ts';

const TIMEOUT_MS = 60_000;
/** Without stickiness Pacemaker may never come to rest. */
const MAX_TRANSITIONS = 5;

export class SimulationError extends Error {}

/**
 * @param cold a CIB in which nothing runs.
 * @param names the name under which each node takes part.
 * @returns by scenario: `up`, `down NODE`, `back NODE`. Nodes have their own names in it.
 * @throws {SimulationError} with what the program said.
 */
export async function simulate(
  program: string,
  cold: Element,
  names: ReadonlyMap<string, string>,
): Promise<Map<string, PacemakerPlaces>> {
  const directory = await mkdtemp(join(tmpdir(), 'holdfast-compare-'));
  const ownNames = new Map([...names].map(([own, other]) => [other, own]));
  const next = async (before: Element, change: (cib: Element) => void = () => {}) => {
    const cib = structuredClone(before);
    change(cib);
    rename(cib, names);
    const after = await settled(program, cib, directory);
    rename(after, ownNames);
    return after;
  };
  try {
    const up = await next(cold);
    const places = new Map([['up', placesIn(up)]]);
    for (const node of names.keys()) {
      const down = await next(up, (cib) => setNode(cib, node, 'down'));
      const back = await next(down, (cib) => setNode(cib, node, 'up'));
      places.set(`down ${node}`, placesIn(down)).set(`back ${node}`, placesIn(back));
    }
    return places;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Pacemaker may need several transitions: one starts a clone, and the next moves what depends on it. */
async function settled(program: string, first: Element, directory: string): Promise<Element> {
  let cib = first;
  for (let count = 0; count < MAX_TRANSITIONS; count++) {
    const before = placesIn(cib);
    cib = await transition(program, cib, directory);
    if (isDeepStrictEqual(placesIn(cib), before)) break;
  }
  return cib;
}

async function transition(program: string, cib: Element, directory: string): Promise<Element> {
  const [input, output] = [join(directory, 'before.xml'), join(directory, 'after.xml')];
  await writeFile(input, xmlText(cib));
  const env = { LC_ALL: 'C', CIB_file: input, CIB_shadow_dir: directory, TMPDIR: directory, HOME: directory };
  const args = ['--xml-file', input, '--simulate', '--save-output', output, '--quiet'];
  const ran = await run([program, ...args], { env, cwd: directory, timeoutMs: TIMEOUT_MS });
  if (ran.timedOut) throw new SimulationError(`it did not end within ${TIMEOUT_MS / 1_000} s`);
  if (ran.code !== 0) {
    // an older Pacemaker does not know the schema of a newer one, but most of what it says
    if (cib.attributes['validate-with'] !== 'none' && ran.notStarted === undefined)
      return transition(program, { ...cib, attributes: { ...cib.attributes, 'validate-with': 'none' } }, directory);
    throw new SimulationError(ran.notStarted ?? (ran.output.trim().split('\n').at(-1) || `exit code ${ran.code}`));
  }
  const after = parseXml(
    await readFile(output, 'utf8').catch((cause: unknown) => {
      throw new SimulationError('it wrote no result', { cause });
    }),
  );
  if (after === undefined) throw new SimulationError('its result is not XML');
  return after;
}
