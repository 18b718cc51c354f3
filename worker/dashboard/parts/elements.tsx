/** The small elements that all pages use. */
import type { ComponentChildren, ComponentProps } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { type RichText, spansOf } from '../../../messages/spans.ts';
import { hrefOf, type PageName, place } from '../address.ts';
import { clock, day } from '../text/format.ts';
import type { Tone } from '../view.ts';

/** A part of a page under its own heading. */
export function Card({ title, hidden, children }: { title: string; hidden?: boolean; children: ComponentChildren }) {
  const id = title.toLowerCase().replaceAll(/[^a-z]+/g, '-');
  return (
    <section class="card" aria-labelledby={id}>
      <h2 id={id} class={hidden === true ? 'sr' : undefined}>
        {title}
      </h2>
      {children}
    </section>
  );
}

const SHAPES: Readonly<Record<Tone, preact.JSX.Element>> = {
  ok: (
    <>
      <circle cx="12" cy="12" r="11" fill="currentColor" />
      <path d="m7 12.5 3.4 3.4L17.3 9" class="on" />
    </>
  ),
  warn: (
    <>
      <path d="M12 1.5 23.4 22H.6z" fill="currentColor" />
      <path d="M12 8.6v6.8M12 17.4v2.3" class="on" />
    </>
  ),
  bad: (
    <>
      <path d="M7.5 1h9L23 7.5v9L16.5 23h-9L1 16.500v-9z" fill="currentColor" />
      <path d="m8 8 8 8m0-8-8 8" class="on" />
    </>
  ),
  busy: (
    <>
      <circle cx="12" cy="12" r="9.5" class="ring" />
      <path d="M12 2.5a9.5 9.5 0 0 1 0 19z" fill="currentColor" />
    </>
  ),
  off: <circle cx="12" cy="12" r="9.5" class="ring" />,
  pause: <path d="M5 3h5v18H5zM14 3h5v18h-5z" fill="currentColor" />,
};

/** Each tone has its own shape, so colour is never the only cue. @param tone the colour; `soft` is grey. */
export function Icon({ shape, tone = shape }: { shape: Tone; tone?: Tone | 'soft' }) {
  return (
    <svg class={`i ${tone}`} viewBox="0 0 24 24" aria-hidden="true">
      {SHAPES[shape]}
    </svg>
  );
}

/** An item of a list with icons. Only warnings are coloured. */
export const Entry = ({ shape, children }: { shape: Tone; children: ComponentChildren }) => (
  <li>
    <Icon shape={shape} tone={shape === 'warn' ? 'warn' : 'soft'} />
    <div>{children}</div>
  </li>
);

interface VerdictProps {
  readonly tone: Tone;
  /** Default: the colour of `tone`. */
  readonly colour?: Tone | 'soft';
  readonly title: string;
  readonly children?: ComponentChildren;
}

const MARKS: Readonly<Record<Tone, string>> = { ok: '✓', warn: '!', bad: '✕', busy: '…', off: '', pause: '' };

/** The heading of a page: a whole sentence, and what it means for the reader. */
export function Verdict({ tone, colour = tone, title, children }: VerdictProps) {
  const { cluster = 'Holdfast' } = place.value;
  useEffect(() => {
    document.title = `${MARKS[tone]} ${title} · ${cluster}`.trim();
  }, [tone, title, cluster]);
  return (
    <section class="verdict" aria-live="polite">
      <Icon shape={tone} tone={colour} />
      <h1>{title}</h1>
      {children === undefined ? null : <p>{children}</p>}
    </section>
  );
}

interface LinkProps {
  readonly to: PageName;
  readonly subject?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly class?: string;
  readonly children: ComponentChildren;
}

/** Leads to another page of the same cluster. */
export const Link = ({ to, subject, query, class: name, children }: LinkProps) => (
  <a href={hrefOf(place.value.cluster ?? '', to, subject, query)} class={name}>
    {children}
  </a>
);

/** A time in the reader's time zone, with a machine-readable UTC value. */
export function Time({ at, now, withDay = false }: { at: string; now?: string; withDay?: boolean }) {
  return <time dateTime={at}>{withDay ? day(at) : clock(at, now)}</time>;
}

export function Rich({ text }: { text: RichText }) {
  return spansOf(text).map((span, index) => {
    if (typeof span === 'string') return span;
    return span.style === 'code' ? <code key={index}>{span.text}</code> : <b key={index}>{span.text}</b>;
  });
}

/** A command or a secret, with a copy button. */
export function Command({ text, what = 'command' }: { text: string; what?: string }) {
  const [copied, setCopied] = useState<string | undefined>();
  return (
    <div class="cmd">
      <code>
        {text
          // a line may end before `--to`, not within it
          .split(/((?<= )--[a-z-]+)/)
          .map((part, index) => (index % 2 === 0 ? part : <span key={index}>{part}</span>))}
      </code>
      <Button onClick={(event) => void copy(text, event.currentTarget).then(() => setCopied(text))}>
        {copied === text ? 'Copied' : 'Copy'}
        <span class="sr"> the {what}</span>
      </Button>
    </div>
  );
}

/** The Clipboard API needs HTTPS, so this has a fallback for self-hosted coordinators on plain HTTP. */
async function copy(text: string, beside: HTMLElement): Promise<void> {
  if (navigator.clipboard !== undefined) return await navigator.clipboard.writeText(text);
  const field = document.createElement('textarea');
  field.value = text;
  field.className = 'sr';
  beside.before(field);
  field.select();
  document.execCommand('copy');
  field.remove();
  beside.focus();
}

/** A button that does not submit its form. */
export const Button = (props: ComponentProps<'button'>) => <button type="button" {...props} />;
