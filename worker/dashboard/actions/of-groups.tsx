/** The dialogs of actions on a group. */
import { successor } from '../../../messages/takeover.ts';
import { Rich } from '../parts/elements.tsx';
import type { Form } from '../parts/form-dialog.tsx';
import { blockerText } from '../text/blockers.ts';
import { names } from '../text/format.ts';
import type { Group, View } from '../view.ts';
import { ExpiryFields, expiryBody, expiryFlags, Outcome, ReasonField, reasonBody, reasonFlag } from './fields.tsx';
import type { DialogContent, Question } from './question.tsx';

type OfGroup = Extract<Question, { readonly group: string }>;

export function groupDialog(question: OfGroup, view: View, form: Form): DialogContent | undefined {
  const { group: name, kind } = question;
  const group = view.status.groups[name];
  if (group === undefined) return undefined;
  const post = (body: unknown = {}) => ({ path: `/groups/${encodeURIComponent(name)}/${kind}`, body });
  const command = `holdfast group ${kind} ${name}`;
  const owner = group.owner ?? 'its node';
  const isDatabase =
    group.parts?.some((part) => part.kind === 'promote') === true ||
    Object.values(group.everywhere?.nodes ?? {}).some(({ role }) => role !== undefined);
  const scope = isDatabase ? (
    <p>This covers the whole database: its instances and any group that promotes one.</p>
  ) : null;
  switch (kind) {
    case 'move':
      return moveDialog(view, name, group, form);
    case 'pause':
      return {
        title: `Pause ${name}?`,
        go: 'Pause it',
        body: (
          <>
            <p>
              {name} stays exactly as it is: nothing of it is started, stopped, repaired or taken over.{' '}
              <b>
                If {owner} fails meanwhile, {name} stays down.
              </b>
            </p>
            {scope}
            <ExpiryFields />
          </>
        ),
        command: `${command} ${expiryFlags(form)}`,
        request: post(expiryBody(form)),
      };
    case 'resume': {
      const text = `${name} is managed again at once: failures during the pause lead to a repair or a failover.`;
      const body = (
        <>
          <p>{text}</p>
          {scope}
        </>
      );
      return { title: `End the pause of ${name}?`, go: 'End the pause', body, command, request: post() };
    }
    case 'cleanup': {
      const text = `The failures of ${name} are cleared, and every node that failed may start it again. If the cause is not fixed, it fails again, and nothing is lost.`;
      return { title: `Try ${name} again?`, go: 'Try again', body: <p>{text}</p>, command, request: post() };
    }
    case 'stop':
      return {
        title: `Stop ${name}?`,
        go: 'Stop it',
        body: (
          <>
            <p>
              <b>{name} is not served until somebody starts it again.</b>
            </p>
            <Outcome view={view} assumed={{ stop: [name] }} nothing="No group is touched." />
            <ReasonField />
          </>
        ),
        command: `${command}${reasonFlag(form)}`,
        request: post(reasonBody(form)),
      };
    case 'start': {
      const text = `${name} starts on ${successor(group) ?? 'the first of its nodes that can run it'}.`;
      return { title: `Start ${name}?`, go: 'Start it', body: <p>{text}</p>, command, request: post() };
    }
    case 'restart': {
      const text = `${group.everywhere === undefined ? owner : 'One node after the other'} stops and starts all of ${name} in place. It is not served in between.`;
      return { title: `Restart ${name}?`, go: 'Restart it', body: <p>{text}</p>, command, request: post() };
    }
    default:
      return kind satisfies never;
  }
}

function moveDialog(view: View, name: string, group: Group, form: Form): DialogContent {
  const others = group.candidates.filter(({ node }) => node !== group.owner);
  const able = others.filter(({ eligible }) => eligible).map(({ node }) => node);
  const next = successor(group) ?? able[0];
  const to = form.to !== undefined && able.includes(form.to) ? form.to : next;
  const parts = (group.parts ?? group.resources).map(({ id }) => id);
  const { at } = view.status;
  return {
    title: `Move ${name}${group.owner === null ? '' : ` away from ${group.owner}`}?`,
    go: 'Move it',
    body: (
      <>
        <fieldset>
          <legend class="sr">Where to</legend>
          {others.map((candidate) => (
            <label key={candidate.node} class="pick">
              <input
                type="radio"
                name="to"
                value={candidate.node}
                checked={candidate.node === to}
                disabled={!candidate.eligible}
              />
              <span>
                <b>{candidate.node}</b>{' '}
                <span class="soft">
                  {candidate.eligible ? (
                    rankText(candidate.node, next)
                  ) : (
                    <Rich text={blockerText(candidate, name, at)} />
                  )}
                </span>
              </span>
            </label>
          ))}
        </fieldset>
        {to === undefined ? (
          <p>No other node could run it now.</p>
        ) : (
          <>
            <ol class="numbered">
              <li>
                {group.owner ?? 'Its node'} stops {names(parts.toReversed())}.
              </li>
              <li>
                {to} starts {names(parts)}.
              </li>
            </ol>
            <Outcome view={view} assumed={{ move: [{ group: name, to }] }} nothing="No group is touched." />
            <p>If {to} cannot start it, it comes back.</p>
            <ReasonField />
          </>
        )}
      </>
    ),
    command: `holdfast move ${name} --to ${to ?? '…'}${reasonFlag(form)}`,
    request:
      to === undefined
        ? undefined
        : { path: `/groups/${encodeURIComponent(name)}/move`, body: { to, ...reasonBody(form) } },
  };
}

const rankText = (node: string, next: string | undefined) => (node === next ? 'is next in line' : 'could take it');
