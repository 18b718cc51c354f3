/** `audit`: shows the changes made by the API, and verifies that no line was altered. */
import { parseJson } from '../../node-agent/system/index.ts';
import { type AuditEntry, MAX_AUDIT_PER_PAGE } from '../../schemas/api/access.ts';
import {
  type AuditFault,
  type AuditLine,
  anyAuditLineSchema,
  auditFault,
  copyFault,
} from '../../schemas/api/audit-chain.ts';
import { decoded } from '../../schemas/text.ts';
import type { Client } from '../client/client.ts';
import { CliError, EXIT } from '../exit.ts';
import { inputName, readInput } from '../input-file.ts';
import { printJson, type Register, type Setting } from '../setting.ts';
import { jsonText, oneLine, table } from '../text/format.ts';
import { sinceMs } from './events.ts';

async function list(setting: Setting, { since }: { readonly since?: string }): Promise<void> {
  const { io } = setting;
  const from = since === undefined ? undefined : sinceMs(since, io.now());
  const client = await setting.connect();
  const page = async (query = {}) => (await client.call('listAudit', { query })).value.entries;
  const entries = from === undefined ? await page() : (await readAll(page)).filter(({ at }) => Date.parse(at) >= from);
  if (setting.json) printJson(io, { schema: 'holdfast/audit/v1', entries, next: entries.at(-1)?.seq ?? 0 });
  else if (entries.length > 0) io.data(auditTable(entries));
  else io.note(`nothing was changed by the API ${from === undefined ? 'yet' : 'since then'}`);
}

/** Reads the audit from its beginning, page by page. */
async function readAll<T extends { seq: number }>(pageOf: (query: { after: number; limit: number }) => Promise<T[]>) {
  const all: T[] = [];
  for (;;) {
    const page = await pageOf({ after: all.at(-1)?.seq ?? 0, limit: MAX_AUDIT_PER_PAGE });
    all.push(...page);
    if (page.length < MAX_AUDIT_PER_PAGE) return all;
  }
}

function auditTable(entries: readonly AuditEntry[]): string {
  return table(
    ['AT', 'WHO', 'ROLE', 'WHAT', 'ENDED', 'CHANGE', 'WHY'],
    entries.map((entry) => [
      entry.at,
      entry.who,
      entry.role,
      oneLine(entry.what),
      entry.status === null ? 'unknown' : String(entry.status),
      change(entry),
      oneLine(entry.problem ?? entry.reason ?? ''),
    ]),
  );
}

function change({ before, after }: AuditEntry): string {
  if (before === null) return oneLine(after ?? '-');
  return oneLine(after === null ? before : `${before} -> ${after}`);
}

function chain(client: Client): Promise<AuditLine[]> {
  return readAll(async (query) => (await client.call('listAuditChain', { query })).value.lines);
}

/** Prints one JSON object per line, in the form that was hashed. */
async function exportChain(setting: Setting): Promise<void> {
  const lines = await chain(await setting.connect());
  for (const line of lines) setting.io.data(jsonText(line));
}

interface Verdict {
  readonly lines: readonly AuditLine[];
  readonly fault: AuditFault | null;
  /** The source of the faulty line: a file or the coordinator. */
  readonly where: string;
}

async function verify(setting: Setting, file: string | undefined, { offline }: { offline: boolean }): Promise<void> {
  if (offline && file === undefined) throw new CliError(EXIT.usage, '--offline: name the file to verify');
  const { lines, fault, where } = await verdict(setting, file, offline);
  const unchained = lines.filter(({ hash }) => hash === null).length;
  const newest = lines.at(-1);
  if (setting.json)
    printJson(setting.io, {
      schema: 'holdfast/audit-verified/v1',
      intact: fault === null,
      ...(fault === null ? {} : { fault }),
      lines: lines.length,
      unchained,
      newest: newest === undefined ? null : { seq: newest.seq, hash: newest.hash },
    });
  if (fault !== null)
    throw new CliError(EXIT.refused, `the audit log was altered: ${where}, line ${fault.seq}: ${fault.detail}`, {
      next: 'compare with a copy that was kept elsewhere: holdfast audit verify COPY; earlier lines are intact',
    });
  if (setting.json) return;
  if (newest === undefined) return setting.io.data('nothing is on record yet');
  setting.io.data(`${lines.length} lines are intact, the newest is ${newest.seq}, with the hash ${newest.hash ?? '-'}`);
  if (unchained > 0) setting.io.note(`${unchained} of them predate the hash chain and cannot be verified`);
}

async function verdict(setting: Setting, file: string | undefined, offline: boolean): Promise<Verdict> {
  const copy = file === undefined ? [] : await readCopy(setting, file);
  const inCopy = await auditFault(copy);
  if (offline || inCopy !== null) return { lines: copy, fault: inCopy, where: file ?? '' };
  const client = await setting.connect();
  const lines = await chain(client);
  const own = await auditFault(lines);
  if (own !== null) return { lines, fault: own, where: `coordinator, cluster ${client.cluster}` };
  return { lines, fault: copyFault(copy, lines), where: file ?? '' };
}

const EXPORT_FILE = { maxBytes: 400_000_000, exit: EXIT.usage, next: 'name a file that `holdfast audit export` wrote' };

async function readCopy({ io }: Setting, file: string): Promise<AuditLine[]> {
  const parse = (line: string, index: number) => {
    const parsed = anyAuditLineSchema.safeParse(parseJson(line));
    if (parsed.success) return parsed.data;
    const { exit, next } = EXPORT_FILE;
    throw new CliError(exit, `${inputName(file)}, line ${index + 1}: not a line of the audit`, { next });
  };
  const checkHead = (head: Buffer) => parse(decoded(head).trimStart().split('\n', 1).join(), 0);
  return decoded(await readInput(file, { ...EXPORT_FILE, checkHead }, io))
    .split('\n')
    .flatMap((line, index) => (line.trim() === '' ? [] : parse(line, index)));
}

export const registerAudit: Register = (program, action) => {
  const family = program.command('audit').description('Show and verify the audit log of API changes');
  family
    .command('list')
    .option('--since <when>', 'a duration (2h) or a time; default: the newest 500')
    .description('Show entries, oldest first')
    .epilogue('Example: holdfast audit list --since 7d')
    .action(action(list));
  family
    .command('export')
    .description('Print the hash-chained log as JSON lines, to store elsewhere')
    .epilogue('Example: holdfast audit export > audit-2026-11.ndjson')
    .action(action(exportChain));
  family
    .command('verify')
    .argument('[file]', 'an earlier export to compare with the coordinator; - is standard input')
    .option('--offline', 'verify only the file', false)
    .description('Check that no line was altered or removed')
    .epilogue(`
Names the first invalid line. An attacker with write access to the database could recompute all hashes or truncate
the log: only an export stored elsewhere reveals that.

Example: holdfast audit verify
Example: holdfast audit verify audit-2026-11.ndjson`)
    .action(action(verify));
};
