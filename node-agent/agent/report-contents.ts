/** What the parts of the agent put into a report, beside the leases. */
import { type KeepState, mustTellEpochs, withCleanups } from '../leases/index.ts';
import { holds } from './drbd-questions.ts';
import type { Parts } from './parts.ts';
import { isYetToStart } from './reporting.ts';

/** Called once for each report: what is sent until it is acknowledged is noted under this id. */
export function reportContents(parts: Parts, keep: KeepState, id: string) {
  const { groups, reporting, examinations, link, lan, fencing, abilities, mended, needs } = parts;
  const running = groups.all().filter((group) => keep.leases[group.name] !== undefined);
  const told = reporting.next(
    id,
    [
      ...running
        .map((group) => withCleanups(group.report(), keep.leases[group.name]))
        .filter((report) => !isYetToStart(report)),
      // C7: the coordinator does not believe revisions that come with epochs
      ...(mustTellEpochs(keep) ? [] : groups.everywhere.reports(keep.lastRequest + 1)),
    ],
    {
      refusals: groups.refusals.toTell,
      endpoint: lan.endpoint(),
      copies: groups.copies(),
      fuse: fencing.report(),
      disks: groups.disks,
      found: groups.found(),
      lacks: groups.lacks,
      standings: needs.told,
    },
  );
  const leftovers = groups.leftovers((group) => holds(keep, group));
  const hindered = groups.refusals.brief;
  const roles = parts.instances.reports();
  return {
    ...told,
    ...examinations.told,
    ...parts.letGo.take(),
    ...(mustTellEpochs(keep)
      ? { things: reporting.things(groups.things(running.map(({ name }) => name))), members: lan.members() }
      : {}),
    abilities,
    ...link.place(),
    ...(leftovers.length === 0 ? {} : { leftovers }),
    ...(roles.length === 0 ? {} : { roles }),
    ...(hindered.length === 0 ? {} : { hindered }),
    ...(mended.told.length === 0 ? {} : { mended: mended.told }),
    peers: lan.version,
    spare: parts.spare.version,
    urlOrder: parts.following.standing,
  };
}
