/** `promotable` and `promote`: one group runs an instance on each node, another holds the lease for promoting one. */
import { MAX_PROMOTABLE } from '../limits.ts';
import { namesText } from '../phrases.ts';
import type { DeclarationOf } from '../resources/index.ts';
import { nearest } from '../spelling.ts';
import type { GroupConfig } from './config.ts';
import type { PartsOfGroup, Report } from './parts.ts';
import type { Path } from './source.ts';

type Groups = Readonly<Record<string, GroupConfig>>;

/** The promotable resource of a group that runs everywhere. */
export function promotableOf(group: Pick<GroupConfig, 'resources'> | undefined): DeclarationOf<'ocf'> | undefined {
  return group?.resources.find((one): one is DeclarationOf<'ocf'> => one.type === 'ocf' && 'promotable' in one);
}

/** The groups whose instances this one promotes. */
export function promotedBy(group: Pick<GroupConfig, 'resources'> | undefined): string[] {
  return group?.resources.flatMap((one) => (one.type === 'promote' ? [one.group] : [])) ?? [];
}

/**
 * Validates `promotable` and `promote`.
 * @returns the group with the implied rules: it runs `with` the instances, and by default on their nodes.
 */
export function withPromotion(part: PartsOfGroup, group: GroupConfig, groups: Groups, report: Report): GroupConfig {
  checkPromotable(part, report);
  if (Object.values(groups).filter((one) => promotableOf(one) !== undefined)[MAX_PROMOTABLE]?.name === part.name)
    report.atKey(['groups', part.name], `at most ${MAX_PROMOTABLE} groups of a cluster have a promotable agent`);
  let result = group;
  part.resources.forEach((resource, index) => {
    if (resource?.promote === undefined) return;
    const at = ['groups', part.name, 'resources', index, 'promote'];
    // `everywhereOf` already rejects `promote` in a group that runs everywhere
    const instances = group.everywhere === true ? undefined : instancesOf(resource.promote, groups, at, report);
    if (instances === undefined) return;
    const { name, on } = instances;
    const shared = result.on.filter((node) => on.includes(node));
    part.on?.forEach((node, place) => {
      if (node !== undefined && !on.includes(node))
        report.atValue(
          ['groups', part.name, 'on', place],
          `\`${name}\` has no instance on ${node} that could be promoted; it runs on ${namesText(on)}`,
        );
    });
    if (shared.length === 0 && part.on === undefined)
      report.atValue(at, `\`${name}\` shares no node with the other groups that this one promotes`);
    if (shared.length > 0) result = { ...result, on: shared, with: [...new Set([...result.with, name])] };
  });
  return result;
}

function instancesOf(name: string, groups: Groups, at: Path, report: Report): GroupConfig | undefined {
  const group = Object.hasOwn(groups, name) ? groups[name] : undefined;
  const promotable = promotableOf(group)?.promotable;
  if (group === undefined) {
    const known = Object.keys(groups).filter((one) => promotableOf(groups[one])?.promotable === true);
    report.atValue(
      at,
      `there is no group \`${name}\`; \`promote\` names a group, not a resource`,
      nearest(name, known),
    );
  } else if (promotable === 'all')
    report.atValue(
      at,
      `every instance of \`${name}\` is promoted without a lease (\`promotable: all\`): write \`with: ${name}\` in place of this resource`,
    );
  else if (promotable === undefined || group.everywhere !== true)
    report.atValue(
      at,
      `\`${name}\` has nothing to promote: it needs \`everywhere: true\` and an \`ocf\` with \`promotable: true\``,
    );
  else return group;
  return undefined;
}

function checkPromotable({ name, resources, rules }: PartsOfGroup, report: Report): void {
  let isFirst = true;
  resources.forEach((resource, index) => {
    if (resource === undefined) return;
    const path = ['groups', name, 'resources', index];
    if ((resource.ocf?.promotable ?? false) === false) {
      for (const action of ['promote', 'demote'])
        if (action in (resource.timeouts ?? {}))
          report.atKey(
            [...path, 'timeouts', action],
            `only an \`ocf\` with \`promotable\` has the action ${action}: write the time there`,
          );
      return;
    }
    const at = [...path, 'ocf', 'promotable'];
    if (rules.everywhere !== true)
      report.atKey(
        at,
        `a promotable agent runs on each node: put it into a group with \`everywhere: true\`, and write \`promote:\` with the name of that group here`,
      );
    else if (!isFirst) report.atKey(at, 'a group has one promotable resource: put this one into a group of its own');
    isFirst = false;
  });
}
