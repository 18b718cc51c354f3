/** The type `service`, and which units the policy allows. */

import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import { isTimer } from '../../../schemas/resources/unit-name.ts';
import { listPermission } from '../permission.ts';
import type { ResourceType } from '../resource.ts';
import { diagnose } from './diagnose.ts';
import { sharedSystemd } from './drop-in.ts';
import { ServiceResource } from './service.ts';
import { TimerResource } from './timer.ts';

export const service: ResourceType<DeclarationOf<'service'>> = {
  create: (declared, context) => (isTimer(declared.unit) ? TimerResource : ServiceResource).create(declared, context),
  diagnose,
  splitBrainRisk: () => undefined,
  allowList: {
    option: { value: 'UNIT', hint: 'a systemd unit: service=mariadb.service' },
    meaning: 'systemd units by exact name, or all instances of a template: "app@*.service".',
    example: 'service: [mariadb.service]',
    entryProblem: unitEntryProblem,
  },
  permissions: ({ unit }) => [
    listPermission('service', unitName(unit), `unit ${JSON.stringify(unit)}`, (entry) => unitMatches(entry, unit)),
  ],
  async alternatives(declared) {
    const suffix = isTimer(declared.unit) ? '.timer' : '.service';
    const bare = (unit: string) => unit.replace(/\.service$/, '');
    const instance = /@(.+)\.\w+$/.exec(declared.unit)?.[1];
    const units = (await sharedSystemd.unitFiles())
      .filter((file) => file.endsWith(suffix) && (instance !== undefined || !file.endsWith(`@${suffix}`)))
      .map((file) => file.replace(`@${suffix}`, `@${instance}${suffix}`));
    const names = units.map((unit) => ({ name: bare(unit), word: bare(unit), declared: { ...declared, unit } }));
    return { word: bare(declared.unit), names };
  },
};

/** A unit's full name: `mariadb` is `mariadb.service`. */
function unitName(unit: string): string {
  return /\.[a-z]+$/.test(unit) ? unit : `${unit}.service`;
}

/** @returns why a unit cannot be an entry of the policy, which names one unit, or all instances of a template. */
function unitEntryProblem(unit: string): string | undefined {
  const name = unitName(unit);
  if (/^[A-Za-z0-9_][A-Za-z0-9:_.\\-]*(?:@(?:\*|[A-Za-z0-9:_.\\-]+))?\.(?:service|timer)$/.test(name)) return undefined;
  if (name.includes('*'))
    return `${JSON.stringify(unit)}: * may only stand for the instance of a template, as in app@*.service`;
  return `${JSON.stringify(unit)} is not the name of a service unit or timer`;
}

/** @param name the full name, as systemd gets it; only an entry may leave `.service` out. */
function unitMatches(entry: string, name: string): boolean {
  if (!/^[A-Za-z0-9_][A-Za-z0-9:_.\\-]*(?:@[A-Za-z0-9:_.\\-]+)?\.(?:service|timer)$/.test(name)) return false;
  const listed = unitName(entry);
  return listed === name || listed === name.replace(/@.+(?=\.\w+$)/, '@*');
}
