import { useState } from 'preact/hooks';
import type { Delivery, Webhook } from '../../../schemas/api/webhook.ts';
import { count, shellWord } from '../../../schemas/phrases.ts';
import { call, errorText, useResponse } from '../coordinator/call.ts';
import { Button, Card, Command, Icon, Time } from '../parts/elements.tsx';
import { type Form, FormDialog } from '../parts/form-dialog.tsx';
import type { View } from '../view.ts';

interface Props {
  readonly view: View;
  readonly webhooks: readonly Webhook[];
  readonly onChange: () => void;
}

export function Receivers({ view, webhooks, onChange }: Props) {
  const [isAdding, add] = useState(false);
  return (
    <Card title="Receivers">
      <ul class="why ruled">
        {webhooks.map((webhook) => (
          <Receiver key={webhook.id} view={view} webhook={webhook} onChange={onChange} />
        ))}
      </ul>
      <Button class={webhooks.length === 0 ? 'main' : undefined} onClick={() => add(true)}>
        Add a receiver …
      </Button>
      {isAdding ? <AddReceiver cluster={view.status.cluster} onClose={() => add(false)} onAdded={onChange} /> : null}
    </Card>
  );
}

function Receiver({ view: { status }, webhook, onChange }: { view: View; webhook: Webhook; onChange: () => void }) {
  const { id, url, state, reason, warning, last, pending, nextAttemptAt, format, sendsAs = format } = webhook;
  const [result, setResult] = useState<string | undefined>();
  const [isOpen, open] = useState(false);
  const [isRemoving, remove] = useState(false);
  const [isSending, send] = useState(false);
  const post = async (verb: 'test' | 'enable') => {
    send(true);
    setResult('Sending …');
    try {
      const answer = await call<Partial<Delivery>>(status.cluster, `/webhooks/${id}/${verb}`, { body: {} });
      setResult(answer.detail === undefined ? undefined : `Test: ${answer.detail}`);
    } catch (error) {
      setResult(errorText(error));
    }
    send(false);
    onChange();
  };
  const isBad = isFailing(webhook);
  return (
    <li>
      <Icon shape={isBad ? 'warn' : 'ok'} tone={isBad ? 'warn' : 'soft'} />
      <div class="grow">
        <b>{hostOf(url)}</b> <span class="soft">{sendsAs === 'standard' ? '' : sendsAs}</span>
        <span class="line">
          {last === null ? (
            'No alerts yet'
          ) : (
            <>
              Last alert at <Time at={last.at} now={status.at} />, {last.detail}
            </>
          )}
        </span>
        {state === 'disabled' ? <span class="line warn">Disabled: {reason}</span> : null}
        {warning === undefined ? null : <span class="line warn">{warning}</span>}
        {pending === 0 ? null : (
          <span class="line">
            {count(pending, 'alert')} waiting
            {nextAttemptAt === null ? null : (
              <>
                , next try <Time at={nextAttemptAt} now={status.at} />
              </>
            )}
          </span>
        )}
        {result === undefined ? null : (
          <span class="line" role="status">
            {result}
          </span>
        )}
        {last === null ? null : (
          <details onToggle={({ currentTarget }) => open(currentTarget.open)}>
            <summary>The last attempts</summary>
            {isOpen ? <Attempts cluster={status.cluster} webhook={id} version={last.at} /> : null}
          </details>
        )}
      </div>
      <div class="row">
        <Button disabled={isSending} onClick={() => void post(state === 'disabled' ? 'enable' : 'test')}>
          {state === 'disabled' ? 'Try again' : 'Test'}
          <span class="sr"> {hostOf(url)}</span>
        </Button>
        <Button onClick={() => remove(true)}>
          Remove …<span class="sr"> {hostOf(url)}</span>
        </Button>
      </div>
      {isRemoving ? (
        <FormDialog
          title={`Remove ${hostOf(url)}?`}
          go="Remove it"
          isDangerous
          onClose={() => remove(false)}
          onSend={async () => {
            await call(status.cluster, `/webhooks/${id}`, { method: 'DELETE' });
            onChange();
          }}
        >
          <p>It gets no more alerts{pending === 0 ? '' : `, and ${count(pending, 'alert')} for it go unsent`}.</p>
          <Command text={`holdfast webhook delete ${id}`} />
        </FormDialog>
      ) : null}
    </li>
  );
}

const ATTEMPTS = 10;

function Attempts({ cluster, webhook, version }: { cluster: string; webhook: string; version: string }) {
  const { value } = useResponse<{ deliveries: Delivery[] }>(cluster, `/webhooks/${webhook}/deliveries`, version);
  return (
    <table class="rows">
      <thead>
        <tr>
          <th scope="col">At</th>
          <th scope="col">What</th>
          <th scope="col">Answer</th>
          <th scope="col" class="num">
            Took
          </th>
        </tr>
      </thead>
      <tbody>
        {(value?.deliveries ?? []).slice(0, ATTEMPTS).map(({ id, at, kind, ok, detail, latencyMs }) => (
          <tr key={`${id} ${at}`}>
            <td>
              <Time at={at} />
            </td>
            <td>{kind}</td>
            <td>
              <Icon shape={ok ? 'ok' : 'warn'} tone={ok ? 'soft' : 'warn'} /> {detail}
            </td>
            <td class="num">{latencyMs} ms</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export const isFailing = ({ state, last }: Webhook): boolean => state === 'disabled' || last?.ok === false;

/** The URL without its scheme, and with the path shortened, as it may contain a secret. */
export function hostOf(url: string): string {
  const [host = url, ...path] = url.replace(/^https?:\/\//, '').split('/');
  const [first] = path;
  return first === undefined || first === '' ? host : `${host}/${path.length > 1 ? `${first}/…` : first}`;
}

const FORMATS = [
  ['standard', 'Anything that takes HTTP'],
  ['slack', 'Slack, Mattermost'],
  ['teams', 'Microsoft Teams'],
  ['pagerduty', 'PagerDuty'],
  ['ntfy', 'ntfy'],
  ['alertmanager', 'Prometheus Alertmanager'],
] as const;

const PROPOSED = ['failover', 'attention'];

/** The dialog that adds a webhook, subscribed to `failover` and `attention`. */
function AddReceiver({ cluster, onClose, onAdded }: { cluster: string; onClose: () => void; onAdded: () => void }) {
  const [form, fill] = useState<Form>({});
  const [secret, setSecret] = useState<string | undefined>();
  const { url = '', format = 'standard', key = '', private: isPrivate } = form;
  const body = {
    url,
    format,
    events: PROPOSED,
    ...(isPrivate === undefined ? {} : { allowPrivate: true }),
    ...(format === 'pagerduty' ? { key } : {}),
  };
  const send = async () => {
    const made = await call<{ webhook: Webhook; secret: string | null }>(cluster, '/webhooks', { body });
    onAdded();
    if (made.secret === null) return undefined;
    setSecret(made.secret);
    return true;
  };
  if (secret !== undefined)
    return (
      <FormDialog title="Added" onClose={onClose}>
        <p>It signs each alert with this secret, which is shown only now:</p>
        <Command text={secret} what="secret" />
      </FormDialog>
    );
  return (
    <FormDialog title="New receiver" go="Add it" onFill={fill} onSend={send} onClose={onClose}>
      <label>
        <span>Type</span>
        <select name="format">
          {FORMATS.map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      </label>
      <label>
        <span>URL</span>
        <input name="url" type="url" required placeholder="https://" spellcheck={false} />
      </label>
      {format === 'pagerduty' ? (
        <label>
          <span>Integration key (Events API v2)</span>
          <input name="key" required spellcheck={false} autocomplete="off" />
        </label>
      ) : null}
      <label class="choice">
        <input name="private" type="checkbox" value="yes" />
        It is in a private network (--allow-private)
      </label>
      <p class="soft">It gets one notice for each failover, and one for each problem that needs an operator.</p>
      <Command text={commandFor(url, format, isPrivate !== undefined)} />
    </FormDialog>
  );
}

function commandFor(url: string, format: string, isPrivate: boolean): string {
  return [
    `holdfast webhook create ${url === '' ? 'URL' : shellWord(url)} --format ${format} --events ${PROPOSED.join(',')}`,
    // Other users could read a key on the command line.
    ...(format === 'pagerduty' ? ['--key-file FILE'] : []),
    ...(isPrivate ? ['--allow-private'] : []),
  ].join(' ');
}
