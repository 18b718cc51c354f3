/**
 * `npm run bench:power`: recovery times with power fencing, as a client sees them. Two nodes with default settings, and
 * fence_ipmilan against ipmi_sim. Parts: `outage`, `failover`.
 */
import { Cluster, type Host, monotonicMs } from '../test/lab/index.ts';
import { renewMs } from '../test/lab/scenarios/outage-steps.ts';
import {
  DEATHS,
  fenceable,
  ownedByAlice,
  ownerDiesInOutage,
  servedByBob,
  verifiedBmc,
  webWith,
} from '../test/lab/scenarios/power-steps.ts';
import { lasting, webClient } from '../test/lab/scenarios/steps.ts';
import { benchOptions, wanted } from './lib/options.ts';
import { circumstances, progress, record } from './lib/record.ts';
import { ratio, type Summary, spread, summarize, table } from './lib/summary.ts';

const options = benchOptions({ runs: 5, quickRuns: 1 });
const about = await circumstances();
const figures: Record<string, Summary> = {};
const tables: string[] = [];

/** Measures the time from the end of `fault` to bob's first response. */
async function measure(cluster: Cluster, name: string, fault: (alice: Host) => Promise<void>): Promise<Summary> {
  const times: number[] = [];
  for (let run = 0; run < options.runs; run++) {
    const alice = await ownedByAlice(cluster);
    const client = await webClient(cluster);
    await lasting((run / options.runs) * renewMs, 'another phase of the renewals');
    await fault(alice);
    times.push(await servedByBob(client, monotonicMs()));
    progress(`${name}: ${times.at(-1)?.toFixed(0)} ms`);
    await client.stop();
  }
  figures[name] = summarize(times);
  return figures[name];
}

if (wanted(options, 'outage')) {
  await using cluster = await Cluster.start({ ...fenceable, document: webWith() });
  await verifiedBmc(cluster);
  const rows: string[][] = [];
  for (const outage of ['coordinator restarts', 'uplink returns'] as const)
    for (const death of ['loses power', 'hangs'] as const) {
      const name = `owner ${death}, ${outage}`;
      rows.push([name, spread(await measure(cluster, name, () => ownerDiesInOutage(cluster, death, outage)))]);
    }
  tables.push(table(['in a long outage', 'ms from its end to service'], rows));
}

if (wanted(options, 'failover')) {
  await using cluster = await Cluster.start({ ...fenceable, document: webWith() });
  const baseline = await measure(cluster, 'no device', DEATHS['loses power']);
  const rows = [['no device, owner loses power', spread(baseline), '']];
  const compare = async (setup: string, death: keyof typeof DEATHS) => {
    const name = `${setup}, owner ${death}`;
    const times = await measure(cluster, name, DEATHS[death]);
    rows.push([name, spread(times), ratio(times, baseline)]);
  };
  await ownedByAlice(cluster);
  const bmc = await verifiedBmc(cluster);
  await bmc.stop();
  await compare('dead BMC', 'loses power');
  await bmc.start();
  await ownedByAlice(cluster);
  await cluster.product.apply(webWith('fence: power'));
  await compare('`fence: power`', 'loses power');
  await compare('`fence: power`', 'hangs');
  tables.push(table(['failover', 'ms from the fault to service', 'ratio'], rows));
}

await record(about, tables, { figures });
