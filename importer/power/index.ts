/** Translates a stonith device into entries of the policy's `power`. No text for the report contains a value. */
import { powerDeviceSchema } from '../../node-agent/policy/index.ts';
import { formatDuration } from '../../schemas/duration.ts';
import { namesText } from '../../schemas/phrases.ts';
import { FENCE_TIMEOUT_MS, MAX_DEVICES_PER_NODE } from '../../schemas/wire/power.ts';
import type { DraftDevice, DraftNode, DraftPower, DraftSecret, Judgement } from '../draft.ts';
import { isSameHost } from '../names.ts';
import { isTrue } from '../settings.ts';
import { currentName, kindOf, type Params, PLUGINS } from './agents.ts';

export { kindOf, PLUGINS } from './agents.ts';

export interface Stonith {
  /** Unique, and valid in a file name. */
  readonly name: string;
  readonly type: string;
  readonly params: Params;
  readonly powerOn: boolean;
  readonly timeoutMs?: number | undefined;
}

export interface Device {
  /** By target node, an entry for each of its plugs. Empty if the device is not carried over. */
  readonly entries: ReadonlyMap<string, readonly DraftDevice[]>;
  readonly judgement: Judgement;
}

/** Settings of the fencer, delays against fence races, power cycles, and logs that may contain passwords. */
const DROPPED =
  /^(?:pcmk_.*|stonith.timeout|priority|provides|delay|action|option|method|missing.as.off|verbose.*|debug.*)$/;
/** Wider than the policy's rule, because the import prints the policies. */
const SECRET = /^(?!tlskey$|.*_(?:script|file|path)$).*(?:pas+w|pass|pwd|pw$|secret|token|key|community|_kg)/i;
/** A value that crmsh or crm_report masked, or that cibsecret stores outside the CIB. */
const MASKED = /^(?:\*{3,}|lrm:\/\/)$/;
/** A URL's user information and a script's arguments may contain a password too. */
const isSecret = ([name, value]: readonly [string, string]) =>
  SECRET.test(name) || (name.endsWith('_script') ? /\s/ : /^[^:]*:.*@/).test(value);

export const notCarried = (why: string): Device => ({
  entries: new Map(),
  judgement: ['differently', `not carried over, because ${why} (docs/migrate.md#stonith-devices)`],
});

export const UNUSED_DEVICE = notCarried('no other node may use it, or another device takes precedence').judgement;

/** @param implied the targets of a device that names none. */
export function fromStonith(stonith: Stonith, nodes: readonly DraftNode[], implied = nodes): Device {
  const { name, type, powerOn, timeoutMs } = stonith;
  const plugin = PLUGINS.get(type);
  const agent = plugin?.agent ?? type;
  const kind = kindOf(agent);
  const kept = Object.entries(stonith.params).filter(([key]) => !DROPPED.test(key));
  const params = plugin
    ? plugin.convert(stonith.params)
    : Object.fromEntries(kept.map(([key, value]) => [currentName(agent, key), value]));
  if (kind === 'no-proof' || isTrue(params?.network_fencing))
    return notCarried(`${type} cannot prove that a machine is off`);
  if (kind === undefined || !agent.startsWith('fence_'))
    return notCarried(`the import does not know the agent ${type}`);
  if (params === undefined || (plugin && kept.some(([key]) => !plugin.names.split(' ').includes(key))))
    return notCarried(`its parameters have no equivalent in ${agent}`);

  const takesPlug = kind === 'plug' || isTrue(params.port_as_ip);
  const argument = currentName(agent, stonith.params.pcmk_host_argument ?? (takesPlug ? 'plug' : 'none'));
  const isFixed =
    argument === 'none' || (argument === 'plug' && !takesPlug) || (params[argument] || 'dynamic') !== 'dynamic';
  if (isFixed && kind === 'bmc' && !params.ip && !params.plug) return notCarried('it has no address');
  const hosts = hostsOf(stonith.params);
  const named = nodes.filter(({ old }) =>
    hosts.size > 0 ? hosts.has(old.toLowerCase()) : isSameHost(old, params.plug),
  );
  const targets = hosts.size + named.length > 0 ? named : implied;
  if (targets.length === 0) return notCarried('it names no node of the cluster');
  if (isFixed && targets.length > 1) return notCarried('it switches one machine, and no host list names it');

  const timeout = timeoutMs ? formatDuration(Math.min(Math.max(timeoutMs, 1_000), FENCE_TIMEOUT_MS)) : undefined;
  const entryOf = (all: Params): DraftDevice => {
    const pairs = Object.entries(all).flatMap(([key, value]) => (value ? [[key, value] as const] : []));
    const secrets = pairs
      .filter(isSecret)
      .map(([key, value]) => ({ key, file: `${name}.${key}`, value: MASKED.test(value) ? undefined : value }));
    const plain = Object.fromEntries(pairs.filter((pair) => !isSecret(pair)));
    const paths = secrets[0] && Object.fromEntries(secrets.map((one) => [one.key, secretPath(one)]));
    return { name, secrets, written: { agent, params: plain, secrets: paths, powerOn: powerOn || undefined, timeout } };
  };
  const entriesOf = ({ old }: DraftNode) => {
    const all = isFixed ? params : { ...params, [argument]: hosts.get(old.toLowerCase()) ?? old };
    const plugs = takesPlug ? all.plug?.split(all.plug_separator || ',').filter(Boolean) : undefined;
    return (plugs ?? [undefined]).slice(0, MAX_DEVICES_PER_NODE + 1).map((plug) => entryOf({ ...all, plug }));
  };
  const entries = new Map(targets.map((node) => [node.name, entriesOf(node)]));
  return checked(stonith, agent, entries);
}

/** Rejects entries that no policy can have, and describes the others. */
function checked({ type, params, timeoutMs }: Stonith, agent: string, entries: Device['entries']): Device {
  const all = [...entries.values()].flat();
  if ([...entries.values()].some(({ length }) => length === 0 || length > MAX_DEVICES_PER_NODE))
    return notCarried(`a node needs 1 to ${MAX_DEVICES_PER_NODE} plugs`);
  if (!all.every((one) => powerDeviceSchema.safeParse(one.written).success))
    return notCarried('a parameter is not valid in a policy');
  const masked = all
    .flatMap((one) => Object.entries(one.written.params ?? {}))
    .find((pair) => MASKED.test(`${pair[1]}`));
  if (masked !== undefined) return notCarried(`the value of ${masked[0]} is unknown`);
  const dropped = Object.keys(params).filter((key) => DROPPED.test(key) && !/^pcmk_host|timeout$|action$/.test(key));
  const notes = [
    `${agent} for ${namesText([...entries.keys()])} in \`power\` of the policies; it counts once it is verified`,
    agent !== type && `it replaces ${type}, so check its parameters`,
    (timeoutMs ?? 0) > FENCE_TIMEOUT_MS && `its timeout is shortened to ${formatDuration(FENCE_TIMEOUT_MS)}`,
    dropped.length > 0 && `dropped: ${dropped.join(', ')}`,
    ...(all[0]?.secrets ?? []).map(({ key, value }) => value === undefined && `the input lacks its ${key}: fill it in`),
  ];
  return { entries, judgement: ['differently', notes.filter(Boolean).join('; ')] };
}

/** By host in lower case, its plugs if they differ from its name. A backslash escapes a blank in a plug. */
function hostsOf({ pcmk_host_list, pcmk_host_map = '', hostlist, hostname }: Params) {
  const listed = (list = '') => list.match(/[^\s,;]+/g) ?? [];
  const own = hostlist === 'AUTO' ? [] : listed(hostlist ?? hostname);
  const entries = [...listed(pcmk_host_list), ...own, ...(pcmk_host_map.match(/(?:\\.|[^\s;])+/g) ?? [])];
  const pairs = entries.map((entry) => entry.replace(/\\(.)/g, '$1').split(/[:=](.*)/));
  return new Map(pairs.map(([host = '', plugs]) => [host.toLowerCase(), plugs || undefined]));
}

/** True if each of the nodes can be switched off by another node. */
export const canFence = (power: readonly DraftPower[], nodes: readonly DraftNode[]): boolean =>
  nodes.every(({ name }) => power.some(({ target }) => target === name));

export const secretPath = ({ file }: DraftSecret): string => `/etc/holdfast/power/${file}`;
