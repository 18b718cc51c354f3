/** One report of this node, sent by a command while its agent does not run. */
import { type Reply, replySchema } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { parseJson } from '../system/index.ts';
import type { Identity } from './identity.ts';
import { problemText, SignedHttp } from './signed-http.ts';

/** @throws {Error} without an authentic reply in time. */
export async function reportOnce(identity: Identity, report: Report, timeoutMs: number): Promise<Reply> {
  // the agent stores a new cluster key
  const http = new SignedHttp(identity, report.incarnation, async () => true);
  try {
    const answer = await http.post('report', JSON.stringify(report), timeoutMs);
    const { status, body, authentic } = answer;
    if (status !== 200) throw new Error(`status ${status}: ${problemText(answer)}`);
    if (!authentic) throw new Error('the server does not have the key of this cluster');
    return replySchema.parse(parseJson(body));
  } finally {
    http.close();
  }
}
