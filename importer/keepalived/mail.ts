/** keepalived's mail. Holdfast sends none. */
import type { Sheet } from '../sheet.ts';
import type { Machine } from './machines.ts';
import { entriesOf, type Statement } from './syntax.ts';
import type { Said } from './words.ts';

export const isAboutMail = ({ word }: Statement): boolean => /^(notification_email|smtp_|no_email_faults$)/.test(word);

/** The verdict on every statement about mail in the machine's file. */
export function mailOf({ top, globals }: Machine, sheet: Sheet): Said {
  const isAlert = ({ word, values: [value = 'on'] }: Statement) =>
    (word === 'smtp_alert' || word === 'smtp_alert_vrrp') && !/^(off|false|no)$/.test(value);
  const alerts = top.some(({ word, block = [] }) => /^(vrrp_|global_defs)/.test(word) && block.some(isAlert));
  const entries = globals.flatMap((one) => (one.word === 'notification_email' ? entriesOf(one) : []));
  const people = [...new Set(entries.map(({ word }) => word))].slice(0, 10).join(', ');
  if (!alerts || people === '')
    return ['not needed', 'keepalived sent no mail about addresses: that takes both notification_email and smtp_alert'];
  sheet.step(`Holdfast sends no mail: add a webhook that tells ${people} (docs/webhooks.md)`);
  return ['differently', `a webhook tells of every change in place of mail to ${people}; add one`];
}
