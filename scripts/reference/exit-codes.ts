/** The meanings of the exit codes, for docs/reference/exit-codes.md and holdfast(8). */
import { EXIT } from '../../cli/exit.ts';
import { entriesOf, page, table } from './markdown.ts';

/** The meaning is plain text that fits one line of the manual page. The details are Markdown. */
const MEANINGS: Readonly<Record<keyof typeof EXIT, readonly [meaning: string, details: string]>> = {
  ok: ['Success', '`import` also exits with 0 if it could not convert everything.'],
  refused: [
    'The action was refused, failed or was cancelled',
    'Also used when `import --out` would overwrite a file. For `owns`, the answer is no.',
  ],
  planChanges: [
    'Differences found (only with --detailed-exitcode)',
    '`plan` found changes, or `import` is incomplete. With `import --compare`, placement differs.',
  ],
  wouldBeDown: ['A simulation, drill or `--safe` found a problem', 'A group would not be served, or failed its drill.'],
  usage: ['Invalid command line', 'Also used when an input file cannot be read.'],
  badConfiguration: [
    'Invalid document',
    'Also used when the input of `import` is malformed, unsupported or too large.',
  ],
  unreachable: [
    'The coordinator is unreachable',
    'Also used when the coordinator returns an internal error. For `owns`, the agent does not answer.',
  ],
  internal: ['Internal error, or the agent lost its guard', 'An internal error is a bug. Please report it.'],
  unwritten: [
    'The output could not be written',
    'The action itself may have succeeded. `import --out` writes no files in this case.',
  ],
  tryAgain: [
    'Temporary failure; try again',
    'Also used when a restore or URL change still waits for nodes. For `agent` and `serve`, the directory is in use.',
  ],
  notAllowed: ['Permission denied', 'The token is not valid, or does not allow the action.'],
  notSetUp: ['Setup is required', 'No coordinator is set, the node has not joined, or a directory is insecure.'],
  unsafe: ['A risk must be accepted first', 'The error message names the value for `--accept-risk`.'],
  outcomeUnknown: ['The request was sent, but its outcome is unknown', 'Check `holdfast status` before you retry.'],
  timedOut: ['Timed out while waiting', 'The operation continues.'],
};

export const exitCodes = entriesOf(EXIT).map(([name, code]) => {
  const [meaning, details] = MEANINGS[name];
  return { code, meaning, details };
});

export function exitCodeReference(): string {
  const rows = exitCodes.map(({ code, meaning, details }) => [String(code), meaning, details]);
  return page(
    'Exit codes',
    `
\`holdfast status --check\` and \`holdfast doctor\` exit like Nagios plug-ins: 0 for OK, 1 for warning, 2 for critical and 3
for unknown. All other commands use these codes:

${table(['Code', 'Meaning', 'Notes'], rows)}`,
  );
}
