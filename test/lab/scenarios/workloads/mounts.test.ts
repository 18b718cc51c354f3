/**
 * A file system below a workload is released after fencing, although the workload's daemon hangs.
 * Covers: node-agent/resources/workload node-agent/resources/container node-agent/resources/vm node-agent/guard/mount.c
 */
import { deepEqual, match } from 'node:assert/strict';
import { stringify } from 'yaml';
import { disksUnavailable, SharedDisk } from '../../index.ts';
import { freezeAgent, startAgentAgain } from '../../product/packaged-node.ts';
import {
  composeProject,
  composeService,
  container,
  domain,
  hangDaemons,
  historyOf,
  resumeDaemons,
  runCompose,
  type Workload,
  writeGuestDisk,
} from '../../workloads/index.ts';
import { DEBIANS, workloadTest } from './stage.ts';

const directoryOf = (name: string) => `/srv/disks/${name}`;

// dockerd mounts such a volume once more, below /var/lib/docker
const project = composeProject('blog', 8083, {
  web: composeService('blog', ['data:/data']),
  volumes: { data: { driver_opts: { type: 'none', o: 'bind', device: `${directoryOf('blog')}/data` } } },
});
/** The project with its file on the disk, so that a standby has only the empty mount point. */
const projectOnDisk = {
  ...project,
  resource: { compose: directoryOf('blog') },
  rule: `compose=${directoryOf('blog')}`,
};

/** A project whose standby has the Compose file, but cannot read it without the disk. */
const news = composeProject('news', 8084, { web: { env_file: `${directoryOf('news')}/news.env` } });

const workloads = [
  news,
  container('docker', 'shop', 8081, ['--mount', `type=bind,source=${directoryOf('shop')},target=/data`]),
  container('podman', 'wiki', 8082, ['-v', `${directoryOf('wiki')}:/data`]),
  projectOnDisk,
  domain('billing', { disk: `${directoryOf('billing')}/guest.img` }),
];

const below = ({ name }: Workload) => {
  const where = { device: `/dev/${name}`, directory: directoryOf(name), fstype: 'ext4' };
  return [{ mount: { ...where, disk: 'shared', acceptRisk: 'shared-disk-without-watchdog' } }];
};

const skip = await disksUnavailable();

for (const debian of DEBIANS)
  workloadTest(
    'workloads on shared disks',
    { debian, workloads, allow: ['mount=/srv/disks/*'], skip },
    async (stage, t) => {
      const disks = new Map<string, SharedDisk>();
      await project.define(stage.owner);
      for (const { name } of workloads) {
        const disk = await SharedDisk.create(stage.cluster.lab, { name, sizeMb: 16 });
        disks.set(name, disk);
        for (const host of stage.hosts) await host.mustExec(['mkdir', '-p', directoryOf(name)]);
        await disk.fill(stage.owner, '/mnt', async () => {
          await stage.owner.mustExec(['mkdir', '/mnt/data']);
          await stage.owner.mustExec(['cp', '/srv/blog/compose.yaml', '/mnt']);
          await stage.owner.writeFile('/mnt/news.env', 'EDITION=1\n');
          await writeGuestDisk(stage.owner, '/mnt/guest.img');
        });
      }
      const mountedTwice = new Set<string>();
      const sampler = setInterval(() => {
        for (const [name, disk] of disks) if (disk.users().length > 1) mountedTwice.add(name);
      }, 10);
      t.after(() => clearInterval(sampler));
      const assertOnlyOnOwner = () => {
        for (const [name, disk] of disks) deepEqual(disk.users(), [stage.owner.name], `the disk of ${name}`);
        deepEqual([...mountedTwice], []);
      };

      await stage.step(t, 'the standby is eligible, although the files are not mounted there', async () => {
        await stage.deploy(workloads, { below });
        assertOnlyOnOwner();
      });

      await stage.step(t, 'a start that can read the files leaves another project of the same name alone', async () => {
        const { owner, standby, cluster } = stage;
        await standby.writeFile('/srv/other/compose.yaml', stringify({ services: { db: composeService('other') } }));
        await runCompose(standby, 'other', ['-p', 'news', 'up', '-d']);
        await stage.requestMove(standby, [news]);
        const { detail } = await cluster.event('resource.failed', { node: standby.name }, 90_000);
        match(detail, /another Compose project named news/);
        await stage.runOn(owner);
        deepEqual(await historyOf(standby, 'other'), ['start']);
        await runCompose(standby, 'other', ['-p', 'news', 'down']);
        await stage.command('cleanup', [news]);
        await stage.healthy();
      });

      await stage.step(t, 'a move releases the disks', async () => {
        const failures = async () => (await stage.cluster.events()).filter(({ kind }) => kind === 'resource.failed');
        const before = await failures();
        await stage.move(stage.standby);
        assertOnlyOnOwner();
        deepEqual(await failures(), before);
      });

      await stage.step(t, 'the guard releases the disks while the daemons hang', async () => {
        const { owner, standby } = stage;
        await hangDaemons(owner);
        await freezeAgent(owner, 'SIGKILL');
        await stage.runOn(standby);
        assertOnlyOnOwner();
        await resumeDaemons(owner);
        await startAgentAgain(owner);
        await stage.healthy();
      });

      await stage.step(t, 'the fenced node can run them again, on the disks', async () => {
        await stage.move(stage.standby);
        assertOnlyOnOwner();
        const listing = await stage.owner.mustExec([
          'sh',
          '-c',
          'for p in shop wiki blog; do stat -f -c %b /proc/$(pgrep -ox $p)/root/data; done; stat -f -c %b /srv/disks/shop',
        ]);
        deepEqual(new Set(listing.trim().split('\n')).size, 1, `sizes of the file systems at /data: ${listing}`);
      });

      await stage.step(t, 'a node that is cut off releases the disks while the daemons hang', async () => {
        const { owner, standby } = stage;
        await hangDaemons(owner);
        await owner.cut();
        await stage.runOn(standby);
        assertOnlyOnOwner();
      });
    },
  );
