/** `everywhere: true`: the group runs on each node of `on`, so it can have nothing that belongs to one node at a time, nor rules that choose one. */
import { belongsToOne, type ResourceDeclaration, TWICE_RISK } from '../resources/index.ts';
import type { GroupConfig } from './config.ts';
import { acceptedRisks } from './fence.ts';
import type { PartsOfGroup, Report } from './parts.ts';

/** Rules that choose a node, or say what has to end the group there. */
const OF_ONE_NODE = ['with', 'apart', 'near', 'prefer', 'failback', 'failover', 'requires', 'fence'] as const;

/**
 * @param declared the group's resources; where one could not be read, what is returned counts for nothing.
 * @returns what holds for the group; what cannot run everywhere is reported.
 */
export function everywhereOf(
  { name, rules, needs, resources }: PartsOfGroup,
  declared: readonly ResourceDeclaration[],
  report: Report,
): Pick<GroupConfig, 'everywhere'> {
  if (rules.everywhere !== true) return {};
  declared.forEach((resource, index) => {
    const what = belongsToOne(resource);
    if (what === undefined) return;
    const path = ['groups', name, 'resources', index, resource.type];
    report.atKey(
      path,
      `${what} belongs to one node at a time, and this group runs everywhere: put it into a group of its own with \`with: ${name}\``,
    );
  });
  const used: string[] = OF_ONE_NODE.filter((word) => rules[word] !== undefined);
  if (needs.length > 0) used.push('needs');
  resources.forEach((resource, index) => {
    for (const { kind, risk } of acceptedRisks(resource))
      if (risk === TWICE_RISK)
        report.atKey(
          ['groups', name, 'resources', index, kind, 'acceptRisk'],
          'the group runs on several nodes on purpose (`everywhere`), so there is no risk to accept: leave it out',
        );
  });
  for (const word of used)
    report.atKey(
      ['groups', name, word],
      `the group runs on each node of \`on\` (\`everywhere\`), so \`${word}\` decides nothing here; leave it out`,
    );
  return { everywhere: true };
}
