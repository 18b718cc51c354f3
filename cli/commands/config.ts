/** `plan`, `apply` and `config`. */
import { InvalidArgumentError } from 'commander';
import { formatDuration } from '../../schemas/duration.ts';
import { CONFIRM_MAX_MS, CONFIRM_MIN_MS } from '../../schemas/limits.ts';
import { Client } from '../client/client.ts';
import { connectionFrom } from '../client/context.ts';
import { printOperation } from '../client/operation.ts';
import { CliError, EXIT } from '../exit.ts';
import { durationOption } from '../options.ts';
import { print, printJson, printTable, type Register, type Setting } from '../setting.ts';
import { oneLine, printable } from '../text/format.ts';
import { planText } from '../text/plan.ts';
import { type Accepting, applyDocument, badDocument, planOf, riskOption } from './apply.ts';
import { readDocument, type Written } from './document-file.ts';

/** The cluster from the options, else from the document. */
export async function connectFor(setting: Setting, document: Written): Promise<Client> {
  const connection = await connectionFrom(setting.options, setting.io);
  if (connection.cluster !== undefined) return new Client(connection);
  const { parseDocument } = await import('../../schemas/document/document.ts');
  const parsed = parseDocument(document.text);
  if (!parsed.ok) throw badDocument(document, parsed.errors);
  return new Client({ ...connection, cluster: parsed.config.cluster });
}

async function plan(
  setting: Setting,
  file: string,
  options: { detailedExitcode?: boolean } & Accepting,
): Promise<void> {
  const document = await readDocument(setting, file);
  const { value, sent } = await planOf(await connectFor(setting, document), document, options);
  print(setting, sent, planText(value, setting.io));
  if (options.detailedExitcode === true && value.changed) setting.io.exit.code = EXIT.planChanges;
}

interface ApplyOptions extends Accepting {
  readonly dryRun: boolean;
  readonly yes: boolean;
  readonly wait: string;
  readonly confirm?: string;
}

/** @throws {CliError} `usage` */
function confirmOption(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const ms = durationOption(text, '--confirm');
  if (ms >= CONFIRM_MIN_MS && ms <= CONFIRM_MAX_MS) return ms;
  const range = `${formatDuration(CONFIRM_MIN_MS)} to ${formatDuration(CONFIRM_MAX_MS)}`;
  throw new CliError(EXIT.usage, `--confirm ${text}: the timeout must be from ${range}`, {
    next: 'for example: --confirm 5m',
  });
}

async function apply(setting: Setting, file: string, options: ApplyOptions): Promise<void> {
  const waitMs = durationOption(options.wait, '--wait');
  const confirmMs = confirmOption(options.confirm);
  if (options.dryRun) return plan(setting, file, options);
  const document = await readDocument(setting, file);
  const client = await connectFor(setting, document);
  const command = `holdfast apply ${file}${confirmMs === undefined ? '' : ` --confirm ${formatDuration(confirmMs)}`} --yes`;
  await applyDocument(setting, client, document, { ...options, command, confirmMs, waitMs });
}

async function get(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('getConfiguration');
  if (setting.json) printJson(setting.io, { schema: 'holdfast/config/v1', ...sent });
  else if (value.revision === 0) setting.io.note('nothing is configured yet; holdfast apply FILE does');
  else if (setting.io.outIsTerminal) setting.io.data(value.document.replace(/\n$/, ''));
  // redirected output is verbatim, so that it can be applied again
  else setting.io.raw(value.document.replace(/\n?$/, '\n'));
}

async function history(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('listRevisions');
  const rows = value.revisions.map(({ revision, at, lines, by }) => [
    String(revision),
    at,
    String(lines),
    oneLine(by ?? '-'),
  ]);
  const header = ['REVISION', 'IN FORCE SINCE', 'LINES', 'APPLIED BY'];
  printTable(setting, sent, header, rows, 'nothing is configured yet; holdfast apply FILE does');
}

/** @param revision defaults to the current one. */
async function documentOf(client: Client, revision?: number): Promise<{ revision: number; document: string }> {
  return (await client.call('getConfiguration', { query: { revision } })).value;
}

async function diff(setting: Setting, from: number, to: number | undefined): Promise<void> {
  const client = await setting.connect();
  const [before, after] = [await documentOf(client, from), await documentOf(client, to)];
  const { createTwoFilesPatch } = await import('diff');
  const names = [`revision ${before.revision}`, `revision ${after.revision}`] as const;
  const patch =
    before.document === after.document ? '' : createTwoFilesPatch(...names, before.document, after.document);
  const lines = patch.split('\n').filter((line) => !/^={10,}$/.test(line));
  const result = { schema: 'holdfast/config-diff/v1', from: before.revision, to: after.revision, diff: patch };
  if (setting.json || patch !== '') print(setting, result, printable(lines.join('\n').trimEnd()));
  else setting.io.note(`${names[0]} and ${names[1]} are the same`);
}

async function rollback(setting: Setting, to: number, options: { yes: boolean } & Accepting): Promise<void> {
  const client = await setting.connect();
  const { document } = await documentOf(client, to);
  if (document === '') throw new CliError(EXIT.refused, `revision ${to} has no document`);
  const written = { name: `revision ${to}`, text: document };
  await applyDocument(setting, client, written, { ...options, command: `holdfast config rollback ${to} --yes` });
}

async function confirm(setting: Setting, revision: number | undefined): Promise<void> {
  const { value, sent } = await setting.call('confirmConfiguration', { body: { revision } });
  printOperation(setting, sent, value.progress);
}

function revisionNumber(text: string): number {
  const revision = Number(text);
  if (/^\d{1,9}$/.test(text) && revision > 0) return revision;
  throw new InvalidArgumentError('a revision is a whole number from 1; `holdfast config history` lists them.');
}

export const registerConfig: Register = (program, action) => {
  program
    .command('plan')
    .argument('<file>', 'the document; - is standard input')
    .option('--detailed-exitcode', 'exit with 2 if there are changes', false)
    .addOption(riskOption())
    .description('Show what a document would change and what that does to each group; changes nothing')
    .epilogue('Example: holdfast plan shop.yaml')
    .action(action(plan));
  program
    .command('apply')
    .argument('<file>', 'the document; - is standard input')
    .option('--dry-run', 'only show the plan', false)
    .option('--yes', 'do not ask, even when groups restart, move or are removed', false)
    .description('Apply a document: shows the plan, and asks before it interrupts a service')
    .option(
      '--wait <duration>',
      'how long to wait until the changed groups are served; if none changes, all groups',
      '0s',
    )
    .option('--confirm <duration>', 'roll back unless `holdfast config confirm` follows within this time')
    .addOption(riskOption())
    .epilogue(
      'Example: holdfast apply shop.yaml --dry-run\nExample: holdfast apply shop.yaml --wait 30s   (exits with 124 if a group is not served by then)\nExample: holdfast apply shop.yaml --confirm 5m   (check the result, then: holdfast config confirm)',
    )
    .action(action(apply));
  const config = program.command('config').description('Show, compare and roll back revisions of the configuration');
  config
    .command('get')
    .description('Print the current document')
    .epilogue('Example: holdfast config get > shop.yaml')
    .action(action(get));
  config
    .command('history')
    .description('List the last 100 revisions and who applied them')
    .epilogue('Example: holdfast config history')
    .action(action(history));
  config
    .command('diff')
    .argument('<from>', 'a revision', revisionNumber)
    .argument('[to]', 'another revision (default: the current one)', revisionNumber)
    .description('Show what changed between two revisions')
    .epilogue('Example: holdfast config diff 3')
    .action(action(diff));
  config
    .command('rollback')
    .argument('<revision>', 'the revision to restore', revisionNumber)
    .option('--yes', 'do not ask, even when groups restart, move or are removed', false)
    .addOption(riskOption())
    .description('Apply an earlier document as a new revision; asks before it interrupts a service')
    .epilogue('Example: holdfast config rollback 3')
    .action(action(rollback));
  config
    .command('confirm')
    .argument('[revision]', 'the revision that you checked (default: the unconfirmed one)', revisionNumber)
    .description('Keep a document that was applied with --confirm; exits with 1 if it was rolled back already')
    .epilogue('Example: holdfast config confirm')
    .action(action(confirm));
};
