/** Alert rules and Grafana board, by the metrics of a real coordinator: what they ask for is there, and a real Prometheus answers. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { parse } from 'yaml';
import { CATALOGUE } from '../messages/findings/index.ts';
import { startPlayground } from '../playground/index.ts';
import { clusterWith } from '../schemas/testing/status.ts';
import { isInstalled } from '../scripts/packaging/testing/root.ts';
import { metricsText } from '../worker/routes/metrics-text.ts';
import { documentOf } from './coordinator/harness.ts';
import { Prometheus } from './coordinator/prometheus.ts';
import { Receiver } from './coordinator/receiver.ts';
import { repoRoot } from './lab/tools/paths.ts';
import { until } from './lab/tools/until.ts';
import { type Scraped, scraped } from './sim/scraped.ts';

const folder = join(repoRoot, 'packaging/monitoring');
const read = (file: string) => readFileSync(join(folder, file), 'utf8');

const readPage = (file: string) => readFileSync(join(repoRoot, 'docs', file), 'utf8');

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}
const rules: readonly Rule[] = parse(read('alerts.yml')).groups[0].rules;

interface Panel {
  readonly title: string;
  readonly targets: readonly { readonly expr: string }[];
}
const panels: readonly Panel[] = JSON.parse(read('grafana.json')).panels;

/** With the board's variables as Grafana would fill them. */
const boardQueries = panels.flatMap(({ title, targets }) =>
  targets.map(({ expr }) => ({
    title,
    expr: expr.replaceAll('$cluster', '.*').replaceAll('$__rate_interval', '1m'),
  })),
);

const prometheus = { skip: isInstalled('prometheus') ? false : 'prometheus is not installed' };
const promtool = { skip: isInstalled('promtool') ? false : 'promtool is not installed (Debian: prometheus)' };

/** @returns the exit code and all that was said. */
async function ask(program: string, args: readonly string[], input = ''): Promise<{ code: number; text: string }> {
  return await new Promise((done) => {
    const child = execFile(program, args, (error, stdout, stderr) => {
      done({ code: error === null ? 0 : 1, text: stdout + stderr });
    });
    child.stdin?.end(input);
  });
}

/** The webhook was tried, the outage is over, and web has a successor: each in its own time. */
const LATEST_METRICS = [
  /^holdfast_webhook_last_attempt_ok\{.*\} 1$/m,
  /^holdfast_group_last_outage_end_timestamp_seconds\{.*\} 1/m,
  /^holdfast_group_successor_info\{.*node="alice"\} 1$/m,
  /^holdfast_group_unserved_seconds\{.*\} 0$/m,
];

/** What a coordinator says of a cluster in which alice lost `web` to bob, she would take it over again, and carol has not joined. */
async function scrapeMetrics(): Promise<string> {
  const [receiver, shop] = await Promise.all([
    Receiver.start(),
    startPlayground({ document: documentOf('shop', ['alice', 'bob']) }),
  ]);
  try {
    await shop.runs({ web: 'alice' });
    const hook = { url: receiver.url, allowPrivate: true, events: ['*'] };
    equal((await shop.call('POST', 'webhooks', hook)).status, 201);
    shop.machines.alice?.powerOff();
    await shop.runs({ web: 'bob' });
    shop.machines.alice?.powerOn();
    const wider = documentOf('shop', ['alice', 'bob', 'carol']);
    equal((await shop.call('PUT', 'config', wider, { 'if-match': '"1"' })).status, 200);
    await shop.until(({ groups }) => {
      const { state, candidates = [] } = groups.web ?? {};
      return state === 'running' && candidates.some(({ node, eligible }) => node === 'alice' && eligible);
    }, 'alice to be able to take web over');
    const made = await shop.call('POST', 'tokens', { name: 'prometheus', role: 'viewer' });
    const { secret } = (await made.json()) as { secret: string };
    let text = '';
    const isComplete = async () => {
      const asked = { authorization: `Bearer ${secret}` };
      text = await (await fetch(`${shop.url}/v1/clusters/shop/metrics`, { headers: asked })).text();
      return LATEST_METRICS.every((line) => line.test(text));
    };
    await until(isComplete, { deadlineMs: 60_000, what: `the metrics to have ${LATEST_METRICS.join(', ')}` });
    return text;
  } finally {
    await Promise.all([receiver.close(), shop.close()]);
  }
}

/** Which rules fire at some time of this, each with what it is about. */
async function alarmsIn({ series, seconds }: Scraped): Promise<readonly string[]> {
  const work = mkdtempSync(join(tmpdir(), 'holdfast-alarms-'));
  const expr = 'group by (alertname, group, subject) (last_over_time(ALERTS{alertstate="firing"}[1d]))';
  // what is expected never comes, so promtool tells what came
  const tests = [
    {
      interval: '15s',
      input_series: series,
      promql_expr_test: [{ expr, eval_time: `${seconds - 15}s`, exp_samples: [{ labels: 'nothing', value: 0 }] }],
    },
  ];
  const file = join(work, 'alarms.yml');
  writeFileSync(file, JSON.stringify({ rule_files: [join(folder, 'alerts.yml')], evaluation_interval: '15s', tests }));
  const { text } = await ask('promtool', ['test', 'rules', file]);
  rmSync(work, { recursive: true });
  const [, got] = /^ *got: *(.*)$/m.exec(text) ?? [];
  if (got === undefined) throw new Error(text);
  const alarms = [...got.matchAll(/\{alertname="Holdfast(\w+)"([^}]*)\}/g)];
  return alarms
    .map(([, name = '', labels = '']) => [name, ...(labels.match(/(?<=")[^",]+(?=")/g) ?? [])].join(' '))
    .toSorted();
}

/** The labels of each series, by its name. */
function labelsIn(text: string): Map<string, ReadonlySet<string>> {
  const samples = [...text.matchAll(/^(\w+)\{(.*)\} /gm)];
  return new Map(
    samples.map(([, name = '', pairs = '']) => [
      name,
      new Set([...pairs.matchAll(/(\w+)="/g)].map(([, label = '']) => label)),
    ]),
  );
}

/** What an expression asks for that no coordinator has. */
function unknownIn(expr: string, has: ReadonlyMap<string, ReadonlySet<string>>): string[] {
  const selectors = [...expr.matchAll(/\b(holdfast_\w+)(?:\{([^}]*)\})?/g)];
  const wrong = selectors.flatMap(([, name = '', filter = '']) => {
    const labels = has.get(name);
    if (labels === undefined) return [name];
    const asked = [...filter.matchAll(/(\w+) *(?:=|!)/g)].map(([, label = '']) => label);
    return asked.filter((label) => !labels.has(label)).map((label) => `${name}{${label}}`);
  });
  const made = [...expr.matchAll(/label_replace\(.*?, "(\w+)"/g)].map(([, label = '']) => label);
  const known = new Set(['instance', ...made, ...selectors.flatMap(([, name = '']) => [...(has.get(name) ?? [])])]);
  const grouped = [...expr.matchAll(/\b(?:by|on) \(([^)]*)\)/g)].flatMap(([, names = '']) => names.split(/, */));
  return [...wrong, ...grouped.filter((label) => !known.has(label))];
}

const instance = { served: true, state: 'running', resources: [] } as const;
const nodes = {
  alice: { ...instance, replication: { state: 'primary', position: 5_000 } },
  bob: { ...instance, replication: { state: 'replicating', position: 5_000, lag: 0 } },
  carol: { ...instance, replication: { state: 'not-replicating' } },
  dave: instance,
} as const;
const status = clusterWith({ owner: null, everywhere: { nodes } });
const databaseMetrics = metricsText({ status, newestEvent: 1, past: [], webhooks: [], caller: undefined });

test('each probed database instance has a replication state, and a position and lag where they are known', () => {
  deepEqual(databaseMetrics.match(/^holdfast_replication_(state.* 1|position.*|lag.*)$/gm), [
    'holdfast_replication_state{cluster="shop",group="db",node="alice",state="primary"} 1',
    'holdfast_replication_state{cluster="shop",group="db",node="bob",state="replicating"} 1',
    'holdfast_replication_state{cluster="shop",group="db",node="carol",state="not-replicating"} 1',
    'holdfast_replication_position{cluster="shop",group="db",node="alice"} 5000',
    'holdfast_replication_position{cluster="shop",group="db",node="bob"} 5000',
    'holdfast_replication_lag{cluster="shop",group="db",node="bob"} 0',
  ]);
});

describe('monitoring', () => {
  let metrics = '';
  before(async () => {
    metrics = await scrapeMetrics();
  });

  test('the coordinator says who runs a group, who would take it over, and how long its last outage was', () => {
    match(metrics, /^holdfast_status_level\{cluster="shop"\} 1$/m);
    match(metrics, /^holdfast_status_notes\{cluster="shop",kind="not-joined",subject="carol"\} 1$/m);
    match(metrics, /^holdfast_group_owner_info\{cluster="shop",group="web",node="bob"\} 1$/m);
    match(metrics, /^holdfast_group_successor_info\{cluster="shop",group="web",node="alice"\} 1$/m);
    match(metrics, /^holdfast_group_unserved_seconds\{cluster="shop",group="web"\} 0$/m);
    match(metrics, /^holdfast_group_last_outage_end_timestamp_seconds\{cluster="shop",group="web"\} 1[\d.]+/m);
    match(metrics, /^holdfast_group_last_outage_seconds\{cluster="shop",group="web"\} [\d.]+$/m);
    match(metrics, /^holdfast_token_end_timestamp_seconds\{cluster="shop",token="prometheus"\} \d+/m);
    match(metrics, /^holdfast_webhook_last_attempt_ok\{cluster="shop",webhook="\w+"\} 1$/m);
  });

  test('what the rules and the board ask for is there, with its labels', () => {
    const has = labelsIn(metrics);
    const asked = [...rules, ...boardQueries].flatMap(({ expr }) => unknownIn(expr, has));
    deepEqual(asked, []);
    deepEqual(unknownIn('sum by (who) (holdfast_group_served{grup="web"}) or holdfast_nothing', has), [
      'holdfast_group_served{grup}',
      'holdfast_nothing',
      'who',
    ]);
  });

  test('the reference lists every scraped metric with its labels', () => {
    const rows = readPage('reference/metrics.md').split('\n');
    for (const [name, labels] of labelsIn(metrics + databaseMetrics)) {
      const cell = rows.find((row) => row.startsWith(`| \`${name}\``))?.split('|')[2];
      ok(cell !== undefined, name);
      deepEqual(['cluster', ...(cell.match(/\w+/g) ?? [])], [...labels], name);
    }
  });

  test('the manual names only metrics that exist', () => {
    const known = labelsIn(metrics + databaseMetrics);
    const prose = readPage('reference/metrics.md').replaceAll(/^\|.*/gm, '');
    for (const [name] of `${readPage('integrate.md')}${prose}`.matchAll(/\bholdfast_\w+/g)) ok(known.has(name), name);
  });

  test('every kind of warning that the rules name is one that status gives', () => {
    const known = Object.entries(CATALOGUE).map(([code, { traits }]) => traits.kind ?? code);
    const named = rules.flatMap(({ expr }) =>
      [...expr.matchAll(/kind[!=~]+"([^"]*)"/g)].flatMap(([, kinds = '']) => kinds.split('|')),
    );
    ok(named.length > 5);
    deepEqual(
      named.filter((kind) => !known.includes(kind)),
      [],
    );
  });

  test('promtool finds no fault with the metrics', promtool, async () => {
    deepEqual(await ask('promtool', ['check', 'metrics'], metrics), { code: 0, text: '' });
  });

  test(
    'a Prometheus with the rules has an answer for every panel, and says in each alert what to do',
    prometheus,
    async () => {
      await using server = await Prometheus.start(metrics);
      for (const { expr } of boardQueries) await server.answer(expr);
      const alerts = await server.alerts(rules.length);
      for (const { annotations, labels } of alerts) {
        const { summary = '', description = '', runbook_url: link = '' } = annotations;
        const text = `${summary}\n${description}\n${link}`;
        doesNotMatch(text, /error expanding|no value|\{\{|: {2}|\n.{0,9}$/m, labels.alertname);
        if (labels.alertname !== 'HoldfastCoordinatorDown') match(link, /^http:\/\/127\.0\.0\.1:\d+\/#\/shop(\/\w+)*$/);
      }
    },
  );

  test('Prometheus accepts the configuration in docs/integrate.md', promtool, async () => {
    const work = mkdtempSync(join(tmpdir(), 'holdfast-metrics-'));
    const [, example = ''] =
      /^#+ Prometheus$[\s\S]*?^ *```yaml.*\n([\s\S]*?)^ *```$/m.exec(readPage('integrate.md')) ?? [];
    writeFileSync(join(work, 'prometheus.yml'), example.replaceAll('/etc/prometheus', work));
    writeFileSync(join(work, 'holdfast.yml'), read('alerts.yml'));
    writeFileSync(join(work, 'holdfast.token'), 'x');
    const { code, text } = await ask('promtool', ['check', 'config', join(work, 'prometheus.yml')]);
    rmSync(work, { recursive: true });
    equal(code, 0, text);
    match(text, /SUCCESS: \d+ rules found/);
  });

  test('the rules call somebody when they should, and not for a failover', promtool, async () => {
    const { code, text } = await ask('promtool', ['test', 'rules', join(folder, 'alerts.test.yml')]);
    equal(code, 0, text);
  });

  test('nobody is called while a cluster is installed, one node after the other', promtool, async () => {
    const installed = await scraped((watched) => {
      for (const host of watched.cluster.hosts) {
        watched.minutes(17);
        host.powerOn();
      }
      watched.minutes(2);
    });
    deepEqual(await alarmsIn(installed), []);
  });

  test('nobody is called for a node that is drained, switched off, and brought back', promtool, async () => {
    const drained = await scraped((watched) => {
      const { hosts, coordinator } = watched.cluster;
      const [first] = hosts;
      for (const host of hosts) host.powerOn();
      watched.minutes(2);
      coordinator.act({ type: 'node-standby', node: first?.node ?? '', operation: 'drain' });
      watched.minutes(2);
      first?.powerOff();
      watched.minutes(17);
      first?.powerOn();
      watched.minutes(1);
      coordinator.act({ type: 'node-ready', node: first?.node ?? '' });
      watched.minutes(2);
    });
    deepEqual(await alarmsIn(drained), []);
  });

  test(
    'somebody is called for a node without power, for groups that no node has, and for the coordinator',
    promtool,
    async () => {
      const lost = await scraped((watched) => {
        const { hosts, coordinator } = watched.cluster;
        for (const host of hosts) host.powerOn();
        watched.minutes(2);
        hosts[0]?.powerOff();
        watched.minutes(11);
        hosts[1]?.powerOff();
        watched.minutes(2);
        coordinator.crash();
        watched.minutes(3);
      });
      const ofGroups = ['GroupNotServed db', 'GroupNotServed log', 'NoTakeover db', 'NoTakeover log'];
      deepEqual(await alarmsIn(lost), ['CoordinatorDown', ...ofGroups, 'NodeLost a']);
    },
  );
});
