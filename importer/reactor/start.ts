/** One entry of a promoter's `start` as a resource. */
import { distinctBy } from '../collections.ts';
import { oneshotUnit, shellLine, splitWords, unitLine, unitPath } from '../commands.ts';
import type { Finding } from '../draft.ts';
import { plainName } from '../names.ts';
import { carried, dropped, fromAgent, fromUnit, impossible, type Translation } from '../resources/index.ts';
import type { Sheet } from '../sheet.ts';
import type { Place, Source } from '../source.ts';
import type { Companions, MountUnit } from './companions.ts';

export interface Surroundings {
  readonly sheet: Sheet;
  readonly companions: Companions;
  readonly from: Source;
}

export type Started = Translation & {
  /** The name of the agent's instance, or of the unit. */
  readonly old: string;
  readonly isAgent?: true;
  /** A generated unit starts it, and the guard does not know what it consists of. */
  readonly isWrapped?: true;
};

const OTHER_UNIT = /^\w[\w:.@\\-]{0,240}\.(mount|automount|target|socket|timer|path|swap)$/;

export function fromEntry(entry: string, at: Place, surroundings: Surroundings): Started {
  const text = entry.trim();
  if (text.startsWith('ocf:')) return fromOcf(text, at);
  // whatever follows a blank is no part of a unit's name, and may be a password
  const old = text.split(/\s/, 1)[0] ?? '';
  if (old !== text)
    return { old, ...impossible({ old, at }, 'it is a command, not a unit; write a service unit that runs it') };
  if (text.startsWith('drbd-reconfigure-suspend-or-error@'))
    return { old, ...dropped({ at, old }, 'it served DRBD’s quorum') };
  if (!OTHER_UNIT.test(text)) return { old, ...fromUnit(text, 'unit', { old, at }) };
  const mount = text.endsWith('.mount') ? surroundings.companions.mountOf(text, surroundings.from) : undefined;
  return mount === undefined ? wrapped(text, at, surroundings) : { old, ...fromMountUnit(text, mount, at) };
}

/** `ocf:PROVIDER:AGENT INSTANCE NAME=VALUE …`, split as a shell does. */
function fromOcf(text: string, at: Place): Started {
  const [agent = '', id = '', ...pairs] = splitWords(text);
  const [, provider, type] = /^ocf:([\w.-]+):([\w.-]+)$/.exec(agent) ?? [];
  if (provider === undefined || type === undefined || id === '' || id.includes('=')) {
    const what = 'drbd-reactor wants ocf:PROVIDER:AGENT INSTANCE NAME=VALUE …; correct it and import again';
    return { old: agent, ...impossible({ old: agent, at }, what) };
  }
  const written = pairs.map((pair) => {
    const [name = ''] = pair.split('=', 1);
    return { name, value: pair.slice(name.length + 1), at };
  });
  const all = distinctBy(written, ({ name }) => name);
  const params = all.filter(({ value }) => value !== '');
  const made = fromAgent({ provider, type, params, old: `${agent} ${id}`, at });
  // LINSTOR Gateway writes every parameter, also those that are not set
  const what = 'a document has no empty values, so the agent takes its defaults for them';
  const findings: Finding[] =
    params.length === all.length ? [] : [{ at, old: `empty parameters of ${id}`, verdict: 'differently', what }];
  return { old: id, isAgent: true, ...made, findings: [...made.findings, ...findings] };
}

const OF_THE_MOUNT = { What: 'device', Where: 'directory', Type: 'fstype', Options: 'options' };
/** They tell systemd and mount(8) when to mount. */
const WHEN = /^(x-systemd\..*|noauto|auto|nofail|_netdev)$/;

function fromMountUnit(old: string, { settings, dependencies }: MountUnit, at: Place): Translation {
  const params = Object.entries(OF_THE_MOUNT).flatMap(([key, name]) => {
    const written = settings.get(key);
    const options = () => written?.split(',').filter((option) => !WHEN.test(option));
    const value = key === 'Options' ? options()?.join(',') : written;
    return value === undefined || value === '' ? [] : [{ name, value, at }];
  });
  const made = fromAgent({ provider: 'heartbeat', type: 'Filesystem', params, old, at });
  const ignored = [...dependencies, ...[...settings.keys()].filter((key) => !Object.hasOwn(OF_THE_MOUNT, key))];
  if (made.is !== 'carried' || ignored.length === 0) return made;
  const what = `Holdfast mounts it without the unit, so ${ignored.slice(0, 10).join(', ')} of the unit no longer count`;
  return { ...made, findings: [...made.findings, { at, old, verdict: 'differently', what }] };
}

/** Holdfast runs service units only, so a generated one starts and stops a unit of another type. */
function wrapped(old: string, at: Place, { sheet }: Surroundings): Started {
  const unit = `reactor-${sheet.unitNames.take(old.replace(/\.(\w+)$/, '-$1'))}`;
  const line = (verb: string) => [unitLine(['systemctl', verb, old])];
  const text = oneshotUnit({ description: `Starts and stops ${old}`, start: line('start'), stop: line('stop') });
  sheet.file(unitPath(unit), sheet.onEveryNode(text));
  const script = sheet.script(plainName(old), sheet.onEveryNode(shellLine(['systemctl', 'is-active', old])));
  const better = old.endsWith('.mount')
    ? `. Its file was not found: copy /etc/systemd/system/${old} from a node and name it beside this file, and it becomes a \`mount\`, which needs no watchdog`
    : '';
  const what = `the generated unit ${unit} starts and stops it, and a check watches it; the guard cannot take it away, so the group has fence: watchdog${better}`;
  const written = { service: unit, check: { script } };
  const made = carried({ at, old }, written, ['differently', what], `generated: starts and stops ${old}`);
  return { ...made, old, isWrapped: true };
}
