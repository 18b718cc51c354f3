import { useState } from 'preact/hooks';
import type { AccessToken } from '../../../schemas/api/access.ts';
import { type Role, roles } from '../../../schemas/api/roles.ts';
import { shellWord } from '../../../schemas/phrases.ts';
import { call, useResponse } from '../coordinator/call.ts';
import { logOut } from '../coordinator/session.ts';
import { Button, Card, Command, Icon } from '../parts/elements.tsx';
import { type Form, FormDialog } from '../parts/form-dialog.tsx';
import { names, span } from '../text/format.ts';
import type { View } from '../view.ts';

const MAY: Readonly<Record<Role, string>> = {
  viewer: 'may read',
  operator: 'may also move, stop and pause',
  admin: 'may do everything',
};
/** A token that expires within this time gets a warning icon. */
const SOON_MS = 7 * 86_400_000;

interface Props {
  readonly view: View;
  readonly version: number;
  readonly onChange: () => void;
}

export function Tokens({ view: { status }, version, onChange }: Props) {
  const { cluster, at } = status;
  const { value } = useResponse<{ tokens: AccessToken[] }>(cluster, '/tokens', version);
  const [open, show] = useState<AccessToken | 'new' | undefined>();
  const close = () => show(undefined);
  return (
    <Card title="Tokens">
      <ul class="why">
        {(value?.tokens ?? []).map((token) => (
          <li key={token.id}>
            <div class="grow">
              <b>{token.name}</b> {MAY[token.role]}
              {token.groups === null ? '' : ` (${names(token.groups)})`}
              <small class="line">
                {Date.parse(token.expiresAt) - Date.parse(at) < SOON_MS ? <Icon shape="warn" /> : null}{' '}
                {expiryText(token.expiresAt, at)}
              </small>
            </div>
            <Button onClick={() => show(token)}>
              Revoke …<span class="sr"> {token.name}</span>
            </Button>
          </li>
        ))}
      </ul>
      <Button onClick={() => show('new')}>Create a token …</Button>
      {open === 'new' ? <MakeToken cluster={cluster} onClose={close} onMade={onChange} /> : null}
      {open === undefined || open === 'new' ? null : (
        <FormDialog
          title={`Revoke the token of ${open.name}?`}
          go="Revoke it"
          isDangerous
          onClose={close}
          onSend={async () => {
            await call(cluster, `/tokens/${open.id}`, { method: 'DELETE' });
            onChange();
          }}
        >
          <p>The token is rejected from now on.</p>
          <Command text={`holdfast token revoke ${open.id}`} />
        </FormDialog>
      )}
    </Card>
  );
}

function MakeToken({ cluster, onClose, onMade }: { cluster: string; onClose: () => void; onMade: () => void }) {
  const [{ name = '', role = 'viewer' }, fill] = useState<Form>({});
  const [secret, setSecret] = useState<string | undefined>();
  if (secret !== undefined)
    return (
      <FormDialog title={`The token of ${name}`} onClose={onClose}>
        <p>It is shown only now. Store it in a password manager, with {cluster} as the user name.</p>
        <Command text={secret} what="token" />
      </FormDialog>
    );
  const send = async () => {
    const made = await call<{ secret: string }>(cluster, '/tokens', { body: { name, role } });
    onMade();
    setSecret(made.secret);
    return true;
  };
  return (
    <FormDialog title="New token" go="Create it" onFill={fill} onSend={send} onClose={onClose}>
      <label>
        <span>Name</span>
        <input name="name" required autocapitalize="off" autocomplete="off" spellcheck={false} />
      </label>
      <fieldset>
        <legend class="sr">Role</legend>
        {roles.map((one) => (
          <label key={one} class="pick">
            <input type="radio" name="role" value={one} defaultChecked={one === 'viewer'} />
            <span>
              <b>{one}</b> <span class="soft">{MAY[one]}</span>
            </span>
          </label>
        ))}
      </fieldset>
      <Command text={`holdfast token create ${name === '' ? 'NAME' : shellWord(name)} --role ${role}`} />
    </FormDialog>
  );
}

/** `expires in 29 days` */
function expiryText(expiresAt: string | null, now: string): string {
  return expiresAt === null ? 'does not expire' : `expires in ${span(Date.parse(expiresAt) - Date.parse(now))}`;
}

/** The token that this tab is logged in with. */
export const ThisTab = ({ view: { me, status } }: { view: View }) => (
  <Card title="This tab">
    <p>
      You are <b>{me.name}</b>, who {MAY[me.role]}
      {me.groups === null ? '' : ` (${names(me.groups)})`}. The token {expiryText(me.expiresAt, status.at)}.
    </p>
    <Button onClick={logOut}>Log out</Button>
  </Card>
);
