/** Situations of services that run and do not work, of where a group may run, and of what runs on every node. */
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { needDeclaration } from '../../schemas/resources/conditions.ts';
import { declare } from '../../schemas/resources/index.ts';
import type { GroupReport, ResourceReport } from '../../schemas/wire/report.ts';
import { ruled } from '../../worker/decide/testing/cluster-with-agents.ts';
import type { Cluster } from './cluster.ts';
import { ON, refuses, type Situation } from './situation.ts';

const FORBIDDEN = '/etc/holdfast/policy.yaml does not list nginx.service under service';
const NO_SCRIPT = 'there is no script ready on this node: its policy names none';
const ROUTE = 'the route “default via 192.0.2.1” cannot be added: eth0 is in no subnet with 192.0.2.1';

/** nginx on both nodes; it fails on these. */
const nginx = declare({ type: 'service', id: 'nginx', unit: 'nginx.service' });
const proxy = { ...ON, everywhere: true, resources: [nginx] };
const failsEverywhere = (cluster: Cluster, ...nodes: string[]) => {
  cluster.runFor(5_000);
  for (const node of nodes) cluster.agent(node).instances.failing.set('web', 'nginx');
};

const NO_ANSWER = 'no answer within 2s from http://127.0.0.1/healthz';
const UNTRIED = `${NO_ANSWER}, 3 times in a row; nothing is restarted for it, as this check was changed and has not passed since`;
const vip = declare({ type: 'vip', id: 'ip', address: '192.0.2.77/24' });
const site = { ...ON, resources: [vip, nginx] };
/** The state of nginx that the node reports from now on. */
const fares = (
  cluster: Cluster,
  node: string,
  group: string,
  state: GroupReport['state'],
  one: Omit<ResourceReport, 'id'>,
) => {
  const beside = group === 'web' ? [] : [{ id: 'ip', state: 'running' } as const];
  const reason = state === 'running' || one.reason === undefined ? {} : { reason: `nginx: ${one.reason}` };
  cluster.agent(node).groupReports.set(group, { state, ...reason, resources: [...beside, { id: 'nginx', ...one }] });
};

/** An address that follows a haproxy, which runs on every node by itself. */
const needs = [
  needDeclaration.parse({
    kind: 'service',
    unit: 'haproxy.service',
    everyMs: 1_000,
    timeoutMs: 1_000,
    fall: 1,
    rise: 2,
  }),
];
const entry = { ...ON, needs, resources: [vip] };
const HAPROXY = { need: 'service haproxy', reason: 'haproxy.service is inactive' };
const changed = { ...proxy, resources: [declare({ type: 'service', id: 'nginx', unit: 'nginx@broken.service' })] };

export const SERVICES: Readonly<Record<string, Situation>> = {
  // what runs on every node
  'a service runs on every node': {
    groups: { db: ON, web: proxy },
    happens: (cluster) => failsEverywhere(cluster),
    status: 'OK: 2 groups run…',
    check: '0 …',
    why: 'db is running on alice…',
  },
  'a service that runs on every node fails on one': {
    groups: { db: ON, web: proxy },
    happens: (cluster) => failsEverywhere(cluster, 'bob'),
    status: 'DEGRADED: 1 of 2 groups degraded (…), every group is served…',
    check: '1 …; web runs degraded: it failed on bob',
    why: 'db is running on alice…',
    webhook: ['shop: group.degraded web: it failed on bob'],
    doctor: ['warning: web runs degraded: it failed on bob'],
  },
  'a service that runs on every node fails on all': {
    groups: { db: ON, web: proxy },
    happens: (cluster) => failsEverywhere(cluster, 'alice', 'bob'),
    status: 'DOWN: 1 of 2 groups not served (…)…',
    check: '2 …; web has failed: it failed on alice; it failed on bob',
    why: 'db is running on alice…',
    webhook: [
      'shop: group.degraded web: it failed on alice',
      'shop: group.failed web: it failed on alice; it failed on bob',
    ],
    doctor: ['error: web has failed: it failed on alice; it failed on bob'],
    incident: ['web  open  -  -  group.failed: it failed on alice; it failed on bob'],
  },

  'a node is lost on which a group runs everywhere': {
    groups: { db: ON, web: proxy },
    asked: 'web',
    happens: (cluster) => cluster.kill('bob'),
    afterMs: 20_000,
    status:
      'DEGRADED: 1 of 2 groups degraded (web), 1 of 3 nodes lost (bob), 1 of 2 groups without a second node (db), every group is served…',
    check: '1 …; web runs degraded: bob is lost, last seen …',
    why: 'web is degraded: it runs on 1 of 2 nodes…',
    webhook: ['shop: node.lost bob: no report for 4100 ms', 'shop: group.degraded web: bob is lost, last seen …'],
    doctor: [
      'error: bob has not reported for 20 s',
      'warning: db only alice could run it, so there is no takeover: bob is lost, last seen …',
      'warning: web runs degraded: bob is lost, last seen …',
    ],
  },
  'a change of an everywhere group fails on the first node': {
    groups: { db: ON, web: proxy },
    asked: 'web',
    happens: (cluster) => {
      cluster.runFor(5_000);
      cluster.agent('alice').instances.failing.set('web', 'broken');
      cluster.handle({ type: 'apply', config: ruled({ db: ON, web: changed }) });
    },
    afterMs: 20_000,
    status: 'DEGRADED: 1 of 2 groups degraded (web), every group is served…',
    check: '1 …; web runs degraded: it failed on alice; a change waits for that',
    why: 'web is degraded: it runs on 1 of 2 nodes…\n! the change waits on bob for alice, which began it at …: it failed on alice; fix that, or apply a document that does: alice gets it first',
    webhook: ['shop: group.degraded web: it failed on alice; a change waits for that'],
    doctor: ['warning: web runs degraded: it failed on alice; a change waits for that'],
  },
  'a node falls silent while it applies a change of an everywhere group': {
    groups: { db: ON, web: proxy },
    asked: 'web',
    happens: (cluster) => {
      cluster.runFor(5_000);
      cluster.handle({ type: 'apply', config: ruled({ db: ON, web: changed }) });
      cluster.runFor(300);
      cluster.kill('alice');
    },
    afterMs: 20_000,
    status:
      'DEGRADED: 1 of 2 groups degraded (web), 1 of 3 nodes lost (alice), 1 of 2 groups without a second node (db), every group is served…',
    check: '1 …; web runs degraded: alice is lost, last seen …; a change waits for that',
    why: 'web is degraded: it runs on 1 of 2 nodes…\n! the change waits on bob for alice, which began it at …: alice is lost, last seen …; it continues when alice is back; or, if that is switched off, after `holdfast confirm-dead alice`',
    webhook: [
      'shop: node.lost alice: no report for 4100 ms',
      'shop: group.waiting db: alice is lost; when its lease has expired, bob takes over',
      'shop: group.degraded web: alice is lost, last seen …; a change waits for that',
      'shop: group.granted db on bob (from alice): bob takes it over from alice, whose lease …',
    ],
    doctor: [
      'error: alice has not reported for 20 s',
      'warning: db only bob could run it, so there is no takeover: alice is lost, last seen …',
      'warning: web runs degraded: alice is lost, last seen …; a change waits for that',
    ],
    incident: ['db  over  4.3s  alice -> bob  group.waiting: alice is lost; when its lease has expired, …'],
  },
  'a node refuses an everywhere group': {
    groups: { db: ON, web: proxy },
    asked: 'web',
    happens: (cluster) => {
      cluster.agent('bob').instances.refusing.add('web');
      cluster.keepReporting('bob', { refusals: [{ group: 'web', resource: 'nginx', reason: FORBIDDEN }] });
    },
    afterMs: 20_000,
    status: 'DEGRADED: 1 of 2 groups degraded (web), every group is served…',
    check:
      '1 …; web runs degraded: bob refuses nginx: /etc/holdfast/policy.yaml does not list nginx.service under service',
    why: 'web is degraded: it runs on 1 of 2 nodes…',
    webhook: [
      'shop: node.refuses web/nginx on bob: /etc/holdfast/policy.yaml does not list …',
      'shop: group.degraded web: bob refuses nginx: /etc/holdfast/policy.yaml does not list …',
    ],
    doctor: [
      'error: bob refuses web/nginx: /etc/holdfast/policy.yaml does not list nginx.service under …',
      'warning: web runs degraded: bob refuses nginx: /etc/holdfast/policy.yaml does not list …',
    ],
  },
  'an operator restarts an everywhere group': {
    groups: { db: ON, web: proxy },
    asked: 'web',
    happens: (cluster) => cluster.handle({ type: 'group-restart', group: 'web', operation: 'restart' }),
    afterMs: 200,
    status: 'OK: 2 groups run…',
    check: '0 …',
    why: 'web is running on 2 of 2 nodes…\n! alice has been applying the change since …; bob follows',
  },
  'an everywhere group does not answer its check on one node, and the address leaves it': {
    groups: { web: proxy, db: { ...ON, with: ['web'], resources: [vip] } },
    happens: (cluster) => {
      cluster.runFor(5_000);
      fares(cluster, 'alice', 'web', 'failed', { state: 'failed', reason: `${NO_ANSWER}, 3 times in a row` });
    },
    afterMs: 10_000,
    status: 'DEGRADED: 1 of 2 groups degraded (web), 1 of 2 groups without a second node (db), every group is served…',
    check:
      '1 …; web runs degraded: nginx failed on alice: no answer within 2s from http://127.0.0.1/healthz, 3 times in a row',
    why: 'db is running on bob, epoch 2…',
    webhook: ['shop: group.degraded web: nginx failed on alice: no answer within 2s from …'],
    doctor: [
      'warning: web runs degraded: nginx failed on alice: no answer within 2s from …',
      'warning: db only bob could run it, so there is no takeover: alice does not meet `with: …',
    ],
  },
  'an everywhere group answers its check nowhere, and the address stays': {
    groups: { web: proxy, db: { ...ON, with: ['web'], resources: [vip] } },
    happens: (cluster) => {
      cluster.runFor(5_000);
      for (const node of ON.on)
        fares(cluster, node, 'web', 'failed', { state: 'failed', reason: `${NO_ANSWER}, 3 times in a row` });
    },
    afterMs: 10_000,
    status:
      'DOWN: 1 of 2 groups not served (web), 1 of 2 groups degraded (db), 1 of 2 groups without a second node (db)…',
    check:
      '2 …; web has failed: nginx failed on alice: no answer within 2s from http://127.0.0.1/healthz, 3 times in a row; nginx failed on bob: no answer within 2s from http://127.0.0.1/healthz, 3 times in a row',
    why: 'db is degraded on alice, epoch 2\n  because alice does not meet `with: web`; it stays there until another node can take it…',
    webhook: [
      'shop: group.degraded web: nginx failed on alice: no answer within 2s from …',
      'shop: group.failed web: nginx failed on alice: no answer within 2s from …',
      'shop: group.degraded db on alice: since … alice does not meet `with: web`: web has failed …',
    ],
    doctor: [
      'error: web has failed: nginx failed on alice: no answer within 2s from …',
      'warning: db runs degraded: since … alice does not meet `with: web`: web has failed there; …',
    ],
    incident: ['web  open  -  -  group.failed: nginx failed on alice: no answer within 2s from …'],
  },

  // it runs, and does not work
  'a check fails, which does not count yet': {
    groups: { db: site },
    happens: (cluster) =>
      fares(cluster, 'alice', 'db', 'running', { state: 'running', check: 'failing', reason: NO_ANSWER }),
    status: 'DEGRADED: 1 of 1 group with a check that fails (db)…',
    check: '1 …; db runs, but the check of nginx fails: no answer within 2s from http://127.0.0.1/healthz',
    why: 'db is running on alice, epoch 1\n  but the check of nginx fails: no answer within 2s from http://127.0.0.1/healthz…',
    doctor: ['warning: db runs, but the check of nginx fails: no answer within 2s from …'],
  },
  'a check fails on one node, where it does not count yet': {
    groups: { db: ON, web: proxy },
    asked: 'web',
    happens: (cluster) =>
      fares(cluster, 'bob', 'web', 'running', { state: 'running', check: 'failing', reason: NO_ANSWER }),
    status: 'DEGRADED: 1 of 2 groups with a check that fails (web)…',
    check: '1 …; web runs, but on bob the check of nginx fails: no answer within 2s from http://127.0.0.1/healthz',
    why: 'web is running on 2 of 2 nodes…',
    doctor: ['warning: web runs, but on bob the check of nginx fails: no answer within 2s from …'],
  },
  'a service that does not answer its check is restarted': {
    groups: { db: site },
    happens: (cluster) =>
      fares(cluster, 'alice', 'db', 'starting', { state: 'starting', reason: `${NO_ANSWER}, 3 times in a row` }),
    status: 'DEGRADED: 1 group is changing (db)…',
    check: '1 …; db is not complete yet: nginx: no answer within 2s from http://127.0.0.1/healthz, 3 times in a row',
    why: 'db is starting on alice, epoch 1\n  because nginx: no answer within 2s from http://127.0.0.1/healthz, 3 times in a row…',
    doctor: ['warning: db is starting, and not served yet: nginx: no answer within 2s from …'],
  },
  'a service answers its check on no node': {
    groups: { db: site },
    happens: (cluster) => {
      for (const node of ON.on) {
        cluster.failingStarts.add(`db/${node}`);
        cluster.failures.set(`db/${node}`, {
          resource: 'nginx',
          severity: 'soft',
          reason: `${NO_ANSWER}, 3 times in a row`,
        });
      }
      cluster.fail('db');
    },
    status: 'DOWN: 1 of 1 group not served (db)…',
    check:
      '2 …; db has failed: bob and alice failed to run nginx at …: no answer within 2s from http://127.0.0.1/healthz, 3 times in a row; it tries again at …, or at once after `holdfast group cleanup db`',
    why: 'db has failed and runs nowhere\n  because bob and alice failed to run nginx at …',
    webhook: ['shop: group.failed db: bob and alice failed to run nginx at …: no answer within 2s from …'],
    doctor: ['error: db has failed: bob and alice failed to run nginx at …: no answer within 2s from …'],
    incident: ['db  open  -  alice  group.failed-on-node on alice: no answer within 2s from …'],
  },
  'the policy of the other node does not name the script of a check': {
    groups: { db: site },
    happens: (cluster) =>
      cluster.keepReporting('bob', { refusals: [{ group: 'db', resource: 'nginx', reason: NO_SCRIPT }] }),
    status: 'DEGRADED: 1 of 1 group without a second node (db), every group is served…',
    check: '1 …; bob refuses db/nginx: there is no script ready on this node: its policy names none',
    why: 'db is running on alice, epoch 1…',
    webhook: ['shop: node.refuses db/nginx on bob: there is no script ready on this node: its policy …'],
    doctor: [
      'error: bob refuses db/nginx: there is no script ready on this node: its policy names none',
      'warning: db only alice could run it, so there is no takeover: bob refuses nginx: there is …',
    ],
  },
  'a check was changed, and has not passed since': {
    groups: { db: site },
    happens: (cluster) =>
      fares(cluster, 'alice', 'db', 'running', { state: 'running', check: 'warming', wasUp: true, reason: NO_ANSWER }),
    status: 'DEGRADED: 1 of 1 group with a check that fails (db)…',
    check: '1 …; db runs, but the check of nginx has not passed yet: no answer within 2s from http://127.0.0.1/healthz',
    why: 'db is running on alice, epoch 1\n  but the check of nginx has not passed yet: no answer within 2s from http://127.0.0.1/healthz…',
    doctor: ['warning: db runs, but the check of nginx has not passed yet: no answer within 2s from …'],
  },
  'a check was changed, and has failed often enough to count': {
    groups: { db: site },
    happens: (cluster) =>
      fares(cluster, 'alice', 'db', 'degraded', { state: 'failed', check: 'failing', reason: UNTRIED }),
    status: 'DEGRADED: 1 of 1 group degraded (db), every group is served…',
    check:
      '1 …; db runs degraded: nginx: no answer within 2s from http://127.0.0.1/healthz, 3 times in a row; nothing is restarted for it, as this check was changed and has not passed since',
    why: 'db is degraded on alice, epoch 1\n  because nginx: no answer within 2s from http://127.0.0.1/healthz, 3 times in a row; nothing is restarted for it, as this check was changed and has not passed since…',
    webhook: ['shop: group.degraded db on alice: nginx: no answer within 2s from …'],
    doctor: ['warning: db runs degraded: nginx: no answer within 2s from http://127.0.0.1/healthz, 3 …'],
  },
  'an operator restarts a group': {
    groups: { db: site },
    happens: (cluster) => {
      cluster.handle({ type: 'group-restart', group: 'db', operation: 'restart' });
      fares(cluster, 'alice', 'db', 'starting', { state: 'starting' });
    },
    status: 'DEGRADED: 1 group is changing (db)…',
    check: '1 …; db is not complete yet: an operator restarts it',
    why: 'db is starting on alice, epoch 1\n  because an operator restarts it…',
    doctor: ['warning: db is starting, and not served yet: an operator restarts it'],
  },
  'a script that is to run at the start fails': {
    happens: (cluster) => {
      const reason = 'onStart: script announce ended with 1: no such peer';
      cluster.failures.set('db/alice', { resource: 'script', severity: 'soft', reason });
      cluster.fail('db');
    },
    status: 'DEGRADED: 1 of 1 group without a second node (db), every group is served…',
    check:
      '1 …; no other node could take db over from bob: alice failed to run script at …: onStart: script announce ended with 1: no such peer; it tries again at …, or at once after `holdfast group cleanup db`',
    why: 'db is running on bob, epoch 2…',
    doctor: ['warning: db only bob could run it, so there is no takeover: alice failed to run script at …'],
    incident: ['db  over  0.1s  alice -> bob  group.failed-on-node on alice: onStart: script announce …'],
  },

  // where it may run
  'the owner does not meet the needs any more': {
    groups: { db: entry },
    happens: (cluster) => cluster.lacks('alice', HAPROXY),
    afterMs: 20_000,
    status: 'DEGRADED: 1 of 1 group without a second node (db), every group is served…',
    check:
      '1 …; no other node could take db over from bob: alice does not meet `service haproxy` since …: haproxy.service is inactive',
    why: 'db is running on bob, epoch 2…',
    webhook: ['shop: node.refuses db on alice: does not meet `service haproxy`: haproxy.service is …'],
    doctor: ['warning: db only bob could run it, so there is no takeover: alice does not meet `service …'],
  },
  'the other node does not meet the needs': {
    groups: { db: entry },
    happens: (cluster) => cluster.lacks('bob', HAPROXY),
    afterMs: 20_000,
    status: 'DEGRADED: 1 of 1 group without a second node (db), every group is served…',
    check:
      '1 …; no other node could take db over from alice: bob does not meet `service haproxy` since …: haproxy.service is inactive',
    why: 'db is running on alice, epoch 1…',
    webhook: ['shop: node.refuses db on bob: does not meet `service haproxy`: haproxy.service is inactive'],
    doctor: ['warning: db only alice could run it, so there is no takeover: bob does not meet `service …'],
  },
  'no node meets the needs, and the owner keeps the group': {
    groups: { db: entry },
    happens: (cluster) => {
      cluster.lacks('bob', HAPROXY);
      cluster.runFor(1_000);
      cluster.lacks('alice', HAPROXY);
    },
    afterMs: 20_000,
    status: 'DEGRADED: 1 of 1 group degraded (db), 1 of 1 group without a second node (db), every group is served…',
    check:
      '1 …; db runs degraded: since … alice does not meet `service haproxy`: haproxy.service is inactive; it stays there until another node can take it',
    why: 'db is degraded on alice, epoch 1\n  because alice does not meet `service haproxy`; it stays there until another node can take it…',
    webhook: [
      'shop: node.refuses db on bob: does not meet `service haproxy`: haproxy.service is inactive',
      'shop: node.refuses db on alice: does not meet `service haproxy`: haproxy.service is …',
      'shop: group.degraded db on alice: since … alice does not meet `service haproxy`: …',
    ],
    doctor: ['warning: db runs degraded: since … alice does not meet `service haproxy`: haproxy.service …'],
  },
  'the owner dies, and the other node does not meet the needs': {
    groups: { db: entry },
    happens: (cluster) => {
      cluster.lacks('bob', HAPROXY);
      cluster.runFor(10_000);
      cluster.kill('alice');
    },
    afterMs: 20_000,
    status: 'DOWN: 1 of 1 group not served (db), 1 of 3 nodes lost (alice)…',
    check:
      '2 …; db is waiting: alice is lost, last seen …; bob does not meet `service haproxy` since …: haproxy.service is inactive',
    why: 'db is waiting and runs nowhere\n  because alice is lost, last seen …; bob does not meet `service haproxy`…',
    webhook: [
      'shop: node.refuses db on bob: does not meet `service haproxy`: haproxy.service is inactive',
      'shop: node.lost alice: …',
      'shop: group.waiting db: alice is lost; when its lease has expired, no other node can take it (…',
      'shop: group.lease-expired db on alice: …',
    ],
    doctor: ['error: alice has not reported …', 'error: db is waiting: alice is lost, …; bob does not meet …'],
    incident: ['db  open  -  alice  group.waiting: alice is lost; …'],
  },
  'the owner does not meet the needs, and the other node has not reported on them': {
    groups: { db: entry },
    happens: (cluster) => {
      cluster.kill('bob');
      cluster.runFor(10_000);
      cluster.lacks('alice', HAPROXY);
    },
    afterMs: 20_000,
    status:
      'DEGRADED: 1 of 1 group degraded (db), 1 of 3 nodes lost (bob), 1 of 1 group without a second node (db), every group is served…',
    check:
      '1 …; db runs degraded: since … alice does not meet `service haproxy`: haproxy.service is inactive; it stays there until another node can take it',
    why: 'db is degraded on alice, epoch 1\n  because alice does not meet `service haproxy`; it stays there until another node can take it…',
    webhook: [
      'shop: node.lost bob: no report for 4100 ms',
      'shop: node.refuses db on alice: does not meet `service haproxy`: haproxy.service is …',
      'shop: group.degraded db on alice: since … alice does not meet `service haproxy`: …',
    ],
    doctor: [
      'error: bob has not reported for 30 s',
      'warning: db runs degraded: since … alice does not meet `service haproxy`: haproxy.service …',
    ],
  },

  // what a node cannot do
  'a route beside the address cannot be added on the other node': {
    happens: (cluster) => refuses(cluster, 'bob', ROUTE),
    status: 'DEGRADED: 1 of 1 group without a second node (db), every group is served…',
    check:
      '1 …; bob refuses db/ip: the route “default via 192.0.2.1” cannot be added: eth0 is in no subnet with 192.0.2.1',
    why: 'db is running on alice, epoch 1…',
    webhook: ['shop: node.refuses db/ip on bob: the route “default via 192.0.2.1” cannot be added: eth0 …'],
    doctor: [
      'error: bob refuses db/ip: the route “default via 192.0.2.1” cannot be added: eth0 is in …',
      'warning: db only alice could run it, so there is no takeover: bob refuses ip: the route …',
    ],
  },
  'a node cannot keep a short lease': {
    happens: (cluster) => {
      cluster.handle({ type: 'apply', config: { ...ruled({ db: ON }), timing: LEASE_PROFILES.lan } });
      cluster.runFor(1_000);
      cluster.keepReporting('bob', { answersMs: 240 });
    },
    status: 'DEGRADED: 1 of 3 nodes that cannot keep the lease (bob), every group is served…',
    check:
      '1 …; bob cannot keep the lease of the document: the coordinator’s replies usually take 240 ms, and a renewal is repeated after 60 ms',
    why: 'db is running on alice, epoch 1…',
    webhook: ['shop: node.refuses bob: cannot keep leases of 700 ms: the coordinator’s replies usually …'],
    doctor: ['warning: bob cannot keep the lease of the document: the coordinator’s replies usually …'],
  },
};
