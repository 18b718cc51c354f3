/**
 * Slack's incoming webhooks: https://docs.slack.dev/messaging/sending-messages-using-incoming-webhooks. Slack displays
 * `blocks`, and uses `text` for push notifications. Mattermost displays only `text`, always as Markdown.
 */
import type { Notice } from '../../../schemas/api/webhook.ts';
import { type Format, WORD_JOINER } from './format.ts';
import { outageText } from './title.ts';
import { truncate } from './truncate.ts';

const SIGNS = { info: '✅', warning: '⚠️', error: '🚨' } as const;
/** The limit of a text object. */
const MAX_TEXT = 3_000;
const SLACK_HOST = /\.slack(-gov)?\.com$/;

/** Escapes Slack's three control characters. */
const escaped = (text: string) => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

/** Escapes inline Markdown, and Mattermost's hashtags, formulas and emoji. Slack would display the backslashes. */
const withoutMarkdown = (text: string) => text.replaceAll(/[\\`*_~[\]#$]|:(?=[\w+-]+:)/g, '\\$&');

/** Mattermost finds mentions after it has resolved escapes. A unit name such as `postgresql@16` is not a mention. */
const withoutMentions = (text: string) => text.replaceAll(/(?<![a-z0-9])@/gi, `@${WORD_JOINER}`);

const plainText = (text: string) => ({ type: 'plain_text', text: truncate(escaped(text), MAX_TEXT), emoji: false });

function fields(notice: Notice): string {
  const { epoch, cause, from, to, outageMs, at } = notice;
  return [
    at,
    ...(cause === undefined ? [] : [`cause ${cause}`]),
    ...(from === undefined || from === null ? [] : [`from ${from}`]),
    ...(to === undefined ? [] : [`to ${to}`]),
    ...(epoch === undefined ? [] : [`epoch ${epoch}`]),
    ...(typeof outageMs === 'number' ? [outageText(outageMs)] : []),
  ].join(' · ');
}

export const slack: Format = {
  body: (notice, { url }) => {
    const line = `${SIGNS[notice.severity]} ${notice.summary}`;
    const text = SLACK_HOST.test(new URL(url).hostname) ? line : withoutMarkdown(line);
    const { page } = notice.links;
    const link =
      page === undefined ? [] : [{ type: 'mrkdwn', text: `<${escaped(page)}|Open in Holdfast>`, verbatim: true }];
    return {
      text: truncate(escaped(withoutMentions(text)), MAX_TEXT),
      mrkdwn: false,
      unfurl_links: false,
      unfurl_media: false,
      blocks: [
        { type: 'section', text: plainText(line) },
        // The link comes first, where it is easiest to tap.
        { type: 'context', elements: [...link, plainText(fields(notice))] },
      ],
    };
  },
  urlIsSecret: true,
};
