/** Runs `crm_simulate` on files in a private directory, never against a live cluster. */
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { run } from '../../node-agent/system/index.ts';
import { type Placements, placementsIn, rename, setNode } from './cib.ts';
import { type Element, parseXml, xmlText } from './xml.ts';

const TIMEOUT_MS = 60_000;
/** Without stickiness Pacemaker may never converge. */
const MAX_TRANSITIONS = 5;

export class SimulationError extends Error {}

/**
 * @param cold a CIB in which nothing runs.
 * @param names each node's name during the simulation.
 * @returns placements under the real node names, by scenario: `up`, `down NODE`, `back NODE`.
 * @throws {SimulationError} with the program's error message.
 */
export async function simulate(
  program: string,
  cold: Element,
  names: ReadonlyMap<string, string>,
): Promise<Map<string, Placements>> {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'holdfast-compare-'));
  const ownNames = new Map([...names].map(([own, other]) => [other, own]));
  const next = async (before: Element, change: (cib: Element) => void = () => {}) => {
    const cib = structuredClone(before);
    change(cib);
    rename(cib, names);
    const after = await settled(program, cib, directory.path);
    rename(after, ownNames);
    return after;
  };

  const up = await next(cold);
  const places = new Map([['up', placementsIn(up)]]);
  for (const node of names.keys()) {
    const down = await next(up, (cib) => setNode(cib, node, 'down'));
    const back = await next(down, (cib) => setNode(cib, node, 'up'));
    places.set(`down ${node}`, placementsIn(down)).set(`back ${node}`, placementsIn(back));
  }
  return places;
}

/** Pacemaker may need several transitions: one starts a clone, and the next moves what depends on it. */
async function settled(program: string, first: Element, directory: string): Promise<Element> {
  let cib = first;
  for (let count = 0; count < MAX_TRANSITIONS; count++) {
    const before = placementsIn(cib);
    cib = await transition(program, cib, directory);
    if (isDeepStrictEqual(placementsIn(cib), before)) break;
  }
  return cib;
}

async function transition(program: string, cib: Element, directory: string): Promise<Element> {
  const [input, output] = [join(directory, 'before.xml'), join(directory, 'after.xml')];
  await writeFile(input, xmlText(cib));
  const env = { LC_ALL: 'C', CIB_file: input, CIB_shadow_dir: directory, TMPDIR: directory, HOME: directory };
  const args = ['--xml-file', input, '--simulate', '--save-output', output, '--quiet'];
  const ran = await run([program, ...args], { env, cwd: directory, timeoutMs: TIMEOUT_MS });
  if (ran.timedOut) throw new SimulationError(`it timed out after ${TIMEOUT_MS / 1_000} s`);
  if (ran.code !== 0) {
    // An older Pacemaker rejects a newer schema but understands most of the content, so retry without validation.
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
