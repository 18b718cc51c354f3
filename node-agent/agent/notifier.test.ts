/** A node's own notifications, sent to a receiver on loopback. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Webhook as Verifier } from 'standardwebhooks';
import { nodeNoticeSchema } from '../../schemas/api/webhook.ts';
import { newSecret } from '../../schemas/api/webhook-signature.ts';
import { Receiver } from '../../test/coordinator/receiver.ts';
import { Journal, type JournalEntry } from '../link/journal.ts';
import { readNotify } from '../policy/notify-file.ts';
import { Notifier } from './notifier.ts';

const LOST: JournalEntry = {
  kind: 'agent.lease-lost',
  severity: 'error',
  group: 'db',
  epoch: 7,
  detail: 'not renewed in time',
};

async function setUp(t: TestContext, file: (receiver: Receiver) => string | undefined, waiting = []) {
  const stateDir = mkdtempSync(join(tmpdir(), 'holdfast-notify-'));
  chmodSync(stateDir, 0o700);
  const receiver = await Receiver.start();
  const journal = new Journal(() => performance.now());
  const warnings: string[] = [];
  const log = { info: () => undefined, warn: (text: string) => warnings.push(text) };
  const text = file(receiver);
  if (text !== undefined) writeFileSync(join(stateDir, 'notify.yaml'), text, { mode: 0o600 });
  const notifier = new Notifier({
    stateDir,
    node: 'alice',
    cluster: 'shop',
    journal,
    waiting: () => waiting,
    log,
    unreportedMs: 50,
    displayName: (group) => group,
  });
  t.after(async () => {
    notifier.close();
    await receiver.close();
    rmSync(stateDir, { recursive: true });
  });
  return { stateDir, receiver, journal, warnings };
}

test('an unacknowledged event is sent once, with a signature that the public library verifies', async (t) => {
  const secret = newSecret();
  const { receiver, journal } = await setUp(t, ({ url }) => `url: ${url}\nsecret: ${secret}\n`);
  journal.add({ kind: 'agent.started', severity: 'info', detail: 'nothing to wake anybody up for' });
  journal.add(LOST);
  await receiver.count(1);
  const [received] = receiver.received;
  ok(received !== undefined);
  new Verifier(secret).verify(received.body, received.headers as Record<string, string>);
  equal(received.json.type, 'agent.lease_lost');
  const notice = nodeNoticeSchema.parse(received.json.data);
  deepEqual([notice.cluster, notice.node, notice.group, notice.epoch], ['shop', 'alice', 'db', 7]);
  match(notice.summary, /^shop: agent\.lease-lost db on alice: not renewed in time/);
  journal.add({ ...LOST, group: 'web' });
  await receiver.count(2);
  deepEqual(
    receiver.received.map(({ json }) => json.data.group),
    ['db', 'web'],
    'each once',
  );
});

test('an event that the coordinator acknowledges in time is not sent', async (t) => {
  const { receiver, journal } = await setUp(t, ({ url }) => `url: ${url}\n`);
  journal.add(LOST);
  journal.acknowledge(journal.next().map(({ id }) => id));
  journal.add({ ...LOST, group: 'web' });
  await receiver.count(1);
  equal(receiver.received[0]?.json.data.group, 'web');
  equal(receiver.received[0]?.headers['webhook-signature'], undefined);
});

test('a refused notification is retried with the same id, and logged once', async (t) => {
  const { receiver, journal, warnings } = await setUp(t, ({ url }) => `url: ${url}\nsecret: ${newSecret()}\n`);
  receiver.answerWith(503);
  journal.add(LOST);
  await receiver.count(1);
  receiver.answerWith(204);
  await receiver.count(2);
  equal(receiver.received[0]?.headers['webhook-id'], receiver.received[1]?.headers['webhook-id']);
  equal(warnings.length, 1);
  match(warnings[0] ?? '', /answered with status 503/);
});

const LINE = 'url: https://example.com/hook\n';
for (const [what, bytes] of Object.entries({
  'in UTF-16': Buffer.from(`\ufeff${LINE}`, 'utf16le'),
  'with typographic quotes': Buffer.from('url: “https://example.com/hook”\n'),
  'with no-break spaces': Buffer.from('url:\u00a0https://example.com/hook\u00a0\n'),
}))
  test(`a file ${what} means the same as its plain form`, async (t) => {
    const { stateDir } = await setUp(t, () => LINE);
    writeFileSync(join(stateDir, 'notify.yaml'), bytes);
    deepEqual(await readNotify(stateDir), { url: 'https://example.com/hook' });
  });

for (const [what, text, problem] of [
  ['no address', 'secret: whsec_x\n', /url: an http or https URL/],
  ['another scheme', 'url: file:///etc/passwd\n', /url: an http or https URL/],
  ['a secret that is none', 'url: https://example.com/\nsecret: abc\n', /secret: `whsec_`/],
  [
    'a key nobody knows',
    'url: https://example.com/\ncommand: reboot\n',
    /unknown key command; known are url and secret/,
  ],
  ['nothing in it', '# later\n', /is empty; it needs `url`/],
  ['nothing after a key', 'url:\n', /:1: url: is empty/],
  ['a misspelt key', 'url: https://example.com/\nsecert: x\n', /unknown key secert; did you mean secret\?/],
  ['no space after the colon', 'url:https://example.com/\n', /a space is missing after `url:`/],
  ['an alias without an anchor', 'url: https://example.com/\nsecret: *a\n', /:2: .*has no anchor/],
  ['no YAML', 'url: [\n', /notify\.yaml/],
] as const)
  test(`a file with ${what} is rejected with the reason`, async (t) => {
    const { stateDir } = await setUp(t, () => text);
    await rejects(readNotify(stateDir), problem);
  });

test('a file that others may write disables notifications', async (t) => {
  const { stateDir, journal, receiver, warnings } = await setUp(t, ({ url }) => `url: ${url}\n`);
  chmodSync(join(stateDir, 'notify.yaml'), 0o666);
  await rejects(readNotify(stateDir), /can be written by group or others; chmod go-w/);
  journal.add(LOST);
  await new Promise<void>((resolve) => {
    const poll = setInterval(() => {
      if (warnings.length === 0) return;
      clearInterval(poll);
      resolve();
    }, 20);
  });
  equal(receiver.received.length, 0);
});

test('a group that waits for its lost owner is notified once, with the fix', async (t) => {
  const waiting = [{ group: 'web', epoch: 3, owner: 'bob' }];
  const { receiver, journal } = await setUp(t, ({ url }) => `url: ${url}\n`, waiting);
  await receiver.count(1);
  journal.add(LOST);
  await receiver.count(2);
  const notices = receiver.received.map(({ json }) => nodeNoticeSchema.parse(json.data));
  deepEqual(
    notices.map(({ kind, group }) => [kind, group]),
    [
      ['group.waiting', 'web'],
      [LOST.kind, LOST.group],
    ],
  );
  match(notices[0]?.detail ?? '', /`holdfast confirm-dead bob`/);
});
