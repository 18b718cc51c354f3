/** The forecast that precedes `node drain`, `node maintenance` and `node remove`. */
import { groupsTakenDown } from '../../messages/takeover.ts';
import { Refused } from '../client/client.ts';
import { CliError, EXIT } from '../exit.ts';
import { askToContinue } from '../options.ts';
import type { Setting } from '../setting.ts';
import { oneLine } from '../text/format.ts';

export interface ForecastOptions {
  readonly safe?: boolean;
  readonly yes?: boolean;
  /** False: the coordinator refuses the action for an owner, so there is nothing to ask. */
  readonly force?: boolean;
}

export const SAFE_OPTION = ['--safe', 'refuse, with exit code 3, if a group would not be served'] as const;
export const YES_OPTION = ['-y, --yes', 'do not ask if a group would not be served'] as const;

/**
 * Performs an action on a node. If a group would go down, it refuses with `--safe`, asks on a terminal, and otherwise
 * acts and names the group, because released scripts rely on the action.
 */
export async function afterForecast<T>(
  { io, call }: Setting,
  { action, node }: { readonly action: 'standby' | 'maintenance' | 'remove'; readonly node: string },
  { safe = false, yes = false, force }: ForecastOptions,
  act: () => Promise<T>,
): Promise<T> {
  const advice = { unreachable: 'check the URL and the network', unknown: 'nothing was changed; run it again' };
  const forecast = await call('simulate', { body: { [action]: [node] }, advice }).catch((error: unknown) => {
    if (safe || !(error instanceof CliError)) throw error;
    return error;
  });
  const asks = io.mayAsk && !yes;
  if (forecast instanceof CliError) {
    // the action reports these itself
    const fails =
      forecast.exit === EXIT.notAllowed || !(forecast instanceof Refused) || forecast.problem.status === 404;
    const unknown = `there is no forecast of the effect on the groups: ${forecast.message}`;
    if (asks && !fails) await askToContinue(io, `Warning: ${unknown}\nContinue?`);
    const result = await act();
    io.note(`warning: ${unknown}`);
    return result;
  }
  const down = groupsTakenDown(forecast.value, node);
  const lines = (verb: string) =>
    down.map((name) =>
      oneLine(`${name} ${verb} not be served (afterwards: ${forecast.value.groups[name]?.after?.reason ?? 'no node'})`),
    );
  if (down.length > 0 && safe)
    throw new CliError(EXIT.wouldBeDown, `${down.join(', ')} would not be served; nothing was changed`, {
      lines: lines('would'),
      next: `holdfast why ${down[0]}`,
    });
  const isRefused = force === false && down.some((name) => forecast.value.groups[name]?.before?.owner === node);
  if (down.length > 0 && asks && !isRefused) await askToContinue(io, `${lines('would').join('\n')}\nContinue?`);
  const result = await act();
  for (const line of lines('will')) io.note(`warning: ${line}`);
  return result;
}
