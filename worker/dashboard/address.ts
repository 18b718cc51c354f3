/**
 * Routing by URL fragment: cluster, page and subject. A fragment works under any proxy path, and makes links to
 * incidents shareable.
 */
import { signal } from '@preact/signals';

const pages = ['now', 'groups', 'incidents', 'what-if', 'config', 'alerts', 'access'] as const;
export type PageName = (typeof pages)[number];

export interface Place {
  /** Undefined if the URL names no cluster. */
  readonly cluster: string | undefined;
  readonly page: PageName;
  /** The group, or the id of the incident. */
  readonly subject: string | undefined;
  readonly query: URLSearchParams;
}

/** Parses `#/shop/groups/web?on=bob`. An unknown page becomes `now`. */
function placeOf(hash: string): Place {
  const [path = '', query] = hash.replace(/^#\/?/, '').split('?');
  const [cluster, name, subject] = path.split('/').map(decoded);
  const page = pages.find((one) => one === name) ?? 'now';
  return { cluster: cluster || undefined, page, subject: subject || undefined, query: new URLSearchParams(query) };
}

/** Tolerates invalid escapes in a mistyped or truncated URL. */
function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

export function hrefOf(
  cluster: string,
  page: PageName = 'now',
  subject?: string,
  query: Readonly<Record<string, string>> = {},
): string {
  const path = [cluster, ...(page === 'now' ? [] : [page]), ...(subject === undefined ? [] : [subject])];
  const text = new URLSearchParams(query).toString();
  return `#/${path.map(encodeURIComponent).join('/')}${text === '' ? '' : `?${text}`}`;
}

export const place = signal<Place>(placeOf(''));

/** Keeps `place` in sync with the URL. A new page starts at the top; going back restores the scroll position. */
export function followAddress(): void {
  const left = new Map<string, number>();
  const read = (event?: HashChangeEvent) => {
    const isBack = history.state !== null;
    if (event !== undefined && !isBack) left.set(event.oldURL, scrollY);
    history.replaceState('seen', '');
    const { page, subject } = place.value;
    place.value = placeOf(location.hash);
    if (event === undefined || (page === place.value.page && subject === place.value.subject)) return;
    // Scroll after the page has rendered.
    setTimeout(() => scrollTo(0, isBack ? (left.get(location.href) ?? 0) : 0));
  };
  read();
  addEventListener('hashchange', read);
}
