/** Runs wrangler, and reads only its machine-readable output. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import * as z from 'zod';
import { CliError, EXIT } from '../../cli/exit.ts';
import { parseJson } from '../../schemas/json.ts';
import { temporaryFile } from './temporary-file.ts';

const failureSchema = z.object({ type: z.literal('command-failed'), code: z.int() });

export class WranglerError extends CliError {
  /** The error code of Cloudflare's API, if the API caused the failure. */
  readonly code: number | undefined;

  constructor(command: string, output: string, records: readonly unknown[]) {
    super(EXIT.refused, `\`wrangler ${command}\` failed`, {
      lines: output === '' ? [] : [output],
      next: 'fix the cause above, and run the same command again',
    });
    this.code = findRecord(records, failureSchema)?.code;
  }
}

export function findRecord<T>(records: readonly unknown[], schema: z.ZodType<T>): T | undefined {
  return records.map((record) => schema.safeParse(record).data).find((record) => record !== undefined);
}

/** Runs a command that prints JSON. @throws {WranglerError} */
export function query<T>(command: string, args: readonly string[], schema: z.ZodType<T>): T {
  const { stdout } = run(command, [...args, '--json'], 'pipe');
  const parsed = schema.safeParse(parseJson(stdout));
  if (parsed.success) return parsed.data;
  throw new WranglerError(command, `unexpected output: ${z.prettifyError(parsed.error)}`, []);
}

/** Runs a command that may prompt the user. @returns the records of its output file. @throws {WranglerError} */
export function runAttached(command: string, args: readonly string[]): unknown[] {
  return run(command, args, 'inherit').records;
}

function run(command: string, args: readonly string[], stdio: 'pipe' | 'inherit') {
  using output = temporaryFile('');
  // any other log level suppresses the JSON, or mixes text into it
  const env = {
    ...process.env,
    WRANGLER_OUTPUT_FILE_PATH: output.path,
    ...(stdio === 'pipe' && { WRANGLER_LOG: 'log' }),
  };
  const result = spawnSync('wrangler', [...command.split(' '), ...args], { env, stdio, encoding: 'utf8' });
  const records = readFileSync(output.path, 'utf8').split('\n').map(parseJson);
  if (result.status === 0) return { stdout: result.stdout, records };
  throw new WranglerError(command, result.error?.message ?? result.stderr?.trim() ?? '', records);
}
