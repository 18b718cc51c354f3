/** Generates docs/reference/metrics.md. */
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import * as z from 'zod';
import { type Metric, metricsOf } from '../../worker/routes/metrics-text.ts';
import { code, codeList, page, table } from './markdown.ts';
import { SAMPLE } from './metrics-sample.ts';

/** The summaries in alerts.yml are templates, which are not readable as documentation. */
const FIRES_WHEN: Readonly<Record<string, string>> = {
  HoldfastCoordinatorDown: 'The scrape fails, or no job name begins with `holdfast`.',
  HoldfastClusterUnknown: 'A cluster is UNKNOWN in `holdfast status --all`.',
  HoldfastGroupNotServed: 'A group has been down for 1 minute, or 5 minutes if it is starting, stopping or moving.',
  HoldfastGroupNeverServed: 'A group has never run, or its owner is not reporting.',
  HoldfastGroupKeepsFailing: 'A group has recovered from three outages within an hour.',
  HoldfastNoTakeover: 'No node could take over a group, or a coordinator outage would stop it.',
  HoldfastNodeLost: 'A node is lost.',
  HoldfastNodeAside: 'A node is drained, has not joined, or has never started its agent.',
  HoldfastWebhookFails: 'A webhook is disabled, or its last delivery attempt failed.',
  HoldfastTokenEnds: 'The token that Prometheus uses expires within a week.',
  HoldfastWarning: 'Another [finding](findings.md) persists, other than a pause, maintenance or state change.',
};

/** An alert without an entry in FIRES_WHEN fails to parse. */
const ruleSchema = z.object({
  alert: z.enum(Object.keys(FIRES_WHEN), 'describe this alert in scripts/reference/metrics.ts'),
  for: z.string().default(''),
  labels: z.object({ severity: z.string() }),
});

function alertRows(): string[][] {
  const file = parse(readFileSync(new URL('../../packaging/monitoring/alerts.yml', import.meta.url), 'utf8'));
  const { groups } = z.object({ groups: z.array(z.object({ rules: z.array(ruleSchema) })) }).parse(file);
  return groups
    .flatMap(({ rules }) => rules)
    .map((rule) => [code(rule.alert), rule.labels.severity, FIRES_WHEN[rule.alert] ?? '', rule.for]);
}

function metricRow({ name, help, samples }: Metric): string[] {
  if (samples.length === 0) throw new Error(`${name} has no series: extend scripts/reference/metrics-sample.ts`);
  const names = samples.flatMap(({ labels }) => Object.keys(labels)).filter((label) => label !== 'cluster');
  return [code(name), codeList(names), help];
}

/** Only these labels have a series for every possible value. */
const ENUMERATED_LABELS = ['state', 'measure'];

function labelRows({ name, samples }: Metric): string[][] {
  return ENUMERATED_LABELS.flatMap((label) => {
    const values = samples.flatMap(({ labels }) => labels[label] ?? []);
    return values.length === 0 ? [] : [[code(name), code(label), codeList(values)]];
  });
}

export function metricReference(): string {
  const metrics = metricsOf(SAMPLE);
  return page(
    'Metrics and alerts',
    `
To scrape the metrics and load the alert rules, see [Prometheus](../integrate.md#prometheus).

## Metrics

Every metric also has the label \`cluster\`, except the expiry of an overview token.
Metrics whose names end in \`_total\` are counters, and all others are gauges.
Boolean values are 1 for true and 0 for false. Only a coordinator on Cloudflare exports the Cloudflare metrics.

${table(['Metric', 'Labels', 'Meaning'], metrics.map(metricRow))}

Replication metrics exist only for database instances with a [replication probe](../recipes.md#replication-state).
Position and lag count bytes of log for PostgreSQL and Redis, and write sets for Galera. An unknown lag has no series,
so alert on the state as well as the lag.

## Label values

${table(['Metric', 'Label', 'Values'], metrics.flatMap(labelRows))}

## Alerts

The rules are in \`/usr/share/holdfast/alerts.yml\`. "For" is how long the condition must hold before the alert fires.

${table(['Alert', 'Severity', 'Condition', 'For'], alertRows())}

A failover or move within these times fires no alert. Use [webhooks](../integrate.md#webhooks) to be notified of those.

While a node is drained, in maintenance or waiting to join, \`HoldfastNodeLost\` and \`HoldfastNoTakeover\` ignore the node and
its groups. A pause does not silence alerts: a service that you stop during a pause counts as not served.

A standby database that stops replicating degrades its group, which fires \`HoldfastWarning\`. For an earlier alert, add a
rule on \`holdfast_replication_state{state="not-replicating"} == 1\`.

To get one notification for a lost node and all its groups, set \`group_by: [cluster]\` in Alertmanager.`,
  );
}
