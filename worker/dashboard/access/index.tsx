/** The page for the login of this tab, the tokens and the audit log. */
import { useState } from 'preact/hooks';
import { may } from '../actions/question.tsx';
import { Verdict } from '../parts/elements.tsx';
import type { View } from '../view.ts';
import { Audit } from './audit.tsx';
import { ThisTab, Tokens } from './tokens.tsx';

export function Access({ view }: { view: View }) {
  const isAdmin = may(view.me, 'admin');
  const [changes, setChanges] = useState(0);
  return (
    <>
      <Verdict tone="off" colour="soft" title={`You are logged in as ${view.me.name}`}>
        {isAdmin
          ? 'Tokens grant access to this cluster. The audit log records every change.'
          : 'Tokens and the audit log need a token with the admin role.'}
      </Verdict>
      <div class="two">
        <div class="column">
          <ThisTab view={view} />
          {isAdmin ? <Tokens view={view} version={changes} onChange={() => setChanges(changes + 1)} /> : null}
        </div>
        {isAdmin ? <Audit view={view} version={changes} /> : null}
      </div>
    </>
  );
}
