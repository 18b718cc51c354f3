/**
 * `onStart` and `onStop` of a group name commands in each node's policy. Together they form the group's last resource,
 * so that ordering, failure handling and moves apply to them as to any other.
 */
import * as z from 'zod';
import { formatDuration } from '../duration.ts';
import { OPERATION_TIMES } from '../limits.ts';
import { nameSchema, scriptNameSchema } from '../names.ts';
import { common } from './common.ts';
import { type Bare, BY_RESET, definedFields, durationSchema, type Kind, twiceRiskSchema } from './kind.ts';

const script = scriptNameSchema.describe('The name of a script in the node policy.');
const timeout = (limitMs: number) =>
  durationSchema
    .optional()
    .describe(`The script is killed and fails after this time. Default: ${formatDuration(limitMs)}.`);
const nameAlone = scriptNameSchema.describe('name of a script');

export const onStartSchema = z
  .union([nameAlone, z.strictObject({ script, timeout: timeout(OPERATION_TIMES.script.startMs) })])
  .describe(
    'A script from the node policy that runs after all resources have started. A failure of the script counts as a resource failure. See docs/configuration.md#hooks. Default: none.',
  );

export const onStopSchema = z
  .union([
    nameAlone,
    z.strictObject({
      script,
      timeout: timeout(OPERATION_TIMES.script.stopMs),
      acceptRisk: twiceRiskSchema(
        'Accepts that the script does not run on a node that loses its lease or its power. The state that the script would undo then remains while another node runs the group.',
      ),
    }),
  ])
  .describe(
    'Like `onStart`, but run before the first resource is stopped. A failure is reported, and the group stops anyway. Default: none.',
  );

const scriptSchema = z.object({ onStart: onStartSchema.optional(), onStop: onStopSchema.optional() });
export type WrittenScripts = z.output<typeof scriptSchema>;

/** `onStart`, `onStop`: names of scripts. */
const scriptDeclaration = z.strictObject({
  type: z.literal('script'),
  ...common,
  onStart: nameSchema.optional(),
  onStop: nameSchema.optional(),
});

const nameOf = (written: WrittenScripts['onStart']) => (typeof written === 'object' ? written.script : written);

/** The declaration for a group's `onStart` and `onStop`. */
export function readScripts(written: WrittenScripts): Bare<typeof scriptDeclaration> {
  return { type: 'script', ...definedFields({ onStart: nameOf(written.onStart), onStop: nameOf(written.onStop) }) };
}

/** The agent runs `onStart` and `onStop` of a group. */
export const RUNS_SCRIPTS = 'runs-scripts';

export const scripts: Kind<typeof scriptSchema, typeof scriptDeclaration> = {
  schema: scriptSchema,
  declaration: scriptDeclaration,
  times: OPERATION_TIMES.script,
  capabilities: [{ name: RUNS_SCRIPTS, omit: 'resource', refusal: 'neither `onStart` nor `onStop` of a group' }],
  read: readScripts,
  defaultId: () => 'scripts',
  exclusiveKeys: () => [],
  dependence: () => 'leaf',
  exclusive: () => undefined,
  isBoundToGroup: true,
  teardowns: [
    {
      proof: 'the script has exited, with any status',
      ...BY_RESET,
      stuck: 'undo by hand what `onStart` did',
    },
  ],
  remainder: ({ onStop }) =>
    onStop === undefined ? 'nothing' : { why: `\`onStop: ${onStop}\` does not run when the lease is lost` },
};

/** The names of the scripts that the resource runs. */
export function scriptNames({ onStart, onStop }: Pick<Bare<typeof scriptDeclaration>, 'onStart' | 'onStop'>): string[] {
  return [...new Set([onStart, onStop])].filter((name) => name !== undefined);
}
