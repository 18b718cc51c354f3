/** Detects which cluster manager a set of files belongs to. */
import { isHeartbeat } from './heartbeat/index.ts';
import { isKeepalived } from './keepalived/index.ts';
import { pacemakerKind } from './pacemaker/index.ts';
import { isReactor, isReactorCompanion } from './reactor/index.ts';
import { ImportError, type Source } from './source.ts';

export type Kind = 'pacemaker' | 'keepalived' | 'heartbeat' | 'drbd-reactor';

const NAMES: Readonly<Record<Kind, string>> = {
  pacemaker: 'Pacemaker',
  keepalived: 'keepalived',
  heartbeat: 'Heartbeat',
  'drbd-reactor': 'drbd-reactor',
};

const EXPORT = 'export the configuration: cibadmin --query > cib.xml';
const BESIDE = 'pass the cluster manager’s configuration; this file is read only with drbd-reactor promoters';

/** Files that are often passed by mistake. All patterns of an entry must match near the start of the file. */
const OTHERS: readonly (readonly [patterns: readonly RegExp[], is: string, next: string])[] = [
  [[/^totem[ \t]*\{/m], 'a corosync.conf, which has no resources', EXPORT],
  [[/^cluster:[ \t]/m, /^nodes:/m], 'a Holdfast document already', 'holdfast plan FILE'],
  [[/^[ \t*]{0,8}Current DC:/m], 'the status of a cluster, not its configuration', EXPORT],
  [[/^\s{0,80}<(?:!doctype html|html)\b/i], 'a web page', 'save the configuration itself, as plain text'],
  [[/^[ \t]{0,16}resource[ \t]+\S{1,80}[ \t]*\{/m], 'a DRBD configuration', BESIDE],
  [[/^\[(?:Unit|Mount|Service)\]$/m], 'a systemd unit', BESIDE],
];
/** A script or terminal log may contain one of those files as well as a real configuration. */
const HAS_RESOURCES = /^[^\n<]{0,200}\bresource create |^[ \t]{0,16}(?:primitive |Resource: |<primitive )/m;
const BEGINNING = 64 * 1024;

/** @throws {ImportError} if a file is of no known kind, or two are of different kinds. */
export function recognise(sources: readonly Source[]): Kind {
  const hasPromoter = sources.some(({ text }) => isReactor(text));
  const [first, ...others] = sources.filter(({ text }) => !(hasPromoter && isReactorCompanion(text)));
  if (first === undefined) throw new ImportError('there is no file to import', 'holdfast import FILE');
  const kind = kindOf(first);
  for (const source of others) {
    const other = kindOf(source);
    if (other !== kind)
      throw new ImportError(
        `${first.name} configures ${NAMES[kind]}, and ${source.name} configures ${NAMES[other]}`,
        'import each separately, and merge their groups into one document',
      );
  }
  return kind;
}

function kindOf({ name, text }: Source): Kind {
  if (!/\S/.test(text)) throw new ImportError(`${name} is empty`, 'check that the command that wrote it succeeded');
  const beginning = text.slice(0, BEGINNING);
  const [, is, next] = OTHERS.find(([patterns]) => patterns.every((one) => one.test(beginning))) ?? [];
  const isMore = is !== undefined && HAS_RESOURCES.test(text);
  if (is !== undefined && next !== undefined && !isMore) throw new ImportError(`${name} is ${is}`, next);
  if (pacemakerKind(text) !== undefined) return 'pacemaker';
  if (isKeepalived(text)) return 'keepalived';
  if (isReactor(text)) return 'drbd-reactor';
  // A haresources with only node and service names cannot be recognised by its content.
  if (isHeartbeat(text) || /(^|\/)haresources$/.test(name)) return 'heartbeat';
  throw new ImportError(
    `${name} is none of: CIB XML, crm configure show, pcs config, pcs commands, keepalived.conf, haresources, ha.cf, a promoter file of drbd-reactor`,
    'if it is one of these, select the kind with --kind',
  );
}
