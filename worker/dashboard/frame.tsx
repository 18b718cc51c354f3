/** The frame of every page: cluster name, navigation and connection state. */
import type { ComponentChildren } from 'preact';
import { isExposed } from '../../messages/takeover.ts';
import { hrefOf, type PageName } from './address.ts';
import { isLive, type Silence, silence } from './coordinator/live.ts';
import { OVERVIEW, tokenOf } from './coordinator/session.ts';
import { Time } from './parts/elements.tsx';
import { names, shortSpan, span } from './text/format.ts';
import type { View } from './view.ts';

const TABS: readonly (readonly [PageName, string])[] = [
  ['now', 'Now'],
  ['incidents', 'Incidents'],
  ['what-if', 'What if'],
  ['config', 'Config'],
  ['alerts', 'Alerts'],
  ['access', 'Access'],
];

interface Props {
  readonly cluster: string;
  readonly page: PageName;
  readonly view: View | undefined;
  readonly children: ComponentChildren;
}

export function Frame({ cluster, page, view, children }: Props) {
  const old = silence.value;
  return (
    <div class={old === undefined ? undefined : 'old'}>
      <button type="button" class="skip" onClick={toMain}>
        Skip to content
      </button>
      <header>
        <a class="brand" href={hrefOf(cluster)}>
          <Mark />
          <span class="sr">Holdfast, cluster </span>
          {cluster}
        </a>
        {tokenOf(OVERVIEW) === undefined ? null : (
          <a class="overview" href="#/">
            All clusters
          </a>
        )}
        <nav aria-label="Pages">
          {TABS.map(([name, text]) => (
            <a key={name} href={hrefOf(cluster, name)} aria-current={isIn(page, name) ? 'page' : undefined}>
              {text}
            </a>
          ))}
        </nav>
        <span class="live">
          {old !== undefined ? (
            `silent for ${shortSpan(old.lastedMs)}`
          ) : view === undefined ? (
            ''
          ) : (
            <>
              {isLive.value ? 'live,' : 'as of'} <Time at={view.status.at} />
            </>
          )}
        </span>
      </header>
      <main id="main" tabIndex={-1}>
        {old === undefined ? null : <OldNotice old={old} view={view} />}
        {children}
      </main>
    </div>
  );
}

/** An anchor link would not work here, because the URL fragment selects the page. */
function toMain(): void {
  document.getElementById('main')?.focus();
}

/** Group pages belong to the tab Now. */
const isIn = (page: PageName, tab: PageName) => page === tab || (page === 'groups' && tab === 'now');

/** The logo: a solid owner and a dashed successor, as in the placement map. */
export const Mark = () => (
  <svg viewBox="0 0 26 22" aria-hidden="true">
    <rect x="1" y="1" width="11" height="20" rx="3" fill="currentColor" />
    <rect x="15" y="2" width="10" height="18" rx="2.5" class="dashed" />
  </svg>
);

function OldNotice({ old, view }: { old: Silence; view: View | undefined }) {
  if (view === undefined)
    return (
      <p class="notice" role="alert">
        <b>{old.reason}</b> This page keeps retrying.
      </p>
    );
  const exposed = Object.entries(view.status.groups).flatMap(([name, group]) => (isExposed(group) ? [name] : []));
  return (
    <p class="notice" role="alert">
      <b>The coordinator has not been reached for {span(old.lastedMs)}.</b> It or your network is down. This is how it
      was at <Time at={view.status.at} />
      {exposed.length === 0 ? '; groups keep running without it' : `; ${names(exposed)} may have stopped since`}.
      Actions are off until it answers.
    </p>
  );
}
