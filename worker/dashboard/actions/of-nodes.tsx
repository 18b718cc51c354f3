/** The dialogs of actions on a node. */

import { deviceText } from '../../../messages/devices.ts';
import { runsOn } from '../../../messages/refusals.ts';
import type { Form } from '../parts/form-dialog.tsx';
import { names, span } from '../text/format.ts';
import type { View } from '../view.ts';
import { ExpiryFields, expiryBody, expiryFlags, Outcome, ReasonField, reasonBody, reasonFlag } from './fields.tsx';
import type { DialogContent } from './question.tsx';
import { Ask, mayAsk, type Question } from './question.tsx';

type OfNode = Extract<Question, { readonly node: string }>;

export function nodeDialog({ kind, node }: OfNode, view: View, form: Form): DialogContent | undefined {
  const runs = runsOn(node, view.status.groups);
  const post = (action: string, body: unknown = {}) => ({ path: `/nodes/${encodeURIComponent(node)}/${action}`, body });
  switch (kind) {
    case 'node':
      return aboutNode(view, node, runs);
    case 'drain':
      return {
        title: `Drain ${node}?`,
        go: `Drain ${node}`,
        body: (
          <>
            <Outcome
              view={view}
              node={node}
              assumed={{ standby: [node] }}
              nothing="It runs nothing, so nothing is interrupted."
            />
            <p>Then it may be rebooted or upgraded. Nothing comes back to it until you say that it is ready.</p>
            <ReasonField />
          </>
        ),
        command: `holdfast node drain ${node}${reasonFlag(form)}`,
        request: post('standby', reasonBody(form)),
      };
    case 'ready':
      return {
        title: `Is ${node} ready again?`,
        go: 'It is ready',
        body: (
          <p>
            It may run groups again. They come back by themselves only where the configuration says so.
            {view.status.slot?.node === node ? (
              <b> This frees its maintenance slot, even if work is in progress.</b>
            ) : null}
          </p>
        ),
        command: `holdfast node ready ${node}`,
        request: post('ready'),
      };
    case 'maintenance':
      return {
        title: `Work on ${node} while it runs?`,
        go: 'Begin maintenance',
        body: (
          <>
            <p>
              {names(runs) || 'Nothing'} stays there, and nothing more comes to it.{' '}
              <b>Nobody takes over from {node} meanwhile.</b>
            </p>
            <Outcome view={view} node={node} assumed={{ maintenance: [node] }} nothing="No group is interrupted." />
            <ExpiryFields />
          </>
        ),
        command: `holdfast node maintenance ${node} ${expiryFlags(form)}`,
        request: post('maintenance', expiryBody(form)),
      };
    case 'confirm-dead':
      return {
        title: `Is ${node} off?`,
        go: 'It is off',
        isDangerous: true,
        body: (
          <>
            <p>
              Its groups start elsewhere within seconds.{' '}
              <b>If {node} is still running, two nodes have the same address and write the same data.</b> Check the
              machine itself: its power, not its network.
            </p>
            <label>
              <span>Type {node} to confirm</span>
              <input name="word" required autocomplete="off" autocapitalize="off" spellcheck={false} />
            </label>
          </>
        ),
        command: `holdfast confirm-dead ${node} --accept-risk=not-really-off`,
        request: form.word?.trim() === node ? post('confirm-dead', { acceptRisk: 'not-really-off' }) : undefined,
      };
    default:
      return kind satisfies never;
  }
}

/** The node's state and the available actions. */
function aboutNode(view: View, name: string, runs: readonly string[]): DialogContent | undefined {
  const node = view.status.nodes[name];
  if (node === undefined) return undefined;
  const isAway = node.state === 'standby' || node.maintenance !== undefined;
  const offers: readonly (readonly [OfNode['kind'], string, string])[] =
    node.state === 'lost'
      ? [['confirm-dead', 'It is off …', 'its groups start elsewhere']]
      : isAway
        ? [['ready', 'It is ready …', 'it may run groups again']]
        : [
            ['drain', 'Drain it …', 'before a reboot or an upgrade'],
            ['maintenance', 'Work on it …', 'while it keeps running'],
          ];
  const contact =
    node.state === 'lost' ? `Silent${node.lastSeenMs === null ? '' : ` for ${span(node.lastSeenMs)}`}.` : 'It answers.';
  const version =
    node.agentVersion === null
      ? ''
      : ` Holdfast ${node.agentVersion}, ${node.listens?.addresses[0] ?? 'address unknown'}.`;
  return {
    title: name,
    body: (
      <>
        <p>
          {contact} Runs {names(runs) || 'nothing'}.{version}
        </p>
        {node.power?.devices.map((device) => (
          <p key={device.via}>Power device {deviceText(device)}.</p>
        ))}
        <ul class="stack">
          {offers
            .filter(([kind]) => mayAsk(view, { kind, node: name }))
            .map(([kind, text, why]) => (
              <li key={kind} class="row">
                <Ask view={view} question={{ kind, node: name }}>
                  {text}
                </Ask>
                <span class="soft">{why}</span>
              </li>
            ))}
        </ul>
      </>
    ),
    command: 'holdfast status',
  };
}
