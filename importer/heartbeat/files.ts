/** Tokenises Heartbeat's files and detects their kind. */

import { wordSet } from '../collections.ts';
import { ImportError, type Source, type Span, type Word } from '../source.ts';

/** Per file. */
const MAX_WORDS = 20_000;
const MAX_WORD_LENGTH = 1_024;

/** A logical line, including `\` continuations. */
export interface Line {
  readonly first: Word;
  readonly rest: readonly Word[];
  readonly at: Span;
}

/** Directives that only configure the daemons' messaging, logging and timing. Source: ha.cf(5). */
export const DAEMON_SETTINGS = wordSet(
  `apiauth autojoin baud bcast compression compression_threshold conn_logd_time coredumps crm_daemon_dir
   crmd_spawns_pengine debug debugfile hbgenmethod hopfudge initdead logfacility logfile log_badpack max_rexmit_delay
   mcast mcast6 memreserve msgfmt normalpoll quorum_server rds realtime rtprio serial syslogmsgfmt
   traditional_compression ucast ucast6 udp udpport use_apphbd use_logd uuidfrom env`,
);
const OTHER_DIRECTIVES =
  /^(node|cluster|crm|pacemaker|auto_failback|nice_failback|keepalive|deadtime|warntime|deadping|ping6?|ping_group|hbaping|respawn|failfast|stonith|stonith_host|watchdog|include)$/;
const isDirective = (word: string) => DAEMON_SETTINGS.has(word) || OTHER_DIRECTIVES.test(word);

/** A word, the end of a line, a `\` that continues it, or a comment. */
const TOKEN = /\\[ \t\r]*\n|#[^\n]*|\n|(?:[^\s#\\]|\\(?![ \t\r]*\n)){1,1025}/g;

/**
 * @param blank receives the lines that hold only a `\`.
 * @throws {ImportError} if a limit is exceeded.
 */
export function linesOf({ name: file, text }: Source, blank: Span[]): Line[] {
  const lines: Line[] = [];
  let words: Word[] = [];
  let [line, count] = [1, 0];
  for (const [token] of `${text}\n\n`.matchAll(TOKEN)) {
    if (token.startsWith('#')) continue;
    const at = { file, line, lastLine: line };
    if (token === '\n') {
      const [first, ...rest] = words;
      if (first !== undefined)
        lines.push({ first, rest, at: { ...first.at, lastLine: (rest.at(-1) ?? first).at.line } });
      words = [];
    }
    if (token.startsWith('\\') && token.endsWith('\n') && words.at(-1)?.at.line !== line && ++count <= MAX_WORDS)
      blank.push(at);
    if (token.endsWith('\n')) {
      line++;
      continue;
    }
    if (++count > MAX_WORDS || token.length > MAX_WORD_LENGTH)
      throw new ImportError(
        `there are more than ${MAX_WORDS} words, or one has more than ${MAX_WORD_LENGTH} characters`,
        'check that this is haresources or ha.cf',
        at,
      );
    words.push({ text: token, at });
  }
  return lines;
}

/** An address, or a script with arguments. */
export const isResource = (word: string): boolean => /^(\d+\.){3}\d+(\/|\\?$)|^[A-Za-z][\w.-]*::/.test(word);

export type FileKind = 'ha.cf' | 'haresources' | 'authkeys';

/** The stock files begin with 10 kB of comments. */
const BEGINNING = 256 * 1024;
const DETECTION_LINES = 50;

/** @returns undefined if the content is inconclusive, as for a haresources with only service names. */
export function kindOf(text: string): FileKind | undefined {
  const lines = text
    .slice(0, BEGINNING)
    .split('\n')
    .map((line) => (line.split('#', 1)[0] ?? '').slice(0, MAX_WORD_LENGTH).trim())
    .filter((line) => line !== '')
    .slice(0, DETECTION_LINES)
    .map((line) => line.split(/\s+/));
  if (lines.some(([word, key = '']) => word === 'auth' && /^\d+$/.test(key))) return 'authkeys';
  if (lines.some(([word = '', method = '']) => /^\d+$/.test(word) && /^(sha1|md5|crc)$/.test(method)))
    return 'authkeys';
  if (lines.filter(([word = '']) => isDirective(word.toLowerCase())).length * 2 > lines.length) return 'ha.cf';
  const [[node = '', ...resources] = []] = lines;
  const isPlain = /^\w[\w.-]*$/.test(node) && resources.length > 0 && !resources.some((word) => /^[{}=]/.test(word));
  return isPlain && lines.flat().slice(1).some(isResource) ? 'haresources' : undefined;
}
