/** `cluster backup` and `cluster restore`. */

import { setTimeout as pause } from 'node:timers/promises';
import { awaitsFirstNode, restoredWaitsFor } from '../../messages/restored.ts';
import { VERSION } from '../../node-agent/version.ts';
import type { Status } from '../../schemas/api/api.ts';
import { type Backup, MAX_BACKUP_BYTES } from '../../schemas/api/backup.ts';
import { consequencesOf, contentsOf, contentsText } from '../backup/contents.ts';
import { takeSnapshot } from '../backup/snapshot.ts';
import { Client } from '../client/client.ts';
import { connectionFrom } from '../client/context.ts';
import { CliError, EXIT } from '../exit.ts';
import { askForName, CONFIRM, checkConfirmation, durationOption } from '../options.ts';
import { print, type Register, type Setting } from '../setting.ts';

const POLL_MS = 500;
/** For a large backup on a slow link. */
const UPLOAD_MS = 300_000;

interface BackupOptions {
  readonly keyFile?: string;
}

interface RestoreOptions extends BackupOptions {
  readonly dryRun?: boolean;
  readonly offline?: boolean;
  readonly confirm?: string;
  readonly wait: string;
}

/** Loaded on demand: the agent runs from the same executable and does not need zlib. */
const backupFiles = () => import('../backup/files.ts');

function checkStdin(...files: readonly (string | undefined)[]): void {
  if (files.filter((file) => file === '-').length > 1)
    throw new CliError(EXIT.usage, 'only one of backup, key and token can come from standard input');
}

async function backup(setting: Setting, file: string, { keyFile }: BackupOptions): Promise<void> {
  const { io } = setting;
  checkStdin(keyFile, setting.options.tokenFile);
  if (file === '-' && (setting.json || io.outIsTerminal))
    throw new CliError(EXIT.usage, `standard output is ${setting.json ? 'needed for --json' : 'a terminal'}`, {
      next: 'name a file for the backup',
    });
  const { readKey, targetOf, writeBackupFile } = await backupFiles();
  const { pack } = await import('../backup/format.ts');
  const key = await readKey(io, keyFile);
  const client = await setting.connect();
  const path = file === '-' ? undefined : await targetOf(file, client.cluster);
  const snapshot = await takeSnapshot(client);
  const head = { cluster: client.cluster, takenAt: new Date(io.now()).toISOString(), writtenBy: VERSION };
  const json = JSON.stringify(snapshot);
  const { text, sha256 } = pack(head, json, key);
  const contents = contentsOf(snapshot);
  const encrypted = key !== undefined;
  const summary = `backup of ${head.cluster}${encrypted ? ', encrypted' : ''}: ${contentsText(contents)}`;
  if (path === undefined) {
    await io.once(text.trimEnd(), 'the output is incomplete: run the same command again');
    io.note(summary);
  } else {
    await writeBackupFile(path, text);
    const result = {
      schema: 'holdfast/backup-written/v1',
      file,
      ...head,
      encrypted,
      bytes: text.length,
      sha256,
      contents,
    };
    print(setting, result, `${file}: ${summary}`);
  }
  if (!encrypted) io.note('it holds the cluster’s key and the secrets of webhooks: keep it secret, or give --key-file');
  if (Buffer.byteLength(json) > MAX_BACKUP_BYTES)
    throw new CliError(
      EXIT.refused,
      `the backup is written, but a restore takes at most ${MAX_BACKUP_BYTES} bytes of contents`,
      {
        next: 'copy the coordinator’s data directory too: docs/coordinator.md#copy-the-data-directory',
      },
    );
}

async function restore(setting: Setting, file: string, options: RestoreOptions): Promise<void> {
  const { io } = setting;
  const waitMs = durationOption(options.wait, '--wait');
  checkStdin(file, options.keyFile, setting.options.tokenFile);
  if (options.offline === true && options.dryRun !== true)
    throw new CliError(EXIT.usage, '--offline only checks the file', { next: 'give --dry-run with it' });
  const { readKey, readBackupFile } = await backupFiles();
  const { head, backup: snapshot, sha256 } = await readBackupFile(io, file, await readKey(io, options.keyFile));
  const { encryption, ...taken } = head;
  const about = { file, ...taken, encrypted: encryption !== undefined, sha256, contents: contentsOf(snapshot) };
  const summary = `${file === '-' ? 'standard input' : file}: a complete backup of ${head.cluster}, taken ${head.takenAt}: ${contentsText(about.contents)}`;
  if (options.offline === true) return print(setting, { schema: 'holdfast/backup-checked/v1', ...about }, summary);

  checkConfirmation(head.cluster, options.confirm);
  const client = await clientFor(setting, head.cluster, options);
  const { value: plan } = await send(client, snapshot, { dryRun: true });
  const lines = consequencesOf(plan);
  if (options.dryRun === true)
    return print(setting, { ...plan, backup: about }, [summary, 'a restore would do this:', ...lines].join('\n'));
  io.note(summary);
  const prompts = plan.replaces !== 'nothing' && options.confirm === undefined;
  if (prompts) await askForName(io, head.cluster, `This replaces the cluster ${head.cluster} at ${client.base}`, lines);
  else io.note(lines.join('\n'));
  const { value } = await send(client, snapshot, { confirm: prompts ? head.cluster : options.confirm });
  await reportOutcome(setting, client, { ...value, backup: about }, waitMs);
}

/** @throws {CliError} if the connection and the backup name different clusters. */
async function clientFor({ options, io }: Setting, cluster: string, { dryRun }: RestoreOptions): Promise<Client> {
  const connection = await connectionFrom(options, io).catch((error: unknown) => {
    if (dryRun !== true || !(error instanceof CliError) || error.exit !== EXIT.notSetUp) throw error;
    throw new CliError(error.exit, error.message, { next: `${error.next}; --offline checks the file alone` });
  });
  if (connection.cluster !== undefined && connection.cluster !== cluster)
    throw new CliError(
      EXIT.refused,
      `the backup is of the cluster ${cluster}, not ${connection.cluster}; nothing was changed`,
      {
        next: `a cluster keeps its name, because its nodes know it: give --cluster ${cluster}, or another file`,
      },
    );
  return new Client({ ...connection, cluster });
}

function send(client: Client, body: Backup, query: { dryRun: true } | { confirm: string | undefined }) {
  const again = 'dryRun' in query ? 'nothing was changed' : '`holdfast events` shows a restore as coordinator.restored';
  return client.call('restoreBackup', {
    query,
    body,
    extraTimeMs: UPLOAD_MS,
    advice: {
      unreachable: 'start the coordinator, and run the same command again',
      unknown: `${again}; the same command may be run again`,
    },
  });
}

/** Waits until the coordinator grants leases again, or an operator has to intervene. */
async function reportOutcome(setting: Setting, client: Client, result: object, waitMs: number): Promise<void> {
  const { io } = setting;
  io.note(`${client.cluster} is restored`);
  const untilMs = io.now() + waitMs;
  let { restored } = (await client.call('getStatus')).value;
  while (restored !== undefined && !needsOperator(restored) && io.now() < untilMs) {
    await pause(POLL_MS);
    ({ restored } = (await client.call('getStatus')).value);
  }
  const answer = { ...result, waiting: restored ?? null };
  if (restored === undefined) return print(setting, answer, 'every node has reported: groups fail over again');
  const waits = `nothing fails over yet; the coordinator waits for ${restoredWaitsFor(restored)}`;
  const lines = remediesFor(restored);
  // a cluster without members has no group that could fail over
  const isFailure = waitMs > 0 && !awaitsFirstNode(restored);
  if (setting.json || !isFailure) print(setting, answer, [waits, ...lines].join('\n'));
  if (isFailure)
    throw new CliError(EXIT.tryAgain, `the backup is restored, but ${waits}`, { lines, next: 'holdfast status' });
}

type Restored = NonNullable<Status['restored']>;

function needsOperator({ waitingFor, revision, gathers }: Restored): boolean {
  return waitingFor.length === 0 && (revision !== undefined || gathers !== undefined);
}

function remediesFor({ waitingFor, revision, gathers }: Restored): string[] {
  const adopt = 'holdfast coordinator adopt URL --token-file FILE';
  const remedies: readonly (readonly [applies: boolean, text: string])[] = [
    [gathers?.later !== undefined, `to take over what has changed since the backup, on ${gathers?.later}: ${adopt}`],
    [revision !== undefined && gathers === undefined, 'to keep the document that the nodes run: holdfast apply FILE'],
    [
      revision !== undefined && waitingFor.length === 0,
      'to put the backup’s document in force: holdfast cluster confirm-history',
    ],
    [
      waitingFor.length > 0 && gathers !== undefined,
      `if the nodes know the coordinator by another URL or a later key, on one of them: ${adopt}`,
    ],
    [
      waitingFor.length > 0 && gathers !== undefined,
      'if the cluster was deleted, or missing for an hour, its agents back off for up to five minutes; to end that, on one node: systemctl restart holdfast',
    ],
    [
      awaitsFirstNode({ waitingFor, gathers }),
      `the backup has no members; on a node that has joined since: ${adopt}; if there is none, join one`,
    ],
    [waitingFor.length > 0, 'for a node that is off, and only then: holdfast cluster confirm-history'],
    [gathers?.later !== undefined, 'adopt first if you need those changes: `confirm-history` discards them'],
  ];
  return remedies.flatMap(([applies, text]) => (applies ? [`-> ${text}`] : []));
}

/** @param cluster the family of commands. */
export const registerBackup: Register = (cluster, action) => {
  cluster
    .command('backup')
    .argument('<file>', 'written atomically, readable only by its owner; - is standard output')
    .option('--key-file <file>', 'encrypt with the key in it, of 16 bytes or more; - is standard input')
    .description('Save the cluster to a file while it runs')
    .epilogue(`
The backup is a consistent snapshot: document and revisions, nodes, keys, tokens, webhooks, events and audit. It needs the administrator's token.

Example: holdfast cluster backup shop.backup
Example: holdfast cluster backup --key-file backup.key - | ssh vault 'cat > shop.backup'`)
    .action(action(backup));
  cluster
    .command('restore')
    .argument('<file>', 'a backup; - is standard input')
    .option('--key-file <file>', 'the key of an encrypted backup; - is standard input')
    .option('--dry-run', 'check the file and say what a restore would do; change nothing')
    .option('--offline', 'with --dry-run: check only the file, without a coordinator')
    .option(...CONFIRM)
    .option('--wait <duration>', 'how long to wait for the nodes to report; 0s: not at all', '60s')
    .description('Restore a backup to an empty coordinator, or over the existing cluster')
    .epilogue(`
The restore is atomic. Groups keep running, and nothing fails over until every node has reported. It needs the administrator's token, and asks for the cluster's name
before it replaces one. Exit code 75: the backup is restored, and the coordinator does not grant leases yet; the output says why.

Example: holdfast cluster restore shop.backup
Example: holdfast cluster restore shop.backup --key-file backup.key --dry-run --offline`)
    .action(action(restore));
};
