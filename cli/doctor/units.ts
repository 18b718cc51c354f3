/** Checks that nothing but the agent starts or stops the declared units of systemd. The agent refuses them by the same rules. */
import { type Starters, serviceTrouble } from '../../node-agent/resources/index.ts';
import { shellWord, type UnitState } from '../../node-agent/system/index.ts';
import { aptGet, packageOfUnit } from './debian.ts';
import type { Wanted } from './declared.ts';
import { type Finding, sayer } from './finding.ts';

export interface UnitFacts extends Starters {
  readonly wanted: Wanted<'service'>;
  readonly state: UnitState | { readonly unreadable: string };
}

const { ok, warning, error, unknown } = sayer('units');

export function unitFindings(facts: readonly UnitFacts[]): Finding[] {
  return facts.flatMap(({ wanted: { subject, resource, everywhere }, state, ...starters }) => {
    const { unit } = resource;
    if ('unreadable' in state) return unknown(subject, `${unit} was not looked at: ${state.unreadable}`);
    const trouble = serviceTrouble(unit, state, starters, everywhere);
    if (trouble === undefined)
      return ok(
        subject,
        everywhere === true ? `${unit} is there` : `${unit} is there, and nothing but a lease starts it`,
      );
    const say = trouble.refused ? error : warning;
    return say(subject, trouble.what, fixOf(unit, state, trouble.fix, subject));
  });
}

function fixOf(unit: string, state: UnitState, usual: string, subject: string): string {
  const brings = packageOfUnit(unit);
  if (state.load === 'not-found' && brings !== undefined)
    return `${aptGet(brings)} && systemctl disable --now ${shellWord(unit)}`;
  if (state.load === 'loaded' && state.id !== unit)
    return `write \`service: ${state.id}\` for ${subject} in the document`;
  return usual;
}
