/**
 * Microsoft Teams, through a workflow that begins with "When a Teams webhook request is received":
 * https://learn.microsoft.com/connectors/teams/#microsoft-teams-webhook. It answers 202 before it posts the card, so an
 * invalid card fails silently. Version 1.4 is the newest that all Teams clients support.
 */
import type { Notice } from '../../../schemas/api/webhook.ts';
import { type Format, WORD_JOINER } from './format.ts';
import { textOf, titleOf } from './title.ts';
import { truncate } from './truncate.ts';

const COLOURS = { info: 'Good', warning: 'Warning', error: 'Attention' } as const;
/** In bytes. A message may have 28 kB, and JSON escapes can double a text. */
const MAX_TEXT = 4_000;
const MAX_FACT = 1_000;

/** Unlike a TextBlock, a TextRun is not parsed as Markdown. Both evaluate `{{DATE(…)}}` and `{{TIME(…)}}`. */
const run = (text: string, style: object = {}) => ({
  type: 'RichTextBlock',
  inlines: [
    { type: 'TextRun', text: truncate(text.replaceAll(/\{(?=\{(DATE|TIME))/g, `{${WORD_JOINER}`), MAX_TEXT), ...style },
  ],
});

/** Facts are Markdown. The only markup that a name can contain is an underscore next to punctuation. */
const withoutEmphasis = (names: string) => names.replaceAll(/(?<![a-z0-9])_|_(?![a-z0-9])/g, '\\_');

function factsOf({ from, to, group, groups, node, at }: Notice): { title: string; value: string }[] {
  const facts = { Groups: groups?.join(', ') ?? group, From: from, To: to, Node: to === undefined ? node : undefined };
  return Object.entries({ ...facts, At: at }).flatMap(([title, value]) =>
    value === undefined || value === null ? [] : [{ title, value: truncate(withoutEmphasis(value), MAX_FACT) }],
  );
}

export const teams: Format = {
  body: (notice) => ({
    type: 'message',
    attachments: [
      {
        contentType: 'application/vnd.microsoft.card.adaptive',
        // Teams requires this field to be present and null.
        contentUrl: null,
        content: {
          $schema: 'http://adaptivecards.io/schemas/adaptive-card.json',
          type: 'AdaptiveCard',
          version: '1.4',
          body: [
            run(titleOf(notice), { weight: 'Bolder', size: 'Medium', color: COLOURS[notice.severity] }),
            run(textOf(notice)),
            { type: 'FactSet', facts: factsOf(notice) },
          ],
          ...(notice.links.page === undefined
            ? {}
            : { actions: [{ type: 'Action.OpenUrl', title: 'Open in Holdfast', url: notice.links.page }] }),
          msteams: { width: 'Full' },
        },
      },
    ],
  }),
  urlIsSecret: true,
};
