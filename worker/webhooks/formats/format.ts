import type { Notice } from '../../../schemas/api/webhook.ts';

/** The receiver of a notice. */
export interface Recipient {
  readonly url: string;
  /** The integration key or access token, if one was given. */
  readonly key: string | null;
}

/** The encoding of notices for one kind of receiver. Pure. */
export interface Format {
  /** Whether this event is sent in this format. Default: every event is. */
  readonly takes?: (notice: Pick<Notice, 'kind' | 'severity'>) => boolean;
  /** The JSON body. `now` is in milliseconds. */
  readonly body: (notice: Notice, to: Recipient, now: number) => unknown;
  /** The receiver keeps an alarm open until it is resolved, and gets one for each group. Others show messages. */
  readonly keepsAlarms?: true;
  /** Operators cannot close an alarm at the receiver, so it gets resolving events that its filter omits. */
  readonly needsResolutions?: true;
  /** The receiver compares times in the body with its own clock, which may differ from `now` by this much. */
  readonly maxClockSkewMs?: number;
  /** Whether requests are signed. */
  readonly signed?: true;
  /** The URL is a credential, so the API hides it. */
  readonly urlIsSecret?: true;
  /** The rules for `key`. Absent if the format takes none. {@link CREDENTIALS} are sent as authorization. */
  readonly key?: { readonly needed: boolean; readonly pattern: RegExp; readonly is: string };
  /** The URL to post a notice of this kind to, if it differs from the configured one. Null: the URL is invalid. */
  readonly endpoint?: (url: URL, kind?: string) => string | null;
  /** Describes a valid URL, for the error when `endpoint` returns null. */
  readonly urlIs?: string;
}

/** An invisible character that interrupts markup for which the receiver has no escape. */
export const WORD_JOINER = '\u2060';

/** A token or `user:password`, for the Authorization header. */
export const CREDENTIALS = {
  needed: false,
  pattern: /^[\x21-\x7e]+$/,
  is: 'an access token, or user:password, without spaces',
} as const;

/** For an Authorization header. */
export function authorization(key: string): string {
  return key.includes(':') ? `Basic ${btoa(key)}` : `Bearer ${key}`;
}
