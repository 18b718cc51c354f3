/**
 * Checks the times that have to fit into the lease. Those of a start, a planned stop and a monitor do not, because the lease is renewed meanwhile.
 * The forced stop does: it runs while the lease runs out.
 */
import { formatDuration } from '../../schemas/duration.ts';
import type { Declared, Wanted } from './declared.ts';
import { wanted } from './declared.ts';
import { type Finding, sayer } from './finding.ts';
import { setSysctls } from './network-settings.ts';

/** Advised by the meta-data of the OCF agent. */
export interface AdvisedTimes {
  readonly startMs?: number | undefined;
  readonly stopMs?: number | undefined;
  readonly monitorMs?: number | undefined;
}

export interface TimingFacts {
  /** By subject. */
  readonly advised: ReadonlyMap<string, AdvisedTimes>;
  /** Mounts whose ext file system has no journal. */
  readonly withoutJournal: readonly Wanted<'mount'>[];
  /** How many bytes may be unwritten before the kernel makes writers wait. */
  readonly dirtyBytes: number | undefined;
}

/** What an ordinary disk writes in a second. */
const DISK_BYTES_PER_S = 200_000_000;

const { ok, warning } = sayer('timing');

export function timingFindings(facts: TimingFacts, declared: Declared): Finding[] {
  const { timing } = declared;
  const found = [
    ...advisedFindings(facts, declared),
    ...sharedFindings(facts, declared),
    ...facts.withoutJournal
      .filter(({ resource }) => resource.fsck === 'auto' && resource.times.startMs === undefined)
      .flatMap(journalFinding),
  ];
  if (found.length > 0) return found;
  const { renewMs, retries, retryMs, stopMs, leaseMs } = timing;
  return ok(
    'lease',
    `renewal ${renewMs} + ${retries} × ${retryMs} repeated + forced stop ${stopMs} ms fit into ${leaseMs} ms`,
  );
}

const ACTIONS = [
  ['start', 'startMs'],
  ['stop', 'stopMs'],
  ['monitor', 'monitorMs'],
] as const;

function advisedFindings({ advised }: TimingFacts, declared: Declared): Finding[] {
  return wanted(declared, 'ocf').flatMap(({ subject, resource }) =>
    ACTIONS.flatMap(([action, key]) => {
      const least = advised.get(subject)?.[key];
      const given = resource.times[key];
      if (least === undefined || given === undefined || given >= least) return [];
      return warning(
        subject,
        `its ${action} is given up after ${formatDuration(given)}; ${resource.agent} asks for ${formatDuration(least)} at least`,
        `timeouts: { ${action}: ${formatDuration(least)} } in the document, or leave it out`,
      );
    }),
  );
}

/** Late writes harm only a disk that another node reaches, too. */
function sharedFindings({ dirtyBytes }: TimingFacts, declared: Declared): Finding[] {
  const { stopMs } = declared.timing;
  const fits = Math.floor((stopMs / 1_000) * DISK_BYTES_PER_S);
  if (dirtyBytes === undefined || dirtyBytes <= fits) return [];
  return wanted(declared, 'mount')
    .filter(({ resource }) => resource.disk === 'shared')
    .flatMap(({ subject }) =>
      warning(
        subject,
        `${Math.round(dirtyBytes / 1e6)} MB may be unwritten when the lease ends, and the forced stop has ${stopMs} ms for it: about ${Math.round(fits / 1e6)} MB on an ordinary disk; the rest is written while another node may have mounted it`,
        setSysctls([`vm.dirty_bytes=${fits}`, `vm.dirty_background_bytes=${Math.floor(fits / 2)}`]),
      ),
    );
}

function journalFinding({ subject, resource }: Wanted<'mount'>): Finding[] {
  return warning(
    subject,
    `${resource.device} has no journal: after every power loss all of it is checked before the mount, which is given up after the usual 60 s`,
    `while it is unmounted: tune2fs -j ${resource.device}; or timeouts: { start: 30m } in the document`,
  );
}
