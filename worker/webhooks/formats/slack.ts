/** Slack's incoming webhooks: https://docs.slack.dev/messaging/sending-messages-using-incoming-webhooks */
import type { Notice } from '../../../schemas/api/webhook.ts';
import type { Format } from './format.ts';
import { outageText } from './title.ts';

const SIGNS = { info: ':white_check_mark:', warning: ':warning:', error: ':rotating_light:' } as const;
/** Longest text of a section block. */
const MAX_SECTION = 3_000;

/** Escapes Slack's three control characters. */
function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}

/** The link to the dashboard comes first, where it is easiest to tap. */
function context(notice: Notice): string {
  const { page } = notice.links;
  const details = escaped(fields(notice));
  return page === undefined ? details : `<${escaped(page)}|Open in Holdfast> · ${details}`;
}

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
  body: (notice) => {
    const text = `${SIGNS[notice.severity]} ${escaped(notice.summary)}`.slice(0, MAX_SECTION);
    return {
      text,
      blocks: [
        { type: 'section', text: { type: 'mrkdwn', text } },
        { type: 'context', elements: [{ type: 'mrkdwn', text: context(notice) }] },
      ],
    };
  },
  urlIsSecret: true,
};
