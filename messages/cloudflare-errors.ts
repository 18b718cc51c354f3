/** Cause and remedy of the errors that Cloudflare sends in place of the coordinator's response. */
import type { CloudflareError } from '../schemas/cloudflare-errors.ts';

const TEXTS: Readonly<Record<CloudflareError['cause'], readonly [reason: string, remedy: string]>> = {
  'browser-check': [
    'Cloudflare’s Browser Integrity Check blocks the request',
    'turn it off for the coordinator’s host name, with a configuration rule in Cloudflare’s dashboard',
  ],
  challenge: [
    'Cloudflare demands a challenge that only a browser can pass',
    'turn off Bot Fight Mode for the zone, and exempt the coordinator from Under Attack mode and challenge rules',
  ],
  firewall: [
    'a Cloudflare security rule blocks the request',
    'find the rule in the zone’s security events, and exempt the coordinator’s host name',
  ],
  access: [
    'Cloudflare Access requires a valid service token',
    'set CF_ACCESS_CLIENT_ID and CF_ACCESS_CLIENT_SECRET to a token that a Service Auth policy allows; on a node that has joined, also run `holdfast node set-access` (docs/coordinator.md#cloudflare-access)',
  ],
  'rate-limit': [
    'Cloudflare rate-limits this machine',
    'exempt the coordinator’s host name from the zone’s rate limiting rules',
  ],
  'daily-limit': [
    'the Cloudflare account has reached the free plan’s daily request limit, so nothing fails over',
    'subscribe to Workers Paid, or wait until the limit resets at 00:00 UTC (docs/coordinator.md#plans)',
  ],
  'worker-exception': ['the Worker on Cloudflare threw an exception', '`npx wrangler tail` shows it'],
  'worker-resources': [
    'the Worker exceeded Cloudflare’s CPU time or memory limit',
    '`npx wrangler tail` shows which; Workers Paid raises the CPU limit',
  ],
  'no-worker': [
    'Cloudflare routes this URL to no Worker',
    'check the URL, and that the Worker is deployed with its workers.dev route enabled',
  ],
  origin: [
    'Cloudflare gets no valid response from the server behind this host name',
    'check the Worker’s custom domain; for a self-hosted coordinator, check its unit, DNS record, certificate and tunnel',
  ],
  other: [
    'Cloudflare failed the request',
    'see the error code in Cloudflare’s documentation, and cloudflarestatus.com',
  ],
};

export function explainCloudflareError({ cause, code }: CloudflareError): { reason: string; remedy: string } {
  const [reason, remedy] = TEXTS[cause];
  return { reason: code === undefined ? reason : `${reason} (error ${code})`, remedy };
}

/** One line, for logs. It has no Ray ID, so that a repeated error is logged once. */
export function cloudflareErrorText(error: CloudflareError): string {
  const { reason, remedy } = explainCloudflareError(error);
  return `${reason}; ${remedy}`;
}
