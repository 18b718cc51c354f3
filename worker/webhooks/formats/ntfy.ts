/** ntfy, published as JSON to allow Unicode titles: https://docs.ntfy.sh/publish/#publish-as-json */
import type { Notice } from '../../../schemas/api/webhook.ts';
import { CREDENTIALS, type Format } from './format.ts';
import { textOf, titleOf } from './title.ts';
import { truncate } from './truncate.ts';

const TOPIC = /^\/([-_A-Za-z0-9]{1,64})\/?$/;
/** In bytes. Older servers and push services limit the whole JSON to 4 kB, and escapes can double a text. */
const MAX_MESSAGE = 1_000;

/** Priority 3 is the default and 5 the most urgent. Tags appear as emoji before the title. */
const STYLES = {
  info: { priority: 3, tags: ['white_check_mark'] },
  warning: { priority: 4, tags: ['warning'] },
  error: { priority: 5, tags: ['rotating_light'] },
} as const satisfies Record<Notice['severity'], object>;

export const ntfy: Format = {
  body: (notice, { url }) => ({
    topic: TOPIC.exec(new URL(url).pathname)?.[1],
    title: titleOf(notice),
    message: truncate(textOf(notice), MAX_MESSAGE),
    ...STYLES[notice.severity],
    ...(notice.links.page === undefined ? {} : { click: notice.links.page }),
  }),
  // Anyone who knows a topic can read and write it.
  urlIsSecret: true,
  key: CREDENTIALS,
  // JSON goes to the server, not to the topic; `?auth=` stays
  endpoint: (url) => (TOPIC.test(url.pathname) ? new URL(`/${url.search}`, url).href : null),
  urlIs: 'that of a topic: https://ntfy.sh/TOPIC',
};
