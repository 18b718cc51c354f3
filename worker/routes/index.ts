import { isAudited, type Route } from '../../schemas/api/route.ts';
import { ROUTES, type RouteId } from '../../schemas/api/routes.ts';
import { shiftClock } from '../cluster/index.ts';
import { agent } from './agent.ts';
import { audited, runToCompletion } from './audit.ts';
import { authenticate, permit } from './authorise.ts';
import { backups } from './backups.ts';
import { readJson } from './body.ts';
import { clusters } from './clusters.ts';
import { config } from './config.ts';
import { type App, type Handlers, nameIn, type RequestContext } from './context.ts';
import { copy } from './copy.ts';
import { dashboard } from './dashboard.ts';
import { groups } from './groups.ts';
import { health } from './health.ts';
import { nodes } from './nodes.ts';
import { offload } from './offload.ts';
import { operations } from './operations.ts';
import { overview } from './overview.ts';
import { problem } from './problem.ts';
import { queryOf, rejectUnknownParameters } from './query.ts';
import { count } from './rate.ts';
import { status } from './status.ts';
import { statusPage } from './status-page.ts';
import { tokens } from './tokens.ts';
import { webhooks } from './webhooks.ts';

export { dropBody } from './body.ts';
export { type App, type Bindings, type RequestContext, urlOf } from './context.ts';
export { ProblemException, problem } from './problem.ts';
export { problemResponse } from './problem-document.ts';
export { redacted, rejectSecretsInHead } from './secrets.ts';

/** A route without a handler does not compile. */
const handlers: Required<Handlers> = {
  ...dashboard,
  ...statusPage,
  ...health,
  ...clusters,
  ...copy,
  ...backups,
  ...config,
  ...status,
  ...overview,
  ...groups,
  ...nodes,
  ...operations,
  ...tokens,
  ...webhooks,
  ...agent,
  async shiftClock(c, { body }) {
    shiftClock(body.offsetMs);
    return c.json(body);
  },
};

/** Checks whose errors take precedence over an invalid body. */
const beforeBody: Partial<Record<RouteId, (c: RequestContext) => void>> = {
  pauseGroup: (c) => nameIn(c, 'group'),
  resumeGroup: (c) => nameIn(c, 'group'),
  shiftClock(c) {
    if (c.env.TEST_HOOKS !== '1') throw problem('not-found', 'nothing here');
  },
};

export function addRoutes(app: App): void {
  for (const id of Object.keys(ROUTES) as RouteId[]) {
    const route = ROUTES[id];
    app.on(
      route.method,
      route.path,
      async (c) => (await offload(c, route)) ?? (await admit(c, route, () => handle(c, id))),
    );
  }
}

/** Checks the token, the names in the query, the rate limit and the role, in this order. */
async function admit(c: RequestContext, route: Route, next: () => Promise<Response>): Promise<Response> {
  const { access } = route;
  if (access === 'node') rejectUnknownParameters(c, route);
  if (access === 'node' || access === 'public') return await next();
  const caller = await authenticate(c, route);
  rejectUnknownParameters(c, route);
  count(c, caller.id);
  c.set('caller', caller);
  const authorise = () => permit(c, route, access, caller);
  if (isAudited(route)) return await runToCompletion(c, audited(c, route, authorise, next));
  authorise();
  return await next();
}

async function handle(c: RequestContext, id: RouteId): Promise<Response> {
  const route: Route = ROUTES[id];
  beforeBody[id]?.(c);
  const isJson = typeof route.body === 'object' && !route.streamsBody;
  const body = isJson ? await readJson(c, route, route.body) : undefined;
  // the compiler cannot see that the handler and its input derive from the same record
  const handler = handlers[id] as (c: RequestContext, input: object) => Promise<object>;
  const result = await handler(c, { params: c.req.param(), query: queryOf(c, route), body });
  return result instanceof Response ? result : c.json(result, route.status ?? 200);
}
