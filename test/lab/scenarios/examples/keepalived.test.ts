/**
 * A pair of keepalived and HAProxy changes over to Holdfast.
 * Covers: docs/migrate.md node-agent/resources/vip worker/decide/placement/needs
 */
import { equal, match } from 'node:assert/strict';
import { Client, type Host, monotonicMs, until, VIP } from '../../index.ts';
import { step } from '../steps.ts';
import { addressOn, playExample, unmet } from './example.ts';

const keepalived = (priority: number) => `vrrp_instance entry {
  state BACKUP
  nopreempt
  interface eth0
  virtual_router_id 51
  priority ${priority}
  advert_int 1
  virtual_ipaddress {
    ${VIP}/24
  }
}
`;

const site = `
frontend www
  bind :80
  http-request return status 200 content-type text/plain lf-string "%[hostname]"
frontend healthz
  bind 127.0.0.1:8404
  monitor-uri /healthz
`;

let web: Client | undefined;
let firstRequestMs = 0;

playExample(
  'a keepalived pair changes over under load, and its address goes where HAProxy runs',
  {
    page: 'docs/migrate.md',
    example: 'From keepalived',
    setUp: async (host: Host, cluster) => {
      const path = '/etc/haproxy/haproxy.cfg';
      await host.writeFile(path, `${await host.readFile(path)}${site}`);
      await host.mustExec(['install', '-d', '-o', 'haproxy', '/run/haproxy']);
      const first = host === cluster.host('alice');
      await host.writeFile('/etc/keepalived/keepalived.conf', keepalived(first ? 150 : 100));
      await host.mustExec(['systemctl', 'start', 'haproxy', 'keepalived']);
      if (first) await addressOn(cluster, VIP, 'alice');
      else {
        web = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
        firstRequestMs = (await web.nextAnswer(10_000)).sentMs;
      }
    },
  },
  async (cluster, t) => {
    const alice = cluster.host('alice');
    await cluster.healthy('entry');
    await cluster.event('resource.adopted', { node: 'alice' });
    await web?.nextAnswer(10_000);
    equal(web?.missed(firstRequestMs).unanswered, 0, 'no client has noticed');
    t.diagnostic(`longest pause between answers: ${Math.round(web?.longestGap(firstRequestMs) ?? 0)} ms`);

    await step(t, 'HAProxy is stopped on alice', async () => {
      const stoppedMs = monotonicMs();
      await alice.mustExec(['systemctl', 'stop', 'haproxy']);
      await until(() => web?.lastAnswer?.text === 'bob', { deadlineMs: 20_000, what: 'bob to answer' });
      match(await unmet(cluster, 'entry', 'alice'), /haproxy/);
      t.diagnostic(`bob answered ${Math.round(monotonicMs() - stoppedMs)} ms after it was stopped`);
    });
    await web?.stop();
  },
);
