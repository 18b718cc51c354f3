/** Sensors are `ping`, `pingd` and `ethmonitor`, which set a node attribute for rules. They become `needs`. */

import ipaddr from 'ipaddr.js';
import type { DraftScript, WrittenNeed } from '../../draft.ts';
import { plainName } from '../../names.ts';
import { judgeBy } from '../../settings.ts';
import type { Primitive } from '../model.ts';
import { valueIn } from './values.ts';

export interface Sensor {
  readonly id: string;
  readonly attribute: string;
  /** The attribute's value is this times the number of healthy targets. */
  readonly multiplier: number;
  readonly kind: 'ping' | 'interface';
  readonly targets: readonly string[];
}

/** Host names that are safe in a shell command without quotes. */
const HOST = /^[A-Za-z0-9:][A-Za-z0-9.:_-]{0,252}$/;
const MAX_TARGETS = 16;

export const isSensor = ({ standard, type }: Primitive) =>
  standard === 'ocf' && ['ping', 'pingd', 'ethmonitor'].includes(type);

export const judgeSensorParameter = judgeBy('parameter of ping or ethmonitor', {
  'host_list interface name multiplier': 'translated',
  'dampen attempts timeout interval repeat_count repeat_interval': [
    'differently',
    'a need has its own timing: set `every`, `timeout` and `fall`',
  ],
  'link_status_only pktcnt_timeout arping_count arping_timeout arping_cache_entries': [
    'differently',
    'an `interface` need probes only the link',
  ],
  failure_score: ['differently', 'only location rules become `needs`; no resource fails below this score'],
  'options infiniband_device infiniband_port': ['not possible', 'a need has no such option: write a `script` need'],
  'pidfile debug use_fping': ['not needed', 'it does not change the result of the probe'],
});

/** @returns undefined if the primitive has no usable targets. */
export function sensorOf({ id, type, params }: Primitive): Sensor | undefined {
  const kind = type === 'ethmonitor' ? 'interface' : 'ping';
  const targets = (valueIn(params, kind === 'ping' ? 'host_list' : 'interface') ?? '').split(/\s+/).filter(Boolean);
  if (targets.length === 0 || targets.length > MAX_TARGETS || !targets.every((target) => HOST.test(target)))
    return undefined;
  const attribute = valueIn(params, 'name') ?? (kind === 'ping' ? 'pingd' : `ethmonitor-${targets[0]}`);
  return { id, attribute, multiplier: Number(valueIn(params, 'multiplier')) || 1, kind, targets };
}

/** The needs that a node meets while at least `least` targets are healthy. */
export function needsOf({ id, kind, targets }: Sensor, least: number): { needs: WrittenNeed[]; script?: DraftScript } {
  if (kind === 'interface') return { needs: targets.map((name) => ({ interface: name })) };
  const isAddress = (host: string) =>
    ipaddr.IPv4.isValidFourPartDecimal(host) || (host.includes(':') && ipaddr.IPv6.isValid(host));
  if (least === targets.length && targets.every(isAddress)) return { needs: targets.map((ping) => ({ ping })) };
  const name = plainName(`${id}-${least}-of-${targets.length}`);
  const command = `answers=0; for host in ${targets.join(' ')}; do ping -n -q -c 1 -W 1 $host >/dev/null && answers=$((answers + 1)); done; [ $answers -ge ${least} ]`;
  const seconds = targets.length + 1;
  return { needs: [{ script: name, every: `${seconds + 1}s`, timeout: `${seconds}s` }], script: { name, command } };
}
