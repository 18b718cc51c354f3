/** `lease: auto`: which timing the coordinator chooses, when, and how the nodes get it. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseDocument } from '../../../schemas/document/document.ts';
import { AUTO_SHORTEN_AFTER_MS, AUTO_TIMINGS, renewalSlackMs } from '../../../schemas/lease-timing.ts';
import { ADAPTS_LEASE } from '../../../schemas/wire/capabilities.ts';
import { statusOf } from '../cluster-status.ts';
import { withVolatile } from '../model/records.ts';
import { TestCluster } from '../testing/cluster.ts';

const NODES = ['alice', 'bob', 'carol'];
const LAN = { usualMs: 10, longestMs: 40, startMs: 200, writeMs: 5 };

function configOf(resources = ['vip: 192.0.2.10/24'], lease = 'lease: auto') {
  const list = resources.map((one) => `      - ${one}\n`).join('');
  const parsed = parseDocument(`cluster: shop\nnodes: [${NODES}]\n${lease}\ngroups:\n  db:\n    resources:\n${list}`);
  ok(parsed.ok, JSON.stringify(parsed.errors));
  return parsed.config;
}

/** Nodes that report their delays, and adopt the timing in each reply. */
class AutoCluster extends TestCluster {
  constructor(config = configOf(), fields = {}) {
    super(config);
    this.fields = Object.fromEntries(NODES.map((node) => [node, { ...fields[node] }]));
    this.timings = {};
    this.round();
  }

  /** Reports for the node. These fields stay in its later reports. */
  reports(node, fields = {}) {
    const { leaseMs = 4_000, renewMs = 1_000 } = this.timings[node] ?? {};
    const own = Object.assign(this.fields[node], fields);
    const reply = this.report(node, { abilities: [ADAPTS_LEASE], delays: LAN, leaseMs, renewMs, ...own });
    this.timings[node] = (reply.config ?? reply.retime)?.timing ?? this.timings[node];
    return reply;
  }

  round(nodes = NODES) {
    for (const node of [...nodes, ...nodes]) this.reports(node);
  }

  pass(ms, nodes = NODES) {
    for (let left = ms; left > 0; left -= 1_000) {
      this.now += 1_000;
      for (const node of nodes) this.reports(node);
      this.handle({ type: 'tick' });
    }
  }

  get shown() {
    return statusOf(this.state, this.now).autoLease;
  }

  get chosen() {
    return [this.shown?.leaseMs, this.shown?.cause.by];
  }
}

const withDelays = (delays) => ({ delays: { ...LAN, ...delays } });
const watchdog = (more) => ({ fuse: { kind: 'watchdog', timeoutMs: 1_000, ...more } });

describe('the timings', () => {
  it('tolerate more with each step, and differ in their renewal intervals', () => {
    for (const value of [renewalSlackMs, ({ renewMs }) => renewMs, ({ retryMs }) => retryMs, ({ stopMs }) => stopMs]) {
      const values = AUTO_TIMINGS.map(value);
      deepEqual(
        values,
        [...new Set(values)].toSorted((a, b) => a - b),
      );
    }
  });
});

describe('the first choice', () => {
  for (const [what, bob, expected] of [
    ['a LAN', {}, [1_400, 'shortest']],
    ['a node without measurements', { delays: undefined }, [4_000, 'measuring']],
    ['an older agent', { abilities: [], delays: undefined, renewMs: undefined }, [4_000, 'old-agent']],
    ['a reset by sysrq', { fuse: { kind: 'sysrq' } }, [1_400, 'shortest']],
    ['a watchdog', watchdog(), [4_000, 'watchdog']],
    ['a watchdog of at least 2 s', watchdog({ minTimeoutMs: 2_000 }), [8_000, 'watchdog']],
    ['a watchdog of at least 4 s', watchdog({ minTimeoutMs: 4_000 }), [15_000, 'watchdog']],
    ['a watchdog that no lease fits', watchdog({ minTimeoutMs: 60_000 }), [1_400, 'shortest']],
    ['replies in 100 ms', withDelays({ usualMs: 100, longestMs: 100 }), [1_400, 'shortest']],
    ['replies in 101 ms', withDelays({ usualMs: 101, longestMs: 101 }), [2_300, 'slow-replies']],
    ['replies in 700 ms', withDelays({ usualMs: 700, longestMs: 700 }), [8_000, 'slow-replies']],
    ['replies in 9 s', withDelays({ usualMs: 9_000, longestMs: 9_000 }), [15_000, 'slow-replies']],
    ['one reply in 400 ms', withDelays({ longestMs: 400 }), [1_400, 'shortest']],
    ['one reply in 401 ms', withDelays({ longestMs: 401 }), [2_300, 'late-reply']],
    ['one reply in a minute', withDelays({ longestMs: 60_000 }), [4_000, 'late-reply']],
    ['a slow disk', withDelays({ writeMs: 1_000 }), [4_000, 'slow-disk']],
    ['a disk that `default` does not tolerate', withDelays({ writeMs: 1_600 }), [8_000, 'slow-disk']],
    ['a slow start', withDelays({ startMs: 500 }), [2_300, 'slow-start']],
    ['a start that `default` tolerates without the margin', withDelays({ startMs: 1_200 }), [4_000, 'slow-start']],
  ])
    it(`with ${what}`, () => deepEqual(new AutoCluster(configOf(), { bob }).chosen, expected));

  for (const [resource, expected] of [
    ['service: nginx', 'shortest'],
    ['container: web', 'shortest'],
    ['mount: { device: /dev/sdb1, directory: /srv/data, fstype: ext4 }', 'slow-fencing'],
    ['drbd: r0', 'slow-fencing'],
    ['vm: guest', 'slow-fencing'],
    ['ocf: { agent: "heartbeat:exportfs", params: { directory: /srv } }', 'slow-fencing'],
    [`vip: [${Array.from({ length: 32 }, (_, n) => `192.0.2.${n + 1}/24`)}]`, 'shortest'],
  ])
    it(`with ${resource.slice(0, 40)}`, () => equal(new AutoCluster(configOf([resource])).chosen[1], expected));

  it('with more than 32 resources on a node', () => {
    const config = configOf([`vip: [${Array.from({ length: 17 }, (_, n) => `192.0.2.${n + 1}/24`)}]`]);
    const other = configOf([`vip: [${Array.from({ length: 16 }, (_, n) => `192.0.2.${n + 101}/24`)}]`]).groups.db;
    const both = { ...config, groups: { ...config.groups, log: { ...other, name: 'log', on: ['bob'] } } };
    deepEqual(new AutoCluster(both).shown?.cause, { by: 'many-resources', node: 'bob', resources: 33 });
  });

  it('with `requires: uplink`', () => {
    const config = configOf();
    const groups = { db: { ...config.groups.db, requires: 'uplink' } };
    deepEqual(new AutoCluster({ ...config, groups }).chosen, [4_000, 'requires-uplink']);
  });

  it('is not made for a document without `lease`', () => {
    const cluster = new AutoCluster(configOf(undefined, ''));
    equal(cluster.shown, undefined);
    equal(cluster.timings.alice.leaseMs, 4_000);
  });
});

describe('the lease', () => {
  it('is never shorter than `default` where renewals are billed', () => {
    const cluster = new AutoCluster();
    cluster.state = withVolatile(cluster.state, { isMetered: true });
    cluster.pass(2 * AUTO_SHORTEN_AFTER_MS);
    deepEqual(cluster.chosen, [4_000, 'cloudflare']);
  });

  it('is lengthened in the reply to the report of a delay, and for the others in their next', () => {
    const cluster = new AutoCluster();
    const steady = { epochs: undefined };
    equal(cluster.reports('alice', steady).retime, undefined);
    const reply = cluster.reports('bob', { ...steady, ...withDelays({ usualMs: 700, longestMs: 700 }) });
    deepEqual(cluster.eventParams('lease.lengthened'), {
      leaseMs: 8_000,
      cause: { by: 'slow-replies', node: 'bob', ms: 700 },
    });
    deepEqual([reply.retime?.timing.leaseMs, reply.config], [8_000, undefined]);
    ok(reply.renewInMs <= 250, 'the old interval applies until the node reports the new one');
    equal(cluster.reports('alice').retime?.timing.leaseMs, 8_000);
    equal(cluster.reports('alice').retime, undefined);
  });

  it('names the slowest of the nodes that need it', () => {
    const fields = { alice: withDelays({ usualMs: 290 }), bob: withDelays({ usualMs: 400 }) };
    deepEqual(new AutoCluster(configOf(), fields).shown?.cause, { by: 'slow-replies', node: 'bob', ms: 400 });
  });

  it('is shortened by one step after each calm period, which a delay restarts', () => {
    const cluster = new AutoCluster();
    const delay = () => {
      cluster.reports('bob', withDelays({ longestMs: 2_000 }));
      cluster.reports('bob', withDelays({}));
    };
    delay();
    cluster.pass(AUTO_SHORTEN_AFTER_MS - 1_000);
    delay();
    equal(Date.parse(cluster.shown.shortensAt), cluster.now + AUTO_SHORTEN_AFTER_MS);
    cluster.pass(AUTO_SHORTEN_AFTER_MS - 1_000);
    deepEqual(cluster.chosen, [4_000, 'late-reply']);
    cluster.pass(1_000);
    deepEqual(cluster.chosen, [2_300, 'late-reply']);
    cluster.pass(AUTO_SHORTEN_AFTER_MS);
    deepEqual(cluster.shown, { leaseMs: 1_400, cause: { by: 'shortest' } });
  });

  it('ignores the delays of a lost node, but not its watchdog', () => {
    const cluster = new AutoCluster(configOf(), { bob: { ...withDelays({ usualMs: 700 }), ...watchdog() } });
    cluster.pass(3 * AUTO_SHORTEN_AFTER_MS, ['alice', 'carol']);
    deepEqual(cluster.chosen, [4_000, 'watchdog']);
  });

  it('stays `default` for an older agent, which would not accept another timing', () => {
    const carol = { abilities: [], delays: undefined, renewMs: undefined };
    const cluster = new AutoCluster(configOf(), { carol, bob: withDelays({ usualMs: 1_500 }) });
    deepEqual([cluster.timings.alice.leaseMs, cluster.timings.carol.leaseMs], [15_000, 4_000]);
    ok(cluster.reports('carol').renewInMs <= 1_250);
  });

  it('follows a document that names a profile', () => {
    const cluster = new AutoCluster();
    cluster.handle({ type: 'apply', config: configOf(undefined, 'lease: wan') });
    equal(cluster.reports('bob').config?.timing.leaseMs, 15_000);
    equal(cluster.shown, undefined);
  });
});

describe('after a restart of the coordinator', () => {
  it('nodes have the time of `default` to reconnect, and then get their short lease back', () => {
    const cluster = new AutoCluster();
    const renewal = cluster.reports('alice').observed[0].renewal;
    const [{ epoch }] = cluster.reports('alice', { claims: [{ group: 'db', renewal, seenForMs: 0 }] }).grants;
    cluster.reports('alice', { claims: [], leases: [{ group: 'db', epoch, voters: 1 }] });
    equal(cluster.lease().leaseMs, 1_400);
    cluster.restart();
    cluster.pass(3_000, ['bob', 'carol']);
    deepEqual([cluster.state.durable.nodes.alice.lost, cluster.lease().expired], [false, false]);
    deepEqual(cluster.chosen, [4_000, 'measuring']);
    cluster.pass(3_000);
    deepEqual(cluster.chosen, [1_400, 'shortest']);
  });

  it('a longer lease stays in force, and shortens step by step', () => {
    const cluster = new AutoCluster(configOf(), { bob: withDelays({ usualMs: 1_500 }) });
    cluster.round();
    cluster.restart();
    equal(cluster.reports('alice').config?.timing.leaseMs, 15_000);
    cluster.reports('bob', withDelays({}));
    cluster.pass(AUTO_SHORTEN_AFTER_MS + 5_000);
    deepEqual(cluster.chosen, [8_000, 'resumed']);
  });
});
