/** One entry of a promoter's `start` as a resource. */
import { distinctBy } from '../collections.ts';
import { oneshotUnit, shellLine, splitWords, unitLine, unitPath } from '../commands.ts';
import type { Finding } from '../draft.ts';
import type { DraftBuilder } from '../draft-builder.ts';
import { plainName } from '../names.ts';
import { carried, dropped, fromAgent, fromUnit, impossible, type Translation } from '../resources/index.ts';
import type { Source, Span } from '../source.ts';
import type { Companions, MountUnit } from './companions.ts';

export interface Context {
  readonly draft: DraftBuilder;
  readonly companions: Companions;
  readonly from: Source;
}

export type Started = Translation & {
  /** The name of the agent's instance, or of the unit. */
  readonly old: string;
  readonly isAgent?: true;
  /** True if a generated unit starts the entry, so that the guard cannot stop it. */
  readonly isWrapped?: true;
};

const OTHER_UNIT = /^\w[\w:.@\\-]{0,240}\.(mount|automount|target|socket|path|swap)$/;

export function fromEntry(entry: string, at: Span, context: Context): Started {
  const text = entry.trim();
  if (text.startsWith('ocf:')) return fromOcf(text, at);
  // Text after whitespace is not part of a unit name, and may be a password.
  const old = text.split(/\s/, 1)[0] ?? '';
  if (old !== text)
    return { old, ...impossible({ old, at }, 'it is a command, not a unit; write a service unit that runs it') };
  if (text.startsWith('drbd-reconfigure-suspend-or-error@'))
    return { old, ...dropped({ at, old }, 'only DRBD quorum used it') };
  if (!OTHER_UNIT.test(text)) return { old, ...fromUnit(text, 'unit', { old, at }) };
  const mount = text.endsWith('.mount') ? context.companions.mountOf(text, context.from) : undefined;
  return mount === undefined ? wrapped(text, at, context) : { old, ...fromMountUnit(text, mount, at) };
}

/** `ocf:PROVIDER:AGENT INSTANCE NAME=VALUE …`, split as a shell does. */
function fromOcf(text: string, at: Span): Started {
  const [agent = '', id = '', ...pairs] = splitWords(text);
  const [, provider, type] = /^ocf:([\w.-]+):([\w.-]+)$/.exec(agent) ?? [];
  if (
    provider === undefined ||
    type === undefined ||
    id === '' ||
    id.includes('=') ||
    pairs.some((pair) => !pair.includes('='))
  ) {
    const what = 'expected ocf:PROVIDER:AGENT INSTANCE NAME=VALUE …; correct it and import again';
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

const MOUNT_PARAMETERS = { What: 'device', Where: 'directory', Type: 'fstype', Options: 'options' };
/** Options that only control when systemd and mount(8) mount the file system. */
const WHEN = /^(x-systemd\..*|noauto|auto|nofail|_netdev)$/;

function fromMountUnit(old: string, { settings, dependencies }: MountUnit, at: Span): Translation {
  const params = Object.entries(MOUNT_PARAMETERS).flatMap(([key, name]) => {
    const written = settings.get(key);
    const options = () => written?.split(',').filter((option) => !WHEN.test(option));
    const value = key === 'Options' ? options()?.join(',') : written;
    return value === undefined || value === '' ? [] : [{ name, value, at }];
  });
  const made = fromAgent({ provider: 'heartbeat', type: 'Filesystem', params, old, at });
  const ignored = [...dependencies, ...[...settings.keys()].filter((key) => !Object.hasOwn(MOUNT_PARAMETERS, key))];
  if (made.is !== 'carried' || ignored.length === 0) return made;
  const what = `Holdfast mounts it without the unit, so ${ignored.slice(0, 10).join(', ')} of the unit no longer apply`;
  return { ...made, findings: [...made.findings, { at, old, verdict: 'differently', what }] };
}

/** Holdfast runs service units only, so a generated one starts and stops a unit of another type. */
function wrapped(old: string, at: Span, { draft }: Context): Started {
  const unit = `reactor-${draft.unitNames.take(old.replace(/\.(\w+)$/, '-$1'))}`;
  const line = (verb: string) => [unitLine(['systemctl', verb, old])];
  const text = oneshotUnit({ description: `Starts and stops ${old}`, start: line('start'), stop: line('stop') });
  draft.file(unitPath(unit), draft.onEveryNode(text));
  const script = draft.script(plainName(old), draft.onEveryNode(shellLine(['systemctl', 'is-active', old])));
  const better = old.endsWith('.mount')
    ? `. Its file was not found: copy /etc/systemd/system/${old} from a node and pass it too, to get a \`mount\`, which needs no watchdog`
    : '';
  const what = `the generated unit ${unit} starts and stops it, and a check monitors it; the guard cannot stop it, so the group has fence: watchdog${better}`;
  const written = { service: unit, check: { script } };
  const made = carried({ at, old }, written, ['differently', what], `generated: starts and stops ${old}`);
  return { ...made, old, isWrapped: true };
}
