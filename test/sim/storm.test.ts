/** A short run of the simulator (`npm run sim`, docs/internals/simulator.md). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requiredCoverage, staleExemptions } from './coverage.ts';
import { explain } from './explain.ts';
import { MUTANTS } from './mutants.ts';
import { Tally } from './report.ts';
import { type StormOptions, storm } from './storm.ts';

const SEEDS = 30;
const SEEDS_OF_EDITED = 8;
/** Redis without persistence, and with a journal under manual failover; synchronous PostgreSQL. */
const SEEDS_OF_DATABASES = [3, 2, 6];
const AIMED_SEEDS = 40;
/** The situations that the storms must reach. */
const REACHED = [
  'grant: lease-expired',
  'grant: released',
  'grant: declared-dead',
  'change of host',
  'lease lost',
  'guard fired',
  'stuck',
  'event while paused',
  'hands off',
  'handed over',
  'continuation on promises',
  'continuation alone',
  'owns',
  'owns on promises',
  'takeover after a continuation',
  'voters changed',
  'promise refused',
  // a planned move that does not wait for the promise that its new owner has given to the old one
  'move past a promise',
  'grant lost',
  'outage watched',
  'abstention',
  'abstention of a leaving node',
  'failover as status says',
  'failover around a short outage',
  'joined',
  'joined under the name of another machine',
  'coordinator replaced',
  'node rolled',
  'DRBD goes on without its peer',
];
/** The situations of `REACHED` that few seeds draw, with the faults that cause them. */
const AIMS = {
  stuck: ['hanging-stops', 'move', 'dying-resources', 'group-stop'],
  'failover as status says': ['failovers'],
  'failover around a short outage': ['failovers'],
  'joined under the name of another machine': ['node-replaced'],
  'coordinator replaced': ['coordinator-adopt'],
  'outage watched': ['outages'],
  'node rolled': ['rolls', 'slot'],
  'grant lost': ['chains'],
};
/** Situations that must occur at least once, with the faults that cause them. */
const RARE = {
  'operation: confirmHistory': ['confirm-history', 'cluster-restore', 'long-absence'],
  'apply refused after a restore': ['cluster-restore', 'restore-elsewhere'],
  'backup from before the first join': ['cluster-restore', 'restore-elsewhere'],
  'left with groups running': ['leave'],
  'guard replaced in a pause': ['hands-off', 'guard-lost'],
  'watchdog reset': ['kernel-hangs', 'agent-pause', 'hanging-stops', 'isolation'],
};
/** The situations of power fencing, by the faults that cause them. power/races.test.ts has the faults of open orders. */
const POWER_AIMS = {
  fencings: [
    'takeover after a long outage',
    'takeover after a hang',
    'takeover after a failed stop',
    'takeover after a device repair',
    'hung host switched off',
    'grant after a proof',
  ],
  'node-fence,fence-races,entry-changed': [
    'verified by identity',
    'verified by fence',
    'device.unverified',
    'device.failed/refuted',
    'wrong machine switched off',
    'switched off by a list',
    'switched on',
    'fence cancelled',
    'boot before the proof',
    'late order',
    'late or repeated result',
    'node.fencing/withdrawn',
    'node.fence-failed executor-lost',
    'node.fence-failed still-running',
  ],
  'device-dies-with-host': ['device.failed', 'device.healthy', 'attempts exhausted'],
  'host-saved': ['guest saved', 'host hibernated'],
  failovers: ['failover without fencing'],
};
/** The situations of workloads, by the faults that cause them. */
const WORKLOAD_AIMS = {
  'late-starts': [
    'container',
    'compose',
    'vm',
    'everywhere',
    'start refused for a dead agent',
    'start refused for a revoked permit',
    'domain left paused',
    'late resume',
    'killed by the guard',
  ],
  'manual-start,autostart-enabled,project-edited,daemon-restart,hands-off': [
    'orphan stopped',
    'adopted',
    'autostart',
    'autostart disabled',
    'project recreated',
    'daemon restart with live-restore',
    'daemon restart without live-restore',
  ],
  'runtime-lag,workload-crash,unhealthy-containers,ignored-shutdowns,resource-moved': [
    'state lags',
    'health check failed',
    'shutdown ignored',
    'passed on',
  ],
};
/** For the keys that only a few seeds' documents have. */
const SHORT_STORMS = { seeds: 200, stormMs: 20_000 };

/** The totals of all storms that `runStorm` has run. */
const total = new Tally();

async function runStorm(tally: Tally, options: StormOptions): Promise<void> {
  const result = await storm(options);
  if (result.violation !== undefined) assert.fail(await explain(options));
  for (const one of new Set([tally, total])) one.add(options, result);
}

/** A few seeds may miss a rare situation. Adds storms that aim at it until it has occurred `times` times. */
async function aimAt(tally: Tally, counter: string, times: number, aim: Omit<StormOptions, 'seed'>): Promise<void> {
  for (let seed = 1; seed <= AIMED_SEEDS && tally.count(counter) < times; seed++)
    await runStorm(tally, { ...aim, seed });
}

test('no storm makes two hosts run a group at once, lets an outage of the coordinator cost anything, or leaves a group down after it', async (t) => {
  const tally = new Tally();
  for (let seed = 1; seed <= SEEDS; seed++) await runStorm(tally, { seed });
  for (const [counter, only] of Object.entries(AIMS)) await aimAt(tally, counter, SEEDS / 10, { only });
  for (const [counter, only] of Object.entries(RARE)) {
    await aimAt(tally, counter, 1, { only });
    assert.ok(tally.count(counter) > 0, `no “${counter}”`);
  }
  // every change to the product changes the course of a seed
  const missing = () => REACHED.filter((counter) => tally.count(counter) < SEEDS / 10);
  for (let seed = SEEDS + 1; seed <= SEEDS + AIMED_SEEDS && missing().length > 0; seed++)
    await runStorm(tally, { seed });
  t.diagnostic(tally.text());
  assert.deepEqual(missing(), [], 'the storms hardly reach these');
});

test('the same holds where an operator edits the document at random, beside agents of an older version', async (t) => {
  const tally = new Tally();
  for (let seed = 1; seed <= SEEDS_OF_EDITED; seed++) await runStorm(tally, { seed, edited: true });
  await aimAt(tally, 'passed on', SEEDS_OF_EDITED / 8, { edited: true, only: ['edits'] });
  t.diagnostic(tally.text());
  for (const counter of ['fault: edits', 'change of host', 'passed on'])
    assert.ok(tally.count(counter) >= SEEDS_OF_EDITED / 8, `hardly any “${counter}”`);
});

test('a replicated database loses no write that it may not lose, and has a primary again after the faults', async (t) => {
  const tally = new Tally();
  for (const seed of SEEDS_OF_DATABASES) await runStorm(tally, { seed, database: true });
  await aimAt(tally, 'planned promotion', 1, { database: true, only: ['move'] });
  await aimAt(tally, 'promotion after a failure', 1, { database: true, only: ['reboot'] });
  t.diagnostic(tally.text());
  for (const counter of ['write acknowledged', 'planned promotion', 'promotion after a failure'])
    assert.ok(tally.count(counter) >= 1, `no “${counter}”`);
});

test('power fencing frees groups without an operator, and switches off no node that it must spare', async () => {
  assert.ok(total.seeds === 0 || total.count('power: node.fenced') > 0, 'the ordinary seeds fence no node');
  for (const [faults, situations] of Object.entries(POWER_AIMS)) {
    const missing = () => situations.filter((situation) => total.count(`power: ${situation}`) === 0);
    for (let seed = 1; seed <= AIMED_SEEDS && missing().length > 0; seed++)
      await runStorm(total, { seed, power: true, only: faults.split(',') });
    assert.deepEqual(missing(), [], 'no storm reaches these');
  }
  for (const layout of [{ edited: true }, { database: true }]) {
    const tally = new Tally();
    await aimAt(tally, 'power: grant after a proof', 1, { ...layout, only: ['host-hangs', 'owner-lost-in-outage'] });
    assert.ok(tally.count('power: grant after a proof') > 0, JSON.stringify(layout));
  }
});

test('containers, Compose projects and guests execute on one host at a time, whatever their runtimes do', async () => {
  assert.ok(total.seeds === 0 || total.count('workload: container') > 0, 'the ordinary seeds run no container');
  for (const [faults, situations] of Object.entries(WORKLOAD_AIMS)) {
    const missing = () => situations.filter((situation) => total.count(`workload: ${situation}`) === 0);
    for (let seed = 1; seed <= AIMED_SEEDS && missing().length > 0; seed++)
      await runStorm(total, { seed, only: faults.split(',') });
    assert.deepEqual(missing(), [], 'no storm reaches these');
  }
});

test('`lease: auto` changes the timing in both directions under other faults', async () => {
  for (const layout of [{}, { edited: true }, { power: true }]) {
    const tally = new Tally();
    const only = ['wan-latency', 'slow-start', 'coordinator-restart', 'reboot', 'chains'];
    for (const change of ['lengthened', 'shortened'])
      await aimAt(tally, `event: lease.${change}`, 3, { ...layout, only, sleeps: false });
    assert.ok(
      tally.count('event: lease.lengthened') >= 3 && tally.count('event: lease.shortened') >= 3,
      JSON.stringify(layout),
    );
  }
});

test('every operation of the API and every key of the document is covered, or exempt with a reason', async () => {
  const wanted = requiredCoverage();
  const missing = () => wanted.filter((counter) => total.count(counter) === 0);
  for (let seed = SEEDS + 1; seed <= SHORT_STORMS.seeds && missing().length > 0; seed++)
    await runStorm(total, { seed, stormMs: SHORT_STORMS.stormMs });
  assert.deepEqual(missing(), [], 'cover these in test/sim, or exempt them in coverage.ts');
  assert.deepEqual(staleExemptions(), []);
});

/** Mutants that are killed quickly, each with the seed to try first. `npm run sim -- --mutants` runs all. */
for (const [name, first] of Object.entries({
  'promise-check': 4,
  'all-voters': 58,
  'asked-all-the-time': 1,
  pets: 1,
  'owns-started': 1,
  'power-wait': 1,
  'power-covers': 1,
  'workload-permit': 5,
  'superseded-incarnation': 2,
}))
  test(`without ${name} a storm fails: ${MUTANTS[name]?.about}`, async () => {
    const mutant = MUTANTS[name];
    assert.ok(mutant);
    const { product, only } = mutant;
    for (let seed = first; seed < first + 40; seed++) {
      const { violation } = await storm({
        seed,
        product,
        ...(only === undefined ? { power: false, workloads: false, autoLease: false } : { only }),
      });
      if (violation !== undefined) return;
    }
    assert.fail(`${name} survives 40 seeds`);
  });
