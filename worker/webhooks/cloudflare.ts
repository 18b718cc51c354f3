/**
 * The receivers that a Worker cannot reach, and the errors that Cloudflare returns in place of a receiver. Sources are
 * paths below https://developers.cloudflare.com/.
 */
import { cloudflareErrorIn } from '../../schemas/cloudflare-errors.ts';
import { addressProblem, ipAddressOf } from './address.ts';

const NO_IP_ADDRESS = 'a Worker on Cloudflare cannot fetch an IP address: use a DNS name';
const NOT_RESOLVED = 'Cloudflare cannot resolve the receiver’s name: it needs a public DNS record';

/** workers/platform/known-issues/. @returns why a coordinator on Cloudflare cannot deliver to this valid URL, or null. */
export function unreachableFromCloudflare(url: string): string | null {
  if (addressProblem(url, false, []) !== null)
    return 'a coordinator on Cloudflare delivers only to public HTTPS URLs, on port 443 or 8443';
  return ipAddressOf(new URL(url).hostname) === null ? null : NO_IP_ADDRESS;
}

/** @returns why deliveries from Cloudflare to this URL are unreliable, or null. */
export function warningOnCloudflare(url: string): string | null {
  return new URL(url).hostname === 'ntfy.sh'
    ? 'ntfy.sh limits free use by IP address, which all Workers on Cloudflare share, so expect 429: use the token of a paid plan, or your own ntfy server'
    : null;
}

/** By HTTP status or error code: support/troubleshooting/http-status-codes/ and workers/observability/errors/. */
const CAUSES: Readonly<Record<number, string>> = {
  520: 'Cloudflare got an invalid response from the receiver: check the receiver’s log',
  521: 'the receiver refused Cloudflare’s connection: check its service and firewall',
  522: 'Cloudflare’s connection to the receiver timed out: check its firewall',
  523: 'Cloudflare has no route to the receiver: check its DNS record',
  524: 'the receiver did not respond to Cloudflare in time: check the receiver’s log',
  525: 'Cloudflare’s TLS handshake with the receiver failed: check that this port serves HTTPS',
  526: 'Cloudflare rejects the receiver’s certificate: it needs a valid one from a public CA, not a self-signed one',
  530: `${NOT_RESOLVED}, or its Cloudflare Tunnel is down`,
  1002: 'the receiver’s name resolves to an address that Cloudflare prohibits: it needs a public one',
  1003: NO_IP_ADDRESS,
  1010: 'Cloudflare’s Browser Integrity Check blocks the request: turn it off for the receiver',
  1016: NOT_RESOLVED,
  1020: 'a Cloudflare firewall rule blocks the request: exempt the receiver’s path',
  1021: 'Cloudflare does not let a Worker access this host: use another receiver',
  1024: 'a Worker cannot fetch an address of Cloudflare itself: check the receiver’s DNS record',
  1033: 'the receiver’s Cloudflare Tunnel is down: check cloudflared',
  1042: 'the receiver is a Worker that does not exist, or is in the same zone: that needs `global_fetch_strictly_public` in wrangler.toml',
};

/** The cause of an error that Cloudflare generated. A self-hosted coordinator gets these from a proxied receiver. */
export function cloudflareCause({ status, headers }: Response, body: string): string | undefined {
  const error = cloudflareErrorIn({ status, headers: Object.fromEntries(headers), body });
  if (error?.cause === 'challenge')
    return 'Cloudflare challenges the request as a bot: exempt the receiver’s path, or turn off Bot Fight Mode';
  return CAUSES[error?.code ?? status] ?? CAUSES[status];
}
