/**
 * Processes that an OCF agent starts and that leave the group's cgroup: through `su -`, whose session logind moves to
 * its own scope, or as with `podman run`. A process list taken from outside never shows them on two nodes.
 * Covers: node-agent/guard node-agent/resources/ocf node-agent/system/cgroup node-agent/system/process
 */
import { deepEqual, doesNotMatch, match } from 'node:assert/strict';
import { globSync } from 'node:fs';
import { test } from 'node:test';
import { Cluster, type Host, labUnavailable, monotonicMs, until } from '../../index.ts';

const missing = ['/usr/lib/systemd/systemd-logind', '/{usr/,}lib/*/security/pam_systemd.so'].some(
  (file) => globSync(file).length === 0,
);
const skip = labUnavailable() ?? (missing ? 'needs logind and its PAM module (apt-get install libpam-systemd)' : false);
const hosts = ['alice', 'bob'];
const programs = ['lab-session', 'lab-container', 'lab-unit'];
/** A typical vendor unit: it opens a session shortly after its start, with a process that outlives the unit. */
const UNIT = `[Service]
ExecStart=/bin/su - app -c "/usr/local/bin/lab-unit 86400 & wait"
`;

/** Starts its daemon as podman does: forked twice, in a scope that somebody else has made. */
const CONTAINER = `#!/bin/sh
pidfile=/run/lab-container.pid
alive() { [ -s $pidfile ] && [ "$(cat "/proc/$(cat $pidfile)/comm" 2>/dev/null)" = lab-container ]; }
case "$1" in
  meta-data) echo '<?xml version="1.0"?><resource-agent name="container" version="1"><version>1.1</version><parameters/><actions>
<action name="start" timeout="20s"/><action name="stop" timeout="20s"/><action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>';;
  start)
    alive && exit 0
    scope="$(findmnt --noheadings --first-only --output TARGET --types cgroup2)/machine.slice/libpod-1.scope"
    mkdir -p "$scope"
    (echo 0 > "$scope/cgroup.procs"; setsid sh -c "/usr/local/bin/lab-container 86400 & echo \\$! > $pidfile; wait" > /dev/null 2>&1 &)
    until alive; do sleep 0.1; done;;
  stop) alive && kill "$(cat $pidfile)"; while alive; do sleep 0.1; done;;
  monitor) alive || exit 7;;
  *) exit 3;;
esac
`;

/** Unmasks and starts D-Bus and logind. */
const LOGIND = `cd /etc/systemd/system && rm -f dbus.service dbus.socket systemd-logind.service dbus-org.freedesktop.login1.service
systemctl daemon-reload && systemctl start dbus.socket dbus.service systemd-logind`;
const USER = `echo 'app:x:4321:4321::/home/app:/bin/sh' >> /etc/passwd; echo 'app:x:4321:' >> /etc/group
echo 'app:*:19000:0:99999:7:::' >> /etc/shadow; install -d -o 4321 -g 4321 /home/app`;

async function equip(host: Host): Promise<void> {
  await host.mustExec(['sh', '-ec', `${USER}\n${LOGIND}`]);
  await host.writeFile('/usr/lib/ocf/resource.d/holdfast-test/container', CONTAINER, 0o755);
  await host.writeFile('/etc/systemd/system/lab-unit.service', UNIT);
  await host.mustExec(['systemctl', 'daemon-reload']);
  for (const program of programs) await host.mustExec(['cp', '/usr/bin/sleep', `/usr/local/bin/${program}`]);
}

test('processes that have left the control group end with the lease, with or without an agent, and with a planned move', {
  skip,
  timeout: 240_000,
}, async (t) => {
  const params = { binfile: '/usr/local/bin/lab-session', cmdline_options: '86400', user: 'app' };
  const allow = Object.entries(params).map(([name, value]) => `ocf=heartbeat:anything:${name}=${value}`);
  await using cluster = await Cluster.start({
    hosts,
    init: 'systemd',
    services: [],
    document: null,
    allow: [...allow, 'ocf=holdfast-test:container', 'service=lab-unit.service'],
    observe: { processes: programs },
  });
  for (const name of hosts) await equip(cluster.host(name));
  await cluster.product.apply(`cluster: lab
nodes: [alice, bob]
groups:
  app:
    on: [alice, bob]
    resources:
      - ocf: { agent: "heartbeat:anything", params: ${JSON.stringify(params)} }
      - ocf: { agent: "holdfast-test:container" }
      - service: lab-unit
`);
  await cluster.settled('running', { group: 'app', on: 'alice' });

  const cgroupOf = async (host: Host, program: string) =>
    await host.mustExec(['sh', '-c', `cat /proc/$(pgrep -x ${program})/cgroup`]);
  match(await cgroupOf(cluster.host('alice'), 'lab-session'), /^0::.*\/session-.*\.scope$/m, 'logind has it');
  doesNotMatch(await cgroupOf(cluster.host('alice'), 'lab-container'), /holdfast-groups/);

  /** Waits until the node's guard knows this many sessions of the unit. It cannot kill a session it does not know. */
  const known = async (node: string, sessions: number) => {
    const ask = `const s = require('node:net').connect('/var/lib/holdfast/guard.sock', () => s.write('state\\n'));
      let text = ''; s.on('data', (d) => { text += d; if (text.endsWith('end\\n')) { process.stdout.write(text); s.end(); } });`;
    const count = async () =>
      (await cluster.host(node).mustExec([process.execPath, '-e', ask])).match(/^hold .*\/session-.*\.scope$/gm)
        ?.length;
    await until(async () => (await count()) === sessions, {
      deadlineMs: 8_000,
      what: `${sessions} sessions in the guard`,
    });
  };

  const movesTo = async (node: string, how: string, act: () => Promise<void>, sessions = 1) => {
    await t.test(how, async (step) => {
      await cluster.healthy('app');
      await known(node === 'bob' ? 'alice' : 'bob', sessions);
      const sinceMs = monotonicMs();
      await act();
      await cluster.settled('running', { group: 'app', on: node, deadlineMs: 40_000 });
      step.diagnostic(`on ${node} after ${Math.round(monotonicMs() - sinceMs)} ms`);
      for (const program of programs) {
        await until(() => cluster.observer.runners(program).join() === node, {
          deadlineMs: 20_000,
          what: `${program} to run on ${node} alone, not on ${cluster.observer.runners(program).join(' and ')}`,
        });
        deepEqual(await cluster.observer.processOverlaps(program), []);
      }
    });
  };
  const [alice, bob] = hosts.map((name) => cluster.product.agent(cluster.host(name)));
  if (alice === undefined || bob === undefined) throw new Error('no agents');

  // by hand, which leaves a process of the first session behind: both are the unit's
  const unitsOf = async () => (await cluster.host('alice').exec(['pgrep', '-x', 'lab-unit'])).stdout.trim().split('\n');
  await known('alice', 1);
  await cluster.host('alice').mustExec(['systemctl', 'restart', 'lab-unit.service']);
  await until(async () => (await unitsOf()).length === 2, { deadlineMs: 20_000, what: 'two sessions of the unit' });

  await movesTo('bob', 'the agent is stopped, and its guard fires', () => alice.stop('SIGTERM'), 2);
  await alice.start();

  await movesTo('alice', 'the agent hangs', async () => {
    bob.restart = 'no';
    bob.kill('SIGSTOP');
  });
  await bob.process?.exited;
  await bob.start();

  await movesTo('bob', 'the node is cut off, and its agent stops by force', () => cluster.host('alice').cut());
  await cluster.host('alice').mend();

  await movesTo('alice', 'the group is moved', async () => {
    await cluster.product.mustCli(['move', 'app', '--to', 'alice', '--wait', '40s']);
  });
});
