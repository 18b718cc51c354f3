/** The fencing that a group requires, explicitly or because of a shared disk, and the risks that it accepts. */
import { RESOURCE_KINDS, type ResourceDeclaration, SHARED_DISK_RISK, TWICE_RISK } from '../resources/index.ts';
import type { GroupConfig } from './config.ts';
import type { PartsOfGroup, Report, WrittenResource } from './parts.ts';
import { type Path, pathText, property } from './source.ts';

/**
 * Reports keys that contradict each other.
 * @param declared the declarations of each item of `resources`, then those of the group's scripts.
 */
export function fenceOf(
  { name, rules, resources }: PartsOfGroup,
  declared: readonly (readonly ResourceDeclaration[])[],
  report: Report,
): Pick<GroupConfig, 'fence' | 'resetAlways' | 'powerFenced' | 'onStopFailure' | 'mayRunTwice'> {
  const path = ['groups', name, 'fence'];
  const pathOf = (index: number): Path => ['groups', name, 'resources', index];
  const shared = resources.findIndex((resource) => hasSharedDisk(resource) && !acceptsSharedDisk(resource));
  const { fence = shared === -1 ? 'guard' : 'watchdog' } = rules; // mutant: fence/shared-disk
  const sharedAt = pathText([...pathOf(shared), 'mount']);
  if (shared !== -1 && fence === 'guard')
    report.atValue(
      path,
      `the shared disk of ${sharedAt} demands a watchdog, which resets a node that cannot release it: leave \`fence\` out, or write \`acceptRisk: ${SHARED_DISK_RISK}\` at the mount`,
      'watchdog',
    );
  const mayRunTwice: string[] = [];
  const accept = (risk: string, at: Path, item: readonly ResourceDeclaration[] = []) => {
    if (rules.fence !== undefined && rules.fence !== 'guard')
      report.atKey(
        at,
        `with \`fence: ${rules.fence}\` ${rules.fence === 'power' ? 'a lost owner is switched off before a takeover' : 'the group runs only where a watchdog resets the node'}, so there is no risk to accept: leave one of them out`,
      );
    else if (risk === TWICE_RISK && fence === 'watchdog')
      report.atKey(
        at,
        `the shared disk of ${sharedAt} restricts the group to nodes with a watchdog, so there is no risk to accept: leave it out`,
      );
    else if (risk === TWICE_RISK) mayRunTwice.push(...item.map(({ id }) => id));
  };
  resources.forEach((resource, index) => {
    const [accepted] = acceptedRisks(resource);
    // mount.ts reports `acceptRisk` on a disk that is not shared
    if (accepted !== undefined && (accepted.risk !== SHARED_DISK_RISK || hasSharedDisk(resource)))
      accept(accepted.risk, [...pathOf(index), accepted.kind, 'acceptRisk'], declared[index]);
  });
  if (typeof rules.onStop === 'object' && rules.onStop.acceptRisk !== undefined)
    accept(rules.onStop.acceptRisk, ['groups', name, 'onStop', 'acceptRisk'], declared.at(-1));
  return {
    fence: fence === 'guard' ? 'guard' : 'watchdog',
    ...(fence === 'always' ? { resetAlways: true } : {}),
    ...(fence === 'power' ? { powerFenced: true } : {}),
    ...(rules.onStopFailure === 'fence' ? { onStopFailure: 'fence' } : {}),
    ...(mayRunTwice.length === 0 ? {} : { mayRunTwice }),
  };
}

const hasSharedDisk = (resource?: WrittenResource) => property(resource?.mount, 'disk') === 'shared';
const acceptsSharedDisk = (resource?: WrittenResource) => property(resource?.mount, 'acceptRisk') !== undefined;

/** The `acceptRisk` of a resource, with the key of its type. */
export function acceptedRisks(resource: WrittenResource | undefined) {
  return RESOURCE_KINDS.flatMap((kind) => {
    const risk = property(resource?.[kind], 'acceptRisk');
    return typeof risk === 'string' ? [{ risk, kind }] : [];
  });
}
