/** Compares the DRBD copies that the nodes of a cluster report. */
import { type Finding, sayer } from '../../schemas/doctor.ts';
import { type ConfigPart, type Copy, differingParts } from '../../schemas/wire/copies.ts';

const { warning, error } = sayer('drbd');

const PART_TEXTS: Partial<Record<ConfigPart, string>> = {
  hosts: 'its `on` sections (names and addresses)',
  volumes: 'its volumes and their devices',
  handlers: 'its `handlers`',
  net: 'something in its `net`',
  disk: 'something in its `disk`',
  options: 'something in its `options`',
};

/** Settings that must be the same on both sides: otherwise they do not connect, or promote, write or wait differently. */
const GRAVE: ReadonlySet<ConfigPart> = new Set(['hosts', 'volumes', 'protocol', 'fencing', 'auto-promote', 'handlers']);

/** Checks for the cluster whether both sides have the same settings, are up and connected. */
export function copyFindings(copies: readonly { readonly node: string; readonly copy: Copy }[]): Finding[] {
  const names = [...new Set(copies.map(({ copy }) => copy.name))];
  const troubles = copies.flatMap(({ node, copy: { name, problem } }) =>
    problem === undefined ? [] : error(node, `its copy of ${name}: ${problem}`, `holdfast doctor, on ${node}`),
  );
  return [...names.flatMap((name) => differences(name, copies)), ...troubles];
}

/** Compares each side with the first. */
function differences(name: string, copies: Parameters<typeof copyFindings>[0]): Finding[] {
  const [first, ...others] = copies.flatMap(({ node, copy: { name: of, config } }) =>
    of === name && config !== undefined ? [{ node, config }] : [],
  );
  if (first === undefined) return [];
  return others.flatMap(({ node, config }) => {
    if (config === first.config) return [];
    const parts = differingParts(first.config, config);
    if (parts === undefined) return [];
    const say = parts.some((part) => GRAVE.has(part)) ? error : warning;
    return say(
      name,
      `is not configured alike on ${first.node} and ${node}: ${parts.map((part) => PART_TEXTS[part] ?? part).join(', ')}`,
      `drbdadm dump ${name} shows both; make the files in /etc/drbd.d the same, then on each: drbdadm adjust ${name}`,
    );
  });
}
