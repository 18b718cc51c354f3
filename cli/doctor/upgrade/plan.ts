/** The plan that `holdfast upgrade` shows and `holdfast doctor` checks. Pure. */

import type { Diagnosis } from '../../../messages/findings/entry.ts';
import { findingsBySubject } from '../../../messages/findings/index.ts';
import { isUpcoming } from '../../../messages/operations.ts';
import type { Operation, Status } from '../../../schemas/api/api.ts';
import { type Finding, findingMaker } from '../finding.ts';
import { featureOf, newestOf, type Part, partsOf, partText, type UpgradeFacts } from './parts.ts';
import { type Step, stepsFor } from './steps.ts';

/** A reason to postpone the next step. */
export interface UpgradeBlocker extends Diagnosis {
  readonly subject: string;
}

export interface UpgradePlan {
  /** The newest version that any part runs. */
  readonly newest: string;
  /** True if every part is known to run the newest version. */
  readonly upToDate: boolean;
  readonly parts: readonly Part[];
  /** The steps for older and unknown parts or, if there are none, for the next release. */
  readonly steps: readonly Step[];
  /** Features that wait for the agents or guards of these nodes. */
  readonly waiting: readonly {
    readonly ability: string;
    readonly feature: string;
    readonly nodes: readonly string[];
  }[];
  readonly obstacles: readonly UpgradeBlocker[];
}

export function upgradePlan(facts: UpgradeFacts, operations: readonly Operation[]): UpgradePlan {
  const parts = partsOf(facts);
  const due = parts.filter(({ state }) => state !== 'current');
  const lacks = parts.flatMap(({ name, lacks }) => lacks.map((ability) => ({ ability, node: name ?? '' })));
  return {
    newest: newestOf(facts).version,
    upToDate: due.length === 0,
    parts,
    steps: stepsFor(due.length > 0 ? due : parts.filter(({ kind }) => kind !== 'command'), facts),
    waiting: [...Map.groupBy(lacks, ({ ability }) => ability)].map(([ability, all]) => ({
      ability,
      feature: featureOf(ability),
      nodes: all.map(({ node }) => node),
    })),
    obstacles: blockersOf(facts.status, operations),
  };
}

function blockersOf(status: Status, operations: readonly Operation[]): UpgradeBlocker[] {
  const findingsFor = findingsBySubject(status);
  const found = [
    ...findingsFor('cluster'),
    ...Object.keys(status.nodes).flatMap((name) => findingsFor('node', name)),
    ...Object.keys(status.groups).flatMap((name) => findingsFor('group', name)),
  ];
  // A scheduled operation that has not begun survives an upgrade.
  const running = operations.filter((operation) => operation.state === 'running' && !isUpcoming(operation));
  return [
    ...found.flatMap(({ subject, upgradeBlocker }) => {
      const blocker = upgradeBlocker();
      return blocker === false ? [] : { subject: subject || 'the coordinator', ...blocker };
    }),
    ...running.map(({ id, progress, trial }) => ({
      subject: id,
      detail: `is still running: ${progress}`,
      fix: trial === undefined ? `holdfast op wait ${id}` : 'holdfast config confirm',
    })),
  ];
}

/** The doctor's check `versions`. */
export function versionFindings({ upToDate, newest, parts, steps, waiting, obstacles }: UpgradePlan): Finding[] {
  const { ok, warning } = findingMaker('versions');
  if (upToDate) return ok('all parts', `are ${newest}`);
  const fix = 'holdfast upgrade';
  // a guard without a step of its own is upgraded with its agent
  const due = parts.filter((part) => steps.some(({ kind, name }) => kind === part.kind && name === part.name));
  const isCoordinatorOld = due.some(({ kind }) => kind === 'coordinator');
  return [
    ...due.flatMap((part) => {
      if (part.state === 'unknown' && isCoordinatorOld) return [];
      const missed = waiting.filter(({ nodes }) => part.kind !== 'standby' && nodes.includes(part.name ?? ''));
      const features = missed.length === 0 ? '' : `; features that wait for it: ${missed.length}`;
      return warning(partText(part), `${part.detail}${features}`, fix);
    }),
    ...obstacles.flatMap(({ subject, detail, fix }) => warning(subject, `blocks the upgrade: it ${detail}`, fix)),
  ];
}
