/**
 * Webhooks from the coordinator as it is installed, to a receiver beside it.
 * Covers: worker/webhooks worker/cluster/follower worker/cluster/incident cli/commands/webhook cli/commands/incident
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import type { IncidentStory } from '../../../../schemas/api/incident.ts';
import { type Cluster, documentOf, resources, until } from '../../index.ts';
import { clusterTest, step } from '../steps.ts';
import { receiverOf } from '../webhook-steps.ts';

const hosts = ['alice', 'bob'];

/** @returns the id. */
async function createWebhook({ product }: Cluster, url: string, ...more: readonly string[]): Promise<string> {
  return (await product.mustCli(['webhook', 'create', url, ...more])).split(/\s/)[0] ?? '';
}

clusterTest(
  'a webhook reports a failover at once with the length of its outage; a receiver that was away gets it later, also after the coordinator was killed',
  { hosts, services: ['server'], document: documentOf(hosts, [resources.vip, resources.server]) },
  async (cluster, t) => {
    const { lab, product } = cluster;
    equal(await cluster.settled('running'), 'alice');
    await cluster.healthy();
    const receiver = await receiverOf(cluster);
    const id = await createWebhook(cluster, 'http://127.0.0.1:9000/', '--allow-private', '--events', '*');
    const forPeople = 'http://127.0.0.1:9000/people';
    const people = await createWebhook(cluster, forPeople, '--allow-private', '--events', 'failover,attention');
    const taken = () => receiver.calls.filter((call) => call.taken && call.path === '/' && call.data.seq > 0);
    const delivered = (kind: string, epoch?: number) =>
      taken().find(({ data }) => data.kind === kind && (epoch === undefined || data.epoch === epoch));

    await step(t, 'a test is answered', async () => {
      match(await product.mustCli(['webhook', 'test', id]), /^answered 204 after \d+ ms/);
    });

    await step(
      t,
      'the owner loses power: granted and running are delivered, with cause, owners and outage',
      async (inner) => {
        await lab.host('alice').powerCut();
        await cluster.settled('running', { on: 'bob' });
        await until(() => delivered('group.running', 2) !== undefined, { deadlineMs: 10_000, what: 'the webhook' });
        const granted = delivered('group.granted', 2);
        ok(granted);
        const { cause, from, to } = granted.data;
        deepEqual({ cause, from, to }, { cause: 'lease-expired', from: 'alice', to: 'bob' });
        const { outageMs } = delivered('group.running', 2)?.data ?? {};
        ok(outageMs > 0 && outageMs < 30_000, `outage ${outageMs} ms`);
        inner.diagnostic(
          `delivered ${granted.atMs - Date.parse(granted.data.at)} ms after the grant; outage ${outageMs} ms`,
        );
      },
    );

    await step(t, 'one incident covers the failover, with its outage and notifications', async () => {
      const { incident, grants, timeline, alerts } = JSON.parse(
        await product.mustCli(['incident', 'show', 'last', '--json']),
      ) as IncidentStory;
      deepEqual(
        [incident.from, incident.to, incident.cause, incident.state],
        ['alice', 'bob', 'lease-expired', 'over'],
      );
      equal(incident.outageMs, delivered('group.running', 2)?.data.outageMs);
      ok(grants[0]?.candidates.some(({ node, eligible }) => node === 'alice' && !eligible));
      const kinds = timeline.map(({ kind }) => kind);
      for (const kind of ['node.lost', 'group.lease-expired', 'group.granted', 'group.running'] as const)
        ok(kinds.includes(kind), kind);
      ok(alerts.some(({ kind, ok: arrived }) => kind === 'group.granted' && arrived));
      match(await product.mustCli(['incident', 'show', incident.id]), /alice -> bob {2}over; outage [\d.]+ s at most/);
      match(await product.mustCli(['incident', 'list']), new RegExp(`^${incident.id}  .*alice -> bob`, 'm'));
    });

    await step(t, 'a receiver that was down, and a coordinator that was killed, lose nothing', async () => {
      receiver.kill('SIGHUP');
      await product.mustCli(['group', 'stop', 'web']);
      await cluster.settled('stopped');
      await product.restartCoordinator('SIGKILL');
      await product.mustCli(['group', 'start', 'web']);
      await cluster.settled('running', { on: 'bob' });
      receiver.kill('SIGUSR2');
      await product.mustCli(['webhook', 'enable', id]);
      const since = (await cluster.events()).find(({ kind }) => kind === 'webhook.created')?.seq ?? 0;
      // all events so far must be delivered; more may follow
      const expected = (await cluster.events()).map(({ seq }) => seq).filter((seq) => seq > since);
      await until(() => (taken().at(-1)?.data.seq ?? 0) >= (expected.at(-1) ?? 0), {
        deadlineMs: 60_000,
        what: 'the newest event to be delivered',
      });
      const seqs = taken().map(({ data }) => data.seq as number);
      deepEqual(
        seqs,
        [...seqs].sort((a, b) => a - b),
        'in order',
      );
      equal(new Set(seqs).size, seqs.length, 'each once');
      deepEqual(
        expected.filter((seq) => !seqs.includes(seq)),
        [],
        'every one',
      );
    });

    await step(t, 'people got one message for all that, although the coordinator was killed', async () => {
      const messages = () => receiver.calls.filter((call) => call.taken && call.path === '/people');
      await product.mustCli(['webhook', 'enable', people]);
      await until(() => messages().length > 0, { deadlineMs: 60_000, what: 'the message' });
      deepEqual(
        messages().map(({ data }) => [data.kind, data.from, data.to, data.group]),
        [['failover', 'alice', 'bob', 'web']],
      );
    });

    await step(t, 'a redirect is not followed', async () => {
      const redirected = await createWebhook(cluster, 'http://127.0.0.1:9000/elsewhere', '--allow-private');
      const before = taken().length;
      const { code, stderr } = await product.cli(['webhook', 'test', redirected]);
      equal(code, 1);
      match(stderr, /answered 302/);
      equal(taken().length, before);
    });

    await step(t, 'a public name that leads to a private address is not connected to', async () => {
      await lab.arbiter.writeFile('/etc/hosts', '127.0.0.1 localhost hooks.example.org\n');
      const sly = await createWebhook(cluster, 'https://hooks.example.org/');
      const { code, stderr } = await product.cli(['webhook', 'test', sly]);
      equal(code, 1);
      match(stderr, /not reached/);
      const refused = await product.cli(['webhook', 'create', 'https://127.0.0.1/']);
      equal(refused.code, 1);
      match(refused.stderr, /url: 127\.0\.0\.1 is not a public address \(loopback\)/);
    });

    await step(t, 'while the coordinator is away the node itself notifies its own receiver', async (inner) => {
      const own = await receiverOf(cluster, '9001', lab.arbiter.address('uplink'));
      const file = `url: http://${lab.arbiter.address('uplink')}:9001/\n`;
      await lab.host('bob').writeFile('/var/lib/holdfast/notify.yaml', file);
      await product.stopCoordinator();
      const stoppedMs = Date.now();
      // the node continues or gives up, depending on whether the other voter has been dropped yet
      const kinds = ['agent.lives-on-promises', 'agent.lease-lost'];
      const call = await until(() => own.calls.find(({ data }) => kinds.includes(data.kind)), {
        deadlineMs: 40_000,
        what: 'the node’s notification',
      });
      deepEqual([call.data.schema, call.data.node, call.data.group], ['holdfast/node-notice/v1', 'bob', 'web']);
      inner.diagnostic(
        `${call.data.kind} sent by the node ${call.atMs - stoppedMs} ms after the coordinator was stopped`,
      );
      await product.startCoordinator();
      await cluster.event(call.data.kind, { node: 'bob' }, 30_000);
    });
  },
);
