/** `STATE_DIR/notify.yaml`, written by the administrator: the node's own webhook for coordinator outages. */
import { join } from 'node:path';
import { isScalar, visit } from 'yaml';
import * as z from 'zod';
import { isUnset } from '../../schemas/document/lenient-yaml.ts';
import { mistypedPair, plainValue } from '../../schemas/text.ts';
import { PolicyError, readPolicyFile, readYaml, unknownKeyText } from './file.ts';

const fileSchema = z.strictObject({
  /** Plain HTTP is allowed, because the local administrator chooses the URL. */
  url: z.url({ protocol: /^https?$/, error: 'an http or https URL' }),
  /** A Standard Webhooks secret. If absent, requests are not signed. */
  secret: z
    .string()
    .regex(
      /^whsec_[A-Za-z0-9+/]{32,88}={0,2}$/,
      '`whsec_` and 24 to 64 bytes in base64, as `holdfast webhook create` shows one',
    )
    .optional(),
});
const KEYS = Object.keys(fileSchema.shape);

export type Notify = z.infer<typeof fileSchema>;

export const notifyPath = (stateDir: string): string => join(stateDir, 'notify.yaml');

/**
 * @returns undefined if there is no file. The node then sends no notifications.
 * @throws {PolicyError} if the file is invalid.
 */
export async function readNotify(stateDir: string): Promise<Notify | undefined> {
  const path = notifyPath(stateDir);
  const text = await readPolicyFile(path);
  return text === undefined ? undefined : parseNotify(text, path);
}

function parseNotify(text: string, path: string): Notify {
  const { document, lineOf } = readYaml(text, path);
  visit(document, {
    Pair: (_, { value }) => (isUnset(value) ? visit.REMOVE : undefined),
    Scalar(_, scalar) {
      if (typeof scalar.value === 'string') scalar.value = plainValue(scalar.value);
    },
  });
  if (isScalar(document.contents)) {
    const slip = mistypedPair(String(document.contents.value), KEYS);
    if (slip !== undefined) throw new PolicyError(path, `${slip.detail}; write \`${slip.suggestion}\``);
  }
  const value: unknown = document.toJS({ maxAliasCount: 0 });
  if (value === null) throw new PolicyError(path, 'is empty; it needs `url`');
  const parsed = fileSchema.safeParse(value);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  if (issue?.code === 'unrecognized_keys')
    throw new PolicyError(path, unknownKeyText(issue.keys[0] ?? '', KEYS, ' and '));
  const node = issue === undefined ? undefined : document.getIn(issue.path, true);
  const problem = isScalar(node) && node.value === null ? 'is empty' : issue?.message;
  throw new PolicyError(path, `${issue?.path.join('.') || 'the file'}: ${problem}`, lineOf(node));
}
