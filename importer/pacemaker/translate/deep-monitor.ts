/** A monitor with `OCF_CHECK_LEVEL` tests more than Holdfast's own. It becomes a `check`, whose script calls the agent at that level. */
import { shellWord } from '../../../node-agent/system/index.ts';
import type { DraftScript } from '../../draft.ts';
import { plainName } from '../../names.ts';
import type { Primitive } from '../model.ts';

const OCF_ROOT = '/usr/lib/ocf';

/** @returns undefined: the agent cannot be called so. */
export function deepMonitorOf(primitive: Primitive, level: number, intervalMs: number): DraftScript | undefined {
  const { id, standard, provider = 'heartbeat', type, params } = primitive;
  if (standard !== 'ocf' || params.some(({ name, value }) => !/^\w+$/.test(name) || /[\0\n\r]/.test(value)))
    return undefined;
  const variables = {
    OCF_ROOT,
    OCF_RESOURCE_INSTANCE: plainName(id),
    OCF_CHECK_LEVEL: `${level}`,
    // without an interval the agent takes the call for a probe
    OCF_RESKEY_CRM_meta_interval: `${intervalMs}`,
    ...Object.fromEntries(params.toReversed().map(({ name, value }) => [`OCF_RESKEY_${name}`, value])),
  };
  const environment = Object.entries(variables).map(([name, value]) => `${name}=${shellWord(value)}`);
  const program = shellWord(`${OCF_ROOT}/resource.d/${provider}/${type}`);
  return { name: `${plainName(id, 48)}-level-${level}`, command: [...environment, program, 'monitor'].join(' ') };
}
