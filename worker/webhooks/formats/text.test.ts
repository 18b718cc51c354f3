/** In every format, arbitrary text stays one line of literal text within the receiver's limits. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import * as z from 'zod';
import { type Notice, noticeSchema, type WebhookFormat, webhookFormats } from '../../../schemas/api/webhook.ts';
import { MAX_GROUPS, MAX_NAME_LENGTH } from '../../../schemas/limits.ts';
import { testNotice } from '../notice.ts';
import { FORMATS, truncate } from './index.ts';

const MARKUP = [
  '@channel',
  '.@all',
  '<!here>',
  '&amp;',
  '*a*',
  '_a_',
  '~a',
  '`',
  '![a](b)',
  ':a:',
  '{',
  '{{DATE(',
  '\\',
  '"',
];
const CHARACTERS = [...'\r\n\t\v\f\0\x1b\x7f\x85\x9b\u2028\u2029\u202e\u2066 é漢😀', '\ud83d', '\ude00'];
const UNPRINTABLE = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]/u;

const base = testNotice('shop', 'https://ha.example.org', '2026-01-01T00:00:00.000Z');
const unit = fc.oneof(fc.constantFrom(...MARKUP, ...CHARACTERS), fc.string({ unit: 'binary', maxLength: 2 }));
const notices = fc
  .record({
    text: fc.string({ unit, minLength: 1 }),
    times: fc.constantFrom(1, 1, 100, 2_000),
    kind: fc.constantFrom('group.paused', 'resource.failed', 'group.running', 'failover'),
    name: fc.constantFrom('web', 'a._b_.c', 'n'.repeat(MAX_NAME_LENGTH)),
    groups: fc.constantFrom(1, MAX_GROUPS),
  })
  .map(({ text, times, kind, name, groups }): Notice => {
    const detail = text.repeat(times);
    const names = { cluster: name, group: name, node: name, from: name, to: name, groups: Array(groups).fill(name) };
    return { ...base, ...names, kind, detail, summary: `${name}: ${detail}` };
  });

const bodyOf = (format: WebhookFormat, notice: Notice, url = 'https://example.org/ops') =>
  FORMATS[format].body(notice, { url, key: 'k'.repeat(32) }, Date.parse(base.at));

function stringsIn(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(stringsIn) : [];
}

const bytesOf = (body: unknown) => Buffer.byteLength(JSON.stringify(body));
const slackText = z
  .string()
  .max(3_000)
  .regex(/^([^&<>]|&(amp|lt|gt);)+$/);
const plainText = z.object({ type: z.literal('plain_text'), text: slackText, emoji: z.literal(false) });
const link = z.object({ text: z.literal(`<${base.links.page}|Open in Holdfast>`), verbatim: z.literal(true) });
const slackMessage = z.object({
  text: slackText,
  mrkdwn: z.literal(false),
  blocks: z.tuple([z.object({ text: plainText }), z.object({ elements: z.tuple([link, plainText]) })]),
});

/** Each throws if its receiver would reject the body, or interpret its text. */
const RECEIVERS: Record<WebhookFormat, (body: unknown) => void> = {
  standard: (body) => z.object({ data: noticeSchema }).parse(body),
  slack: (body) => {
    const { text } = slackMessage.parse(body);
    doesNotMatch(text.replaceAll(/\\[^\sa-z\d…]/g, ' '), /[\\`*_~[\]]|:\w+:|(?<![a-z\d])@\w/i, 'Mattermost');
  },
  teams: (body) => {
    ok(2 * JSON.stringify(body).length < 28_000, 'in UTF-16');
    doesNotMatch(JSON.stringify(body), /"type":"TextBlock"|\{\{DATE|"value":"a\._/);
  },
  ntfy: (body) => {
    z.object({ topic: z.literal('ops'), title: z.string(), markdown: z.never().optional() }).parse(body);
    ok(bytesOf(body) < 4_000);
  },
  pagerduty: (body) => {
    const payload = z.object({ summary: z.string().min(1).max(1_024), source: z.string().min(1) });
    z.object({ dedup_key: z.string().max(255), payload }).parse(body);
    ok(bytesOf(body) < 512_000);
  },
  alertmanager: (body) =>
    z.array(z.object({ labels: z.record(z.string(), z.string().regex(/^[\w.-]+$/)) })).parse(body),
};

for (const format of webhookFormats) {
  test(`${format}: any text is one printable line that the receiver accepts`, async () => {
    const holds = (notice: Notice) => {
      const body = bodyOf(format, notice);
      for (const text of stringsIn(body)) doesNotMatch(text, UNPRINTABLE);
      RECEIVERS[format](body);
    };
    await fc.assert(fc.property(notices, holds), { seed: 1, numRuns: 150 });
  });

  test(`${format}: other scripts, emoji and unit names are unchanged`, () => {
    const text = 'Größe 漢字 שלום 👩‍💻 postgresql@16-main';
    const quoted = stringsIn(bodyOf(format, { ...base, summary: text, detail: text })).filter((one) =>
      one.includes('Gr'),
    );
    ok(quoted.length > 0 && quoted.every((one) => one.endsWith(text)));
  });
}

test('slack: only other servers get Markdown escapes', () => {
  const textFor = (url: string) => slackMessage.parse(bodyOf('slack', { ...base, summary: '*a*' }, url)).text;
  equal(textFor('https://hooks.slack.com/services/T/B/X'), '✅ *a*');
  match(textFor('https://chat.example.org/hooks/x'), /\\\*a\\\*$/);
});

test('truncation splits no character and no escape', () => {
  const texts = ['1234567', '12😀345', '12&amp;3', '123\\*456'].map((text) => truncate(text, 7));
  deepEqual(texts, ['1234567', '12…', '12…', '123…']);
});
