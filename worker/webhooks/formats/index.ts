import type { WebhookFormat } from '../../../schemas/api/webhook.ts';
import { alertmanager } from './alertmanager.ts';
import type { Format } from './format.ts';
import { ntfy } from './ntfy.ts';
import { pagerduty } from './pagerduty.ts';
import { slack } from './slack.ts';
import { standard } from './standard.ts';
import { teams } from './teams.ts';

export { endsAlarm, isUnattended, subjectOf } from './alarm.ts';
export { authorization, CREDENTIALS } from './format.ts';
export { outageText, readable, textOf, titleOf } from './title.ts';

export const FORMATS: Readonly<Record<WebhookFormat, Format>> = {
  standard,
  slack,
  pagerduty,
  teams,
  ntfy,
  alertmanager,
};
