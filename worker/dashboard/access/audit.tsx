/** The newest entries of the audit log, as sentences. */
import type { AuditEntry } from '../../../schemas/api/access.ts';
import { useResponse } from '../coordinator/call.ts';
import { Card, Command, Entry, Time } from '../parts/elements.tsx';
import type { View } from '../view.ts';

const SHOWN = 15;
/** More entries are fetched than shown, because repetitions are merged. */
const FETCHED = 100;

export function Audit({ view: { status }, version }: { view: View; version: number }) {
  const key = `${version} ${status.revision}`;
  const { value } = useResponse<{ entries: AuditEntry[] }>(status.cluster, `/audit?limit=${FETCHED}`, key);
  return (
    <Card title="Audit log">
      <ol class="why">
        {auditLines(value?.entries ?? [])
          .slice(0, SHOWN)
          .map(({ entry: { seq, at, who }, text, isRefused, times }) => (
            <Entry key={seq} shape={isRefused ? 'warn' : 'ok'}>
              <b>{who}</b> {times === 1 ? text : `${text}, ${times} times`}
              <small class="line">
                <Time at={at} withDay />
              </small>
            </Entry>
          ))}
      </ol>
      <Command text="holdfast audit verify" />
    </Card>
  );
}

const OF_GROUPS: Readonly<Record<string, string>> = {
  move: 'moved',
  stop: 'stopped',
  start: 'started',
  restart: 'restarted',
  pause: 'paused',
  resume: 'ended the pause of',
  cleanup: 'tried again',
  drill: 'ordered a drill of',
};
const OF_RECEIVERS: Readonly<Record<string, string>> = {
  test: 'sent a test to a receiver',
  enable: 'tried a receiver again',
  replay: 'sent an alert once more',
  'rotate-secret': 'rotated the secret of a receiver',
};
const OF_NODES: Readonly<Record<string, string>> = {
  token: 'created a join token for',
  standby: 'drained',
  drain: 'drained',
  ready: 'made ready',
  maintenance: 'began maintenance of',
  'confirm-dead': 'declared dead:',
  fence: 'ordered the fencing of',
  slot: 'acquired the maintenance slot for',
  'slot/release': 'ended the maintenance work on',
  'slot/last': 'cleared the maintenance result of',
};

/** Newest first, with consecutive identical actions of one user merged. @param entries oldest first. */
function auditLines(entries: readonly AuditEntry[]) {
  const lines: { entry: AuditEntry; text: string; isRefused: boolean; times: number }[] = [];
  for (const entry of entries.toReversed()) {
    const { who, status, problem, reason } = entry;
    const isRefused = status === null || status >= 400;
    const why = reason === null ? '' : `: “${reason}”`;
    const outcome = status === null ? ', without a result' : isRefused ? `, refused: ${problem ?? status}` : '';
    const text = `${doneText(entry)}${why}${outcome}`;
    const last = lines.at(-1);
    if (last?.entry.who === who && last.text === text) last.times += 1;
    else lines.push({ entry, text, isRefused, times: 1 });
  }
  return lines;
}

/** `POST /v1/clusters/shop/groups/db/pause` in words. An unknown request is returned unchanged. */
function doneText({ what, after }: AuditEntry): string {
  const [method, url = ''] = what.split(' ');
  const [path = ''] = url.split('?');
  const [kind, name = '', ...rest] = path.split('/').slice(4).map(decodeURIComponent);
  const verb = rest.join('/');
  switch (kind) {
    case 'config':
      if (name === 'confirm') return 'confirmed the configuration';
      return `changed the configuration${after === null ? '' : ` (${after.replace('rev-', 'revision ')})`}`;
    case 'groups':
      return `${OF_GROUPS[verb] ?? verb} ${name}`;
    case 'nodes':
      return method === 'DELETE' && verb === '' ? `removed ${name}` : `${OF_NODES[verb] ?? verb} ${name}`;
    case 'operations':
      return 'cancelled an operation';
    case 'tokens':
      return method === 'DELETE' ? 'revoked a token' : 'created a token';
    case 'webhooks':
      if (name === '') return 'added a receiver';
      return method === 'DELETE' ? 'removed a receiver' : (OF_RECEIVERS[verb] ?? `did “${verb}” of a receiver`);
    case 'drill':
      return 'began a drill';
    case 'pause':
      return 'paused every group';
    case 'resume':
      return 'ended the pause of every group';
    default:
      return what;
  }
}
