/**
 * The hosts' stand-in for the internet. It runs on a host of the laboratory: node server.ts PLAN.json
 * It serves folders by HTTP and HTTPS, and below /npm/ the two requests of an npm registry: a package's versions, and a tarball.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createReadStream, readFileSync, statSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { basename, join } from 'node:path';

export interface Plan {
  /** First part of a path → directory. */
  readonly folders: Readonly<Record<string, string>>;
  /** Of several versions of a package the last one is `latest`. */
  readonly tarballs: readonly string[];
  readonly key: string;
  readonly cert: string;
}

/** Read at each request: a test publishes a version by changing it. */
const plan = (): Plan => JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8'));

function versionsOf(name: string, host: string) {
  const prefix = name.replace('@', '').replace('/', '-');
  return plan()
    .tarballs.filter((file) => basename(file).replace(/-\d+\.\d+\.\d+.*$/, '') === prefix)
    .map((file) => {
      const args = ['-xzOf', file, '--wildcards', '--no-wildcards-match-slash', '--occurrence=1', '*/package.json'];
      const integrity = `sha512-${createHash('sha512').update(readFileSync(file)).digest('base64')}`;
      const dist = { tarball: `http://${host}/npm/-/${basename(file)}`, integrity };
      return { ...JSON.parse(execFileSync('tar', args, { encoding: 'utf8' })), dist };
    });
}

function answer(request: IncomingMessage, response: ServerResponse): void {
  const [, first = '', ...rest] = decodeURIComponent(new URL(request.url ?? '', 'http://lab').pathname).split('/');
  const { folders, tarballs } = plan();
  if (first === 'npm' && !rest.includes('-')) {
    const name = rest.join('/');
    const versions = versionsOf(name, request.headers.host ?? '');
    const byNumber = Object.fromEntries(versions.map((one) => [one.version, one]));
    response.writeHead(versions.length > 0 ? 200 : 404, {
      'content-type': 'application/json',
      'cache-control': 'no-store',
    });
    response.end(JSON.stringify({ name, 'dist-tags': { latest: versions.at(-1)?.version }, versions: byNumber }));
    return;
  }
  const folder = folders[first];
  const file = folder === undefined ? tarballs.find((one) => basename(one) === rest.at(-1)) : join(folder, ...rest);
  const found = file === undefined ? undefined : statSync(file, { throwIfNoEntry: false });
  if (file === undefined || found?.isFile() !== true) response.writeHead(404).end();
  else createReadStream(file).pipe(response.writeHead(200, { 'content-length': found.size }));
}

createServer({ keepAliveTimeout: 120_000 }, answer).listen(80, () => {
  const { key, cert } = plan();
  createTlsServer({ key, cert }, answer).listen(443, () => console.log('ready'));
});
