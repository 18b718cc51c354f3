/**
 * `onStart` and `onStop` of a group: commands by name, which stand in the policy of each node. Together they are one resource, the last of the group, so
 * they follow its order, its failures and its moves like any other.
 */
import * as z from 'zod';
import { formatDuration } from '../duration.ts';
import { OPERATION_TIMES } from '../limits.ts';
import { nameSchema, scriptNameSchema } from '../names.ts';
import { common } from './common.ts';
import { type Bare, BY_RESET, definedFields, durationSchema, type Kind, twiceRiskSchema } from './kind.ts';

const script = scriptNameSchema.describe('Its name in the `scripts` of the node’s policy.');
const timeout = (limitMs: number) =>
  durationSchema
    .optional()
    .describe(`After so long it is ended, and has failed. Left out: ${formatDuration(limitMs)}.`);
const nameAlone = scriptNameSchema.describe('name of a script');

export const onStartSchema = z
  .union([nameAlone, z.strictObject({ script, timeout: timeout(OPERATION_TIMES.script.startMs) })])
  .describe(
    'A command by its name in the `scripts` of the node’s policy, run when every resource is up. If it fails, the group has failed there: it is restarted, then moved. Left out: none.',
  );

export const onStopSchema = z
  .union([
    nameAlone,
    z.strictObject({
      script,
      timeout: timeout(OPERATION_TIMES.script.stopMs),
      acceptRisk: twiceRiskSchema(
        'Accept that it does not run on a node that loses its lease or its power, so that what it takes back stays there while another node has the group.',
      ),
    }),
  ])
  .describe(
    'The same, run before the first resource is stopped. If it fails, that is told, and the group stops all the same. Left out: none.',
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

/** What the two keys of a group declare. */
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
  things: () => [],
  dependence: () => 'leaf',
  exclusive: () => undefined,
  isBoundToGroup: true,
  endings: [
    {
      proof: 'the script has ended, whether well or not',
      ...BY_RESET,
      stuck: 'undo by hand what `onStart` did',
    },
  ],
  remainder: ({ onStop }) =>
    onStop === undefined ? 'nothing' : { why: `\`onStop: ${onStop}\` does not run when the lease is lost` },
};

/** Names of the scripts that it runs. */
export function scriptNames({ onStart, onStop }: Pick<Bare<typeof scriptDeclaration>, 'onStart' | 'onStop'>): string[] {
  return [...new Set([onStart, onStop])].filter((name) => name !== undefined);
}
