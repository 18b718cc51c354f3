/** The entry point: renders the page that the URL names, or the login form if there is no token. */
import { render } from 'preact';
import { useEffect } from 'preact/hooks';
import { Access } from './access/index.tsx';
import { Dialogs } from './actions/dialog.tsx';
import { followAddress, type Place, place } from './address.ts';
import { Alerts } from './alerts/index.tsx';
import { Clusters } from './clusters/index.tsx';
import { Config } from './config/index.tsx';
import { follow, view } from './coordinator/live.ts';
import { OVERVIEW, tokenOf } from './coordinator/session.ts';
import { Frame } from './frame.tsx';
import { Group } from './group/index.tsx';
import { Incidents } from './incidents/index.tsx';
import { LogIn } from './log-in/index.tsx';
import { Now } from './now/index.tsx';
import type { View } from './view.ts';
import { WhatIf } from './what-if/index.tsx';

function App() {
  const { cluster } = place.value;
  if (tokenOf(cluster ?? OVERVIEW) === undefined) return <LogIn key={cluster} cluster={cluster} />;
  if (cluster === undefined) return <Clusters />;
  return <Pages key={cluster} cluster={cluster} />;
}

function Pages({ cluster }: { cluster: string }) {
  useEffect(() => follow(cluster), [cluster]);
  const shown = view.value;
  return (
    <Frame cluster={cluster} page={place.value.page} view={shown}>
      {shown === undefined ? <p class="soft">Asking the coordinator …</p> : <Page view={shown} place={place.value} />}
      {shown === undefined ? null : <Dialogs view={shown} />}
    </Frame>
  );
}

function Page({ view: shown, place: { page, subject, query } }: { view: View; place: Place }) {
  switch (page) {
    case 'now':
      return <Now view={shown} />;
    case 'groups':
      return <Group view={shown} name={subject ?? ''} />;
    case 'incidents':
      return <Incidents view={shown} id={subject} />;
    case 'what-if':
      return <WhatIf view={shown} query={query} />;
    case 'config':
      return <Config view={shown} />;
    case 'alerts':
      return <Alerts view={shown} />;
    case 'access':
      return <Access view={shown} />;
    default:
      return page satisfies never;
  }
}

followAddress();
const root = document.getElementById('page');
if (root !== null) render(<App />, root);
