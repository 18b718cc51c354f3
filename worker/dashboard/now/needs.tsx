/** The list of findings, each with its consequences and its fix. */

import type { Action } from '../../../messages/note.ts';
import { withCodeSpans } from '../../../messages/spans.ts';
import { Ask } from '../actions/question.tsx';
import { Command, Icon, Link, Rich } from '../parts/elements.tsx';
import { type Need, needsOf } from '../text/needs.ts';
import type { View } from '../view.ts';

/** Further findings are collapsed: with 200 groups, one cause can produce 200. */
const SHOWN = 6;

export function Needs({ view }: { view: View }) {
  const needs = needsOf(view);
  if (needs.length === 0) return null;
  const rest = needs.slice(SHOWN);
  return (
    <section aria-labelledby="needs">
      <h2 class="sr" id="needs">
        Needs attention
      </h2>
      <List view={view} needs={needs.slice(0, SHOWN)} />
      {rest.length === 0 ? null : (
        <details>
          <summary>{rest.length} more</summary>
          <List view={view} needs={rest} />
        </details>
      )}
    </section>
  );
}

const List = ({ view, needs }: { view: View; needs: readonly Need[] }) => (
  <ul class="needs">
    {needs.map((need) => (
      <Item key={`${need.note.kind} ${need.note.subject} ${need.note.text}`} view={view} need={need} />
    ))}
  </ul>
);

function Item({ view, need }: { view: View; need: Need }) {
  const { tone, title, lines, incident } = need;
  return (
    <li class={tone}>
      <div>
        <h3>
          <Icon shape={tone} /> {title}
        </h3>
        {lines.map((line, index) => (
          <p key={index}>
            <Rich text={line} />
          </p>
        ))}
      </div>
      <div class="row">
        {incident === undefined ? null : (
          <Link to="incidents" subject={incident} class="button">
            What happened
          </Link>
        )}
        <Remedy view={view} need={need} />
      </div>
    </li>
  );
}

const BUTTONS = {
  resume: 'End the pause …',
  cleanup: 'Try again …',
  ready: 'It is ready …',
} as const;

/** The fix as a button or a link if the dashboard supports it, else as text. */
function Remedy({ view, need: { note } }: { view: View; need: Need }) {
  const { groups, nodes } = view.status;
  const { subject, command = '', on, advice } = note;
  if (note.kind === 'slot') return null;
  if (note.kind === 'slot-overdue')
    return (
      <Ask view={view} question={{ kind: 'ready', node: subject }}>
        Free the slot …
      </Ask>
    );
  if (note.kind === 'lost')
    return isWaitedFor(view, subject) ? (
      <Ask view={view} question={{ kind: 'confirm-dead', node: subject }}>
        It is off …
      </Ask>
    ) : null;
  const hasFailed = groups[subject]?.candidates.some(({ reasons }) =>
    reasons.some(({ rule }) => rule === 'failed-here'),
  );
  const action: Action | undefined =
    note.kind === 'down' && hasFailed ? { kind: 'cleanup', group: subject } : note.action;
  const more =
    groups[subject] === undefined ? null : (
      <Link to="groups" subject={subject} class="button">
        More
      </Link>
    );
  if (action?.kind === 'resume' || action?.kind === 'cleanup' || action?.kind === 'ready')
    return (
      <>
        <Ask view={view} question={action}>
          {BUTTONS[action.kind]}
        </Ask>
        {note.kind === 'down' || note.kind === 'halted' ? more : null}
      </>
    );
  if (action !== undefined) return more;
  if (advice !== undefined)
    return (
      <p class="soft advice">
        <Rich text={withCodeSpans(advice)} />
      </p>
    );
  if (command === '') return null;
  return (
    <div class="advice">
      {on === undefined || nodes[on] === undefined ? null : <p class="soft">On {on}:</p>}
      <Command text={command} />
    </div>
  );
}

/** True if a group waits for the node, so that `confirm-dead` would help. */
function isWaitedFor({ status }: View, node: string): boolean {
  if (status.nodes[node]?.power?.awaited?.blocker !== undefined) return true;
  return Object.values(status.groups).some(
    ({ owner, candidates }) =>
      owner === node ||
      (owner === null && candidates.some(({ reasons }) => reasons.some(({ rule }) => rule === 'not-voter'))),
  );
}
