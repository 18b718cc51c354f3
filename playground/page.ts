/**
 * Serves the dashboard from source, with the machines' switches above it. Changes in worker/dashboard/ appear at once.
 * API requests are proxied to the coordinator.
 */
import { realpathSync } from 'node:fs';
import { type IncomingMessage, request, type ServerResponse } from 'node:http';
import { join, resolve } from 'node:path';
import { createServer, type ViteDevServer } from 'vite';
import type { Playground } from './index.ts';
import type { Switch, Switched } from './switches/switch.ts';

const root = resolve(import.meta.dirname, '..');
const COORDINATOR_PATHS = /^\/(?:v1|status|assets|healthz)(?:[/?]|$)/;
const POLL_MS = 200;

/** Takes the next port if its own is in use. It ends with the process. */
export async function servePage(shop: Playground): Promise<{ readonly url: string }> {
  const server = await createServer({
    configFile: join(root, 'worker/dashboard/vite.config.ts'),
    configLoader: 'native',
    logLevel: 'warn',
    // all packages of the page are modules already
    optimizeDeps: { noDiscovery: true },
    server: { host: '127.0.0.1', fs: { allow: [root, realpathSync(join(root, 'node_modules'))] } },
    plugins: [
      {
        name: 'playground',
        configureServer: ({ middlewares }) => {
          middlewares.use((incoming, outgoing, next) => {
            if (COORDINATOR_PATHS.test(incoming.url ?? '')) proxy(shop.url, incoming, outgoing);
            else next();
          });
        },
        transformIndexHtml: () => [
          { tag: 'meta', attrs: { name: 'playground', 'data-cluster': shop.cluster, 'data-token': shop.token } },
          // before the page's own, so that the token is there
          { tag: 'script', attrs: { type: 'module', src: `/@fs${join(root, 'playground/switches/main.tsx')}` } },
        ],
      },
    ],
  });
  await server.listen();
  connectSwitches(server, shop);
  return { url: server.resolvedUrls?.local[0] ?? '' };
}

/** Replaces Vite's proxy, which keeps a stream open after either end has gone. */
function proxy(url: string, incoming: IncomingMessage, outgoing: ServerResponse): void {
  const { method, headers } = incoming;
  const passed = request(url + incoming.url, { method, headers }, (response) => {
    outgoing.writeHead(response.statusCode ?? 502, response.headers);
    response.on('error', () => outgoing.destroy()).pipe(outgoing);
  });
  // as if the page had asked the coordinator itself
  passed.on('error', () => outgoing.destroy());
  outgoing.on('close', () => passed.destroy());
  incoming.pipe(passed);
}

function connectSwitches({ ws }: ViteDevServer, { machines, coordinator }: Playground): void {
  const switches = (): Switch[] => [
    ...Object.values(machines).map(({ name, powered, isPlugged }) => ({ name, power: powered, cable: isPlugged })),
    { name: 'coordinator', power: coordinator.isOn },
  ];
  let lastSent = '';
  // a machine may also go off by itself
  setInterval(() => {
    const now = switches();
    if (JSON.stringify(now) === lastSent) return;
    lastSent = JSON.stringify(now);
    ws.send('playground:switches', now);
  }, POLL_MS);
  ws.on('playground:query', (_, client) => client.send('playground:switches', switches()));
  ws.on('playground:switch', ({ name, what, on }: Switched) => {
    const machine = machines[name];
    if (machine === undefined) void (on ? coordinator.powerOn() : coordinator.powerOff());
    else if (what === 'power') on ? machine.powerOn() : machine.powerOff();
    else on ? machine.plugInCable() : machine.pullCable();
  });
}
