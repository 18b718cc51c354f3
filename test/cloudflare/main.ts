/** The stand-in on a laboratory host: node main.ts DIR ADDRESS. Prints `ready`, then the body of each outbound request. */
import { mkdir } from 'node:fs/promises';
import { startCloudflare } from './index.ts';

const [dir = '', address = ''] = process.argv.slice(2);
await mkdir(dir);
await startCloudflare(dir, address, (body) => process.stdout.write(`${body}\n`));
process.stdout.write('ready\n');
