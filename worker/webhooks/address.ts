/**
 * Validates webhook URLs, so that the coordinator cannot be used to reach a private network. Only the URL is checked.
 * If a name resolves to a private address, a self-hosted workerd refuses to connect (worker/config.capnp); a Worker on
 * Cloudflare cannot reach private networks.
 */
import ipaddr from 'ipaddr.js';
import { MAX_WEBHOOK_URL, OWN_HOST } from '../../schemas/api/webhook.ts';

const PUBLIC_PORTS = ['', '443', '8443'];
const LOCAL_ENDINGS = ['.local', '.localhost', '.internal', '.intranet', '.lan', '.home', '.corp', '.home.arpa'];

/** @returns what is wrong with the URL, or null. `own`: origins that are the coordinator itself. */
export function addressProblem(text: string, allowPrivate: boolean, own: readonly string[]): string | null {
  if (text.length > MAX_WEBHOOK_URL) return `longer than ${MAX_WEBHOOK_URL} characters`;
  if (!URL.canParse(text)) return `“${text}” is not a URL: write https://host/path`;
  const url = new URL(text);
  const plain = url.protocol === 'http:';
  if (!plain && url.protocol !== 'https:') return `a webhook is fetched by https, not by ${url.protocol}//`;
  if (plain && !allowPrivate)
    return 'plain http can be read and changed in transit: use https, or --allow-private for a receiver on a network of your own';
  if (url.username !== '' || url.password !== '')
    return 'a user and password in a URL end up in logs: the receiver authenticates the coordinator by its signature';
  if (url.hash !== '') return 'the part after # is never sent: remove it';
  if (own.includes(url.origin)) return 'that is this coordinator itself';
  if (allowPrivate) return null;
  if (!PUBLIC_PORTS.includes(url.port)) return `port ${url.port} is not allowed: 443 or 8443`;
  return hostProblem(url.hostname);
}

/**
 * The origin of links in notices: the one through which the newest webhook was created.
 * @param known the previous origin, which a loopback origin does not replace.
 */
export function originOfLinks(origin: string, known: string | undefined): string {
  return known !== undefined && OWN_HOST.test(new URL(origin).hostname) ? known : origin;
}

/** @param hostname from a URL, which normalises other spellings (0x7f000001, 2130706433, 127.1, ①②⑦.⓪.⓪.①). */
export function ipAddressOf(hostname: string): ipaddr.IPv4 | ipaddr.IPv6 | null {
  const literal = hostname.startsWith('[') ? hostname.slice(1, -1) : hostname;
  return ipaddr.isValid(literal) ? ipaddr.process(literal) : null;
}

function hostProblem(hostname: string): string | null {
  const why = 'a receiver there needs --allow-private and a self-hosted coordinator';
  const range = ipAddressOf(hostname)?.range();
  if (range !== undefined) {
    return range === 'unicast' ? null : `${hostname} is not a public address (${range}): ${why}`;
  }
  if (hostname.endsWith('.')) return `${hostname}: remove the trailing dot`;
  if (!hostname.includes('.') || LOCAL_ENDINGS.some((ending) => hostname.endsWith(ending)))
    return `${hostname} is not a public host name: ${why}`;
  return null;
}
