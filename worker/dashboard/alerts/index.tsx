/** The page for webhooks. It needs the admin role. */

import { useState } from 'preact/hooks';
import type { Webhook } from '../../../schemas/api/webhook.ts';
import { may } from '../actions/question.tsx';
import { useResponse } from '../coordinator/call.ts';
import { Verdict } from '../parts/elements.tsx';
import type { View } from '../view.ts';
import { hostOf, isFailing, Receivers } from './receivers.tsx';

export function Alerts({ view }: { view: View }) {
  const { cluster, at } = view.status;
  const isAdmin = may(view.me, 'admin');
  const [changes, change] = useState(0);
  // Reload with every status, because deliveries continue in the background.
  const version = `${changes} ${at}`;
  const { value, problem } = useResponse<{ webhooks: Webhook[] }>(cluster, isAdmin ? '/webhooks' : undefined, version);
  const again = () => change(changes + 1);
  if (!isAdmin)
    return (
      <Verdict tone="off" colour="soft" title="Alerts are for administrators">
        Receivers need a token with the admin role.
      </Verdict>
    );
  return (
    <>
      <Headline webhooks={value?.webhooks} problem={problem} />
      <Receivers view={view} webhooks={value?.webhooks ?? []} onChange={again} />
    </>
  );
}

function Headline({ webhooks, problem }: { webhooks: readonly Webhook[] | undefined; problem: string | undefined }) {
  if (webhooks === undefined) return <Verdict tone="off" colour="soft" title={problem ?? 'Loading receivers …'} />;
  const failing = webhooks.filter(isFailing);
  const [first, second] = failing;
  if (webhooks.length === 0)
    return (
      <Verdict tone="warn" title="Nobody is notified of failures">
        Add a receiver: Slack, Teams, PagerDuty, ntfy, Alertmanager, or anything that takes HTTP.
      </Verdict>
    );
  if (first === undefined)
    return (
      <Verdict tone="ok" colour="soft" title="Alerts are set up">
        {webhooks.some(({ last }) => last !== null)
          ? 'The last alert was delivered.'
          : 'No alert was sent yet. Send a test to see that it arrives.'}
      </Verdict>
    );
  const rest = webhooks.length - failing.length;
  return (
    <Verdict
      tone="warn"
      title={
        second === undefined
          ? `${hostOf(first.url)} did not accept the last alert`
          : `${failing.length} receivers did not accept the last alert`
      }
    >
      {rest === 0
        ? 'So nobody is notified. '
        : rest === 1
          ? 'The other receiver gets every alert. '
          : `The other ${rest} get every alert. `}
      Missed alerts are queued and sent later.
    </Verdict>
  );
}
