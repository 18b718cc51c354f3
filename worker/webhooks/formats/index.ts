import type { WebhookFormat } from '../../../schemas/api/webhook.ts';
import { singleLine } from '../../../schemas/text.ts';
import { alertmanager } from './alertmanager.ts';
import type { Format } from './format.ts';
import { ntfy } from './ntfy.ts';
import { pagerduty } from './pagerduty.ts';
import { slack } from './slack.ts';
import { standard } from './standard.ts';
import { teams } from './teams.ts';

export { alsoResolves, endsAlarm, isUnattended, resolutionsFor, resolvesOthers, subjectOf } from './alarm.ts';
export { authorization, CREDENTIALS } from './format.ts';
export { outageText, readable, textOf, titleOf } from './title.ts';
export { truncate } from './truncate.ts';

/** Summary and detail quote operators and resource agents. A format gets each as one printable line. */
const withSingleLines = (format: Format): Format => ({
  ...format,
  body: (notice, to, now) =>
    format.body({ ...notice, summary: singleLine(notice.summary), detail: singleLine(notice.detail) }, to, now),
});

export const FORMATS: Readonly<Record<WebhookFormat, Format>> = {
  standard: withSingleLines(standard),
  slack: withSingleLines(slack),
  pagerduty: withSingleLines(pagerduty),
  teams: withSingleLines(teams),
  ntfy: withSingleLines(ntfy),
  alertmanager: withSingleLines(alertmanager),
};
