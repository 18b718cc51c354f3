/** What the coordinator has used of Cloudflare today. */

import { amountText, usageRemarks, usageRows, usageTitle } from '../../../messages/usage.ts';
import type { Usage } from '../../../schemas/api/usage.ts';
import { Card } from '../parts/card.tsx';

export function UsageToday({ usage }: { usage: Usage }) {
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
          {remark.charAt(0).toUpperCase()}
          {remark.slice(1)}.
        </p>
      ))}
    </Card>
  );
}
