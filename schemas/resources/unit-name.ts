/** Names of systemd units as a document may write them. Source: systemd.unit(5), "Description". */

import { type Refused, refused } from './kind.ts';

type UnitVerdict = { readonly ok: true; readonly unit: string } | Refused;

/** UNIT_NAME_MAX of systemd, without its NUL. */
const MAX_UNIT_LENGTH = 255;
const OTHER_TYPES = /\.(socket|device|mount|automount|swap|target|path|timer|slice|scope|snapshot)$/;
const SERVICE = /^[A-Za-z0-9_][A-Za-z0-9:_.\\-]*(?:@[A-Za-z0-9:_.\\-]+)?\.service$/;

/** Pacemaker's class prefix. SysV scripts are units too. */
const CLASS = /^(?:systemd|service|lsb):(?=.)/;

/** Leaves room for the prefix and suffix of the unit that the agent binds a timer to. */
const MAX_TIMER_LENGTH = 230;

export const isTimer = (unit: string) => unit.endsWith('.timer');
/** The service that a timer without `Unit=` triggers. */
export const sameNameService = (timer: string) => timer.replace(/\.timer$/, '.service');

/** As `readUnitName`, but also accepts a timer. */
export function readServiceOrTimer(written: string): UnitVerdict {
  if (!isTimer(written)) return readUnitName(written, 'service and timer');
  const unit = written.replace(CLASS, '');
  if (SERVICE.test(sameNameService(unit)) && unit.length <= MAX_TIMER_LENGTH) return { ok: true, unit };
  return refused(
    `“${unit}” is not the name of a timer; write backup.timer or an instance such as backup@db.timer, without a path, in at most ${MAX_TIMER_LENGTH} characters`,
  );
}

/** @returns the full unit name (`app@1` is `app@1.service`), or why the text does not name a service. */
export function readUnitName(written: string, accepted = 'service'): UnitVerdict {
  const text = written.replace(CLASS, '');
  const other = OTHER_TYPES.exec(text);
  if (other !== null)
    return refused(`“${text}” is a ${other[1]}; only ${accepted} units can be run, for example mariadb.service`);
  const unit = text.endsWith('.service') ? text : `${text}.service`;
  if (text.includes('/')) {
    const base = unit.slice(unit.lastIndexOf('/') + 1);
    return refused(`“${text}” is a path; write the name of the unit`, SERVICE.test(base) ? base : undefined);
  }
  if (unit.endsWith('@.service'))
    return refused(`“${text}” is a template; name one instance of it, for example ${unit.slice(0, -8)}1.service`);
  if (!SERVICE.test(unit) || unit.length > MAX_UNIT_LENGTH)
    return refused(
      `“${text}” is not the name of a service unit: letters, digits and : _ . \\ - with at most one @, beginning with a letter, a digit or _`,
    );
  return { ok: true, unit };
}
