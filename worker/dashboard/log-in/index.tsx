/** The login form. Cluster and token act as user name and password, so that a password manager can fill them in. */

import { useEffect, useState } from 'preact/hooks';
import type { Me } from '../../../schemas/api/access.ts';
import type { Overview } from '../../../schemas/api/overview.ts';
import { hrefOf } from '../address.ts';
import { CallError, call, errorText } from '../coordinator/call.ts';
import { EVERY_CLUSTER, logIn, OVERVIEW, rejectedIn } from '../coordinator/session.ts';
import { Mark } from '../frame.tsx';
import { Command } from '../parts/elements.tsx';
import { readLogIn } from '../text/log-in.ts';

const LOGGED_OUT = 'You were logged out: the token was revoked or has expired, or the cluster was deleted.';

/** @param cluster the cluster in the URL. */
export function LogIn({ cluster }: { cluster: string | undefined }) {
  const wasRejected = rejectedIn.value === (cluster ?? OVERVIEW);
  const [state, setState] = useState<{ isSent?: boolean; problem?: string }>(
    wasRejected ? { problem: LOGGED_OUT } : {},
  );
  document.title = 'Log in · Holdfast';
  useEffect(() => scrollTo(0, 0), []);
  const submit = async (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault();
    const { cluster: name, token, problem } = readLogIn(new FormData(event.currentTarget), { isClusterOptional: true });
    if (problem !== undefined) return setState({ problem });
    setState({ isSent: true });
    try {
      logIn((await isAdministrator(name, token)) ? EVERY_CLUSTER : name, token);
      if (name !== cluster) location.hash = hrefOf(name);
    } catch (error) {
      setState({ problem: problemText(error, name) });
    }
  };
  return (
    <main class="door">
      <form class="card stack" onSubmit={(event) => void submit(event)}>
        <p class="brand">
          <Mark />
          Holdfast
        </p>
        <h1>Log in</h1>
        <label>
          <span>Cluster</span>
          <input
            name="cluster"
            defaultValue={cluster}
            autocomplete="username"
            autocapitalize="off"
            spellcheck={false}
            placeholder="leave empty for all clusters"
          />
        </label>
        <label>
          <span>Token</span>
          <input name="token" type="password" autocomplete="current-password" required aria-describedby="refused" />
        </label>
        <p id="refused" class="bad" role="alert">
          {state.problem}
        </p>
        <div class="row">
          <button type="submit" class="main" disabled={state.isSent === true}>
            Log in
          </button>
          <small>Forgotten when you close this tab.</small>
        </div>
      </form>
      <section class="stack">
        <h2>Where is my token?</h2>
        <p>
          An administrator creates one for you. It may only read (viewer), also act (operator), or do everything
          (admin):
        </p>
        <Command
          text={`holdfast token create ${cluster === undefined ? '--cluster CLUSTER ' : ''}YOU --role operator`}
        />
        <p>Nobody has one yet? On the machine of the coordinator:</p>
        <Command text="cat /var/lib/holdfast-coordinator/admin.token" />
        <p>For Cloudflare, on the machine that deployed the coordinator:</p>
        <Command text="head ~/.config/holdfast/*/admin.token" />
        <p class="soft">Let your password manager keep it: then it is on your phone when you are woken.</p>
      </section>
    </main>
  );
}

/** @throws {CallError} if the token is not valid. */
async function isAdministrator(cluster: string, token: string): Promise<boolean> {
  if (cluster === OVERVIEW) return (await call<Overview>(cluster, '/status', { token })).role === 'admin';
  return (await call<Me>(cluster, '/me', { token })).name === 'administrator';
}

function problemText(error: unknown, cluster: string): string {
  if (error instanceof CallError && error.problem?.status === 401)
    return cluster === OVERVIEW
      ? 'This token is not valid for all clusters. If it is a cluster’s token, enter the name of that cluster.'
      : `This token is not valid for cluster ${cluster}: unknown, expired or revoked.`;
  return errorText(error);
}
