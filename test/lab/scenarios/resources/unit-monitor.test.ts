/**
 * Init scripts, a unit that is enabled on its owner, and the environment of resources, with a real systemd.
 * Covers: node-agent/resources/service node-agent/resources/script node-agent/groups/planner
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, labUnavailable, until } from '../../index.ts';

const hosts = ['alice', 'bob'];
const LAUNCH = 'start) start-stop-daemon -S -b -m -p $pid -x /bin/sleep -- 1000 ;;';
/** Fails if the daemon is dead. */
const KILL = 'stop) kill $(cat $pid) ;;';
const DAEMONS = {
  lsb: `${LAUNCH} ${KILL} status) status_of_proc -p $pid /bin/sleep lsb ;;`,
  'no-status': `${LAUNCH} ${KILL} *) exit 3 ;;`,
  workers: `start) sleep 1000 & sleep 1000 & echo $! >$pid ;; ${KILL} status) kill -0 $(cat $pid) ;;`,
};
const WITHOUT_DAEMON = {
  firewall: 'start|stop) ;; *) exit 3 ;;',
  helper: 'start) sleep 3 & ;; stop|status) ;;',
};
const SCRIPTS = { ...DAEMONS, ...WITHOUT_DAEMON };
const initScript = (name: string, actions: string) => `#!/bin/sh
### BEGIN INIT INFO
# Provides: ${name}
# Default-Start: 2 3 4 5
# Default-Stop: 0 1 6
### END INIT INFO
. /lib/lsb/init-functions
pid=/run/${name}.pid
case "$1" in ${actions} esac
`;
const record = (name: string) => `printenv HOLDFAST_GROUP HOLDFAST_EPOCH >/srv/${name}`;
const UNIT = `[Service]\nExecStart=/bin/sh -c '${record('unit')}; exec sleep 1000'\n[Install]\nWantedBy=multi-user.target\n`;
const OCF = `#!/bin/sh
case $1 in
meta-data) echo '<resource-agent name="env"><parameters/><actions/></resource-agent>' ;;
start) ${record('ocf')} ;;
stop) rm -f /srv/ocf ;;
monitor) [ -e /srv/ocf ] || exit 7 ;;
esac
`;
const document = `cluster: lab
nodes: [alice, bob]
groups:
${Object.keys(SCRIPTS)
  .map((name) => `  ${name}: { on: [alice, bob], resources: [{ service: ${name}, interval: 1s }] }`)
  .join('\n')}
  web:
    on: [alice, bob]
    onStart: hook
    resources: [{ service: app, interval: 1s, check: { script: check } }, { ocf: { agent: "lab:env" } }]
`;
const allow = [
  ...[...Object.keys(SCRIPTS), 'app'].map((name) => `service=${name}`),
  ...['hook', 'check'].map((name) => `script=${name}=${record(name)}`),
  'ocf=lab:env',
];
const waitFor = (what: string, condition: () => Promise<boolean>) =>
  until(condition, { what, deadlineMs: 30_000, everyMs: 300 });

test('the monitor of units', { skip: labUnavailable() ?? false, timeout: 300_000 }, async (t) => {
  await using cluster = await Cluster.start({ hosts, init: 'systemd', document: null, allow, pollMs: 300 });
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  for (const host of [alice, bob]) {
    for (const [name, actions] of Object.entries(SCRIPTS))
      await host.writeFile(`/etc/init.d/${name}`, initScript(name, actions), 0o755);
    await host.writeFile('/etc/systemd/system/app.service', UNIT);
    await host.writeFile('/usr/lib/ocf/resource.d/lab/env', OCF, 0o755);
    await host.mustExec(['systemctl', 'daemon-reload']);
  }
  await cluster.product.apply(document);
  for (const group of [...Object.keys(SCRIPTS), 'web']) await cluster.settled('running', { group, on: 'alice' });
  const hasWarning = async () =>
    (await cluster.status()).findings?.some(({ code }) => code === 'resource-warning') === true;

  await t.test('a unit that is enabled on its owner is reported until it is disabled', async () => {
    await alice.mustExec(['systemctl', 'enable', 'app']);
    await waitFor('the finding', hasWarning);
    match((await cluster.product.cli(['status'])).stdout, /systemctl disable app/);
    await cluster.event('resource.warning', { resource: 'app' });
    await alice.mustExec(['systemctl', 'disable', 'app']);
    await waitFor('no finding', async () => !(await hasWarning()));
    await cluster.event('resource.warning-cleared', { resource: 'app' });
  });

  await t.test('units, OCF agents, hooks and checks get the current epoch', async () => {
    for (const host of [bob, alice]) {
      await cluster.product.mustCli(['move', 'web', '--to', host.name, '--wait', '30s']);
      const expected = `web\n${(await cluster.status()).groups.web?.epoch}\n`;
      for (const name of ['unit', 'ocf', 'hook', 'check'])
        await waitFor(
          `the epoch in ${name}`,
          async () => (await host.exec(['cat', `/srv/${name}`])).stdout === expected,
        );
    }
  });

  await alice.mustExec(['systemctl', 'restart', 'lsb', 'no-status']);
  for (const group of Object.keys(DAEMONS).toReversed())
    await t.test(`the dead daemon of an init script is restarted in place: ${group}`, async () => {
      await alice.mustExec(['sh', '-c', `kill -9 $(cat /run/${group}.pid)`]);
      await cluster.event('resource.failed', { group });
      await waitFor(
        'a new daemon',
        async () => (await alice.exec(['sh', '-c', `kill -0 $(cat /run/${group}.pid)`])).code === 0,
      );
      await cluster.settled('running', { group, on: 'alice' });
    });

  await t.test('neither a script without a daemon nor a manual restart is a failure', async () => {
    const failures = (await cluster.events()).filter(
      ({ kind }) => kind === 'resource.failed' || kind === 'resource.stop-failed',
    );
    deepEqual(failures.map(({ group }) => group).toSorted(), Object.keys(DAEMONS));
    equal(await hasWarning(), false);
  });
});
