/** `config history`, `diff`, `rollback` and `confirm`. */
import { InvalidArgumentError } from 'commander';
import type { Client } from '../client/client.ts';
import { printOperation } from '../client/operation.ts';
import { CliError, EXIT } from '../exit.ts';
import { print, printTable, type Register, type Setting } from '../setting.ts';
import { oneLine, printable } from '../text/format.ts';
import { type Accepting, applyDocument, riskOption } from './apply.ts';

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

/** Subcommands of `config`. */
export const registerRevisions: Register = (config, action) => {
  config
    .command('history')
    .description('Show the revisions that are kept, the newest 100, and who applied them')
    .addHelpText('after', '\nExample: holdfast config history')
    .action(action(history));
  config
    .command('diff')
    .argument('<from>', 'a revision', revisionNumber)
    .argument('[to]', 'another; left out: the one in force', revisionNumber)
    .description('Show what changed between two revisions')
    .addHelpText('after', '\nExample: holdfast config diff 3')
    .action(action(diff));
  config
    .command('rollback')
    .argument('<revision>', 'the one to go back to', revisionNumber)
    .option('--yes', 'do not ask, even when groups restart, move or are removed', false)
    .addOption(riskOption())
    .description(
      'Put an older document in force again, as a new revision: shows the plan, asks if a service would be interrupted',
    )
    .addHelpText('after', '\nExample: holdfast config rollback 3')
    .action(action(rollback));
  config
    .command('confirm')
    .argument('[revision]', 'the one that you have checked; left out: whichever waits', revisionNumber)
    .description('Keep a document that was applied with --confirm; ends with 1 if it was rolled back already')
    .addHelpText('after', '\nExample: holdfast config confirm')
    .action(action(confirm));
};
