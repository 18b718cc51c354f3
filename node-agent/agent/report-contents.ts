/** Collects the contents of a report, other than leases, from the agent's components. */

import type { Facts } from '../../schemas/wire/report.ts';
import { type KeepState, mustTellEpochs, withCleanups } from '../leases/index.ts';
import { holds } from './drbd-questions.ts';
import type { Parts } from './parts.ts';
import { isYetToStart } from './reporting.ts';

/** Call once per report: contents that need an acknowledgement are recorded under this id. */
export function reportContents(parts: Parts, keep: KeepState, id: string, answersMs: number | undefined) {
  const { groups, reporting, link, lan, fencing, abilities, mended, needs } = parts;
  const running = groups.all().filter((group) => keep.leases[group.name] !== undefined);
  const reports = [
    ...running
      .map((group) => withCleanups(group.report(), keep.leases[group.name]))
      .filter((report) => !isYetToStart(report)),
    // C7: the coordinator does not trust the revisions in a report that carries epochs
    ...(mustTellEpochs(keep) ? [] : groups.everywhere.reports(keep.lastRequest + 1)),
  ];
  const { machine, coordinatorAddress } = link.current.place();
  const facts: Required<Facts> = {
    refusals: groups.refusals.toTell,
    hindered: groups.refusals.transient,
    lacks: groups.lacks,
    standings: needs.told,
    leftovers: groups.leftovers((group) => holds(keep, group)),
    found: groups.found(),
    mended: mended.told,
    copies: groups.copies(),
    disks: groups.disks,
    roles: parts.instances.reports(),
    endpoint: lan.endpoint(),
    peers: lan.version,
    fuse: fencing.report(),
    spare: parts.spare.version,
    abilities,
    machine,
    coordinatorAddress,
    answersMs,
  };
  return {
    ...reporting.next(id, reports, facts),
    ...parts.tasks.results(),
    ...parts.letGo.take(),
    ...(mustTellEpochs(keep)
      ? { things: reporting.things(groups.things(running.map(({ name }) => name))), members: lan.members() }
      : {}),
  };
}
