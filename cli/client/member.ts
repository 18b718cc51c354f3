/** Read-only requests without a token, signed with the local node's key (node-agent/link/reader.ts). */
import type { IncomingHttpHeaders } from 'node:http';
import { IdentityError, Reader } from '../../node-agent/link/index.ts';
import { errnoOf } from '../../node-agent/system/index.ts';
import { CliError, EXIT } from '../exit.ts';

const ANSWER_TIMEOUT_MS = 10_000;

/** Advice if the coordinator is unreachable at the URL that the node has stored. */
export const MEMBER_ADVICE =
  'check the network and the coordinator; if that is lost or has moved: holdfast coordinator adopt URL';

/** The coordinator is too old to accept reads that a node has signed. */
export class NodeReadsUnsupported extends CliError {
  constructor(origin: string) {
    super(EXIT.notAllowed, `the coordinator at ${origin} is an older version that requires a token`, {
      next: 'upgrade the coordinator, or give a token: --token-file FILE',
    });
  }
}

/** @returns the local node's reader, or why there is none. @throws {CliError} if the node's identity is damaged. */
export async function readerHere(stateDir: string): Promise<Reader | 'not-joined' | 'not-allowed'> {
  try {
    return await Reader.of(stateDir);
  } catch (error) {
    if (errnoOf(error) === 'EACCES') return 'not-allowed';
    if (!(error instanceof IdentityError)) throw error;
    if (error.reason === 'not-joined') return 'not-joined';
    throw new CliError(EXIT.notSetUp, error.message, { cause: error });
  }
}

interface ReadRequest {
  readonly path: string;
  readonly query?: object;
  readonly extraTimeMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/** @throws {CliError}; Error when the coordinator cannot be reached. */
export async function askAsMember(
  reader: Reader,
  { path, query = {}, signal, extraTimeMs = 0 }: ReadRequest,
): Promise<{ readonly status: number; readonly headers: IncomingHttpHeaders; readonly text: string }> {
  const { url, cluster } = reader.identity;
  const { origin } = new URL(url);
  const below = path.slice(`v1/clusters/${cluster}/`.length);
  const answer = await reader.ask({ ...query, path: below }, ANSWER_TIMEOUT_MS + extraTimeMs, signal);
  const { status, headers, body, authentic, code } = answer;
  if (status === 404 && code === 'not-found' && !authentic) throw new NodeReadsUnsupported(origin);
  if ([200, 401].includes(status) && !authentic)
    throw new CliError(EXIT.unreachable, `the server at ${origin} does not have the key of this cluster`, {
      next: 'holdfast doctor',
    });
  return { status, headers, text: body };
}
