/** The fields of the login forms, of the dashboard and of /status. */
import { MAX_NAME_LENGTH, namePattern, RESERVED_NAME } from '../../../schemas/limits.ts';
import { redactSecrets } from '../../../schemas/secrets.ts';
import { plainValue } from '../../../schemas/text.ts';

/**
 * Removes what pasting adds: blanks, quotes and invisible characters.
 * @returns without a `problem`, values that are safe in a path, a header and a cookie.
 */
export function readLogIn(
  form: { get(name: string): unknown },
  { isClusterOptional = false } = {},
): { cluster: string; token: string; problem?: string } {
  const field = (name: string) => plainValue(String(form.get(name) ?? ''));
  const [cluster, token] = [field('cluster'), field('token')];
  // the name becomes part of a URL, which proxies log
  if (redactSecrets(cluster) !== cluster)
    return { cluster: '', token, problem: 'The Cluster field contains a token. Enter the name of the cluster.' };
  const isName = namePattern.test(cluster) && cluster !== RESERVED_NAME && cluster.length <= MAX_NAME_LENGTH;
  if (!isName && !(isClusterOptional && cluster === ''))
    return {
      cluster: '',
      token,
      problem: 'Enter only the cluster’s name: lower-case letters and digits, with “-”, “_” or “.” between them.',
    };
  if (!/^[\x21-\x7e]+$/.test(token))
    return { cluster, token, problem: 'A token is one word of ASCII characters: copy it again, without other text.' };
  return { cluster, token };
}
