/** Debian's Alertmanager on loopback, without clustering. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loggedAddress } from './prometheus.ts';

export const ALERTMANAGER = 'prometheus-alertmanager';

/** @param receiverUrl gets its notifications without delay. */
export async function startAlertmanager(receiverUrl: string) {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-alertmanager-'));
  const config = {
    route: { receiver: 'test', group_by: ['...'], group_wait: '0s', group_interval: '100ms' },
    receivers: [{ name: 'test', webhook_configs: [{ url: receiverUrl }] }],
  };
  writeFileSync(join(folder, 'config.yml'), JSON.stringify(config));
  const options = [`--config.file=${folder}/config.yml`, `--storage.path=${folder}`, '--cluster.listen-address='];
  const start = async (address: string) => {
    const child = spawn(ALERTMANAGER, [...options, `--web.listen-address=${address}`], {
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    const exited = once(child, 'exit');
    const stop = async () => {
      child.kill();
      await exited;
    };
    return { address: await loggedAddress(child.stderr), stop };
  };
  let running = await start('127.0.0.1:0');
  const url = `http://${running.address}`;
  return {
    url,
    /** The cluster's firing alerts, each as `NAME SEVERITY`. */
    async firing(cluster: string): Promise<string[]> {
      const response = await fetch(`${url}/api/v2/alerts?${new URLSearchParams({ filter: `cluster="${cluster}"` })}`);
      const alerts = (await response.json()) as { labels: Record<string, string> }[];
      return alerts.map(({ labels }) => `${labels.alertname} ${labels.severity}`).sort();
    },
    async restart(): Promise<void> {
      await running.stop();
      running = await start(running.address);
    },
    async close(): Promise<void> {
      await running.stop();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
