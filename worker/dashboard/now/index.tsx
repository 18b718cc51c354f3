/** The overview page: verdict, findings, placement, and the impact of the next failure. */

import { amountText, usageRemarks, usageRows, usageTitle } from '../../../messages/usage.ts';
import type { Usage } from '../../../schemas/api/usage.ts';
import { Ask } from '../actions/question.tsx';
import { Card, Command, Link, Time, Verdict } from '../parts/elements.tsx';
import { sentence, span } from '../text/format.ts';
import { headlineOf } from '../text/headline.ts';
import { beganAt, storyText } from '../text/incidents.ts';
import type { View } from '../view.ts';
import { NextFailure } from './failures.tsx';
import { Needs } from './needs.tsx';
import { Placement } from './placement.tsx';

export function Now({ view }: { view: View }) {
  const { tone, title, text, operation } = headlineOf(view);
  const isEmpty = Object.keys(view.status.nodes).length === 0 && Object.keys(view.status.groups).length === 0;
  return (
    <>
      <Verdict tone={tone} title={title}>
        {text}{' '}
        {operation === undefined ? null : (
          <Ask view={view} question={{ kind: 'cancel', operation: operation.id }} class="plain">
            Cancel …
          </Ask>
        )}
      </Verdict>
      <Needs view={view} />
      <Scheduled view={view} />
      {isEmpty ? null : <Placement view={view} />}
      <div class="two">
        <NextFailure view={view} />
        <RecentIncidents view={view} />
      </div>
      {view.status.usage === undefined ? null : <UsageToday usage={view.status.usage} />}
    </>
  );
}

/** A pending rollback and scheduled operations. */
function Scheduled({ view }: { view: View }) {
  const { unconfirmed, scheduled = [] } = view.status;
  if (unconfirmed === undefined && scheduled.length === 0) return null;
  return (
    <Card title="Scheduled">
      <ul class="stack">
        {unconfirmed === undefined ? null : (
          <li>
            <Time at={unconfirmed.until} withDay />: the configuration goes back to revision {unconfirmed.backTo},
            unless somebody confirms revision {unconfirmed.revision}.
            <Command text={`holdfast config confirm ${unconfirmed.revision}`} />
          </li>
        )}
        {scheduled.map(({ operation, at, what }) => (
          <li key={operation}>
            <Time at={at} withDay />: {what}.{' '}
            <Ask view={view} question={{ kind: 'cancel', operation }} class="plain">
              Cancel …
            </Ask>
          </li>
        ))}
      </ul>
    </Card>
  );
}

const SHOWN = 3;

/** The most recent incidents. */
function RecentIncidents({ view: { incidents } }: { view: View }) {
  if (incidents.length === 0)
    return (
      <Card title="Recent incidents">
        <p>No failure on record.</p>
        <p class="soft">Want to see one? Turn off a node, and look here again.</p>
      </Card>
    );
  return (
    <Card title="Recent incidents">
      <ul class="stack">
        {incidents.slice(0, SHOWN).map((incident) => (
          <li key={incident.id}>
            <Link to="incidents" subject={incident.id}>
              {storyText(incident)}
            </Link>
            <br />
            <small>
              <Time at={beganAt(incident)} withDay />,{' '}
              {incident.outageMs === null ? 'not over yet' : `out for ${span(incident.outageMs)} at most`}
            </small>
          </li>
        ))}
      </ul>
    </Card>
  );
}

/** Today's usage of Cloudflare's quotas. */
function UsageToday({ usage }: { usage: Usage }) {
  return (
    <Card title={usageTitle(usage)}>
      <ul class="usage">
        {usageRows(usage).map(({ measure, name, used, forecast, limit }) => (
          <li key={measure}>
            <span>
              <strong>{amountText(used)}</strong> {limit === null ? '' : `of ${amountText(limit)} `}
              {name}
            </span>
            {limit === null ? null : (
              <meter aria-label={name} max={limit} low={0.95 * limit} optimum={0} value={used} />
            )}
            <small>{forecast === null ? 'today' : `today; ${amountText(forecast)} by 00:00 UTC`}</small>
          </li>
        ))}
      </ul>
      {usageRemarks(usage).map((remark) => (
        <p key={remark} class="soft">
          {sentence(remark)}.
        </p>
      ))}
    </Card>
  );
}
