/** Parts that the dialogs for groups and nodes share: the expiry of a pause, and the predicted outcome. */

import { groupsTakenDown } from '../../../messages/takeover.ts';
import type { Simulation } from '../../../schemas/api/api.ts';
import { shellWord } from '../../../schemas/phrases.ts';
import { useResponse } from '../coordinator/call.ts';
import { forecastKey } from '../coordinator/live.ts';
import { Icon } from '../parts/elements.tsx';
import type { Form } from '../parts/form-dialog.tsx';
import { localTimesIn } from '../text/format.ts';
import { impactOf, impactText, isDownThen } from '../text/impact.ts';
import type { View } from '../view.ts';

const LENGTHS = [
  ['30m', '30 minutes', 1_800_000],
  ['1h', '1 hour', 3_600_000],
  ['4h', '4 hours', 14_400_000],
  ['12h', '12 hours', 43_200_000],
  ['3d', '3 days', 259_200_000],
] as const;
const DEFAULT_LENGTH = '1h';

export const ExpiryFields = () => (
  <>
    <label>
      <span>Why?</span>
      <input name="reason" required maxLength={500} placeholder="shown to other operators" />
    </label>
    <label>
      <span>Expires after</span>
      <select name="for">
        {LENGTHS.map(([value, text]) => (
          <option key={value} value={value} selected={value === DEFAULT_LENGTH}>
            {text}
          </option>
        ))}
      </select>
    </label>
  </>
);

export const expiryFlags = ({ reason = '', for: length = DEFAULT_LENGTH }: Form): string =>
  `--reason ${reason === '' ? '…' : shellWord(reason)} --for ${length}`;

export const expiryBody = ({ reason, for: length = DEFAULT_LENGTH }: Form) => ({
  reason,
  forMs: LENGTHS.find(([value]) => value === length)?.[2],
});

export const ReasonField = () => (
  <label>
    <span>Reason (optional)</span>
    <input name="reason" maxLength={500} placeholder="shown to other operators" />
  </label>
);

export const reasonBody = ({ reason = '' }: Form) => (reason.trim() === '' ? {} : { reason });
export const reasonFlag = ({ reason = '' }: Form) => (reason.trim() === '' ? '' : ` --reason ${shellWord(reason)}`);

interface OutcomeProps {
  readonly view: View;
  /** The request body for `POST simulate`. */
  readonly assumed: unknown;
  /** The text to show if no group is affected. */
  readonly nothing: string;
  /** For an action on this node: the user has to accept that a group goes down, or that there is no forecast. */
  readonly node?: string;
}

/** The simulated effect of an action on each group. */
export function Outcome({ view: { status }, assumed, nothing, node }: OutcomeProps) {
  const { value, problem } = useResponse<Simulation>(status.cluster, '/simulate', forecastKey(status), assumed);
  if (value === undefined || problem !== undefined)
    return (
      <>
        <p class="soft">{problem === undefined ? 'Simulating …' : `The effect is unknown: ${problem}`}</p>
        {node === undefined ? null : <Consent key="unknown" text="Continue without a forecast" />}
      </>
    );
  const down = node === undefined ? [] : groupsTakenDown(value, node);
  const hit = Object.entries(value.groups).filter(([, { how }]) => how !== 'stays');
  return (
    <>
      {hit.length === 0 ? <p>{nothing}</p> : null}
      <ul class="stack">
        {hit.map(([name, group]) => {
          const [text, out] = impactText(impactOf(group));
          return (
            <li key={name} class="row tight">
              {isDownThen(group) ? <Icon shape="bad" /> : <Icon shape="busy" tone="soft" />}
              <span>
                <b>{name}</b> {text}
                {out === undefined ? '' : `, ${out}`}
              </span>
            </li>
          );
        })}
      </ul>
      <Warnings simulation={value} status={status} />
      {down.length === 0 ? null : (
        <Consent key={down.join()} text={`Continue although ${down.join(', ')} would not be served`} />
      )}
    </>
  );
}

const Consent = ({ text }: { text: string }) => (
  <label class="row tight">
    <input type="checkbox" required /> <b>{text}</b>
  </label>
);

export const Warnings = ({ simulation, status }: { simulation: Simulation; status: View['status'] }) =>
  simulation.warnings.map((warning) => (
    <p key={warning} class="row tight">
      <Icon shape="warn" /> <span>{localTimesIn(status, warning)}</span>
    </p>
  ));
