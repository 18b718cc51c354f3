/**
 * A unit that Podman's Quadlet generates works as a `service`: its container is in the unit's cgroup.
 * Covers: node-agent/resources/service
 */
import { doesNotMatch, match } from 'node:assert/strict';
import { type Host, signalAll } from '../../index.ts';
import { freezeAgent, startAgentAgain } from '../../product/packaged-node.ts';
import { historyOf, IMAGE, LOG_DIR, WEB_DIR, type Workload } from '../../workloads/index.ts';
import { pidsOf } from '../steps.ts';
import { workloadTest } from './stage.ts';

const FILE = '/etc/containers/systemd/notes.container';
const UNIT = `[Container]
Image=${IMAGE}
Exec=/bin/serve notes
PublishPort=8084:80
Volume=${LOG_DIR}:/log
Volume=${WEB_DIR}:/www
[Service]
Restart=always
`;

async function install(host: Host, text: string): Promise<void> {
  await host.writeFile(FILE, text);
  await host.mustExec(['systemctl', 'daemon-reload']);
}

const notes: Workload = {
  name: 'notes',
  runtime: 'podman',
  processes: ['notes'],
  resource: { service: 'notes' },
  rule: 'service=notes.service',
  port: 8084,
  define: (host) => install(host, UNIT),
  start: async (host) => void (await host.mustExec(['systemctl', 'start', 'notes.service'])),
  remove: async (host) => void (await host.mustExec(['sh', '-ec', `rm ${FILE}; systemctl daemon-reload`])),
};

workloadTest('a Quadlet unit as a service', { debian: 13, workloads: [notes] }, async (stage, t) => {
  await stage.step(t, 'it starts without a may-run-twice warning, and moves', async () => {
    await stage.deploy([notes]);
    await stage.move(stage.standby);
  });

  await stage.step(t, 'it is restarted after a crash', async () => {
    signalAll(pidsOf(stage.owner, 'notes'), 'SIGKILL');
    await stage.until('a restart', async () => (await historyOf(stage.owner, 'notes')).length > 1);
    await stage.runOn(stage.owner);
  });

  await stage.step(t, 'the guard fences it, and the fenced node can run it again', async () => {
    const { owner, standby } = stage;
    await freezeAgent(owner, 'SIGKILL');
    await stage.runOn(standby);
    await startAgentAgain(owner);
    await stage.healthy();
    await stage.move(owner);
  });

  await stage.step(t, 'an [Install] section is refused, with a fix that works for a generated unit', async () => {
    const { standby } = stage;
    await install(standby, `${UNIT}[Install]\nWantedBy=multi-user.target\n`);
    const reason = await stage.until('a refusal', () => stage.refusal(standby, notes));
    t.diagnostic(reason);
    match(reason, /\[Install\]/);
    match(reason, /notes\.container/);
    doesNotMatch(reason, /systemctl disable/);
    await notes.define(standby);
    await stage.healthy();
  });
});
