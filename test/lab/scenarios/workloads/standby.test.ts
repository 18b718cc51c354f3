/**
 * A standby reports what would keep it from running or fencing a workload, before any failover, until it is repaired.
 * Covers: node-agent/resources/workload node-agent/resources/container node-agent/resources/vm
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import type { Host } from '../../index.ts';
import {
  container,
  defaultDisk,
  firmwareLog,
  IMAGE,
  importImage,
  LIBVIRT_CGROUPS,
  logOf,
  type Workload,
} from '../../workloads/index.ts';
import { billing, blog, DEBIANS, EACH_TYPE, type Stage, shop, wiki, workloadTest } from './stage.ts';

interface Defect {
  readonly workload: Workload;
  /** What the refusal must name. */
  readonly names: RegExp;
  inject(host: Host): Promise<unknown>;
  repair(host: Host): Promise<unknown>;
}

const shell = (script: string) => (host: Host) => host.mustExec(['sh', '-ec', script]);

const missing = (workload: Workload, names: RegExp): Defect => ({
  workload,
  names,
  inject: workload.remove,
  repair: workload.define,
});

/** The container is created again with other options. */
function recreated(workload: Workload, engine: 'docker' | 'podman', options: readonly string[], names: RegExp): Defect {
  const defective = container(engine, workload.name, workload.port ?? 0, options);
  return {
    workload,
    names,
    inject: (host) => workload.remove(host).then(() => defective.define(host)),
    repair: (host) => defective.remove(host).then(() => workload.define(host)),
  };
}

const disk = defaultDisk(billing.name);

const inPod: Defect = {
  workload: wiki,
  names: /\bpod\b/,
  inject: shell(`podman rm wiki; podman pod create --infra=false --name team
podman create --pod team --name wiki ${IMAGE} /bin/serve wiki`),
  repair: (host) => host.mustExec(['podman', 'pod', 'rm', '--force', 'team']).then(() => wiki.define(host)),
};

/** The defects of one round concern different workloads, and are injected together. */
const ROUNDS: Readonly<Record<string, readonly Defect[]>> = {
  'a missing container, Compose file or domain': [
    missing(shop, /shop/),
    missing(wiki, /wiki/),
    missing(blog, /\/srv\/blog/),
    missing(billing, /billing/),
  ],
  'a missing image or disk, or a restart policy of Podman': [
    {
      workload: blog,
      names: /localhost\/lab:1/,
      inject: shell(`docker tag ${IMAGE} localhost/kept:1; docker rmi ${IMAGE}`),
      repair: (host) => importImage(host, 'docker'),
    },
    {
      workload: billing,
      names: /billing\.img/,
      inject: shell(`mv ${disk} ${disk}.away`),
      repair: shell(`mv ${disk}.away ${disk}`),
    },
    recreated(wiki, 'podman', ['--restart', 'always'], /restart/),
  ],
  '--rm, a pod, or libvirt-guests with ON_BOOT=start': [
    recreated(shop, 'docker', ['--rm'], /--rm/),
    inPod,
    {
      workload: billing,
      names: /ON_BOOT/,
      inject: shell('echo ON_BOOT=start >>/etc/default/libvirt-guests'),
      repair: shell('sed -i /^ON_BOOT=/d /etc/default/libvirt-guests'),
    },
  ],
  'the cgroupfs driver of Docker': [
    {
      workload: shop,
      names: /cgroupfs/,
      inject: shell(`echo '{ "exec-opts": ["native.cgroupdriver=cgroupfs"] }' >/etc/docker/daemon.json
systemctl restart docker.service`),
      repair: shell('rm /etc/docker/daemon.json; systemctl restart docker.service'),
    },
  ],
};

async function isReportedUntilRepaired(stage: Stage, defects: readonly Defect[], log: (text: string) => void) {
  const { standby } = stage;
  const before = await stage.instances();
  for (const { inject } of defects) await inject(standby);
  for (const { workload, names } of defects) {
    let reason: string | undefined;
    await stage.until(`${standby.name} to refuse ${workload.name} with ${names}`, async () => {
      reason = await stage.refusal(standby, workload);
      return names.test(reason ?? '');
    });
    log(`${workload.name}: ${reason}`);
    const { candidates } = await stage.cluster.why(workload.name);
    const candidate = candidates.find(({ node }) => node === standby.name);
    equal(candidate?.eligible, false);
    match(JSON.stringify(candidate), names);
  }
  for (const { repair } of defects) await repair(standby);
  await stage.healthy();
  deepEqual(await stage.instances(), before, 'the owner is not disturbed');
}

for (const debian of DEBIANS)
  workloadTest('a standby reports defects of workloads', { debian, workloads: EACH_TYPE }, async (stage, t) => {
    await stage.deploy(EACH_TYPE);
    for (const [name, defects] of Object.entries(ROUNDS))
      await stage.step(t, name, () => isReportedUntilRepaired(stage, defects, (text) => t.diagnostic(text)));
    await stage.step(t, 'the repaired standby runs the workloads', () => stage.move(stage.standby));

    await stage.step(t, 'a guest that libvirt gives no cgroup is never resumed', async () => {
      const { owner, standby } = stage;
      const failure = { node: standby.name, group: billing.name };
      const before = await logOf(standby, firmwareLog(billing.name));
      await shell(`rm ${LIBVIRT_CGROUPS}; systemctl daemon-reload; systemctl restart libvirtd.service`)(standby);
      await stage.requestMove(standby, [billing]);
      t.diagnostic((await stage.cluster.event('resource.failed', failure, 60_000)).detail);
      await stage.runOn(owner);
      equal(await logOf(standby, firmwareLog(billing.name)), before);
    });
  });
