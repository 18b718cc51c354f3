/** The parts of a plan as the resources of its group, with the verdicts on their lines. */

import { createHash } from 'node:crypto';
import { keywordMap } from '../../collections.ts';
import {
  type DraftResource,
  type Finding,
  findingOf,
  overUnless,
  type PlacementJudgement,
  placedDifferently,
  type WrittenResource,
} from '../../draft.ts';
import { Names } from '../../names.ts';
import { isFalse, isTrue } from '../../resources/index.ts';
import type { Clone, Group, Primitive, Resource } from '../model.ts';
import type { Cluster, Plan, Plans } from './cluster.ts';
import { Operations } from './operations.ts';
import { cloneNumber, ownersOf, type Part } from './parts.ts';
import { ofMeta, ofUtilization } from './settings.ts';
import { judged, pairIn, valueIn } from './values.ts';

/** The group whose instances a role promotes. DRBD has none. */
export function instancesOf({ parts }: Cluster, plans: Plans, role: Part): Plan | undefined {
  const instance = parts.named(role.primitive.id).find(({ runs }) => runs === 'everywhere');
  return role.runs === 'role' && instance !== undefined ? plans.get(instance) : undefined;
}

export function resourcesOf(cluster: Cluster, plans: Plans, plan: Plan, stopFences: boolean) {
  const ids = new Names();
  const findings: Finding[] = [];
  const resources = plan.parts.flatMap((part): DraftResource[] => {
    const { primitive, wrapper } = part;
    const translation = cluster.translations.get(part);
    const instances = instancesOf(cluster, plans, part);
    if (translation?.is === 'impossible')
      plan.leftOut ??=
        instances === undefined ? `it lacks ${translation.why}` : `it needs ${instances.name}, which is left out`;
    // the lines of a promotable clone are judged with its instances
    if (instances === undefined) findings.push(...ofStatement(cluster, plans, part));
    if (translation?.is !== 'carried') return [];
    const isPromotable = wrapper?.kind === 'clone' && wrapper.promotable;
    const own = part.runs === 'role' ? (wrapper ?? primitive) : primitive;
    const id = ids.take(own.id);
    if (instances !== undefined) return [{ written: { promote: instances.name, id }, old: [own.id], at: own.at }];
    const { written, findings: ofName } = renamed(primitive, translation.written, id);
    const operations = new Operations(part, written, cluster, stopFences);
    findings.push(...ofName, ...operations.findings);
    if (operations.script !== undefined) cluster.scripts.set(operations.script.name, operations.script);
    const others =
      part.runs === 'role' ? [primitive] : isPromotable && written.ocf?.promotable !== 'all' ? [] : [wrapper];
    const old = new Set([own, ...others].flatMap((one) => one?.id ?? []));
    const whole = { ...written, ...(written.service === id ? {} : { id }), ...operations.keys };
    return [
      { written: whole, old: [...old], at: primitive.at, comment: translation.comment, setup: translation.setup },
    ];
  });
  return { resources, findings };
}

/** The verdicts on a primitive and its group or clone, excluding operations. */
export function ofStatement(cluster: Cluster, plans: Plans, part: Part): Finding[] {
  const { primitive, group, wrapper } = part;
  // The first member may be dropped.
  const planOf = ({ id }: Resource) => cluster.parts.named(id).flatMap((one) => plans.get(one) ?? [])[0];
  const translation = cluster.translations.get(part);
  const findings = [...(translation?.findings ?? [])];
  const { id } = primitive;
  const note = ({ at, kind, id }: Resource, judgement: PlacementJudgement) =>
    findings.push(findingOf({ at, old: `${kind} ${id}` }, judgement));
  if (translation?.is === 'impossible') {
    const what = `left out with ${id}`;
    const unexplained = ownersOf(part).filter(
      (owner) => owner.kind !== 'bundle' && !findings.some((one) => one.at === owner.at),
    );
    for (const { at, kind, id } of unexplained)
      findings.push({ at, old: `${kind} ${id}`, verdict: 'not possible', what, secondary: true });
    return findings;
  }
  if (wrapper?.kind === 'clone' && part === cluster.parts.named(wrapper.id)[0])
    note(wrapper, ofClone(wrapper, part, planOf(wrapper)));
  if (group !== undefined && primitive === group.members[0]) note(group, ofGroup(group, planOf(group)));
  // The settings of a group or clone are judged with its first member. Those of a fence device go with the device.
  const isFirst = primitive === (group?.members[0] ?? primitive);
  for (const owner of ownersOf(part))
    if (owner === primitive ? primitive.standard !== 'stonith' : isFirst) findings.push(...ofMeta(owner));
  if (translation?.is !== 'carried') return findings;
  const targetRole = pairIn(group?.meta ?? [], 'target-role');
  if (targetRole?.value.toLowerCase() === 'stopped' && !cluster.parts.isStopped(part))
    findings.push(judged(targetRole, 'differently', `${id} has a target-role of its own, which wins: it runs`));
  findings.push(...ofUtilization(primitive.utilization, cluster.configuration));
  return findings;
}

function ofGroup({ meta }: Group, plan: Plan | undefined): PlacementJudgement {
  if (plan === undefined) return ['not needed', 'its members are not resources in Holdfast'];
  if (isFalse(valueIn(meta, 'collocated'))) return placedDifferently('a group for each member');
  return isFalse(valueIn(meta, 'ordered'))
    ? ['differently', `the group ${plan.name}, whose resources start one after the other`]
    : ['over', `the group ${plan.name}`];
}

function ofClone(clone: Clone, part: Part, plan: Plan | undefined): PlacementJudgement {
  if (plan === undefined) return ['not needed', 'its child is not a resource in Holdfast'];
  const most = cloneNumber(clone, 'clone-max') ?? plan.on.length;
  const fewer =
    most < plan.on.length ? `. It had ${most} instances: name their nodes in \`on\`; the others refuse the group` : '';
  if (part.runs === 'role' && !clone.promotable)
    return placedDifferently(`\`drbd\` in ${plan.name}: Primary where the group runs; Pacemaker did not promote it`);
  if (part.runs === 'role')
    return [
      'differently',
      `\`drbd\` in ${plan.name}: Primary where the group runs, Secondary on the others${fewer}`,
      fewer === '' ? undefined : 'placement',
    ];
  if (part.runs === 'once') return ['over', `it had one instance, and is part of ${plan.name}`];
  if (most < plan.on.length)
    return [
      'not possible',
      `${plan.name} runs on all ${plan.on.length} nodes of \`on\`, not on any ${most}: list ${most} nodes there`,
    ];
  const isUnique = isTrue(valueIn(clone.meta, 'globally-unique'));
  const judgement = overUnless(`the group ${plan.name}, with everywhere: true`, [
    isTrue(valueIn(clone.meta, 'ordered')) && 'its instances start at the same time',
    isUnique && 'its instances have no numbers',
    !clone.promotable && isTrue(valueIn(clone.meta, 'notify')) && 'its agent gets no notifications',
  ]);
  return [...judgement, isUnique ? 'placement' : undefined];
}

/** Agents that derive a name from the resource id, each with the parameter that overrides it, if any. */
const USES_RESOURCE_ID = keywordMap({
  'anything Pure-FTPd mysql-proxy kamailio': 'pidfile',
  'AoEtarget corosync-qnetd': 'pid',
  'docker podman': 'name',
  'azure-lb gcp-ilb iSCSILogicalUnit lxc nfsnotify sfex': '',
});

/** Handles agents that depend on the resource's id, which the import lowercases. @param id the new id. */
function renamed({ type, at, id: old }: Primitive, written: WrittenResource, id: string) {
  const { ocf } = written;
  const override = USES_RESOURCE_ID.get(type);
  if (ocf === undefined || old === id || override === undefined || ocf.params?.[override] !== undefined)
    return { written, findings: [] };
  const what = `the id is now ${id}, and the agent finds the resource by its id: stop it in Pacemaker before you migrate, or it starts a second time`;
  const findings: Finding[] = [{ at, old: `id ${old}`, verdict: 'differently', what }];
  if (type !== 'iSCSILogicalUnit') return { written, findings };
  // with the agent's defaults for the new id, initiators would see another disk
  const identity = { scsi_id: old.slice(0, 16), scsi_sn: createHash('md5').update(old).digest('hex').slice(0, 8) };
  return { written: { ...written, ocf: { ...ocf, params: { ...identity, ...ocf.params } } }, findings };
}
