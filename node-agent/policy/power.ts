/** The policy's `power` key: the devices that switch other nodes off. No message quotes a value, which may be a secret. */
import { isMap, isScalar, isSeq } from 'yaml';
import * as z from 'zod';
import { booleanOf, isUnset } from '../../schemas/document/lenient-yaml.ts';
import { formatDuration, parseDuration } from '../../schemas/duration.ts';
import { nameSchema } from '../../schemas/names.ts';
import { nearest } from '../../schemas/spelling.ts';
import { plainValue } from '../../schemas/text.ts';
import { FENCE_TIMEOUT_MS, MAX_DEVICES_PER_NODE } from '../../schemas/wire/power.ts';

/** True if the parameter belongs under `secrets`. */
export const isSecretParameter = (name: string): boolean =>
  /(?:pas+w(?:or)?d|^pass|pwd?|passphrase|secret|token|community|(?:secret|api)[_-]?key|hexadecimal[_-]kg)$/i.test(
    name,
  );

/** False for fence agents that cut off storage or a network, only reset, or only observe. */
export const switchesPower = (agent: string): boolean =>
  !/^fence_(?:scsi|mpath|sbd|sanlock|watchdog|kdump|heuristics|brocade|cisco_mds|sanbox2|ifmib|aws_vpc_net|dummy|ack_manual|manual|compute|evacuate|crosslink|rcd_serial|legacy)(?:_|$)/.test(
    agent,
  );

/** @returns why no device may have this parameter. */
export function refusedParameter(name: string, value: string): string | undefined {
  if (/^(?:action|option|help|version)$/.test(name)) return 'Holdfast chooses the action; remove it';
  if (name === 'method' && value.toLowerCase() !== 'onoff') return 'a power cycle cannot be read back; remove it';
  if (/^(?:missing[_-]as[_-]off|network[_-]fencing)$/.test(name) && flagOf(value) !== false)
    return 'a running machine could read as off; remove it';
  return undefined;
}

export const flagOf = (value: string): boolean | undefined => (/^[01]$/.test(value) ? value === '1' : booleanOf(value));

/** Fence agents read one parameter from each line. */
export const isOneLine = (value: string): boolean => !/(?!\t)\p{Cc}/u.test(value);

function parameterProblem(name: string, value: string): string | undefined {
  if (isSecretParameter(name)) return 'is a secret; put it in a file of mode 0600, and name that file under `secrets`';
  return isOneLine(value) ? refusedParameter(name, value) : 'has a line break or control character; write one line';
}

function secretProblem(name: string, path: string): string | undefined {
  // verification ends when the entry changes, so the entry itself must select the machine
  if (/^(?:ip|ipaddr|ipport|plug|port|uuid|target|systems[_-]uri)$/.test(name))
    return 'selects the machine; move it to `params`';
  if (!path.startsWith('/') || !isOneLine(path)) return 'must be the absolute path of a file that contains the secret';
  return refusedParameter(name, path);
}

const KEY = /^[A-Za-z][\w.-]{0,63}$/;
const PAIRS = 'must be a map of `name: value`, with a space after each colon and quotes around a value with a comma';

/** Lazy, because most nodes have no devices. */
export const powerDeviceSchema = z.lazy(() => {
  const text = (error: string) => z.union([z.string(), z.number(), z.boolean()], error).transform(String);
  const flag = text('must be true or false').transform(flagOf).pipe(z.boolean('must be true or false'));
  const range = `must be a duration from 1s to ${formatDuration(FENCE_TIMEOUT_MS)}, such as 60s`;
  const parameters = (problemOf: typeof parameterProblem) =>
    z.record(z.string().regex(KEY), text('must be a single value'), PAIRS).superRefine((all, context) => {
      for (const [name, value] of Object.entries(all)) {
        const message = problemOf(name, value);
        if (message !== undefined) context.addIssue({ code: 'custom', path: [name], message });
      }
    });
  const agent = 'must be the name of a fence agent, such as fence_ipmilan';
  return z.strictObject(
    {
      agent: z
        .string(agent)
        .regex(/^fence_[\w-]{1,58}$/, agent)
        .refine(switchesPower, 'does not switch power; use the fence agent of a BMC, PDU, hypervisor or cloud'),
      params: parameters(parameterProblem).default({}),
      /** By parameter, the file that contains its value. */
      secrets: parameters(secretProblem).default({}),
      powerOn: flag.default(false),
      neverSaved: flag.default(false),
      /** For each action; parsed to milliseconds. */
      timeout: text(range)
        .transform(parseDuration)
        .pipe(z.number(range).min(1_000, range).max(FENCE_TIMEOUT_MS, range))
        .default(60_000),
    },
    'must be a map with the keys `agent`, `params` and `secrets`',
  );
});
export type PowerDevice = z.output<typeof powerDeviceSchema>;
/** A device as the policy writes it. */
export type WrittenPowerDevice = z.input<typeof powerDeviceSchema>;

/** The devices for one node. An invalid entry has a `problem`, with its place, and no devices. */
export interface PowerRule {
  readonly node: string;
  /** `path:line` */
  readonly place: string;
  readonly devices: readonly PowerDevice[];
  readonly problem?: string;
}

/** Never throws: an invalid entry must not invalidate the rest of the policy. */
export function readPower(power: unknown, placeOf: (node: unknown) => string): PowerRule[] {
  const invalid = (node: string, at: unknown, problem: string): PowerRule => {
    const place = placeOf(at);
    return { node, place, devices: [], problem: `${place}: ${problem}` };
  };
  if (!isMap(power) || typeof power.get('agent') === 'string')
    return [invalid('', power, 'power must be a map of node names to devices')];
  const pairs = power.items.filter(({ value }) => !isUnset(value));
  return pairs.map(({ key, value }) => {
    const node = plainValue(String(plain(key)));
    if (!nameSchema.safeParse(node).success)
      return invalid('', key, 'power: the key is not a node name; write it as `holdfast status` shows it');
    const written = isSeq(value) ? value.items : [value];
    if (written.length === 0 || written.length > MAX_DEVICES_PER_NODE)
      return invalid(node, key, `power.${node}: list 1 to ${MAX_DEVICES_PER_NODE} devices`);
    const devices: PowerDevice[] = [];
    for (const device of written) {
      const { data, error } = powerDeviceSchema.safeParse(plain(device));
      if (data !== undefined) devices.push(data);
      const issue = error?.issues.find(({ code }) => code === 'unrecognized_keys') ?? error?.issues[0];
      if (issue === undefined) continue;
      const [unknown] = issue.code === 'unrecognized_keys' ? issue.keys : [];
      const path = unknown === undefined ? issue.path : [unknown];
      const at = isMap(device) ? (device.getIn(path, true) ?? device) : key;
      const reason = unknown === undefined ? issue.message : `unknown key; ${keyHint(unknown)}`;
      return invalid(node, at, `${['power', node, ...path].join('.')}: ${reason}`);
    }
    return { node, place: placeOf(key), devices };
  });
}

function keyHint(key: string): string {
  const near = nearest(key, Object.keys(powerDeviceSchema.unwrap().shape));
  const section = isSecretParameter(key) ? 'name its file under `secrets`' : 'move it under `params`';
  return near === undefined ? `if it is a parameter of the fence agent, ${section}` : `did you mean ${near}?`;
}

/** Scalars keep their source text, as in `plug: 010`. A map with a stray key is null: that may be part of a password. */
function plain(node: unknown): unknown {
  if (isScalar(node) && node.value !== null)
    return typeof node.value === 'string' ? node.value.replace(/\n+$/, '') : (node.source ?? String(node.value));
  if (!isMap(node) || node.items.some(({ key, value }) => value === null || !KEY.test(String(key)))) return null;
  const pairs = node.items.filter(({ value }) => !isUnset(value));
  return Object.fromEntries(pairs.map(({ key, value }) => [String(key), plain(value)]));
}
