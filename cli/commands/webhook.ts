/** `webhook`: creates, lists, tests and removes webhooks, and shows their deliveries. */
import { Option } from 'commander';
import {
  DEFAULT_WEBHOOK_EVENTS,
  type Delivery,
  MAX_WEBHOOK_DELIVERED,
  OWN_HOST,
  type Webhook,
  webhookFormats,
} from '../../schemas/api/webhook.ts';
import { decoded, plainValue } from '../../schemas/text.ts';
import { CliError, EXIT } from '../exit.ts';
import { IF_EXISTS, IF_NOT_EXISTS, type IfExists, type IfNotExists, printRemoved, tolerating } from '../idempotent.ts';
import { MAX_SECRET_FILE_BYTES, readInput } from '../input-file.ts';
import { print, printDone, printSecret, printTable, type Register, type Setting } from '../setting.ts';
import { oneLine } from '../text/format.ts';

interface CreateOptions extends IfNotExists {
  readonly events?: string;
  readonly format: (typeof webhookFormats)[number];
  readonly allowPrivate?: boolean;
  readonly keyFile?: string;
}

async function create(setting: Setting, url: string, options: CreateOptions): Promise<void> {
  const key = options.keyFile === undefined ? undefined : await keyFrom(setting, options.keyFile);
  const events = options.events?.split(',').map((event) => event.trim());
  const client = await setting.connect();
  const { format, allowPrivate, ifNotExists } = options;
  const body = { url, format, events, allowPrivate, key, ifNotExists };
  const { value, sent } = await client.call('createWebhook', { body });
  const { webhook, secret, changed = true } = value;
  if (!changed) {
    print(setting, sent, webhook.id);
    return setting.io.note(`this webhook exists, and is ${webhook.state}; nothing was changed`);
  }
  const text = secret === null ? webhook.id : `${webhook.id}  ${secret}`;
  const ifLost = `the webhook was created, but its secret is lost; for another: holdfast webhook rotate-secret ${webhook.id}`;
  if (!(await printSecret(setting, text, { ...sent, changed }, ifLost))) return;
  if (secret !== null)
    setting.io.note('the secret is shown this once: give it to the receiver, which verifies each call with it');
  if (OWN_HOST.test(client.base.hostname))
    setting.io.note(
      `links in notices lead to ${client.base.origin}, which opens on that machine alone: create it with --url, the address that people use`,
    );
  warn(setting, webhook);
  setting.io.note(`next: holdfast webhook test ${webhook.id}`);
}

async function keyFrom({ io }: Setting, file: string): Promise<string> {
  const next = 'put the integration key or token into a file, one line';
  const kind = { what: '--key-file', maxBytes: MAX_SECRET_FILE_BYTES, exit: EXIT.usage, next };
  return plainValue(decoded(await readInput(file, kind, io)));
}

function warn({ io }: Setting, { id, warning }: Webhook): void {
  if (warning !== undefined) io.note(`warning: ${id}: ${oneLine(warning)}`);
}

async function list(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('listWebhooks');
  const header = ['WEBHOOK', 'STATE', 'FORMAT', 'WAITING', 'DROPPED', 'LAST ATTEMPT', 'URL'];
  const rows = value.webhooks.map(({ id, state, format, sendsAs = format, pending, dropped, last, url }) => {
    const attempt = last === null ? '-' : oneLine(last.detail).slice(0, 60);
    return [id, state === 'disabled' ? 'DISABLED' : state, sendsAs, String(pending), String(dropped), attempt, url];
  });
  printTable(setting, sent, header, rows, 'no webhook yet; holdfast webhook create URL creates one');
  if (!setting.json) for (const webhook of value.webhooks) warn(setting, webhook);
  for (const { id, reason } of value.webhooks)
    if (reason !== undefined && !setting.json)
      setting.io.note(
        `! ${id} is DISABLED and sends nothing: ${oneLine(reason)} -> fix the receiver, then: holdfast webhook enable ${id}`,
      );
}

async function remove(setting: Setting, id: string, { ifExists }: IfExists): Promise<void> {
  const removed = await tolerating(
    'webhook-unknown',
    ifExists,
    setting.call('deleteWebhook', { params: { webhook: id } }),
  );
  printRemoved(setting, removed, `webhook ${id}`, `${id} is removed, with its pending notices`);
}

async function test(setting: Setting, id: string): Promise<void> {
  const { value, sent } = await setting.call('testWebhook', { params: { webhook: id } });
  const result = { schema: 'holdfast/webhook-delivery/v1', ...sent };
  if (setting.json || value.ok) print(setting, result, `${oneLine(value.detail)} after ${value.latencyMs} ms`);
  if (value.ok) return;
  const answer = `${oneLine(responseText(value))} (${value.latencyMs} ms)`;
  throw new CliError(EXIT.refused, `the receiver did not accept it: ${answer}`, {
    next: 'it must answer 2xx within 10 s; its own log says what arrived',
  });
}

async function deliveries(setting: Setting, id: string): Promise<void> {
  const { value, sent } = await setting.call('listDeliveries', { params: { webhook: id } });
  const header = ['AT', 'NOTICE', 'EVENT', 'TOOK', 'ANSWER'];
  const rows = value.deliveries.map((one) => [
    one.at,
    one.id,
    one.kind,
    `${one.latencyMs} ms`,
    oneLine(responseText(one)),
  ]);
  printTable(setting, sent, header, rows, 'nothing was sent yet');
}

function responseText({ detail, said }: Delivery): string {
  return said === undefined ? detail : `${detail}: ${said}`;
}

async function enable(setting: Setting, id: string): Promise<void> {
  const { value, sent } = await setting.call('enableWebhook', { params: { webhook: id } });
  const result = { schema: 'holdfast/webhook/v1', ...sent };
  print(setting, result, `${id} is active; ${value.pending} pending are delivered now`);
}

async function replay(setting: Setting, id: string, notice: string): Promise<void> {
  await setting.call('replayWebhook', { params: { webhook: id }, body: { id: notice } });
  printDone(setting, `${notice} is sent again`);
}

async function rotate(setting: Setting, id: string): Promise<void> {
  const { value, sent } = await setting.call('rotateWebhookSecret', { params: { webhook: id } });
  const ifLost = `the new secret is lost, and the previous one signs until ${value.previousUntil}: run the same command again`;
  if (!(await printSecret(setting, value.secret, sent, ifLost))) return;
  setting.io.note(`shown this once; until ${value.previousUntil} the previous secret signs every call as well`);
}

export const registerWebhook: Register = (program, action) => {
  const webhook = program.command('webhook').description('Send notifications of failovers and failures by HTTP');
  webhook
    .command('create')
    .argument('<url>', 'where the receiver listens: https://…')
    .option('--events <list>', 'failover,attention (recommended), or event kinds and patterns: `group.*`, `*`')
    .addOption(new Option('--format <format>', 'the payload format').choices(webhookFormats).default('standard'))
    .option(
      '--key-file <file>',
      'holds the key for --format pagerduty, or a token for ntfy or alertmanager; - is standard input',
    )
    .option('--allow-private', 'allow a private address or plain http; self-hosted coordinators only')
    .option(...IF_NOT_EXISTS)
    .description('Add a webhook; its signing secret is printed once')
    .epilogue(`
The default of --events is: ${DEFAULT_WEBHOOK_EVENTS.join(' ')}
What a receiver gets and how it verifies it: docs/integrate.md#webhooks

\`failover\` is one notice for each failover, when it is over; \`attention\` is each problem that needs an operator, and its resolution.

Example: holdfast webhook create https://hooks.example.org/holdfast --events failover,attention
Example: holdfast webhook create https://hooks.slack.com/services/T…/B…/… --format slack --events failover,attention
Example: holdfast webhook create https://events.pagerduty.com/v2/enqueue --format pagerduty --key-file pagerduty.key --events failover,attention
Example: holdfast webhook create https://ntfy.sh/TOPIC --format ntfy --events failover,attention
Example: holdfast webhook create http://10.0.0.9:9000/alerts --allow-private --events 'group.*,node.*'`)
    .action(action(create));
  webhook
    .command('list')
    .description('List the cluster’s webhooks and their delivery state')
    .epilogue('Example: holdfast webhook list')
    .action(action(list));
  const one = (
    name: string,
    description: string,
    act: (setting: Setting, id: string, options: IfExists) => Promise<void>,
  ) =>
    webhook
      .command(name)
      .argument('<webhook>', 'its id')
      .description(description)
      .epilogue(`Example: holdfast webhook ${name} wh_0123456789abcdef`)
      .action(action(act));
  one('test', 'Send a test notice, and show the response', test);
  one('deliveries', 'List recent delivery attempts, with response and latency', deliveries);
  one('enable', 'Enable a disabled webhook; its backlog is delivered first', enable);
  webhook
    .command('replay')
    .argument('<webhook>', 'its id')
    .argument('<notice>', `its id, as \`deliveries\` shows it; the newest ${MAX_WEBHOOK_DELIVERED} are kept`)
    .description('Send a delivered notice again')
    .epilogue('Example: holdfast webhook replay wh_0123456789abcdef msg_0123456789abcdef01234567')
    .action(action(replay));
  one('rotate-secret', 'Create a new secret; the old one also signs for a day', rotate);
  one('delete', 'Delete a webhook', remove).option(...IF_EXISTS);
};
