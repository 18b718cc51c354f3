/**
 * Forecasts from the states that storms produce. `HOLDFAST_FORECAST_SEED=n` replays one seed,
 * `HOLDFAST_FORECAST_SEEDS=n` runs more.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { simulationSchema } from '../../schemas/api/api.ts';
import { beginForecast, type ClusterState, type Forecast, type WhatIf } from '../../worker/decide/index.ts';
import { Random } from './random.ts';
import { watchStorm } from './storm.ts';

const MINUTES = 3;
const EVERY_MS = 1_700;
/** Enough for three nodes and two groups, and far below a forecast's own limit. */
const MAX_EVENTS = 6_000;
const only = process.env.HOLDFAST_FORECAST_SEED;
const seeds = Number(process.env.HOLDFAST_FORECAST_SEEDS ?? 12);

function randomWhatIf(random: Random, state: ClusterState): WhatIf {
  const { config, nodes } = state.durable;
  const some = (chance: number) =>
    Object.values(nodes).flatMap(({ name, removed }) => (!removed && random.chance(chance) ? [name] : []));
  const groups = Object.entries(config?.groups ?? {});
  const fewer = groups.filter(() => random.chance(0.7)).map(([name, group]) => [name, moved(random, group)] as const);
  return {
    down: some(0.3),
    standby: some(0.15),
    coordinatorDown: random.chance(0.1),
    config: config !== null && random.chance(0.3) ? { ...config, groups: Object.fromEntries(fewer) } : null,
    move: groups.filter(() => random.chance(0.1)).map(([group]) => ({ group })),
    stop: groups.filter(() => random.chance(0.1)).map(([group]) => group),
  };
}

function moved<T extends { on: readonly string[]; resources: readonly unknown[] }>(random: Random, group: T): T {
  return {
    ...group,
    on: random.chance(0.5) ? group.on.toReversed() : group.on,
    resources: group.resources.toReversed(),
  };
}

/** No group may be up on two nodes, at any moment of the forecast. */
function assertOneOwner(forecast: Forecast): void {
  const everywhere = [...forecast.holders().values()].flat();
  if (new Set(everywhere).size < everywhere.length) assert.fail(`two nodes have one group: ${everywhere.toSorted()}`);
}

test('a forecast from any state ends, never shows two owners, leaves the state unchanged, and is repeatable', async (t) => {
  let forecasts = 0;
  let most = 0;
  const counts = new Map<string, number>();
  for (let seed = Number(only ?? 1); seed <= Number(only ?? seeds); seed++) {
    const random = new Random(seed + 5_000);
    await watchStorm({ seed, stormMs: MINUTES * 60_000 }, EVERY_MS, (state, now) => {
      const some = randomWhatIf(random, state);
      // drop refused orders: a move with no possible target, or a stop of a group that the document lacks
      const isOrdered = some.move.length + some.stop.length > 0;
      const whatIf =
        isOrdered && !('forecast' in beginForecast(state, some, now)) ? { ...some, move: [], stop: [] } : some;
      const before = JSON.stringify(state);
      const context = () => `seed ${seed} at ${now}: ${JSON.stringify({ ...whatIf, config: whatIf.config?.groups })}`;
      const run = (watch: boolean) => {
        const begun = beginForecast(state, whatIf, now);
        if (!('forecast' in begun)) assert.fail(context());
        let events = 0;
        while (!begun.forecast.advance(1)) {
          events += 1;
          if (watch) assertOneOwner(begun.forecast);
          if (events >= MAX_EVENTS) assert.fail(`does not end: ${context()}`);
        }
        most = Math.max(most, events);
        return begun.forecast.result();
      };
      const simulation = simulationSchema.parse(run(true));
      forecasts += 1;
      if (!simulation.settled) assert.fail(`${context()}: ${simulation.warnings.join('; ')}`);
      for (const { how } of Object.values(simulation.groups)) counts.set(how, (counts.get(how) ?? 0) + 1);
      if (forecasts % 20 === 0) assert.deepEqual(run(false), simulation, context());
      if (JSON.stringify(state) !== before) assert.fail(`the state was changed: ${context()}`);
    });
  }
  t.diagnostic(`${forecasts} forecasts, at most ${most} events: ${[...counts].map((one) => one.join(' ')).join(', ')}`);
});
