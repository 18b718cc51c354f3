/**
 * The checks of resources, with a real nginx under systemd on two nodes: what a client, `status`, `why` and the events see.
 * Covers: node-agent/conditions node-agent/groups/health-check messages/checks
 */
import { equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Client, Cluster, documentOf, labUnavailable, monotonicMs, resources, until, VIP } from '../../index.ts';
import { pidsOf, runningOnAlice, stateDir } from '../steps.ts';

const skip = labUnavailable() ?? false;
const hosts = ['alice', 'bob'];
const EAGER = 'every: 500ms, timeout: 500ms';
const nginxWith = (check: string, more = '') =>
  documentOf(hosts, [resources.vip, `      - { service: nginx, check: { ${check} }${more} }`]);
const start = (document: string, allow: readonly string[] = []) =>
  Cluster.start({ hosts, init: 'systemd', document, allow: ['service=nginx.service', ...allow] });

/** Logs and returns the output of `status` and `why`. */
async function shown(t: TestContext, cluster: Cluster, what: string): Promise<string> {
  const text = await cluster.product.cli(['status']);
  const why = await cluster.product.cli(['why', 'web']);
  const both = `${text.stdout}${text.stderr}\n${why.stdout}`;
  t.diagnostic(`${what}\n${both}`);
  return both;
}

/** Waits until the output of `status` or `why` matches. */
async function seen(t: TestContext, cluster: Cluster, pattern: RegExp, deadlineMs = 30_000): Promise<void> {
  let last = '';
  const matches = async () => {
    last = `${(await cluster.product.cli(['status'])).stdout}\n${(await cluster.product.cli(['why', 'web'])).stdout}`;
    return pattern.test(last);
  };
  try {
    await until(matches, { deadlineMs, what: `status or why to say ${pattern}` });
  } finally {
    t.diagnostic(last);
  }
}

const checkOf = async (cluster: Cluster) =>
  (await cluster.status()).groups.web?.resources.find(({ id }) => id === 'nginx')?.check;

test('a web server that hangs is not called OK, and is restarted with its reason', {
  skip,
  timeout: 180_000,
}, async (t) => {
  await using cluster = await start(
    nginxWith(`http: "http://${VIP}/", contains: alice, every: 1s, timeout: 500ms, fall: 20`),
  );
  const alice = await runningOnAlice(cluster);
  await until(async () => (await checkOf(cluster)) === 'well', { deadlineMs: 20_000, what: 'the check to be healthy' });
  match(await shown(t, cluster, 'all is healthy'), /OK/);
  const web = await Client.start(cluster.lab.client, { kind: 'http', address: VIP });
  await web.nextAnswer(10_000);
  const hungMs = monotonicMs();
  for (const pid of pidsOf(alice, 'nginx')) process.kill(pid, 'SIGSTOP');
  await seen(
    t,
    cluster,
    /DEGRADED.*but the check of nginx fails: no answer within 0\.5s from http:\/\/192\.0\.2\.10\/.*\n {2}but /s,
  );
  const failed = await cluster.event('resource.failed', { resource: 'nginx' }, 60_000);
  equal(failed.detail, `no answer within 0.5s from http://${VIP}/, 20 times in a row`);
  await web.nextAnswer(30_000, monotonicMs());
  equal(await cluster.settled('running'), 'alice', 'in place');
  t.diagnostic(`not answered for ${Math.round(web.longestGap(hungMs))} ms`);
  await web.stop();
});

/** `flaps` alternates between success and failure. */
const SCRIPTS = `scripts:
  answers: "test -e /srv/answers || { echo nothing answers; exit 1; }"
  flaps: "n=$(cat /srv/runs 2> /dev/null || echo 0); echo $((n + 1)) > /srv/runs; test $((n % 2)) = 0"
  hangs: "exec sleep 600"
`;

test('scripts of the node’s policy: not named, warming up, flapping, hanging, and failing on one node only', {
  skip,
  timeout: 300_000,
}, async (t) => {
  await using cluster = await start(documentOf(hosts, [resources.vip, '      - service: nginx']));
  const alice = await runningOnAlice(cluster);
  const main = async () => (await alice.mustExec(['systemctl', 'show', '--value', '-p', 'MainPID', 'nginx'])).trim();
  const before = await main();

  const refused = await cluster.product.applyWaiting(nginxWith(`script: answers, ${EAGER}`), '20s');
  t.diagnostic(refused.stderr);
  match(
    refused.stderr,
    /policy\.yaml: there is no script answers on this node: its policy names none; to allow it, there: holdfast policy allow script=answers=COMMAND/,
  );
  equal(refused.code === 0, false);
  equal(await main(), before);
  for (const name of hosts) {
    const host = cluster.host(name);
    const path = `${stateDir}/policy.yaml`;
    await host.writeFile(path, `${await host.readFile(path)}${SCRIPTS}`, 0o644);
  }

  // a newly added check gets the same grace period as after a start
  await cluster.product.apply(nginxWith(`script: answers, ${EAGER}`));
  await seen(t, cluster, /the check of nginx has not passed yet: script answers ended with 1: nothing answers/);
  for (const name of hosts) await cluster.host(name).writeFile('/srv/answers', '');
  await seen(t, cluster, /OK/);

  await cluster.product.apply(nginxWith(`script: flaps, ${EAGER}`));
  await until(async () => Number(await alice.readFile('/srv/runs').catch(() => 0)) > 12, {
    deadlineMs: 30_000,
    what: 'the flapping check to have run often',
  });
  equal(await main(), before, 'a check that changes each time never fails three times in a row');

  await cluster.product.apply(nginxWith(`script: hangs, ${EAGER}, grace: 100ms`));
  await seen(t, cluster, /degraded.*script hangs did not end within 0\.5s, 3 times in a row; no restart, because/s);
  equal(await main(), before);
  equal(pidsOf(alice, 'sleep').length <= 1, true, 'each is killed before the next begins');

  await cluster.product.apply(nginxWith(`script: answers, ${EAGER}, grace: 100ms`));
  await seen(t, cluster, /OK/);
  await alice.mustExec(['rm', '/srv/answers']);
  await cluster.settled('running', { on: 'bob', deadlineMs: 60_000 });
  await seen(t, cluster, /alice +NO .*script answers ended with 1: nothing answers, 3 times in a row/);
});
