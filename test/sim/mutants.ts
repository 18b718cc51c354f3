/**
 * Each mutant removes one safety check from the decision code or its shells, to show that the referee detects the loss.
 * Most wrap the product's functions and lie to them; the rest make the shells skip a step.
 */
import type { OwnershipFacts } from '../../node-agent/agent/ownership.ts';
import type { KeepEvent, KeepState } from '../../node-agent/leases/keeper/keeper.ts';
import type { ClusterState, GroupRecord, Lease, Outcome } from '../../worker/decide/index.ts';
import { leaseAvailability, timingOf } from '../../worker/decide/leases/lease.ts';
import { POWER_MUTANTS } from './power/mutants.ts';
import { PRODUCT, type Product, type ShellGuard } from './product.ts';
import { WORKLOAD_MUTANTS } from './workloads/mutants.ts';

export interface Mutant {
  /** The rule's name in docs/internals/model.md and protocol.md. */
  readonly rule: string;
  readonly about: string;
  /** The kinds of fault that kill the mutant. Default: those that the seeds draw. */
  readonly only?: readonly string[];
  readonly product: Product;
}

const withoutShell = (guard: ShellGuard): Product => ({ ...PRODUCT, without: new Set([guard]) });

/** Falsifies the keeper's state before each event. */
function lyingKeeper(lie: (state: KeepState, event: KeepEvent, nowMs: number) => KeepState): Product {
  return { ...PRODUCT, keep: (state, event, nowMs) => PRODUCT.keep(lie(state, event, nowMs), event, nowMs) };
}

/** Falsifies the outcome of each decision. */
function lyingCoordinator(lie: (before: ClusterState, outcome: Outcome, now: number) => Outcome): Product {
  return { ...PRODUCT, decide: (state, event, now) => lie(state, PRODUCT.decide(state, event, now), now) };
}

/** Falsifies the facts behind `holdfast owns`. */
function lyingOwner(lie: (facts: OwnershipFacts) => Partial<OwnershipFacts>): Product {
  return { ...PRODUCT, ownershipOf: (facts, ...rest) => PRODUCT.ownershipOf({ ...facts, ...lie(facts) }, ...rest) };
}

function withLeases(state: ClusterState, change: (lease: Lease, group: GroupRecord) => Lease): ClusterState {
  const groups = Object.fromEntries(
    Object.entries(state.durable.groups).map(([name, group]) => {
      const lease = group.lease === null ? null : change(group.lease, group);
      return [name, lease === group.lease ? group : { ...group, lease }];
    }),
  );
  return { ...state, durable: { ...state.durable, groups } };
}

/** Makes this node a voter of every lease. */
function openTo(state: ClusterState, node: string): ClusterState {
  return withLeases(state, (lease) => ({
    ...lease,
    eligibleBase: null,
    barred: {},
    pendingVoters: null,
    voters: { ...lease.voters, names: [...new Set([...lease.voters.names, node])] },
  }));
}

/**
 * A claimant that trusts the coordinator's clock. The claimant's own wait backs up many checks of coordinator and
 * voters, so it must be disabled to expose their loss.
 */
const TRUSTING_CLAIMANT: Pick<Product, 'buildReply' | 'compose'> = {
  buildReply: (state, report, verdicts, now) => {
    const reply = PRODUCT.buildReply(state, report, verdicts, now);
    const observed = reply.observed.map((seen) => {
      const lease = state.durable.groups[seen.group]?.lease ?? null;
      const { free } = leaseAvailability(lease, state.volatile.renewals[seen.group], timingOf(state), now);
      return free ? { ...seen, waitMs: 0 } : seen;
    });
    return { ...reply, observed };
  },
  compose: (...all) => {
    const { state, report } = PRODUCT.compose(...all);
    const claims = report.claims.map((claim) => ({ ...claim, seenForMs: 1_000_000 }));
    return { state, report: { ...report, claims } };
  },
};

const noPromises = (state: KeepState): KeepState => ({ ...state, promises: {} });

export const MUTANTS: Readonly<Record<string, Mutant>> = {
  'send-time': {
    rule: 'O1',
    about: 'a lease counts from the receipt of the reply',
    only: ['wan-delays', 'isolation', 'hanging-stops'],
    product: lyingKeeper((state, event, nowMs) => {
      if (event.type !== 'reply') return state;
      const request = state.requests.get(event.reply.id);
      if (request === undefined) return state;
      return { ...state, requests: new Map(state.requests).set(event.reply.id, { ...request, sentMs: nowMs }) };
    }),
  },
  'all-voters': {
    rule: 'O2',
    about: 'the promise of one voter is enough',
    only: ['lan-cut-one-way', 'wan-cut-of-all', 'coordinator-outage', 'reboot'],
    product: lyingKeeper((state, event) => {
      if (event.type !== 'promised') return state;
      const { from } = event.answer;
      const held = Object.fromEntries(
        Object.entries(state.leases).map(([group, lease]) => {
          if (!lease.voters.names.includes(from)) return [group, lease];
          return [group, { ...lease, voters: { ...lease.voters, names: [state.node, from] } }];
        }),
      );
      return { ...state, leases: held };
    }),
  },
  'promise-check': {
    rule: 'P2, P4',
    about: 'a node claims and starts a group despite its promise',
    product: {
      ...lyingKeeper((state, event) => (event.type === 'reply' ? noPromises(state) : state)),
      compose: (state, ...rest) => PRODUCT.compose(noPromises(state), ...rest),
    },
  },
  'release-clean': {
    rule: 'O5',
    about: 'a lease is released while an older one may live on a promise',
    product: lyingKeeper((state, event) =>
      event.type === 'stopped' || event.type === 'reply' ? { ...noPromises(state), quarantineEndMs: 0 } : state,
    ),
  },
  eligible: {
    rule: 'C2, C3',
    about: 'every node may take over, voter or not',
    product: {
      ...PRODUCT,
      buildReply: (state, report, ...rest) => PRODUCT.buildReply(openTo(state, report.node), report, ...rest),
      decide: (state, event, now) => {
        if (event.type !== 'report' || event.report.claims.length === 0) return PRODUCT.decide(state, event, now);
        const outcome = PRODUCT.decide(openTo(state, event.report.node), event, now);
        // restore the voters of leases that were not granted
        const closed = withLeases(outcome.state, (lease, { name }) => {
          const before = state.durable.groups[name]?.lease;
          if (before?.epoch !== lease.epoch) return lease;
          const { voters, pendingVoters, eligibleBase, barred } = before;
          return { ...lease, voters, pendingVoters, eligibleBase, barred };
        });
        return { ...outcome, state: closed };
      },
    },
  },
  'asked-all-the-time': {
    rule: 'O2',
    about: 'no voter is asked for a promise',
    only: ['outages'],
    product: { ...PRODUCT, composeAsks: (state, _, nowMs) => ({ state: { ...state, askedMs: nowMs }, questions: [] }) },
  },
  'voters-at-once': {
    rule: 'C3',
    about: 'new voters count before the owner knows of them',
    product: lyingCoordinator((_, outcome) => ({
      ...outcome,
      state: withLeases(outcome.state, (lease) =>
        lease.pendingVoters === null
          ? lease
          : {
              ...lease,
              voters: { version: lease.voters.version + 1, names: [...lease.pendingVoters] },
              pendingVoters: null,
            },
      ),
    })),
  },
  'removed-group': {
    rule: 'C2',
    about: 'a removed group is forgotten with its lease, including the voters on whose promises its owner lives',
    only: ['group-removed', 'chains', 'wan-cut'],
    product: lyingCoordinator((_, outcome, now) => {
      const { durable, volatile } = outcome.state;
      const { groups, highestEpochs } = durable;
      const gone = Object.values(groups).filter(
        ({ name, lease }) =>
          durable.config?.groups[name] === undefined &&
          leaseAvailability(lease, volatile.renewals[name], timingOf(outcome.state), now).free,
      );
      if (gone.length === 0) return outcome;
      const left = Object.fromEntries(Object.entries(groups).filter(([, group]) => !gone.includes(group)));
      const epochs = Object.fromEntries(gone.map(({ name, lease }) => [name, lease?.epoch ?? 0]));
      return {
        ...outcome,
        state: { volatile, durable: { ...durable, groups: left, highestEpochs: { ...highestEpochs, ...epochs } } },
      };
    }),
  },
  'both-waits': {
    rule: 'C2',
    about: 'neither the coordinator nor a claimant waits for the lease to end',
    product: {
      ...PRODUCT,
      ...TRUSTING_CLAIMANT,
      decide: (state, event, now) => {
        if (event.type !== 'report' || event.report.claims.length === 0) return PRODUCT.decide(state, event, now);
        return PRODUCT.decide(
          withLeases(state, (lease) => ({ ...lease, leaseMs: 100 })),
          event,
          now,
        );
      },
    },
  },
  'restart-doubt': {
    rule: 'C4',
    about: 'a new instance assumes that its data is current (and a claimant believes it)',
    only: ['chains', 'reboot', 'agent-crash', 'lan-cut'],
    product: {
      ...PRODUCT,
      ...TRUSTING_CLAIMANT,
      restart: (...all) => {
        const outcome = PRODUCT.restart(...all);
        return { ...outcome, state: withLeases(outcome.state, (lease) => ({ ...lease, suspectSince: null })) };
      },
    },
  },
  'keys-stay': {
    rule: 'C8',
    about: 'a lease covers the resources of the current document, whatever its owner still runs',
    only: ['resource-moved', 'wan-delays', 'hanging-stops'],
    product: lyingCoordinator((_, outcome) => ({
      ...outcome,
      state: withLeases(outcome.state, ({ things: _covered, ...lease }) => lease),
    })),
  },
  quarantine: {
    rule: 'P3',
    about:
      'a new incarnation forgets that the one before may have promised (and a claimant believes the coordinator’s clock)',
    only: ['chains', 'reboot', 'agent-crash', 'lan-cut'],
    product: { ...withoutShell('quarantine'), ...TRUSTING_CLAIMANT },
  },
  'promises-in-guard': {
    rule: 'P1',
    about: 'a restarted agent forgets its promises (and a claimant believes the coordinator’s clock)',
    only: ['chains', 'reboot', 'agent-crash', 'lan-cut'],
    product: { ...withoutShell('promises-in-guard'), ...TRUSTING_CLAIMANT },
  },
  guard: {
    rule: 'O4',
    about: 'there is no guard',
    only: ['agent-pause'],
    product: withoutShell('guard'),
  },
  pets: {
    rule: 'O4',
    about: 'now and then, for as long as two leases, the guard is not petted',
    only: ['wan-delays'],
    product: {
      ...PRODUCT,
      keep: (state, event, nowMs) => {
        const outcome = PRODUCT.keep(state, event, nowMs);
        const { leaseMs } = state.timing;
        if (nowMs % (10 * leaseMs) > 2 * leaseMs) return outcome;
        return { ...outcome, effects: outcome.effects.filter(({ kind }) => kind !== 'pet') };
      },
    },
  },
  'owns-started': {
    rule: 'owns',
    about: 'a lease is enough for a yes',
    product: lyingOwner(() => ({ readiness: () => 'running' })),
  },
  'owns-withdrawn': {
    rule: 'owns',
    about: 'the yes lasts while a group that its node has given up stops',
    only: ['failing-checks', 'policy-forbids'],
    product: lyingOwner(({ readiness }) => ({
      readiness: (lease) => (readiness(lease) === 'stopping' ? 'running' : readiness(lease)),
    })),
  },
  'owns-expiry': {
    rule: 'owns',
    about: 'the yes lasts until the expiry timer has run',
    only: ['suspend', 'agent-pause'],
    product: { ...PRODUCT, ownershipOf: (facts, group) => PRODUCT.ownershipOf(facts, group, 0) },
  },
  'owns-guard': {
    rule: 'owns',
    about: 'the yes outlives the guard',
    only: ['hands-off', 'guard-lost'],
    product: lyingOwner(() => ({ isGuardLost: () => false })),
  },
  'output-gate': {
    rule: 'C1, C2',
    about: 'a reply is sent before its write is on disk',
    product: withoutShell('output-gate'),
  },
  'one-instance': {
    rule: 'C5',
    about: 'a replaced instance keeps replying',
    product: withoutShell('one-instance'),
  },
  'superseded-incarnation': {
    rule: 'transport: replay',
    about: 'delayed reports of an earlier incarnation are accepted',
    only: ['late-incarnations'],
    product: withoutShell('superseded-incarnation'),
  },
  ...POWER_MUTANTS,
  ...WORKLOAD_MUTANTS,
};
