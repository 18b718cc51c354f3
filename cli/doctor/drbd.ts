/** Compares the DRBD replicas that the nodes report. */
import { type Finding, findingMaker } from '../../schemas/doctor.ts';
import { type ConfigPart, type DrbdReplica, differingParts } from '../../schemas/wire/replicas.ts';

const { warning, error } = findingMaker('drbd');

const PART_TEXTS: Partial<Record<ConfigPart, string>> = {
  hosts: 'its `on` sections (names and addresses)',
  volumes: 'its volumes and their devices',
  handlers: 'its `handlers`',
  net: 'a setting in its `net`',
  disk: 'a setting in its `disk`',
  options: 'a setting in its `options`',
};

/** Settings that must match, or the replicas do not connect, or promote, write or wait differently. */
const MUST_MATCH = new Set<ConfigPart>(['hosts', 'volumes', 'protocol', 'fencing', 'auto-promote', 'handlers']);

/** Checks that the replicas have the same settings, and are up and connected. */
export function replicaFindings(copies: readonly { readonly node: string; readonly copy: DrbdReplica }[]): Finding[] {
  const byName = Map.groupBy(copies, ({ copy }) => copy.name);
  const problems = copies.flatMap(({ node, copy: { name, problem } }) =>
    problem === undefined ? [] : error(node, `its replica of ${name}: ${problem}`, `holdfast doctor, on ${node}`),
  );
  return [...[...byName].flatMap(([name, replicas]) => differences(name, replicas)), ...problems];
}

/** Compares each replica with the first. */
function differences(name: string, copies: Parameters<typeof replicaFindings>[0]): Finding[] {
  const [first, ...others] = copies.flatMap(({ node, copy: { config } }) =>
    config === undefined ? [] : { node, config },
  );
  if (first === undefined) return [];
  return others.flatMap(({ node, config }) => {
    if (config === first.config) return [];
    const parts = differingParts(first.config, config);
    if (parts === undefined) return [];
    const report = parts.some((part) => MUST_MATCH.has(part)) ? error : warning;
    return report(
      name,
      `is configured differently on ${first.node} and ${node}: ${parts.map((part) => PART_TEXTS[part] ?? part).join(', ')}`,
      `drbdadm dump ${name} shows both; make the files in /etc/drbd.d the same, then on each: drbdadm adjust ${name}`,
    );
  });
}
