/** Collects the contents of a report, other than leases, from the agent's components. */

import { MAX_GROUPS } from '../../schemas/limits.ts';
import type { Facts } from '../../schemas/wire/report.ts';
import { type KeepState, mustReportEpochs, withCleanups } from '../leases/index.ts';
import { holdsLease } from './drbd-handlers.ts';
import type { ReplyLatency } from './latency.ts';
import type { Parts } from './parts.ts';
import { isYetToStart } from './reporting.ts';

/** Call once per report: contents that need an acknowledgement are recorded under this id. */
export function reportContents(parts: Parts, keep: KeepState, id: string, latency: ReplyLatency, startMs: number) {
  const { groups, reporting, link, lan, fencing, capabilities, fixWatcher, needs } = parts;
  const running = groups.all().filter((group) => keep.leases[group.name] !== undefined);
  const reports = [
    ...running
      .map((group) => withCleanups(group.report(), keep.leases[group.name]))
      .filter((report) => !isYetToStart(report)),
    // C7: the coordinator does not trust the revisions in a report that carries epochs
    ...(mustReportEpochs(keep) ? [] : groups.everywhere.reports(keep.lastRequest + 1)),
  ];
  const unverified = [
    ...groups.all().filter((group) => !group.isReady(undefined)),
    // a refused resource is not probed
    ...groups.configured.filter(({ name }) => groups.refusals.of(name).length > 0),
  ].map(({ name }) => name);
  const { machine, coordinatorAddress } = link.current.place();
  const { recent } = latency;
  const facts: Required<Facts> = {
    refusals: groups.refusals.toReport,
    hindered: groups.refusals.transient,
    lacks: groups.missingResources,
    standings: needs.statuses,
    leftovers: parts.effects.withHoldings(groups.orphanReports((group) => holdsLease(keep, group))),
    unverified: [...new Set(unverified)].filter((group) => !holdsLease(keep, group)).slice(0, MAX_GROUPS),
    found: groups.found(),
    mended: fixWatcher.cleared,
    copies: groups.replicas(),
    disks: groups.disks,
    roles: parts.instances.reports(),
    endpoint: lan.endpoint(),
    peers: lan.version,
    fuse: fencing.report(),
    devices: parts.devices.reports(),
    hardware: parts.hardware(),
    contacts: lan.members().filter(parts.hasContact),
    spare: parts.snapshot.version,
    abilities: capabilities,
    machine,
    coordinatorAddress,
    answersMs: latency.medianMs,
    delays: recent && {
      ...recent,
      startMs: Math.round(startMs + groups.planningMs),
      writeMs: parts.seen.measureWriteMs(keep),
    },
    renewMs: keep.timing.renewMs,
  };
  return {
    ...reporting.next(id, reports, facts),
    ...parts.tasks.results(),
    ...parts.endedLeases.take(),
    ...(mustReportEpochs(keep)
      ? { things: reporting.limitKeys(groups.heldKeys(running.map(({ name }) => name))), members: lan.members() }
      : {}),
  };
}
