/**
 * Wraps the agents' decisions to check invariants and count situations: a storm proves nothing about a situation that
 * it never reaches.
 */

import type { Decisions } from '../../node-agent/agent/machine.ts';
import { run } from '../../node-agent/groups/runner/runner.ts';
import { whyUnmanaged } from '../../node-agent/groups/runner/state.ts';
import type { Broken } from '../../node-agent/leases/index.ts';
import type { KeepEffect, KeepState } from '../../node-agent/leases/keeper/keeper.ts';
import { brokenText } from '../../schemas/invariants.ts';
import { CLOCK_GRANULARITY_MS, CLOCK_RATE_ERROR } from '../../schemas/lease-timing.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import type { Agent } from './agent.ts';
import type { Host } from './host.ts';

/** The agent's lease keeper, wrapped to keep `agent.keep` current. */
export function watchedKeeper(agent: Agent): Decisions {
  const { host, runs } = agent;
  const { keep, compose, composeAsks, ownershipOf } = host.world.product;
  return {
    // the referee asks by lease name; the lease of a removed group has no name in the document
    ownershipOf: (facts, lease, nowMs) => {
      const group = facts.configured.find(({ name }) => name === lease);
      return ownershipOf(facts, group?.label ?? group?.name ?? '', nowMs);
    },
    keep: (before, event, nowMs) => {
      const outcome = keep(before, event, nowMs);
      agent.keep = outcome.state;
      if (outcome.state.leases !== before.leases) host.world.ownership.changed(agent);
      if (outcome.state.unanswered < before.unanswered) agent.lastReplyAt = host.world.now;
      if (event.type === 'ask' && outcome.state.abstentions !== before.abstentions)
        checkAbstention(agent, before, outcome.state);
      for (const effect of outcome.effects) observeEffect(host, outcome.state, effect);
      if (event.type === 'reply' && event.reply.grants.length > 0)
        observeGrant(host, before, outcome.state, event.reply);
      if (event.type === 'stuck') host.world.count('stuck');
      if (event.type === 'stopped' && runs.get(event.group)?.want === 'up')
        throw host.world.violated(`${event.group} is released by ${host.name} while its runner is starting it`);
      return outcome;
    },
    compose: (...all) => {
      const composed = compose(...all);
      agent.keep = composed.state;
      return composed;
    },
    composeAsks: (...all) => {
      const composed = composeAsks(...all);
      agent.keep = composed.state;
      return composed;
    },
  };
}

/** The runner of this agent's groups. */
export function watchedRunner(agent: Agent): typeof run {
  const { host, runs } = agent;
  const { world, name } = host;
  return (before, event, nowMs) => {
    const outcome = run(before, event, nowMs);
    const { state, effects } = outcome;
    runs.set(state.group, state);
    world.ownership.changed(agent);
    world.startOrder.check(name, agent.keep?.revision ?? 0, before, outcome);
    if (state.startsDeferred && !before.startsDeferred) world.count('starts deferred');
    for (const effect of effects) {
      if (effect.kind === 'invariant-broken') throw broken(host, effect);
      if (effect.kind === 'event')
        world.note(name, () => `${state.group}: ${effect.event.kind} ${effect.event.detail}`);
    }
    if (whyUnmanaged(before) !== undefined && whyUnmanaged(state) !== undefined) world.count('hands off');
    return outcome;
  };
}

function broken({ world, name }: Host, effect: Broken): Error {
  return world.violated(`${effect.group} on ${name}: ${brokenText(effect, effect.event)}`);
}

/** Checks A1 in true time. */
function checkAbstention({ host, lastReplyAt }: Agent, before: KeepState, state: KeepState): void {
  const { world, name } = host;
  if (Object.entries(state.abstentions).every(([group, one]) => one === before.abstentions[group])) return;
  const isShuttingDown = state.shutdown !== undefined || state.isLeaving === true;
  world.count(isShuttingDown ? 'abstention of a leaving node' : 'abstention');
  world.note(name, () => `abstains from ${Object.keys(state.abstentions)}`);
  const silentMs = (world.now - lastReplyAt) * (1 + CLOCK_RATE_ERROR) + CLOCK_GRANULARITY_MS;
  if (!isShuttingDown && silentMs < state.abstainAfterMs)
    throw world.violated(`${name} abstains ${Math.round(silentMs)} ms after the last reply of the coordinator`);
}

function observeEffect(host: Host, state: KeepState, effect: KeepEffect): void {
  const { world, name } = host;
  switch (effect.kind) {
    case 'invariant-broken':
      throw broken(host, effect);
    case 'on-promises':
      world.count(effect.by.length === 0 ? 'continuation alone' : 'continuation on promises');
      world.continued.set(effect.group, effect.epoch);
      world.note(name, () => `${effect.group} epoch ${effect.epoch} lives on the promises of ${effect.by.join(', ')}`);
      break;
    case 'lost': {
      world.count('lease lost');
      if (state.leases[effect.group]?.onPromises === true) world.count('continuation lost');
      world.note(name, () => `lease of ${effect.group} epoch ${effect.epoch} lost: ${effect.why}`);
      break;
    }
    case 'arm':
      if (state.leases[effect.group]?.armed === true) world.count('voters changed');
      world.note(name, () => `arms ${effect.group} epoch ${effect.epoch}, voters ${effect.voters.names.join(' ')}`);
      break;
    case 'persist':
      world.note(name, () => `writes ${JSON.stringify(effect.epochs)}, promises of ${effect.promiseMs} ms`);
      break;
    case 'answer':
      for (const { group, epoch } of effect.refused) {
        world.count('promise refused');
        world.note(name, () => `refuses to promise ${effect.to} to keep out of ${group} epoch ${epoch}`);
      }
      break;
    case 'refused':
      world.note(name, () => `is refused: ${effect.code}`);
      break;
    default:
      break;
  }
}

/** Logs each grant, and counts the situations in which it was accepted. */
function observeGrant(host: Host, before: KeepState, after: KeepState, reply: Reply): void {
  const { world, name, clock } = host;
  for (const { group, epoch, released } of reply.grants) {
    const isAccepted = before.leases[group] === undefined && after.leases[group]?.epoch === epoch;
    world.note(name, () => `receives its grant of ${group} epoch ${epoch}${isAccepted ? '' : ', and ignores it'}`);
    if (!isAccepted) continue;
    const promise = before.promises[group];
    const runs = promise !== undefined && clock.bootMs() < promise.untilMs;
    if (runs && released !== null) world.count('move past a promise');
    if (released === null && world.continued.get(group) === epoch - 1) world.count('takeover after a continuation');
  }
}
