/**
 * Recognizes the responses that Cloudflare sends in place of the coordinator's. They are unsigned, so they only explain
 * a failure. Formats: developers.cloudflare.com/fundamentals/reference/error-responses.
 */
import { parseJson } from './json.ts';

export interface HttpResponse {
  readonly status: number;
  /** With lower-case names. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: string;
}

const CODES = [
  ['browser-check', [1010]],
  ['firewall', [1005, 1006, 1007, 1008, 1009, 1012, 1020, 1106]],
  ['rate-limit', [1015]],
  ['daily-limit', [1027]],
  ['worker-exception', [1101]],
  ['worker-resources', [1102]],
  ['no-worker', [1042]],
  ['origin', [502, 504, 520, 521, 522, 523, 524, 525, 526, 530, 1000, 1001, 1016, 1033]],
] as const;

export interface CloudflareError {
  readonly cause: (typeof CODES)[number][0] | 'challenge' | 'access' | 'other';
  /** Cloudflare's error code, if the response has one. */
  readonly code?: number;
}

/** @returns undefined for a response of the coordinator, or of another proxy. */
export function cloudflareErrorIn(response: HttpResponse): CloudflareError | undefined {
  const { status, headers, body } = response;
  // the coordinator's problem documents pass through Cloudflare, and may quote any text
  if (status < 300 || body.includes('"urn:holdfast:problem:')) return undefined;
  if (headers['cf-mitigated'] === 'challenge') return { cause: 'challenge' };
  const code = codeIn(response);
  if (code !== undefined)
    return { cause: CODES.find(([, codes]) => codes.some((one) => one === code))?.[0] ?? 'other', code };
  if (isFromAccess(response)) return { cause: 'access' };
  // the firewall's block page has no code
  return status === 403 && body.includes('cf-error-details') ? { cause: 'firewall' } : undefined;
}

function codeIn({ status, headers, body }: HttpResponse): number | undefined {
  const plain = /^error code: (\d{3,4})\s*$/.exec(body);
  if (plain !== null) return Number(plain[1]);
  const json: { cloudflare_error?: unknown; error_code?: unknown } = parseJson(body) ?? {};
  if (json.cloudflare_error === true && typeof json.error_code === 'number') return json.error_code;
  if (headers['cf-ray'] === undefined && headers.server !== 'cloudflare') return undefined;
  const page = /\berror(?: code)?:?\s+(1\d{3})\b/i.exec(body.replaceAll(/<[^<>]*>/g, ' '));
  if (page !== null) return Number(page[1]);
  return status >= 520 && status <= 530 ? status : undefined;
}

/** Access redirects to its login page, or responds with 401 or 403 if it has only Service Auth policies. */
function isFromAccess({ status, headers, body }: HttpResponse): boolean {
  if (status < 400)
    return /\/cdn-cgi\/access\/login|^https:\/\/[\w-]+\.cloudflareaccess\.com\//.test(`${headers.location}`);
  if (status !== 401 && status !== 403) return false;
  return 'cf-access-domain' in headers || /Cloudflare[ -]Access/i.test(`${headers['www-authenticate']} ${body}`);
}
