import { formatDuration } from '../../schemas/duration.ts';
import { CONFIRM_MAX_MS, CONFIRM_MIN_MS } from '../../schemas/limits.ts';
import { Client } from '../client/client.ts';
import { connectionFrom } from '../client/context.ts';
import { CliError, EXIT } from '../exit.ts';
import { durationOption } from '../options.ts';
import { print, printJson, type Register, type Setting } from '../setting.ts';
import { planText } from '../text/plan.ts';
import { type Accepting, applyDocument, badDocument, planOf, riskOption } from './apply.ts';
import { followApplied } from './apply-wait.ts';
import { readDocument, type Written } from './document-file.ts';
import { registerRevisions } from './revisions.ts';

/** The cluster from the options, else from the document. */
export async function connectFor(setting: Setting, document: Written): Promise<Client> {
  const connection = await connectionFrom(setting.options, setting.io);
  if (connection.cluster !== undefined) return new Client(connection);
  const { parseDocument } = await import('../../schemas/document/document.ts');
  const parsed = parseDocument(document.text);
  if (!parsed.ok) throw badDocument(document, parsed.errors);
  return new Client({ ...connection, cluster: parsed.config.cluster });
}

interface PlanOptions extends Accepting {
  readonly detailedExitcode?: boolean;
}

async function plan(setting: Setting, file: string, options: PlanOptions): Promise<void> {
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
  throw new CliError(EXIT.usage, `--confirm ${text}: a document waits from ${range} for its confirmation`, {
    next: 'minutes will do: --confirm 5m',
  });
}

async function apply(setting: Setting, file: string, options: ApplyOptions): Promise<void> {
  const waitMs = durationOption(options.wait, '--wait');
  const confirmMs = confirmOption(options.confirm);
  if (options.dryRun) return plan(setting, file, options);
  const document = await readDocument(setting, file);
  const client = await connectFor(setting, document);
  const command = `holdfast apply ${file}${confirmMs === undefined ? '' : ` --confirm ${formatDuration(confirmMs)}`} --yes`;
  const applied = await applyDocument(setting, client, document, { ...options, command, confirmMs });
  if (applied !== undefined && waitMs > 0) await followApplied(setting.io, client, applied, waitMs);
}

async function get(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('getConfiguration');
  if (setting.json) printJson(setting.io, { schema: 'holdfast/config/v1', ...sent });
  else if (value.revision === 0) setting.io.note('nothing is configured yet; holdfast apply FILE does');
  else if (setting.io.outIsTerminal) setting.io.data(value.document.replace(/\n$/, ''));
  // redirected output is verbatim, so that it can be applied again
  else setting.io.raw(value.document.replace(/\n?$/, '\n'));
}

export const registerPlan: Register = (program, action) => {
  program
    .command('plan')
    .argument('<file>', 'the document; - is standard input')
    .option('--detailed-exitcode', 'end with 2 when something would change', false)
    .addOption(riskOption())
    .description('Show what a document would change and what that does to each group; changes nothing')
    .addHelpText('after', '\nExample: holdfast plan shop.yaml')
    .action(action(plan));
};

export const registerApply: Register = (program, action) => {
  program
    .command('apply')
    .argument('<file>', 'the document; - is standard input')
    .option('--dry-run', 'only show the plan', false)
    .option('--yes', 'do not ask, even when groups restart, move or are removed', false)
    .description('Configure the cluster by a document: shows the plan, asks if a service would be interrupted, applies')
    .option(
      '--wait <duration>',
      'how long to wait until every group that it touches is served; names what nodes refuse, as a masked unit',
      '0s',
    )
    .option(
      '--confirm <duration>',
      'go back to the document before, unless `holdfast config confirm` follows within this time',
    )
    .addOption(riskOption())
    .addHelpText(
      'after',
      '\nExample: holdfast apply shop.yaml --dry-run\nExample: holdfast apply shop.yaml --wait 30s   (ends with 124 when a group is not served by then)\nExample: holdfast apply shop.yaml --confirm 5m   (then look, and: holdfast config confirm)',
    )
    .action(action(apply));
};

export const registerConfig: Register = (program, action) => {
  const config = program.command('config').description('The configuration in force, and those before it');
  config
    .command('get')
    .description('Print the document in force')
    .addHelpText('after', '\nExample: holdfast config get > shop.yaml')
    .action(action(get));
  registerRevisions(config, action);
};
