import * as z from 'zod';
import { MAX_NAME_LENGTH, namePattern, RESERVED_NAME } from './limits.ts';

export const nameSchema = nameSchemaWith(
  'lower-case letters, digits, `-`, `_` and `.`, beginning and ending with a letter or digit',
);
/** A script's name. The usual error is to write the command instead. */
export const scriptNameSchema = nameSchemaWith(
  "expected the name of a script, such as `probe`; its command belongs in the policy of each node: `holdfast policy allow 'script=probe=COMMAND'`",
);

function nameSchemaWith(rule: string) {
  return z
    .string()
    .max(MAX_NAME_LENGTH, `at most ${MAX_NAME_LENGTH} characters`)
    .regex(namePattern, rule)
    .refine((name) => name !== RESERVED_NAME, '`constructor` is reserved');
}
