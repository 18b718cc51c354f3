/**
 * The file of the administrator's token. A token is on disk before Cloudflare gets its hash, and it replaces the old
 * token only after the Worker has accepted it. An interrupted deployment therefore never loses the valid token.
 */
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { MIN_TOKEN_LENGTH, newAdminToken } from '../../cli/admin-token.ts';
import { readToken } from '../../cli/client/context.ts';
import { CliError, EXIT } from '../../cli/exit.ts';
import type { Io } from '../../cli/io.ts';
import { textOf, writeFileDurably } from '../../node-agent/system/index.ts';

/** Holds the new token during a rotation. */
export const pendingFileOf = (file: string) => `${file}.pending`;

/** An existing file is reused, because an interrupted deployment may have installed its token. */
export async function readOrCreateToken(file: string, io: Io): Promise<string> {
  if (!existsSync(file)) return await createToken(file);
  const token = await readToken(file, io);
  if (token.length >= MIN_TOKEN_LENGTH) return token;
  throw new CliError(EXIT.notSetUp, `the token in ${file} has fewer than ${MIN_TOKEN_LENGTH} characters`, {
    next: 'remove the file, and the next run creates a token',
  });
}

async function createToken(file: string): Promise<string> {
  const token = newAdminToken();
  try {
    await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    await writeFileDurably(file, `${token}\n`);
  } catch (error) {
    throw new CliError(EXIT.notSetUp, `cannot save the administrator’s token: ${textOf(error)}`, {
      next: 'choose another file: npm run deploy -- --token-file FILE',
    });
  }
  return token;
}
