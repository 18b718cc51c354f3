/** Detects which of Pacemaker's tools wrote a file. */
import { stripVTControlCharacters } from 'node:util';
import { isCibTag } from './cib/index.ts';

export type PacemakerKind = 'cib' | 'crmsh' | 'pcs-config' | 'pcs-commands';

/** XML may follow a few other lines, such as the command that printed it. */
const LINES_BEFORE_XML = 5;
const MAX_PREFACE_LENGTH = 2_000;

/** Prompts set it with an escape sequence. */
const WINDOW_TITLE = /[^\P{Cc}\s]\]\d;\P{Cc}{0,300}[^\P{Cc}\s]\\?/gu;

/** `crm configure show` colours its output on a terminal. */
export function withoutColours(text: string): string {
  return stripVTControlCharacters(text.replace(WINDOW_TITLE, ''))
    .replace(/^\uFEFF|\r(?=\n)/g, '')
    .replaceAll('\x0f', '')
    .replaceAll('\u00a0', ' ');
}

/** The index at which the XML of a CIB begins. */
export function cibStart(text: string): number | undefined {
  const start = text.indexOf('<');
  if (start < 0 || start > MAX_PREFACE_LENGTH) return undefined;
  const before = text.slice(0, start).split('\n');
  const isPreface = (line: string) => /^\s*(?:#|$)/.test(line) || /\b(?:cibadmin|cib|xml)\b/.test(line);
  const preface = before.filter((line) => line.trim() !== '');
  if (before.at(-1)?.trim() !== '' || preface.length > LINES_BEFORE_XML || !preface.every(isPreface)) return undefined;
  let index = start;
  while (text.startsWith('<!--', index) || text.startsWith('<?', index)) {
    const end = text.indexOf(text[index + 1] === '?' ? '?>' : '-->', index);
    index = end < 0 ? -1 : text.indexOf('<', end);
    if (index < 0) return undefined;
  }
  const tag = /^<(?:!DOCTYPE\s+)?([\w-]+)/.exec(text.slice(index, index + 100))?.[1];
  return tag !== undefined && isCibTag(tag) ? start : undefined;
}

const PCS_COMMAND =
  /(?:^|[ \t/;&(])pcs(?: {1,9}-[^\s]{1,200}(?: {1,9}[^\s-][^\s]{0,200})?){0,4}[ \t]{1,9}(?:resource|constraint|property|stonith|cluster|node|host|alert|tag|quorum|acl)[ \t]{1,9}\S/;
const PCS_CHANGE = /\s(?:create|add|set|setup|prefers|avoids|then|rule|update)\s/;
const PCS_CONFIG =
  /^(?:Resource: \S{1,200} \((?:class|provider|type)=|Cluster Name:|Cluster Properties:|(?:Location|Ordering|Order|Colocation|Ticket)(?: Set)? Constraints:)/;
const CRM_COMMAND = /(?:^|[ \t/;&(])crm(?:\([^)]{0,80}\)|(?: -\S{1,20}){0,4} (?:conf[a-z]{0,6}\b|<<))/;
const CRM_STATEMENT =
  /^(?:(?:primitive|rsc_template) +[\w.-]+ +[\w@\\]|(?:colocation|order|location) +[\w.-]+ .{0,200}(?:: |\\$)|(?:property|rsc_defaults|op_defaults) +(?:\S+=|[\w-]+: |\\$)|node +(?:\d+: |\$id=)|xml +<)/;

/** Detection reads only this much of each line. */
const DETECTION_LINE_LENGTH = 500;
/** Detection reads only this much of the file. */
const DETECTION_CHARACTERS = 512 * 1024;

/** Lines that identify another program's file, even if a comment there mentions `pcs` or `crm`. */
const FOREIGN = /^(?:vrrp_\w+|global_defs|virtual_server|\[\[promoter\]\]|groups:|deadtime|auto_failback)(?:\s|$)/;

export function pacemakerKind(raw: string): PacemakerKind | undefined {
  const text = withoutColours(raw.slice(0, DETECTION_CHARACTERS));
  if (cibStart(text) !== undefined) return 'cib';
  // A listing often begins with the command that printed it, so a command decides at once only if it changes something.
  let commands: PacemakerKind | undefined;
  let listing = false;
  let creates = false;
  for (const [whole] of text.matchAll(/\S[^\n]*/g)) {
    const line = whole.slice(0, DETECTION_LINE_LENGTH);
    if (FOREIGN.test(line)) return undefined;
    // In manuals `#` is root's prompt.
    const isComment = line.startsWith('#') || line.startsWith('!');
    if (isComment && !/^# (?:pcs|crm) /.test(line)) continue;
    if (line.includes('pcs') && PCS_COMMAND.test(line)) {
      if (!isComment && PCS_CHANGE.test(line)) return 'pcs-commands';
      creates ||= line.includes(' create ');
      commands ??= 'pcs-commands';
    } else if (CRM_STATEMENT.test(line)) return 'crmsh';
    else if (PCS_CONFIG.test(line)) listing = true;
    else if (line.includes('crm') && CRM_COMMAND.test(line)) commands ??= 'crmsh';
  }
  return listing && !creates ? 'pcs-config' : commands;
}
