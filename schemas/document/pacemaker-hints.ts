/** Hints for Pacemaker keywords found in a document. */
import { suggestDuration } from '../duration.ts';
import { type Path, property } from './source.ts';

const POLICY = 'write `failures: { count: 3, window: 10m }` and `onFail: restart` beside `ocf`';
const AGENT = 'write `agent: heartbeat:IPaddr2`, provider and type in one';
const PARAMS = 'write `params`';

/** Keywords in a resource or inside its `ocf`. */
const RESOURCE_HINTS: Readonly<Record<string, string>> = {
  meta: POLICY,
  meta_attributes: POLICY,
  meta_attrs: POLICY,
  'migration-threshold': POLICY,
  'failure-timeout': POLICY,
  attributes: PARAMS,
  instance_attributes: PARAMS,
  instance_attrs: PARAMS,
  parameters: PARAMS,
  class: AGENT,
  provider: AGENT,
  type: AGENT,
};
const GROUP_HINTS: Readonly<Record<string, string>> = {
  'resource-stickiness': 'a group stays on its node by default; `failback: 10m` moves it back',
  'target-role': 'a group is stopped by `holdfast group stop`',
  'is-managed': 'a group becomes unmanaged with `holdfast group pause`',
  order: 'write `after` in the group that waits',
  colocation: 'write `with` in the group that follows',
  location: 'write `on` or `prefer` in the group',
};

/** @returns a hint if this unknown key of the mapping at `parent` is a Pacemaker keyword. */
export function pacemakerHint(key: string, value: unknown, parent: Path): string | undefined {
  const inResource = parent.length > 2;
  if (inResource && (key === 'op' || key === 'operations'))
    return `\`${key}\` is a Pacemaker keyword: ${timesOf(value)}`;
  const hints = inResource ? RESOURCE_HINTS : GROUP_HINTS;
  return Object.hasOwn(hints, key) ? `\`${key}\` is a Pacemaker keyword: ${hints[key]}` : undefined;
}

const ACTIONS = ['start', 'stop', 'monitor'] as const;

/** `op: { monitor: { interval: 10s, timeout: 20s } }`; anything else gets an example. */
function timesOf(value: unknown): string {
  const time = (action: string, name: string) => {
    const given = property(property(value, action), name);
    return typeof given === 'string' || typeof given === 'number' ? suggestDuration(String(given)) : undefined;
  };
  const timeouts = ACTIONS.flatMap((action) => {
    const timeout = time(action, 'timeout');
    return timeout === undefined ? [] : [`${action}: ${timeout}`];
  });
  const interval = time('monitor', 'interval');
  const parts = [
    ...(timeouts.length === 0 ? [] : [`\`timeouts: { ${timeouts.join(', ')} }\``]),
    ...(interval === undefined ? [] : [`\`interval: ${interval}\``]),
  ];
  const shown = parts.length === 0 ? ['`timeouts: { start: 60s, stop: 60s }`', '`interval: 10s`'] : parts;
  return `write ${shown.join(' and ')} beside \`ocf\``;
}
