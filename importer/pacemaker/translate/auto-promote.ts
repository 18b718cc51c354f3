/** With DRBD's `auto-promote` a cluster mounts /dev/drbd… and has no DRBD resource. Holdfast promotes by itself, so the group needs its `drbd`. */
import type { DraftResource, Finding } from '../../draft.ts';
import { deviceOf } from '../../resources/index.ts';

export interface WithDrbd {
  readonly resources: readonly DraftResource[];
  readonly findings: readonly Finding[];
  readonly leftOut?: string;
}

/**
 * @param own the DRBD resources of the group and of those that it runs with.
 * @param taken those of the whole cluster; what is added here is added there.
 */
export function withDrbd(resources: readonly DraftResource[], own: ReadonlySet<string>, taken: Set<string>): WithDrbd {
  const added: DraftResource[] = [];
  const findings: Finding[] = [];
  let leftOut: string | undefined;
  for (const { written, at } of resources) {
    const device = deviceOf(written) ?? '';
    const [, name] = /^\/dev\/drbd\/by-res\/([^/]+)/.exec(device) ?? [];
    if (!device.startsWith('/dev/drbd') || (name === undefined ? own.size > 0 : own.has(name))) continue;
    if (added.some((one) => one.written.drbd === name)) continue;
    if (name !== undefined && !taken.has(name)) {
      taken.add(name);
      added.push({ written: { drbd: name }, comment: 'was promoted by the mount', old: [], at });
      const what = `drbd: ${name} comes first in the group; in /etc/drbd.d set fencing, handlers and auto-promote as \`holdfast doctor\` asks`;
      findings.push({ at, old: device, verdict: 'differently', what });
      continue;
    }
    leftOut = `it lacks the DRBD resource of ${device}`;
    const what =
      'no constraint ties it to its DRBD resource: put `drbd: NAME` first into this group, and into no other';
    findings.push({ at, old: device, verdict: 'not possible', what });
  }
  return { resources: [...added, ...resources], findings, ...(leftOut === undefined ? {} : { leftOut }) };
}
