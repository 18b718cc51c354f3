/**
 * The stored audit log is append-only, and each line has the hash of its predecessor. Changing, removing or inserting a
 * line means rewriting all later ones, which a comparison with an earlier export reveals.
 */
import * as z from 'zod';
import { roles } from './roles.ts';

/** SHA-256, lower-case hex. */
const hash = z.string().regex(/^[0-9a-f]{64}$/);

/** A change has two lines: one before it is made, and one with its result. */
const auditLineSchema = z.object({
  /** Without gaps. */
  seq: z.int().positive(),
  /** `hash` of the line before; null: the chain begins here. */
  prev: hash.nullable(),
  at: z.iso.datetime(),
  /** In the line with the result: `seq` of the first line. Null in the first line. */
  ends: z.int().positive().nullable(),
  who: z.string(),
  role: z.enum(roles),
  what: z.string(),
  before: z.string().nullable(),
  status: z.int().nullable(),
  problem: z.string().nullable(),
  reason: z.string().nullable(),
  after: z.string().nullable(),
  /** SHA-256 of the other fields as compact UTF-8 JSON, in this order. Null if the line predates the chain. */
  hash: hash.nullable(),
});
export type AuditLine = z.infer<typeof auditLineSchema>;

/** Oldest first; without `after` from the oldest that is kept. */
export const auditChainPageSchema = z.object({
  schema: z.literal('holdfast/audit-chain/v1'),
  lines: z.array(auditLineSchema),
  /** Pass as `after` for the next page. */
  next: z.int(),
});

/** For readers: keeps the fields of newer releases, which are hashed as well. */
export const anyAuditLineSchema = auditLineSchema.loose();
export const anyAuditChainPageSchema = auditChainPageSchema.extend({ lines: z.array(anyAuditLineSchema) });

const FIELDS = Object.keys(auditLineSchema.shape);

/** @returns the right `hash` of a line. Unknown fields come last; texts must be well-formed Unicode. */
export async function auditHash(line: Omit<AuditLine, 'hash'>): Promise<string> {
  const fields = new Set([...FIELDS, ...Object.keys(line)]);
  fields.delete('hash');
  const bytes = new TextEncoder().encode(JSON.stringify(line, [...fields]));
  const digest = await crypto.subtle.digest('SHA-256', bytes);
  return Array.from(new Uint8Array(digest), (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** The first wrong line, and why it is wrong. */
export interface AuditFault {
  readonly seq: number;
  readonly detail: string;
}

/**
 * @param lines consecutive lines. Lines without a hash predate the chain, and may only come first.
 * @returns null if no line was changed, and none between the first and the last removed or inserted.
 */
export async function auditFault(lines: readonly AuditLine[]): Promise<AuditFault | null> {
  let last: AuditLine | undefined;
  for (const line of lines) {
    const detail = (await ownFault(line)) ?? placeFault(line, last);
    if (detail !== null) return { seq: line.seq, detail };
    last = line;
  }
  return null;
}

async function ownFault(line: AuditLine): Promise<string | null> {
  if (line.hash === null || line.hash === (await auditHash(line))) return null;
  return 'its content does not match its hash';
}

function placeFault(line: AuditLine, last: AuditLine | undefined): string | null {
  if (last === undefined) return null;
  if (line.hash === null) {
    if (last.hash === null) return null;
    return `it has no hash, but follows line ${last.seq}, which has one: it was added, or its hash was removed`;
  }
  if (last.hash !== null && line.seq > last.seq + 1)
    return `lines from ${last.seq + 1} to ${line.seq - 1}, before it, are missing`;
  if (line.prev === last.hash) return null;
  return `it does not follow line ${last.seq}: one of the two was changed, added or moved`;
}

/**
 * Compares an older copy with the coordinator's lines. Neither may have a fault of its own.
 * @returns the copy's first line that differs or is missing, or null. Lines that the coordinator pruned are skipped.
 */
export function copyFault(copy: readonly AuditLine[], kept: readonly AuditLine[]): AuditFault | null {
  const oldest = kept.at(0)?.seq ?? 1;
  const bySeq = new Map(kept.map((line) => [line.seq, line]));
  for (const line of copy) {
    if (line.seq < oldest) continue;
    const there = bySeq.get(line.seq);
    if (there === undefined) return { seq: line.seq, detail: 'the coordinator does not have it any more' };
    if (JSON.stringify(there) !== JSON.stringify(line))
      return { seq: line.seq, detail: 'the coordinator has another line in its place' };
  }
  return null;
}
