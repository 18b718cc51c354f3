/** The result of planning a document: its effects and diff, or its errors. */
import { planNotes } from '../../../messages/findings/index.ts';
import { adviceOf } from '../../../messages/note.ts';
import { withCodeSpans } from '../../../messages/spans.ts';
import { interrupts } from '../../../messages/warnings.ts';
import type { Plan, Problem, ProblemError } from '../../../schemas/api/api.ts';
import { Button, Card, Entry, Icon, Rich } from '../parts/elements.tsx';
import { diffLines } from '../text/diff.ts';
import { localTimesIn, names, sentence } from '../text/format.ts';
import type { View } from '../view.ts';

interface Props {
  readonly plan: Plan;
  readonly document: string;
  /** True if the token may apply a document. */
  readonly isAllowed: boolean;
  readonly isBusy: boolean;
  readonly status: View['status'];
  readonly onApply: () => void;
  readonly onDiscard: () => void;
}

export function Planned({ plan, document, isAllowed, isBusy, status, onApply, onDiscard }: Props) {
  const breaks = interruptions(plan);
  const changed = plan.effects.filter(({ effect }) => effect !== 'unchanged');
  const same = plan.effects.length - changed.length;
  return (
    <Card title="What this would do">
      <ul class="why">
        {changed.map((effect) => (
          <Entry key={`${effect.group} ${effect.detail}`} shape={interrupts(effect) ? 'warn' : 'off'}>
            <b>{effect.group === '*' ? 'The cluster' : effect.group}</b> {EFFECTS[effect.effect]}
            <small class="line">{localTimesIn(status, effect.detail)}</small>
          </Entry>
        ))}
        {same === 0 ? null : (
          <li class="soft">
            <Icon shape="off" tone="soft" />{' '}
            {changed.length === 0
              ? 'Every group stays as it is'
              : `${same} more ${same === 1 ? 'stays as it is' : 'stay as they are'}`}
          </li>
        )}
        {planNotes(plan).map((note) => (
          <Entry key={note.text} shape="warn">
            {localTimesIn(status, note.text)}
            {adviceOf(note) === '' ? null : (
              <small class="line">
                {note.advice === undefined ? adviceOf(note) : <Rich text={withCodeSpans(note.advice)} />}
              </small>
            )}
          </Entry>
        ))}
      </ul>
      <div class="row">
        {plan.changed && isAllowed ? (
          <Button class="main" disabled={isBusy} onClick={onApply}>
            Apply{breaks === '' ? '' : `, and ${breaks}`}
          </Button>
        ) : null}
        <Button onClick={onDiscard}>Discard</Button>
        {plan.changed && !isAllowed ? <span class="soft">Only an administrator may apply it.</span> : null}
      </div>
      {plan.diff === '' ? null : <Difference diff={plan.diff} document={document} />}
    </Card>
  );
}

function Difference({ diff, document }: { diff: string; document: string }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, and keyboard users must be able to focus it
    <section class="diff" tabIndex={0} aria-label="Lines that change">
      <pre>
        {diffLines(diff, document).map(({ kind, text }, index) => (
          <span key={index} class={kind}>
            {text || ' '}
          </span>
        ))}
      </pre>
    </section>
  );
}

type Effect = Plan['effects'][number];

const EFFECTS: Readonly<Record<Effect['effect'], string>> = {
  created: 'is new',
  removed: 'is removed',
  restarts: 'restarts',
  moves: 'moves',
  settings: 'gets other settings',
  unchanged: 'does not change',
};

/** `remove reports and interrupt web`. Empty if no running group is stopped. */
export function interruptions({ effects }: Plan): string {
  const hit = effects.filter(interrupts);
  const removed = hit.filter(({ effect }) => effect === 'removed').map(({ group }) => group);
  const others = hit.filter(({ effect }) => effect !== 'removed').map(({ group }) => group);
  return [
    ...(removed.length === 0 ? [] : [`remove ${names(removed)}`]),
    ...(others.length === 0 ? [] : [`interrupt ${names(others)}`]),
  ].join(' and ');
}

interface ErrorsProps {
  readonly problem: Problem | string;
  readonly onShow: (line: number) => void;
  /** Plans again with this risk accepted. */
  readonly onAccept: (risk: string) => void;
}

/** The document's errors, each with its line. */
export function Errors({ problem, onShow, onAccept }: ErrorsProps) {
  const { errors = [], detail } = typeof problem === 'string' ? { detail: problem } : problem;
  const shown: readonly ProblemError[] = errors.length === 0 ? [{ path: '', detail }] : errors;
  return (
    <section aria-label="What is wrong" role="alert">
      <ul class="needs">
        {shown.map(({ path, line, detail: text, suggestion, acceptRisk }) => (
          <li key={`${path} ${line} ${text}`} class="bad">
            <div>
              <h3>
                <Icon shape="bad" /> {line === undefined ? path || 'Not applied' : `Line ${line}`}
              </h3>
              <p>
                {sentence(text)}
                {suggestion === undefined ? null : (
                  <>
                    . Did you mean <code>{suggestion}</code>?
                  </>
                )}
              </p>
            </div>
            <div class="row">
              {line === undefined ? null : <Button onClick={() => onShow(line)}>Show</Button>}
              {acceptRisk === undefined ? null : <Button onClick={() => onAccept(acceptRisk)}>Plan anyway</Button>}
            </div>
          </li>
        ))}
      </ul>
    </section>
  );
}
