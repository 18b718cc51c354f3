/**
 * Forecasts from states that storms bring about. `HOLDFAST_FORECAST_SEED=n` replays one seed, `HOLDFAST_FORECAST_SEEDS=n` runs more.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { simulationSchema } from '../../schemas/api/api.ts';
import { beginForecast, type ClusterState, type Forecast, type WhatIf } from '../../worker/decide/index.ts';
import { Random } from './random.ts';
import { watchStorm } from './storm.ts';

const MINUTES = 3;
const EVERY_MS = 1_700;
/** Three nodes and two groups never need more: far below where a forecast is ended for its size. */
const MOST_EVENTS = 6_000;
const only = process.env.HOLDFAST_FORECAST_SEED;
const seeds = Number(process.env.HOLDFAST_FORECAST_SEEDS ?? 12);

function someWhatIf(random: Random, state: ClusterState): WhatIf {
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

test('a forecast from any state ends, never shows two owners, leaves its state alone, and is the same again', async (t) => {
  let forecasts = 0;
  let most = 0;
  const counts = new Map<string, number>();
  for (let seed = Number(only ?? 1); seed <= Number(only ?? seeds); seed++) {
    const random = new Random(seed + 5_000);
    await watchStorm({ seed, stormMs: MINUTES * 60_000 }, EVERY_MS, (state, now) => {
      const some = someWhatIf(random, state);
      // a group that no other node can have is not moved, nor one stopped that the document no longer has
      const isOrdered = some.move.length + some.stop.length > 0;
      const whatIf =
        isOrdered && !('forecast' in beginForecast(state, some, now)) ? { ...some, move: [], stop: [] } : some;
      const before = JSON.stringify(state);
      const told = () => `seed ${seed} at ${now}: ${JSON.stringify({ ...whatIf, config: whatIf.config?.groups })}`;
      const run = (watch: boolean) => {
        const begun = beginForecast(state, whatIf, now);
        if (!('forecast' in begun)) assert.fail(told());
        let events = 0;
        while (!begun.forecast.advance(1)) {
          events += 1;
          if (watch) assertOneOwner(begun.forecast);
          if (events >= MOST_EVENTS) assert.fail(`does not end: ${told()}`);
        }
        most = Math.max(most, events);
        return begun.forecast.result();
      };
      const simulation = simulationSchema.parse(run(true));
      forecasts += 1;
      if (!simulation.settled) assert.fail(`${told()}: ${simulation.warnings.join('; ')}`);
      for (const { how } of Object.values(simulation.groups)) counts.set(how, (counts.get(how) ?? 0) + 1);
      if (forecasts % 20 === 0) assert.deepEqual(run(false), simulation, told());
      if (JSON.stringify(state) !== before) assert.fail(`the state was changed: ${told()}`);
    });
  }
  t.diagnostic(`${forecasts} forecasts, at most ${most} events: ${[...counts].map((one) => one.join(' ')).join(', ')}`);
});
