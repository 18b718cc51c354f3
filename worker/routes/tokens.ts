/** Access tokens and the audit log. */
import { MAX_AUDIT_PER_PAGE } from '../../schemas/api/access.ts';
import { callCluster, doneAfter, type Handlers, registeredName } from './context.ts';

export const tokens = {
  async me(c) {
    const { caller } = c.var;
    if (caller === undefined) throw new Error('this route needs a token');
    const { name, role, groups, expiresAt } = caller;
    return { schema: 'holdfast/me/v1', cluster: await registeredName(c), name, role, groups, expiresAt };
  },

  async listTokens(c) {
    return { schema: 'holdfast/access-tokens/v1', tokens: await callCluster(c, ({ people }) => people.accessTokens()) };
  },

  async createToken(c, { params, body }) {
    const created = await callCluster(c, ({ people }) => people.createAccessToken(body));
    c.header('location', `/v1/clusters/${params.cluster}/tokens/${created.token.id}`);
    return { schema: 'holdfast/access-token-created/v1', ...created };
  },

  revokeToken: (c, { params }) => doneAfter(callCluster(c, ({ people }) => people.revokeAccessToken(params.token))),

  async listAudit(c, { query: { after = null, limit = MAX_AUDIT_PER_PAGE } }) {
    const entries = await callCluster(c, ({ people }) => people.audit(after, limit));
    return { schema: 'holdfast/audit/v1', entries, next: entries.at(-1)?.seq ?? after ?? 0 };
  },

  async listAuditChain(c, { query: { after = 0, limit = MAX_AUDIT_PER_PAGE } }) {
    const lines = await callCluster(c, ({ people }) => people.auditLines(after, limit));
    return { schema: 'holdfast/audit-chain/v1', lines, next: lines.at(-1)?.seq ?? after };
  },
} satisfies Handlers;
