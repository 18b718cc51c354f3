/**
 * A Prometheus on loopback that scrapes what a coordinator said once, of a cluster in which everything has gone wrong since, and has the alert
 * rules without their patience.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { repoRoot } from '../lab/tools/paths.ts';
import { until, within } from '../lab/tools/until.ts';

interface Alert {
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

const DEADLINE_MS = 60_000;

/** With every scrape another outage of `web` is over; `new` has never run. */
function worse(metrics: string, scrapes: number): string {
  return metrics
    .replaceAll(/^(holdfast_cluster_up\{.*\}) 1$/gm, '$1 0')
    .replaceAll(/^(holdfast_group_served\{.*)"web"\} 1$/gm, '$1"web"} 0\n$1"new"} 0')
    .replaceAll(/^(holdfast_group_unserved_seconds\{.*)"web"\} 0$/gm, '$1"web"} 400\n$1"new"} 0')
    .replaceAll(/^(holdfast_webhook_active\{.*\}) 1$/gm, '$1 0')
    .replaceAll(/^(holdfast_token_end_timestamp_seconds\{.*\}) .*$/gm, `$1 ${Date.now() / 1_000 + 86_400}`)
    .replaceAll(/^(holdfast_group_last_outage_end_timestamp_seconds\{.*\}) .*$/gm, `$1 ${scrapes}`)
    .replaceAll(
      /^(holdfast_status_notes\{.*kind=)"not-joined",subject="carol"\} 1$/gm,
      '$&\n$1"no-takeover",subject="new"} 1\n$1"lost",subject="alice"} 1\n$1"restored",subject=""} 1',
    );
}

export class Prometheus {
  readonly #process: ChildProcess;
  readonly #target: Server | undefined;
  readonly #folder: string;
  readonly #url: string;

  private constructor(process: ChildProcess, target: Server | undefined, folder: string, url: string) {
    this.#process = process;
    this.#target = target;
    this.#folder = folder;
    this.#url = url;
  }

  /** @param metrics as the coordinator answers. */
  static async start(metrics: string): Promise<Prometheus> {
    let scrapes = 0;
    const target = createServer(({ url }, response) => {
      const isThere = url === '/v1/clusters/shop/metrics';
      response.writeHead(isThere ? 200 : 404, { 'content-type': 'text/plain; version=0.0.4' });
      response.end(isThere ? worse(metrics, ++scrapes) : '');
    });
    const address = await listening(target);
    const jobs = ['shop', 'removed'].map((cluster) => ({
      job_name: `holdfast-${cluster}`,
      metrics_path: `/v1/clusters/${cluster}/metrics`,
      static_configs: [{ targets: [address] }],
    }));
    return await Prometheus.scraping(jobs, target);
  }

  /** @param target is closed together with Prometheus. */
  static async scraping(jobs: readonly object[], target?: Server): Promise<Prometheus> {
    const folder = mkdtempSync(join(tmpdir(), 'holdfast-prometheus-'));
    const rules = readFileSync(join(repoRoot, 'packaging/monitoring/alerts.yml'), 'utf8');
    writeFileSync(join(folder, 'alerts.yml'), rules.replaceAll(/^ +for: .*\n/gm, ''));
    const config = {
      global: { scrape_interval: '1s', evaluation_interval: '1s' },
      rule_files: ['alerts.yml'],
      scrape_configs: jobs,
    };
    // JSON is YAML
    writeFileSync(join(folder, 'prometheus.yml'), JSON.stringify(config));
    const options = [`--config.file=${folder}/prometheus.yml`, `--storage.tsdb.path=${folder}/data`];
    const started = spawn('prometheus', [...options, '--web.listen-address=127.0.0.1:0'], {
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    return new Prometheus(started, target, folder, `http://${await loggedAddress(started.stderr)}`);
  }

  /** Waits until the expression gives something. */
  async answer(expr: string): Promise<void> {
    const look = async () => {
      const response = await fetch(`${this.#url}/api/v1/query`, {
        method: 'POST',
        body: new URLSearchParams({ query: expr }),
      });
      const { data } = (await response.json()) as { data?: { result: readonly unknown[] } };
      return (data?.result.length ?? 0) > 0;
    };
    await until(look, { deadlineMs: DEADLINE_MS, what: `an answer to ${expr}`, everyMs: 200 });
  }

  /** Waits until so many rules fire. */
  async alerts(rules: number): Promise<readonly Alert[]> {
    let alerts: readonly Alert[] = [];
    const fire = async () => {
      const response = await fetch(`${this.#url}/api/v1/alerts`);
      ({ alerts } = ((await response.json()) as { data: { alerts: readonly Alert[] } }).data);
      return new Set(alerts.map(({ labels }) => labels.alertname)).size === rules;
    };
    await until(fire, { deadlineMs: DEADLINE_MS, what: `${rules} rules to fire`, everyMs: 200 });
    return alerts;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const ended = this.#process.exitCode === null ? once(this.#process, 'exit') : undefined;
    this.#process.kill();
    await ended;
    this.#target?.closeAllConnections();
    await this.#target?.[Symbol.asyncDispose]();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** The address that Prometheus or Alertmanager listens on. Keeps reading the log, so that the server never blocks. */
export async function loggedAddress(log: Readable): Promise<string> {
  let said = '';
  const address = new Promise<string>((found, failed) => {
    log.setEncoding('utf8').on('data', (text: string) => {
      said += text;
      const [, told] = /"Listening on".* address=(\S+)\n/.exec(said) ?? [];
      if (told !== undefined) found(told);
    });
    log.on('end', () => failed(new Error(`the server exited: ${said}`)));
  });
  return await within(address, { deadlineMs: DEADLINE_MS, what: 'the server to listen' });
}

async function listening(server: Server): Promise<string> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}
