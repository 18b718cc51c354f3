/**
 * Service tokens of Cloudflare Access. They are kept by origin and selected for each request, so a change of the
 * coordinator's URL never takes a secret to another server.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { ignoring, parseJson, readIfThere, writeFileDurably } from '../system/index.ts';
import { VERSION } from '../version.ts';

const headerValue = z.string().regex(/^[\x21-\x7e]{1,1024}$/);
export const serviceTokenSchema = z.object({ id: headerValue, secret: headerValue });
const fileSchema = z.record(z.string(), serviceTokenSchema);

/** By origin. */
export type ServiceTokens = Readonly<z.infer<typeof fileSchema>>;

const fileIn = (directory: string) => join(directory, 'cloudflare-access.json');

/** A damaged file counts as empty: the agent has to start, and Access's refusal names the command that rewrites it. */
export async function readServiceTokens(directory: string): Promise<ServiceTokens> {
  const text = await readIfThere(fileIn(directory)).catch(ignoring(['EACCES', 'ENOTDIR']));
  return fileSchema.safeParse(parseJson(text ?? '')).data ?? {};
}

/** Keeps the tokens of other origins. @returns the file's path. @throws {FileWriteError} */
export async function saveServiceTokens(directory: string, tokens: ServiceTokens): Promise<string> {
  const all = { ...(await readServiceTokens(directory)), ...tokens };
  await mkdir(directory, { recursive: true, mode: 0o700 });
  await writeFileDurably(fileIn(directory), `${JSON.stringify(all, null, 2)}\n`, 0o600);
  return fileIn(directory);
}

/** The headers of every request to a coordinator. Cloudflare's Browser Integrity Check requires a User-Agent. */
export function clientHeaders(url: URL, tokens: ServiceTokens | undefined): Record<string, string> {
  const token = tokens?.[url.origin];
  return {
    'user-agent': `holdfast/${VERSION}`,
    accept: 'application/json, application/problem+json',
    ...(token && { 'cf-access-client-id': token.id, 'cf-access-client-secret': token.secret }),
  };
}
