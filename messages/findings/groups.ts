/** Findings about one group: its present service, and its readiness for the next failure. */
import type { Reason } from '../../schemas/api/decisions.ts';
import type { GroupStatus, Status } from '../../schemas/api/status.ts';
import { formatElapsed } from '../../schemas/duration.ts';
import { because, count, namesText, someOf } from '../../schemas/phrases.ts';
import { checkTitle, failingCheckOf } from '../checks.ts';
import { type Fix, run } from '../note.ts';
import { reasonText } from '../reasons.ts';
import { hasCode, UNMET } from '../refusals.ts';
import {
  drainedFor,
  hasNoTakeover,
  isExposed,
  isFailoverSuspended,
  isServed,
  lacksSuccessor,
  serviceOf,
} from '../takeover.ts';
import { riskWording } from '../warnings.ts';
import { fewNames, scoped, windowOf, windowText } from './entry.ts';
import { explainsGroup } from './nodes.ts';

const targetsOf = (status: Status) =>
  Object.entries(status.groups).map(([name, group]) => {
    const owner = group.owner === null ? undefined : status.nodes[group.owner];
    return { name, group, status, service: serviceOf(group), owner };
  });
type Target = ReturnType<typeof targetsOf>[number];

const entry = scoped('group', targetsOf);

export const GROUP_FINDINGS = {
  'on-hold': entry({
    rank: 0,
    severity: 'critical',
    kind: 'halted',
    page: 'alarm',
    find: ({ group: { halted } }) => halted?.kind === 'hold' && failureOf(halted),
    text: ({ resource, node, reason }, { name, is, stress }) => ({
      predicate: `${is} ${stress('on hold')}`,
      cause: `${resource} failed on ${node} (${reason})`,
      effect: 'the group is unmanaged until an operator decides',
      fix: run('cleanup', name),
    }),
    summary: 'on hold',
    doctor: false,
    alertAfterMs: { 'group.held': 0 },
  }),

  halted: entry({
    rank: 10,
    severity: 'error',
    page: 'alarm',
    find: ({ group: { halted } }) => halted?.kind === 'stop' && failureOf(halted),
    text: ({ resource, node, reason }, { name, verb }) => ({
      predicate: `${verb('has', 'have')} failed`,
      cause: `${resource} failed on ${node} (${reason}) and it starts nowhere until an operator decides`,
      fix: run('cleanup', name),
    }),
    doctor: false,
  }),

  down: entry({
    rank: 20,
    severity: 'critical',
    page: 'alarm',
    find({ name, group, service, status }) {
      if (service !== 'down') return false;
      const { state, reason, down, owner } = group;
      const inactive = down && { resources: down, node: owner };
      return { state, reason, inactive, drained: drainedFor(group), refusing: refusingNodes(name, status) };
    },
    text({ state, reason, inactive, drained, refusing }, { name, is, verb }) {
      const fix = drained === undefined ? orDoctor(run('why', name), refusing) : run('ready', drained);
      if (inactive === undefined)
        return {
          predicate: state === 'failed' ? `${verb('has', 'have')} failed` : `${is} waiting`,
          cause: reason,
          fix,
        };
      const cause = `${inactive.resources.join(', ')} does not run on ${inactive.node}, and is not restarted while unmanaged`;
      return { predicate: `${is} not served`, cause, fix };
    },
    summary: ({ group }) => group.halted?.kind !== 'hold' && 'not served',
    redundant: ({ group }) => group.halted !== undefined,
    doctor({ name, group: { state, down, paused, owner } }) {
      const resume = paused === undefined ? `holdfast node ready ${owner}` : `holdfast group resume ${name}`;
      if (down !== undefined) return { fix: `start it there; or let the cluster do it: ${resume}` };
      return { fix: `${repair(name)}${state === 'failed' ? `; then: holdfast group cleanup ${name}` : ''}` };
    },
    blocksUpgrade: unlessServed,
    // Long enough to report all groups of a lost node in one message.
    alertAfterMs: { 'group.waiting': 2_000, 'group.failed': 2_000 },
  }),

  /** The group was served at its owner's last report, and its state has been unknown since. */
  unheard: entry({
    rank: 60,
    severity: 'warning',
    find({ group, service, owner }) {
      const { until, reason } = group.paused ?? owner?.maintenance ?? {};
      return service === 'unheard' && { node: group.owner, unheardMs: group.unheardMs ?? 0, until, reason };
    },
    text: ({ node, unheardMs, until, reason }, { name, verb }) => ({
      predicate: `${verb('was', 'were')} left unmanaged on ${node}, which has not reported for ${formatElapsed(unheardMs)}`,
      cause: `it may still run there${until === undefined ? '' : `, and is not touched until ${until} (${reason})`}`,
      fix: run('why', name),
    }),
    summary: 'without contact',
    redundant: ({ owner }) => owner?.silent === true,
    doctor({ group }, { node, unheardMs }) {
      const silence = `which has not answered for ${(unheardMs / 1_000).toFixed(1)} s`;
      const unmanaged = group.state === 'waiting' ? ', and may still run there, because it is unmanaged' : '';
      return { detail: `was last reported running on ${node}, ${silence}${unmanaged}` };
    },
    blocksUpgrade: unlessServed,
  }),

  degraded: entry({
    rank: 70,
    severity: 'warning',
    find: ({ name, group: { state, reason }, service, status }) =>
      service === 'served' && state === 'degraded' && { reason, refusing: refusingNodes(name, status) },
    text: ({ reason, refusing }, { name, runs }) => ({
      predicate: `${runs} degraded`,
      cause: reason,
      fix: orDoctor(run('status', name), refusing),
    }),
    summary: 'degraded',
    doctor: ({ name }) => ({ fix: `${repair(name)}; holdfast status ${name}` }),
    alertAfterMs: { 'group.degraded': 30_000 },
  }),

  /** A health check fails, but has not reached its failure threshold. */
  check: entry({
    rank: 80,
    severity: 'warning',
    find: ({ group, service }) => service === 'served' && group.state === 'running' && failingCheckOf(group),
    text: (check, { name, runs }) => ({
      predicate: `${runs}, but ${check.node === undefined ? '' : `on ${check.node} `}${checkTitle(check)}`,
      cause: check.reason,
      fix: run('status', name),
    }),
    summary: 'with a check that fails',
  }),

  'resource-warning': entry({
    rank: 85,
    severity: 'warning',
    find: ({ group: { owner, resources, everywhere }, service }) =>
      service === 'served' &&
      Object.entries<Pick<GroupStatus, 'resources'>>(everywhere?.nodes ?? { [owner ?? '']: { resources } }).flatMap(
        ([node, run]) =>
          run.resources.flatMap(({ id, warning }) => (warning === undefined ? [] : { node, resource: id, warning })),
      ),
    text: ({ node, resource, warning }, { runs }) => ({
      predicate: `${runs}, but ${resource} has a warning on ${node}`,
      cause: warning,
      fix: { advice: `repair that on ${node}` },
    }),
    summary: 'with a resource warning',
    alertAfterMs: { 'resource.warning': 60_000 },
  }),

  starting: entry({
    rank: 90,
    severity: 'warning',
    page: 'transient',
    find: ({ group: { state, reason }, service }) =>
      service === 'changing' && state === 'starting' && reason !== undefined && { reason },
    text: ({ reason }, { name, is }) => ({ predicate: `${is} not complete yet`, cause: reason, fix: run('why', name) }),
    doctor: false,
  }),

  /** A resource is slow to stop. Clients may be waiting, because a hung server is killed only after its timeout. */
  stopping: entry({
    rank: 100,
    severity: 'warning',
    page: 'transient',
    find({ group: { state, reason, resources }, service }) {
      const slow = resources.find((one) => one.state === 'stopping' && one.reason !== undefined);
      return (
        service === 'changing' && state === 'stopping' && slow && { reason, resource: slow.id, progress: slow.reason }
      );
    },
    text: ({ reason, resource, progress }, { name, is }) => ({
      predicate: `${is} stopping`,
      cause: reason,
      effect: `${resource}: ${progress}`,
      fix: run('status', name),
    }),
    doctor: false,
  }),

  moving: entry({
    rank: 110,
    severity: 'warning',
    page: 'transient',
    find: ({ group: { state, reason }, service, owner }) =>
      service === 'changing' && state === 'moving' && reason !== undefined && owner?.state !== 'lost' && { reason },
    text: ({ reason }, { name, is }) => ({ predicate: `${is} moving`, cause: reason, fix: run('why', name) }),
    doctor: false,
  }),

  /** The group is to stop or move, but its owner is lost. */
  'stop-unconfirmed': entry({
    rank: 120,
    severity: 'warning',
    kind: 'unheard',
    find: ({ group: { state, reason }, service, owner }) =>
      service === 'changing' && state !== 'starting' && owner?.state === 'lost' && { reason },
    text: ({ reason }, { name }) => ({ predicate: 'may still run', cause: reason, fix: run('why', name) }),
    doctor: false,
  }),

  paused: entry({
    rank: 130,
    severity: 'warning',
    find: ({ group: { paused, candidates }, status }) =>
      paused && { ...windowOf(paused, status), configured: candidates.length > 0 },
    text: ({ configured, ...window }, { name, is }) => ({
      predicate: `${is} paused ${windowText(window)}`,
      effect: configured ? 'it does not fail over meanwhile' : 'it is no longer configured, and stops when that ends',
      fix: run('resume', name),
    }),
    summary: 'paused',
    blocksUpgrade: ({ name }) => ({
      detail: 'is paused, so it would not fail over',
      fix: `holdfast group resume ${name}`,
    }),
  }),

  /** A node lacks the fencing that the group demands. `noReset` says why it cannot do `fence: always`. */
  'watchdog-missing': entry({
    rank: 240,
    severity: 'warning',
    kind: 'watchdog',
    find: ({ group: { candidates, owner, resetAlways }, status }) =>
      candidates.flatMap(({ node, reasons }) =>
        (status.nodes[node]?.state === 'lost' ? [] : reasons).flatMap((reason) => {
          const noReset =
            resetAlways && reason.rule === 'refuses' && hasCode(reason, 'reset-unsupported') ? reason.detail : null;
          return reason.rule === 'no-watchdog' || noReset !== null ? { node, isOwner: node === owner, noReset } : [];
        }),
      ),
    text({ node, isOwner, noReset }, { name, names, runs, stress }) {
      const lacking = isOwner ? `${runs} on ${node} ${stress('without')}` : `does not start on ${node}, which lacks`;
      if (noReset !== null) return { predicate: `${lacking} the reset that it demands`, fix: { advice: noReset } };
      const advice = `holdfast move ${name}, or holdfast doctor, on ${node}`;
      if (isOwner) return { predicate: `${lacking} the watchdog that it demands`, fix: { advice } };
      return {
        title: `${node} has no watchdog, which ${names} demands`,
        cause: 'it does not start there',
        fix: { command: 'holdfast doctor', on: node },
      };
    },
    summary: 'with nodes that lack its watchdog',
    doctor: false,
  }),

  /** A node does not meet the group's `needs`. If that leaves no successor, `no-takeover` reports it instead. */
  unmet: entry({
    rank: 250,
    severity: 'warning',
    find: ({ group, service }) =>
      service === 'served' &&
      !lacksSuccessor(group) &&
      group.candidates.flatMap(({ node, reasons, excludedBy }) => {
        const need = reasons.find((one) => hasCode(one, 'need-unmet', 'companion-down'));
        if (need?.rule !== 'refuses' || node === group.owner || excludedBy === 'with') return [];
        return { node, need: need.resource, since: need.since, reason: need.detail };
      }),
    text: ({ node, need, since, reason }, { name }) => ({
      predicate: `would not start on ${node}, which does not meet \`${need}\`${since === undefined ? '' : ` since ${since}`}`,
      cause: reason,
      fix: run('why', name),
    }),
    summary: 'with nodes that do not meet its needs',
    doctor: false,
  }),

  'runs-twice': entry({
    rank: 260,
    severity: 'warning',
    find: ({ group }) => group.risk,
    text: riskWording,
    summary: 'that may run twice',
  }),

  'no-takeover': entry({
    rank: 300,
    severity: 'warning',
    find({ group, service, status }): NoTakeover | false {
      if (service !== 'served' || !lacksSuccessor(group) || isFailoverSuspended(group, status.nodes)) return false;
      if (hasNoTakeover(group)) return { onlyVoter: true, reason: group.outage?.reason };
      const ineligible = group.candidates.flatMap(({ node, eligible, reasons: [reason] }) =>
        eligible || node === group.owner || reason === undefined || hasNodeFinding(reason) ? [] : { node, reason },
      );
      return { onlyVoter: false, owner: group.owner, ineligible, abstaining: group.outage?.abstaining ?? [] };
    },
    text(params, { name, names }) {
      const fix = run('why', name);
      if (params.onlyVoter) return { title: `no automatic takeover of ${names}`, cause: params.reason, fix };
      const causes = [
        ...params.ineligible.map(({ node, reason }) => `${node} ${reasonText(reason, { group: name, node })}`),
        ...params.abstaining.map((node) => `${node} abstains since a coordinator outage`),
      ];
      const title = `no other node could take ${names} over from ${params.owner}`;
      return { title, cause: someOf(causes, '; ') || undefined, fix };
    },
    summary: 'without a second node',
    doctor({ name, group }, params) {
      if (group.state !== 'running' || failingCheckOf(group) !== undefined) return false;
      if (params.onlyVoter)
        return {
          detail: `has no automatic takeover${because(params.reason)}`,
          fix: `bring the other nodes back, and they vote again by themselves: holdfast why ${name}`,
        };
      const { eligible, others } = eligibility(name, group);
      const detail = `only ${eligible[0] ?? 'no node'} could run it, so there is no takeover: ${others}`;
      return eligible.length < 2 && { detail, fix: repair(name) };
    },
  }),

  outage: entry({
    rank: 310,
    severity: 'warning',
    find: ({ group }) => isExposed(group) && { reason: group.outage?.reason },
    text: ({ reason }, { name, names }) => ({
      title: `an outage of the coordinator would stop ${names}`,
      cause: reason,
      fix: run('status', name),
    }),
    summary: 'not safe from an outage of the coordinator',
    doctor: ({ group }) => ({ fix: `holdfast doctor, on each of its voters (${group.outage?.voters.join(', ')})` }),
  }),

  /** A node that could take over would run the group without a non-critical resource. */
  partial: entry({
    rank: 320,
    severity: 'warning',
    find: ({ group: { state, owner, candidates } }) =>
      state !== 'stopped' &&
      candidates.flatMap(({ node, eligible, lacks = [] }) =>
        eligible && node !== owner ? lacks.map((lack) => ({ node, ...lack })) : [],
      ),
    text: ({ node, resource, reason }) => ({
      predicate: `would run on ${node} without ${resource}`,
      cause: reason,
      fix: { advice: `repair that on ${node}` },
    }),
    summary: 'that a takeover would degrade',
  }),

  /** Any start, stop or move. `starting`, `stopping` and `moving` add a note if there is a reason to show. */
  changing: entry({
    rank: 330,
    severity: 'warning',
    find: ({ group: { state, reason }, service }) => service === 'changing' && { state, reason },
    text: ({ state, reason }, { name, is }) => ({
      predicate: `${is} ${state}, and not served yet`,
      cause: reason,
      fix: run('status', name),
    }),
    summary: () => changingSummary,
    redundant: () => true,
    blocksUpgrade: unlessServed,
  }),
};

type NoTakeover =
  | { onlyVoter: true; reason: string | undefined }
  | { onlyVoter: false; owner: string | null; ineligible: { node: string; reason: Reason }[]; abstaining: string[] };

const changingSummary = (groups: readonly string[]) =>
  `${count(groups.length, 'group')} ${groups.length === 1 ? 'is' : 'are'} changing${fewNames(groups)}`;

const repair = (group: string) => `repair what \`holdfast why ${group}\` names`;

/** Omits the time, so that groups with the same failure share one message. */
function failureOf({ resource, node, reason }: NonNullable<GroupStatus['halted']>) {
  return { resource, node, reason };
}

/** A paused group blocks the upgrade by its pause alone. */
function unlessServed({ name, group: { state, paused, reasonCode } }: Target) {
  // the upgrade is the repair
  if (reasonCode === 'owner-too-old') return false;
  return (
    paused === undefined && !isServed(state) && { detail: `is not served (${state})`, fix: `holdfast why ${name}` }
  );
}

/** The nodes whose refusals are the cause of the group's state. */
function refusingNodes(group: string, status: Status): string[] {
  return Object.entries(status.nodes).flatMap(([node, { refusals }]) =>
    refusals.some((refusal) => refusal.group === group && explainsGroup(node, refusal, status)) ? node : [],
  );
}

/** On a node that refuses a group, `doctor` shows how to repair it. */
function orDoctor(fix: Fix, refusing: readonly string[]): Fix {
  return refusing.length === 0 ? fix : { ...fix, advice: `holdfast doctor, on ${namesText(refusing)}` };
}

const NODE_RULES: readonly Reason['rule'][] = [
  'lost',
  'unheard',
  'not-joined',
  'not-started',
  'agent-ended',
  'declared-dead',
  'maintenance',
  'no-watchdog',
  'fuse-unfit',
];

/** True if another finding already reports why the node is ineligible. */
function hasNodeFinding(reason: Reason): boolean {
  return NODE_RULES.includes(reason.rule) || (reason.rule === 'refuses' && !hasCode(reason, ...UNMET, 'needs-unknown'));
}

/** The nodes that run the group or could, and as text the first reason against each of the others. */
export function eligibility(group: string, { candidates, owner }: GroupStatus): { eligible: string[]; others: string } {
  const eligible = candidates.filter((one) => one.eligible || one.node === owner).map(({ node }) => node);
  const others = candidates
    .filter(({ node }) => !eligible.includes(node))
    .map(
      ({ node, reasons: [first] }) => `${node} ${first === undefined ? 'cannot' : reasonText(first, { group, node })}`,
    );
  return { eligible, others: others.join('; ') };
}
