/** The coordinator's decisions as its engine gets them in the simulator: each is counted, noted and judged. */
import type { Decisions } from '../../worker/cluster/engine.ts';
import type { ClusterState, Effect, Outcome, Pause } from '../../worker/decide/index.ts';
import type { World } from './world.ts';

export function watchedDecisions(world: World): Decisions {
  const { decide, restart, buildReply } = world.product;
  return {
    restart,
    buildReply,
    decide: (state, event, now) => {
      const outcome = decide(state, event, now);
      judgePauses(world, state, outcome, now);
      for (const effect of outcome.effects) observe(world, effect);
      return outcome;
    },
  };
}

function observe(world: World, effect: Effect): void {
  if (effect.kind === 'decision' && effect.decision.cause !== undefined) world.count(`grant: ${effect.decision.cause}`);
  if (effect.kind !== 'event') return;
  const { kind, node, group, epoch, detail } = effect.event;
  if (kind === 'invariant.broken') throw world.violated(`${group}: ${detail}`);
  if (kind === 'coordinator.restored' && group !== undefined) world.count('owner entered after a restore');
  world.note('coordinator', () => [kind, node, group, epoch, detail].join(' '));
}

/**
 * What is paused changes no owner, nor is anything given to a node in maintenance. Its owner is told to leave it alone, and to give it back
 * only when the host goes down; never to act.
 */
function judgePauses(world: World, before: ClusterState, { state, verdicts }: Outcome, now: number): void {
  const rests = (pause: Pause | null | undefined) => pause != null && now < pause.until;
  for (const group of Object.values(before.durable.groups)) {
    const { name, id = name } = group;
    const after = Object.values(state.durable.groups).find((one) => (one.id ?? one.name) === id);
    const owner = after?.lease?.owner ?? '';
    // an owner that restored data did not know is entered, not granted
    const given =
      after?.lease?.epoch !== group.lease?.epoch && verdicts?.grants.some((grant) => grant.group === id) === true;
    // a step of the clock back brings the end nearer, and is seen with the event itself
    if (given && rests(before.durable.nodes[owner]?.maintenance) && rests(state.durable.nodes[owner]?.maintenance))
      throw world.violated(`${name} is given to ${owner} although that is in maintenance`);
    if (!rests(group.pause) || !rests(after?.pause)) continue;
    if (given) throw world.violated(`${name} is given to ${owner} although it is paused`);
    world.count('event while paused');
    const leaving = state.volatile.nodes[owner]?.leaving === true;
    for (const answer of verdicts?.leases ?? [])
      if (
        answer.group === id &&
        answer.verdict === 'renewed' &&
        answer.order !== 'pause' &&
        !(leaving && answer.order === 'release')
      )
        throw world.violated(`${name} is paused and its owner is told to ${answer.order}`);
  }
}
