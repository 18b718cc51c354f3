/** For forecast tests: clusters to run simulations on. */
import { deepEqual, ok } from 'node:assert/strict';
import { type Simulation, simulationSchema } from '../../../schemas/api/api.ts';
import type { Config } from '../../../schemas/document/config.ts';
import type { ResourceReport } from '../../../schemas/wire/report.ts';
import { beginForecast, type WhatIf } from '../index.ts';
import type { ClusterState } from '../model/state.ts';
import { TestCluster } from './cluster.ts';

/** Nothing happens. */
export const nothing: WhatIf = { down: [], standby: [], move: [], stop: [], coordinatorDown: false, config: null };
/** The start of `db`’s address was measured: 700 ms. */
export const measured: ResourceReport[] = [{ id: 'ip', state: 'running', startMs: 700 }];

/** Runs a forecast, which must finish and leave the cluster unchanged. */
export function simulate(cluster: TestCluster, whatIf: Partial<WhatIf>): Simulation {
  const before: ClusterState = structuredClone(cluster.state);
  const begun = beginForecast(cluster.state, { ...nothing, ...whatIf }, cluster.now);
  ok('forecast' in begun, JSON.stringify(begun));
  while (!begun.forecast.advance(10));
  deepEqual(cluster.state, before, 'the state it starts from is never changed');
  const simulation = simulationSchema.parse(begun.forecast.result());
  ok(simulation.settled, simulation.warnings.join('; '));
  return simulation;
}

/** alice, bob and carol are alive; `db` runs on alice, its starts measured. @param resources what alice reports of it. */
export function running(wanted?: Config, resources: ResourceReport[] = measured): TestCluster {
  const cluster = new TestCluster(wanted);
  const epoch = cluster.runOn('alice');
  cluster.renew('alice', epoch, { groups: [{ group: 'db', epoch, state: 'running', forMs: 0, resources }] });
  for (const node of ['bob', 'carol']) cluster.report(node);
  return cluster;
}

/** The forecast for `db`. */
export function db(simulation: Simulation) {
  const group = simulation.groups.db;
  ok(group !== undefined);
  return group;
}

/** Where a node listens for its peers. */
export const endpoint = { addresses: ['198.51.100.1'], port: 7480, key: 'A'.repeat(43) };

/** As `running`, and for some time: every node listens for its peers, and alice says whether the other voters have promised. */
export function promised(backed: boolean, wanted?: Config): TestCluster {
  const cluster = running(wanted);
  for (let second = 0; second < 9; second++) {
    cluster.wait(1_000);
    for (const node of ['bob', 'carol']) cluster.report(node, { endpoint });
    cluster.renew('alice', cluster.lease().epoch, {
      endpoint,
      leases: [{ group: 'db', epoch: cluster.lease().epoch, voters: cluster.lease().voters.version, backed }],
    });
  }
  return cluster;
}
