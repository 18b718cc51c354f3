/** Generates docs/reference/routes.md. */
import * as z from 'zod';
import { isClusterScoped, type Route } from '../../schemas/api/route.ts';
import { documentedRoutes } from '../../schemas/api/routes.ts';
import { code, codeList, page, table } from './markdown.ts';

const CLUSTER = '/v1/clusters/:cluster';

function bodyOf({ body }: Route): string {
  if (body === undefined) return '';
  if (body === 'document') return 'the document, as YAML or JSON';
  const { properties = {}, required = [] } = z.toJSONSchema(body, { io: 'input', unrepresentable: 'any' });
  return codeList(Object.keys(properties).map((key) => (required.includes(key) ? key : `${key}?`)));
}

function routeTable(routes: readonly Route[], prefix = ''): string {
  const rows = routes.map((route) => {
    const { method, path, access, summary = '', query = {}, status = 200 } = route;
    const request = code(`${method} ${path.slice(prefix.length)}`);
    return [request, access, summary, codeList(Object.keys(query)), bodyOf(route), String(status)];
  });
  return table(['Route', 'Role', 'Purpose', 'Query', 'Body', 'Status'], rows);
}

export function routeReference(): string {
  const routes = documentedRoutes().map(([, route]) => route);
  const coordinatorRoutes = routes.filter((route) => !isClusterScoped(route));
  return page(
    'API routes',
    `
See [HTTP API](../integrate.md#http-api) for examples and [errors](errors.md) for problem codes. For the full request and
response schemas, open \`/reference\` or \`/openapi.json\` on your coordinator. Neither needs a token.

A body is a JSON object with the keys shown, where \`?\` marks an optional key. Status 202 means that the request started
an operation, which you can follow at the URL in the \`Location\` header.

## Coordinator routes

Except for public routes, these require the administrator's token. A cluster's own tokens are not valid here.
The routes for \`viewer\` also accept an [overview token](../operate.md#several-clusters).

${routeTable(coordinatorRoutes)}

## Cluster routes

Paths are relative to \`${CLUSTER}\`. The [token](../integrate.md#tokens) needs at least the role shown.

${routeTable(routes.filter(isClusterScoped), CLUSTER)}

## Internal routes

Holdfast itself uses the following paths, so a reverse proxy must forward them too:

- Agents use \`${CLUSTER}/agent/…\`, which includes a WebSocket.
- Standby coordinators use \`/v1/copies/:cluster\`.
- \`holdfast coordinator adopt\` uses \`${CLUSTER}/adopt\`.`,
  );
}
