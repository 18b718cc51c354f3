/** `validate`: checks a document or a node policy without a coordinator. */
import { PolicyError, parsePolicy } from '../../node-agent/policy/index.ts';
import { runToCompletion } from '../../schemas/document/incremental.ts';
import { MAX_REVISION_BYTES } from '../../schemas/limits.ts';
import { count } from '../../schemas/phrases.ts';
import { CliError, EXIT } from '../exit.ts';
import { inputName, MAX_SMALL_FILE_BYTES, readInput } from '../input-file.ts';
import { print, type Register, type Setting } from '../setting.ts';
import { problemLines } from '../text/plan.ts';
import { readDocument } from './document-file.ts';

const schema = 'holdfast/validated/v1';

async function validateDocument(setting: Setting, file: string): Promise<void> {
  const document = await readDocument(setting, file);
  const { parseIncrementally } = await import('../../schemas/document/document.ts');
  const parsed = runToCompletion(parseIncrementally(document.text, MAX_REVISION_BYTES.selfHosted));
  if (!parsed.ok) {
    const { errors } = parsed;
    throw new CliError(EXIT.badConfiguration, `${document.name} is not valid`, {
      lines: problemLines(document, errors),
      errors,
    });
  }
  const { cluster } = parsed.config;
  const { cluster: expected = cluster } = setting.options;
  if (expected !== cluster)
    throw new CliError(EXIT.badConfiguration, `${document.name} is for the cluster ${cluster}, not ${expected}`, {
      next: 'correct `cluster` in the document, or --cluster',
    });
  const groups = Object.keys(parsed.config.groups);
  print(
    setting,
    { schema, file, cluster, groups },
    `${document.name} is valid: cluster ${cluster}, ${count(groups.length, 'group')}`,
  );
}

async function validatePolicy(setting: Setting, file: string): Promise<void> {
  const name = inputName(file);
  const kind = { maxBytes: MAX_SMALL_FILE_BYTES, exit: EXIT.usage, next: 'name a node’s policy.yaml' };
  const text = (await readInput(file, kind, setting.io)).toString();
  try {
    const { hasAllowKey, power } = parsePolicy(text, name);
    const problems = power?.flatMap(({ problem }) => problem ?? []) ?? [];
    if (problems.length > 0) throw new CliError(EXIT.badConfiguration, problems.join('\n'));
    // a running agent rejects such a file as truncated
    if (!hasAllowKey && power === undefined)
      throw new PolicyError(name, 'has no `allow` key; write `allow: {}` to allow only the defaults');
  } catch (error) {
    throw error instanceof PolicyError ? new CliError(EXIT.badConfiguration, error.message, { cause: error }) : error;
  }
  print(setting, { schema, file }, `${name} is a valid policy`);
}

export const registerValidate: Register = (program, action) => {
  program
    .command('validate')
    .argument('<file>', 'the document; - is standard input')
    .option('--policy', 'the file is a node’s policy.yaml')
    .description('Check a document without a coordinator; exits with 65 if it is invalid')
    .epilogue(`
It checks syntax, keys, values and the rules between groups; with --cluster, also the cluster's name. Only \`holdfast plan\` checks
whether the nodes can run the document.

Example: holdfast validate shop.yaml`)
    .action(
      action((setting, file: string, { policy }: { readonly policy?: boolean }) =>
        (policy === true ? validatePolicy : validateDocument)(setting, file),
      ),
    );
};
