/** The alternative spellings of roles, actions, scores and agents. */

import { keywordMap } from '../../collections.ts';
import { type Action, parseScore, type Role, type Score } from '../model.ts';
import { type Agent, shown, Unreadable } from './written.ts';

const ROLES = keywordMap<Role>({
  started: 'Started',
  stopped: 'Stopped',
  'promoted master': 'Promoted',
  'unpromoted slave': 'Unpromoted',
});
const ACTIONS: readonly Action[] = ['start', 'stop', 'promote', 'demote'];

export function roleOf(word: string): Role | undefined {
  return ROLES.get(word.toLowerCase());
}

export function actionOf(word: string): Action | undefined {
  const lower = word.toLowerCase();
  return ACTIONS.find((action) => action === lower);
}

export function isScore(word: string): boolean {
  return /^[+-]?(?:inf|infinity|\d+)$/i.test(word);
}

/** @throws Unreadable */
export function scoreOf(word: string): Score {
  if (!isScore(word)) throw new Unreadable(`\`${shown(word)}\` is not a score`);
  return parseScore(word);
}

const PACEMAKER_AGENTS =
  'ClusterMon controld HealthCPU HealthIOWait HealthSMART ifspeed ping remote Stateful attribute';
const HEARTBEAT_AGENTS =
  'IPaddr IPaddr2 IPv6addr IPsrcaddr Filesystem LVM LVM-activate VirtualDomain Dummy MailTo Route apache nginx mysql';

/** Agents whose provider or case matters when a bare name is resolved. `pcs` ignores case. */
const KNOWN_AGENTS = new Map<string, Agent>(
  [
    ...PACEMAKER_AGENTS.split(' ').map((type) => ({ standard: 'ocf', provider: 'pacemaker', type })),
    ...HEARTBEAT_AGENTS.split(' ').map((type) => ({ standard: 'ocf', provider: 'heartbeat', type })),
  ].map((agent) => [agent.type.toLowerCase(), agent]),
);

/**
 * `ocf:heartbeat:IPaddr2`, `systemd:getty@tty1`, or a bare `IPaddr2`.
 * @throws Unreadable
 */
export function agentOf(word: string): Agent {
  const parts = word.split(':');
  const [standard = '', second = '', third = ''] = parts;
  if (word.includes('=') || parts.at(-1) === '' || standard === '')
    throw new Unreadable(`\`${shown(word)}\` is not a resource agent`);
  if (parts.length > 1 && standard !== 'ocf') return { standard, type: word.slice(standard.length + 1) };
  // `ocf::heartbeat:IPaddr2` is how `crm_mon` shows an agent.
  if (parts.length > 2) return { standard, provider: second || third, type: parts.at(-1) ?? '' };
  const type = second || standard;
  return KNOWN_AGENTS.get(type.toLowerCase()) ?? { standard: 'ocf', provider: 'heartbeat', type };
}
