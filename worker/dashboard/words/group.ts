/** The heading of one group. */
import { isAtWork } from '../../../messages/operations.ts';
import { shareText } from '../../../messages/place.ts';
import { isServed, staysPut, successor } from '../../../messages/takeover.ts';
import type { Group, Tone, View } from '../view.ts';
import { isDown } from './cells.ts';
import { sentence } from './names.ts';
import { hasNoEligibleNode } from './needs.ts';
import { ended, operationText } from './operations.ts';
import { addressesOf } from './parts.ts';
import { clock, ownTimes, span } from './times.ts';

interface GroupHeadline {
  readonly tone: Tone;
  readonly colour: Tone | 'soft';
  readonly title: string;
  readonly text: string;
}

export function groupHeadline(name: string, group: Group, view: View): GroupHeadline {
  const { status, operations } = view;
  const { state, owner, paused, reason, everywhere, unservedSince } = group;
  const now = Date.parse(status.at);
  const why = reason === undefined ? '' : `${sentence(ownTimes(reason, status.at), status)}.`;
  if (state === 'stopped')
    return {
      tone: 'off',
      colour: 'soft',
      title: `${name} is stopped on purpose`,
      text: 'It starts when somebody starts it.',
    };
  if (isDown(group)) {
    const since = unservedSince === undefined ? '' : `For ${span(now - Date.parse(unservedSince))} now. `;
    const text = hasNoEligibleNode(group) ? 'No node can run it now. Below is why, and what would help.' : why;
    return { tone: 'bad', colour: 'bad', title: `${name} is not served`, text: `${since}${text}` };
  }
  const operation = operations.find((one) => isAtWork(one) && one.group === name);
  if (operation !== undefined) return { tone: 'busy', colour: 'busy', ...operationText(operation, view) };
  const address = addressesOf(group);
  const at = address === '' ? 'For' : `At ${address}, for`;
  const lasts = `${at} ${span(now - Date.parse(group.since))}.`;
  const done = ended(view, name);
  if (everywhere !== undefined) {
    const isWhole = state === 'running';
    return {
      tone: isWhole ? 'ok' : 'warn',
      colour: isWhole ? 'ok' : 'warn',
      title: `${name} runs on ${shareText(everywhere)}`,
      text: `${lasts} ${why}${done}`,
    };
  }
  if (!isServed(state))
    return {
      tone: 'busy',
      colour: 'busy',
      title: `${name} is ${state}${owner === null ? '' : ` on ${owner}`}`,
      text: why,
    };
  const title = `${name} runs ${state === 'degraded' ? 'in part ' : ''}on ${owner}`;
  if (paused !== undefined) {
    const until = `Paused until ${clock(paused.until, status.at)}: “${paused.reason}”. Nobody takes over.`;
    return { tone: 'pause', colour: 'warn', title, text: `${lasts} ${until}${done}` };
  }
  const next = staysPut(group, status.nodes) ? undefined : successor(group);
  const then = next === undefined ? 'No other node could take over now.' : `If ${owner} fails, ${next} takes over.`;
  const tone = next === undefined || state === 'degraded' ? 'warn' : 'ok';
  return { tone, colour: tone, title, text: `${lasts} ${state === 'degraded' ? `${why} ` : ''}${then}${done}` };
}
