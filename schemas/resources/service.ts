import * as z from 'zod';
import { OPERATION_TIMES } from '../limits.ts';
import { common } from './common.ts';
import { BY_RESET, type Kind, line, nameFrom, twiceRiskSchema } from './kind.ts';
import { readUnitName } from './unit-name.ts';

const serviceSchema = z
  .union([
    line('the unit').describe('name of the unit'),
    z.strictObject({
      unit: line('the unit').describe('The unit name, such as `mariadb` or `app@1`. You can omit `.service`.'),
      acceptRisk: twiceRiskSchema(
        'Accepts that another node may start the unit while it is still active on a lost node. This concerns units whose effects outlive their processes, such as oneshot units.',
      ),
    }),
  ])
  .describe(
    'A systemd service unit, started and stopped by systemd. It must not be enabled at boot, except in an everywhere group.',
  );

/** `unit`: its full name. */
const serviceDeclaration = z.strictObject({ type: z.literal('service'), ...common, unit: z.string() });

export const service: Kind<typeof serviceSchema, typeof serviceDeclaration> = {
  schema: serviceSchema,
  declaration: serviceDeclaration,
  times: OPERATION_TIMES.service,
  capabilities: [],
  read(written, problem) {
    const verdict = readUnitName(typeof written === 'string' ? written : written.unit);
    if (verdict.ok) return { type: 'service', unit: verdict.unit };
    return problem('unit', verdict.detail, verdict.suggestion);
  },
  /** `nginx`, `app-1` */
  defaultId: ({ unit }) => nameFrom(unit.slice(0, -'.service'.length).replaceAll(/[^A-Za-z0-9._-]/g, '-'), 'service'),
  exclusiveKeys: ({ unit }) => [{ what: 'unit', name: unit, part: 'unit' }],
  dependence: () => 'leaf',
  exclusive: () => undefined,
  teardowns: [
    {
      of: 'with processes',
      proof: 'systemd reports the unit down, and no process is left',
      by: 'the guard, which kills them',
      needs: 'processes that can be killed',
      stuck: 'reset the machine',
    },
    {
      of: 'with `RemainAfterExit=yes`, `ExecStop=` and no process',
      proof: 'systemd reports the unit down, and every `ExecStop=` succeeded',
      ...BY_RESET,
      stuck: 'remove its state by hand, then `systemctl reset-failed UNIT`',
    },
  ],
  remainder: () => 'unknown',
};
