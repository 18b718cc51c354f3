/** The effects first, then the button, then the lines. */

import { planNotes } from '../../../messages/findings/index.ts';
import { adviceOf } from '../../../messages/note.ts';
import type { Plan } from '../../../schemas/api/api.ts';
import { Card } from '../parts/card.tsx';
import { Icon } from '../parts/icon.tsx';
import { Rich } from '../parts/rich.tsx';
import { EFFECTS, interruptions, interrupts } from '../words/plans.ts';
import { ownTimes } from '../words/times.ts';

interface Props {
  readonly plan: Plan;
  /** May this token apply it? */
  readonly isAllowed: boolean;
  readonly isBusy: boolean;
  readonly now: string;
  readonly onApply: () => void;
  readonly onDiscard: () => void;
}

export function Planned({ plan, isAllowed, isBusy, now, onApply, onDiscard }: Props) {
  const breaks = interruptions(plan);
  const told = plan.effects.filter(({ effect }) => effect !== 'unchanged');
  const same = plan.effects.length - told.length;
  return (
    <Card title="What this would do">
      <ul class="why">
        {told.map((effect) => (
          <li key={effect.group}>
            <Icon shape={interrupts(effect) ? 'warn' : 'off'} tone={interrupts(effect) ? 'warn' : 'soft'} />
            <div>
              <b>{effect.group}</b> {EFFECTS[effect.effect]}
              <small class="line">{ownTimes(effect.detail, now)}</small>
            </div>
          </li>
        ))}
        {same === 0 ? null : (
          <li class="soft">
            <Icon shape="off" tone="soft" />{' '}
            {told.length === 0
              ? 'Every group stays as it is'
              : `${same} more ${same === 1 ? 'stays as it is' : 'stay as they are'}`}
          </li>
        )}
        {planNotes(plan).map((note) => (
          <li key={note.text}>
            <Icon shape="warn" />
            <div>
              <Rich text={ownTimes(note.text, now)} />
              {adviceOf(note) === '' ? null : (
                <small class="line">
                  <Rich text={adviceOf(note)} />
                </small>
              )}
            </div>
          </li>
        ))}
      </ul>
      <div class="row">
        {plan.changed && isAllowed ? (
          <button type="button" class="main" disabled={isBusy} onClick={onApply}>
            Apply{breaks === '' ? '' : `, and ${breaks}`}
          </button>
        ) : null}
        <button type="button" onClick={onDiscard}>
          Throw it away
        </button>
        {plan.changed && !isAllowed ? <span class="soft">Only an administrator may apply it.</span> : null}
      </div>
      {plan.diff === '' ? null : <Difference diff={plan.diff} />}
    </Card>
  );
}

const KINDS: Readonly<Record<string, string>> = { '+': 'added', '-': 'gone' };

function Difference({ diff }: { diff: string }) {
  const lines = diff.split('\n').filter((line) => !/^(===|---|\+\+\+|@@|\\)/.test(line));
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, and who has no mouse has to reach it
    <section class="diff" tabIndex={0} aria-label="Lines that change">
      <pre>
        {lines.map((line, index) => (
          <span key={index} class={KINDS[line.charAt(0)]}>
            {line || ' '}
          </span>
        ))}
      </pre>
    </section>
  );
}
