/** Any other database, by the `replicationScript` of its resource: a command in the node's policy that prints lines of NAME=VALUE. */
import * as z from 'zod';
import { MAX_NODES, REPLICATION_PROBE_TIMEOUT_MS } from '../../../../../schemas/limits.ts';
import { nameSchema } from '../../../../../schemas/names.ts';
import { LINKS, PERSISTENCES, timelineSchema } from '../../../../../schemas/wire/replication.ts';
import { type GroupCgroup, run, SCRIPT_ENVIRONMENT } from '../../../../system/index.ts';
import { groupEnvironment, type Scripts } from '../../../resource.ts';
import { type Driver, fieldsOf, outputOf, PROBE_OUTPUT_BYTES, type Reading } from './driver.ts';

const words = (text: string) => text.split(/[\s,]+/).filter((word) => word !== '');
const areNodes = (names: string[]) => z.array(nameSchema).max(MAX_NODES).safeParse(names).success;

const printedSchema = z.strictObject({
  link: z.enum(LINKS, `must be one of ${LINKS.join(', ')}`),
  position: z
    .string('is missing')
    .regex(/^\d{1,15}$/, 'must be a whole number of at most 15 digits')
    .transform(Number),
  timeline: z
    .string()
    .refine((text) => timelineSchema.safeParse(text).success, 'must be 1 to 64 letters, digits or of `_.:-`')
    .default('none'),
  persistence: z.enum(PERSISTENCES, `must be one of ${PERSISTENCES.join(', ')}`).default('stop'),
  empty: z.stringbool('must be true or false').default(false),
  synchronous: z
    .string()
    .transform(words)
    .refine(areNodes, `must be the names of at most ${MAX_NODES} nodes`)
    .optional(),
});

/** @param own the built-in driver. Its positions are not comparable, so only its position-free methods are used. */
export function script(name: string, scripts: Scripts | undefined, group: GroupCgroup, own?: Driver): Driver {
  async function probe(): Promise<Reading> {
    const found = scripts?.find(name) ?? { problem: 'this agent has no scripts to run' };
    if ('problem' in found) throw new Error(`${name}: ${found.problem}`);
    const env = { ...SCRIPT_ENVIRONMENT, ...groupEnvironment(scripts) };
    const options = { env, timeoutMs: REPLICATION_PROBE_TIMEOUT_MS, stdoutLimit: PROBE_OUTPUT_BYTES };
    const answer = await group.operate(({ path }) =>
      run(['/bin/sh', '-c', found.command], { ...options, cgroup: path }),
    );
    return readingOf(name, outputOf(name, answer));
  }
  const [detach, inspect] = [own?.detach?.bind(own), own?.inspect?.bind(own)];
  return {
    startsAsStandby: own?.startsAsStandby ?? false,
    probe,
    ...(detach && { detach }),
    ...(inspect && { inspect: () => inspect().then(({ sample: _sample, ...files }) => files) }),
  };
}

export function readingOf(name: string, text: string): Reading {
  const { data, error } = printedSchema.safeParse(Object.fromEntries(fieldsOf(text, '=')));
  if (data === undefined) {
    const problems = error.issues.flatMap((issue) =>
      issue.code === 'unrecognized_keys'
        ? issue.keys.map((key) => `${key} is not a known field`)
        : `${String(issue.path[0])} ${issue.message}`,
    );
    throw new Error(`the output of ${name}: ${problems.join('; ')}`);
  }
  const { empty, ...sample } = data;
  return { sample: { ...sample, ...(empty && { isEmpty: true }) } };
}
