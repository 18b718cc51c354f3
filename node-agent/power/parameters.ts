/** Builds a fence agent's input from a device's parameters and secret files. No error quotes a value. */
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { nearest } from '../../schemas/spelling.ts';
import { readText } from '../../schemas/text.ts';
import { flagOf, isOneLine, isSecretParameter } from '../policy/index.ts';
import { type OcfMetadata, valueProblem } from '../resources/index.ts';
import { errnoOf } from '../system/index.ts';

const MAX_SECRET_BYTES = 16 * 1024;

/** @throws unless the file has one line, and only root (or the user that runs this) has access. */
export async function readSecret(name: string, path: string): Promise<string> {
  const invalid = (problem: string) => new Error(`secrets.${name}: ${problem}`);
  await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch((error: unknown) => {
    // the "path" may be the secret itself
    throw invalid(`its file cannot be read (${errnoOf(error)}); create it with mode 0600, or correct the path`);
  });
  const stats = await file.stat();
  if (!stats.isFile() || stats.size > MAX_SECRET_BYTES)
    throw invalid(`${path} must be a regular file of at most ${MAX_SECRET_BYTES} bytes`);
  if (stats.uid !== 0 && stats.uid !== process.geteuid?.())
    throw invalid(`its file belongs to uid ${stats.uid}; chown root ${path}`);
  if ((stats.mode & 0o077) !== 0) throw invalid(`group or others have access to its file; chmod 600 ${path}`);
  const read = readText(await file.readFile());
  const secret = read.ok ? read.text.replace(/[\r\n]+$/, '') : '';
  if (secret === '' || !isOneLine(secret)) throw invalid(`${path} must contain just the secret, as one line of UTF-8`);
  return secret;
}

/** @returns the values by current parameter name. @throws if the fence agent would reject or ignore one. */
export function checkParameters(
  { parameters }: OcfMetadata,
  given: readonly (readonly [string, string])[],
): Map<string, string> {
  const successors = new Map([...parameters.values()].map(({ name, obsoletes }) => [obsoletes, name]));
  const values = new Map<string, string>();
  for (const [written, value] of given) {
    const spelled = parameters.has(written) ? written : written.replaceAll('-', '_');
    const parameter = parameters.get(successors.get(spelled) ?? spelled);
    if (parameter === undefined) {
      const near = nearest(written, parameters.keys());
      throw new Error(`unknown parameter ${written}; ${near === undefined ? 'remove it' : `did you mean ${near}?`}`);
    }
    const { name, type, options } = parameter;
    if (values.has(name)) throw new Error(`${name} is set twice, perhaps by its deprecated name; remove one`);
    // fence agents ignore the case of a choice
    const isChoice = options.some((option) => option.toLowerCase() === value.toLowerCase());
    const problem = isChoice ? undefined : valueProblem(parameter, value);
    if (problem !== undefined) throw new Error(`${written} ${problem}`);
    values.set(name, type === 'boolean' ? String(Number(/^(?:y|yes|true|on|1)$/i.test(value))) : value);
  }
  for (const { name, required, type, default: preset = '0' } of parameters.values()) {
    if (required && name !== 'action' && !successors.has(name) && !values.has(name))
      throw new Error(`${name} is required; add it to \`${isSecretParameter(name) ? 'secrets' : 'params'}\``);
    // many fence agents only test whether a flag is present
    if (type === 'boolean' && values.get(name) === '0' && flagOf(preset) !== true) values.delete(name);
  }
  return values;
}

/** Fence agents strip each line, and then one pair of double quotes. */
export function inputOf(values: Iterable<readonly [string, string]>): string {
  return [...values].map(([name, value]) => `${name}=${/^[\s"]|\s$/.test(value) ? `"${value}"` : value}\n`).join('');
}

/** The fence agent's last line, without its timestamp, and without the secrets as Python, a shell or a URL quote them. */
export function lastLine(output: string, secrets: readonly string[]): string | undefined {
  const forms = secrets.flatMap((secret) => {
    const escaped = secret.replaceAll('\\', '\\\\');
    const quoted = [
      escaped,
      escaped.replaceAll("'", "\\'"),
      secret.replaceAll("'", `'"'"'`),
      secret.replaceAll("'", "'\\''"),
      JSON.stringify(secret).slice(1, -1),
    ];
    return [secret.trim() || secret, encodeURIComponent(secret), ...quoted];
  });
  return forms
    .sort((a, b) => b.length - a.length)
    .reduce((text, form) => text.replaceAll(form, '***'), output)
    .replaceAll(/:\/\/[^\s/]+@/g, '://***@')
    .split('\n')
    .map((line) => line.replace(/^[\d-]+ [\d:,]+ [A-Z]+:/, '').trim())
    .findLast((line) => line !== '' && !line.includes("Please use '-h'"));
}
