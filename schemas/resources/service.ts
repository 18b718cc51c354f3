import * as z from 'zod';
import { OPERATION_TIMES } from '../limits.ts';
import { common } from './common.ts';
import { BY_RESET, type Kind, line, nameFrom, twiceRiskSchema } from './kind.ts';
import { isTimer, readServiceOrTimer, readUnitName, sameNameService } from './unit-name.ts';

/** The agent runs and fences systemd timers. */
export const RUNS_TIMERS = 'runs-timers';

const serviceSchema = z
  .union([
    line('the unit').describe('name of the unit'),
    z.strictObject({
      unit: line('the unit').describe(
        'The unit name, such as `mariadb`, `app@1` or `backup.timer`. You can omit `.service`.',
      ),
      triggers: line('the service')
        .optional()
        .describe(
          'For a timer with `Unit=`: the service that it triggers. Default: the service with the name of the timer.',
        ),
      acceptRisk: twiceRiskSchema(
        'Accepts that another node may start the unit while it is still active on a lost node. This concerns units whose effects outlive their processes, such as oneshot units.',
      ),
    }),
  ])
  .describe(
    'A systemd service or timer, started and stopped by systemd. It must not be enabled at boot, except in an everywhere group.',
  );

/** `unit`: its full name. `triggers`: set for every timer. */
const serviceDeclaration = z.strictObject({
  type: z.literal('service'),
  ...common,
  unit: z.string(),
  triggers: z.string().optional(),
});

export const service: Kind<typeof serviceSchema, typeof serviceDeclaration> = {
  schema: serviceSchema,
  declaration: serviceDeclaration,
  times: OPERATION_TIMES.service,
  capabilities: [{ name: RUNS_TIMERS, keys: ['triggers'], omit: 'resource', refusal: 'no systemd timers' }],
  read(written, problem) {
    const { unit: name, triggers, acceptRisk } = typeof written === 'string' ? { unit: written } : written;
    const verdict = readServiceOrTimer(name);
    if (!verdict.ok) return problem('unit', verdict.detail, verdict.suggestion);
    const { unit } = verdict;
    if (!isTimer(unit))
      return triggers === undefined
        ? { type: 'service', unit }
        : problem('triggers', `${unit} is not a timer; remove \`triggers\``);
    if (acceptRisk !== undefined)
      return problem('acceptRisk', 'the guard fences a timer and its service; remove `acceptRisk`');
    const job = readUnitName(triggers ?? sameNameService(unit));
    return job.ok ? { type: 'service', unit, triggers: job.unit } : problem('triggers', job.detail, job.suggestion);
  },
  /** `nginx`, `app-1` */
  defaultId: ({ unit }) => nameFrom(unit.replace(/\.service$/, '').replaceAll(/[^A-Za-z0-9._-]/g, '-'), 'service'),
  exclusiveKeys: ({ unit, triggers = [] }) =>
    [unit, triggers].flat().map((name) => ({ what: 'unit', name, part: 'unit' })),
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
    {
      of: 'that is a timer',
      proof: 'systemd reports the timer and its service down, and no process is left',
      by: 'the guard, which kills sentinel and service',
      needs: 'processes that can be killed',
      stuck: 'reset the machine',
    },
  ],
  remainder: ({ unit }) => (isTimer(unit) ? 'nothing' : 'unknown'),
};
