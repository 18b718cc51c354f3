/** Standard Webhooks 1.0: `{type, timestamp, data}`, signed. Hyphens in a type become underscores. */
import type { Format } from './format.ts';

export const standard: Format = {
  body: (notice) => ({ type: notice.kind.replaceAll('-', '_'), timestamp: notice.at, data: notice }),
  signed: true,
};
