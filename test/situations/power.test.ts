/** Power fencing in the outputs that the table of situations does not cover. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { incidentText } from '../../cli/text/incident.ts';
import { groupText, statusText } from '../../cli/text/status.ts';
import { verdictOf } from '../../messages/verdict.ts';
import { incidentStorySchema } from '../../schemas/api/incident.ts';
import { cellOf } from '../../worker/dashboard/text/cells.ts';
import { headlineOf } from '../../worker/dashboard/text/headline.ts';
import { stepsOf, storyText } from '../../worker/dashboard/text/incidents.ts';
import { needsOf } from '../../worker/dashboard/text/needs.ts';
import { db, simulate } from '../../worker/decide/testing/forecast.ts';
import { metricsText } from '../../worker/routes/metrics-text.ts';
import { RELEASES, releaseUnavailable } from '../lab/product/released.ts';
import { released, sent } from '../released.ts';
import { Cluster, plain } from './cluster.ts';
import { addDevices, execute, loseOwner, POWER_FENCED, TIMED_OUT } from './devices.ts';
import { ON } from './situation.ts';

function withDevices(groups: ConstructorParameters<typeof Cluster>[0] = POWER_FENCED): Cluster {
  const cluster = new Cluster(groups);
  addDevices(cluster);
  return cluster;
}

function orderFence(cluster: Cluster) {
  cluster.handle({ type: 'node-fence', node: 'alice', via: null, operation: 'op' });
  return cluster.state.durable.operations.op;
}

test('status and metrics mention power fencing only if there are devices', () => {
  const outputs = ({ view: { status } }: Cluster) =>
    [
      statusText(status, plain),
      groupText('db', status.groups.db, status.at, plain),
      metricsText({ status, newestEvent: 1, past: [], webhooks: [], caller: undefined }),
    ].join('\n');
  doesNotMatch(outputs(new Cluster()), /power|fenc/i);
  const text = outputs(withDevices());
  match(text, /^alice +bob +fence_ipmilan +reads on +verified by hardware identity$/m);
  match(text, /^holdfast_power_device_state\{cluster="shop",node="alice",via="bob",state="on"\} 1$/m);
  match(text, /^holdfast_power_device_verified\{cluster="shop",node="alice",via="bob"\} 1$/m);
  match(text, /it is fenced first/);
  doesNotMatch(text, /confirm-dead/);
});

test('status and the page promise no automatic takeover with an unverified or failed device', () => {
  const cluster = new Cluster(POWER_FENCED);
  for (const device of [{ identity: undefined }, { state: 'failed', detail: 'fence_apc: no route' }] as const) {
    addDevices(cluster, device);
    match(statusText(cluster.view.status, plain), /^db .* bob, after confirm-dead$/m);
    equal(cellOf(cluster.view, 'db', 'bob').detail, 'after confirm-dead');
  }
  deepEqual(needsOf(cluster.view)[0]?.lines, ['fence_apc: no route']);
});

test('status does not present an earlier fencing as the current state', () => {
  const cluster = withDevices();
  orderFence(cluster);
  execute(cluster, 'failed');
  doesNotMatch(statusText(cluster.view.status, plain), /could not switch/);
});

test('the incident has the times of the fencing, and names no operator', () => {
  const cluster = new Cluster(POWER_FENCED);
  loseOwner(cluster, 'switched-off');
  cluster.runFor(30_000);
  const story = incidentStorySchema.parse(cluster.answerOn('last'));
  match(incidentText(story), /^\+4\.\d+ s +alice +node\.fencing [^$]*^\+6\.\d+ s +alice +node\.fenced /m);
  doesNotMatch(incidentText(story) + cluster.descriptions.why, /operator|confirm-dead/);
  equal(storyText(story.incident), 'alice was fenced, bob took over db');
  const steps = stepsOf(story.timeline, story.fencing).map(({ text }) => text);
  match(steps.join('; '), /lost; .*bob is switching alice off.*proven.*bob takes db/);
  equal(cluster.failover(story.incident.id)?.detail, 'alice was fenced by bob');
});

test('the page promises no takeover after a failed attempt', () => {
  const cluster = new Cluster(POWER_FENCED);
  loseOwner(cluster, 'failed');
  doesNotMatch(headlineOf(cluster.view).text, /need not do anything/);
});

test('a failed attempt is no finding of a later loss', () => {
  const cluster = withDevices();
  orderFence(cluster);
  execute(cluster, 'failed');
  addDevices(cluster, { entry: 'changed', identity: undefined });
  cluster.kill('alice');
  cluster.runFor(10_000);
  deepEqual(
    verdictOf(cluster.view.status).notes.map(({ code }) => code),
    ['down', 'lost'],
  );
});

test('the page names the node of a finished `node fence`', () => {
  const cluster = withDevices();
  const { view } = cluster;
  const operation = { ...orderFence(cluster), state: 'succeeded', finishedAt: view.status.at } as const;
  match(headlineOf({ ...view, operations: [operation] }).text, /The fencing of alice is done/);
});

for (const release of RELEASES)
  test(`${release.name} reads the operation of \`node fence\``, {
    skip: releaseUnavailable(release) ?? false,
  }, async () => {
    const { api } = await released(release);
    match(api.operationSchema.parse(sent(orderFence(withDevices()))).progress, /bob is switching alice off/);
  });

test('simulate names the node that would fence the owner, whose contact with it ends', () => {
  const cluster = withDevices();
  cluster.keepReporting('bob', { contacts: ['alice', 'carol'] });
  cluster.round();
  const result = simulate(cluster, { down: ['alice'] });
  deepEqual([db(result).how, db(result).interruptedMs], ['fails-over', null]);
  match(result.warnings.join('\n'), /^bob would switch alice off/m);
});

test('simulate: a failed device blocks only a group with `fence: power`', () => {
  const cluster = withDevices({ ...POWER_FENCED, web: ON });
  addDevices(cluster, { state: 'failed', detail: TIMED_OUT });
  const result = simulate(cluster, { down: ['alice'] });
  deepEqual([result.down, result.groups.web?.how], [['db'], 'fails-over']);
  match(db(result).after?.reason ?? '', /Connection timed out; all attempts have failed/);
});

test('simulate includes the wait after most nodes were lost or have booted', () => {
  const waitMs = (sentMs: number, ...down: string[]) => {
    const cluster = withDevices();
    cluster.keepReporting('bob', { sentMs });
    cluster.round();
    return db(simulate(cluster, { down })).minInterruptedMs ?? Number.NaN;
  };
  ok(waitMs(3_600_000, 'alice') < 4_500);
  ok(waitMs(20_000, 'alice') >= 40_000);
  ok(waitMs(3_600_000, 'alice', 'carol') >= 60_000);
});

test('simulate: a running node loses its groups to an open order', () => {
  const cluster = withDevices();
  orderFence(cluster);
  equal(db(simulate(cluster, { standby: ['carol'] })).after?.owner, 'bob');
});
