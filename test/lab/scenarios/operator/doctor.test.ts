/**
 * `doctor` on real hosts: it reports each fault with a fix, the fix is run verbatim, and the finding clears.
 * Covers: cli/doctor cli/commands/doctor docs/internals/packaging.md
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Finding } from '../../../../cli/doctor/index.ts';
import { lanMac } from '../../hosts/network.ts';
import {
  type Cluster,
  disksUnavailable,
  documentOf,
  type Host,
  repoRoot,
  resources,
  SharedDisk,
  until,
  VIP,
} from '../../index.ts';
import { clusterTest, lanInterface, stateDir } from '../steps.ts';

const names = ['alice', 'bob'];
const place = '/srv/www';
const document = documentOf(names, [
  resources.vip,
  `      - mount: /dev/shared0 ${place} ext4`,
  '      - service: nginx',
  '      - ocf: { agent: "heartbeat:Dummy" }',
]);
const allow = [`mount=${place}`, 'service=nginx.service', 'ocf=heartbeat:Dummy'];

interface Report {
  readonly exit: number | null;
  readonly findings: readonly Finding[];
}

/** Runs the doctor on a host; with the administrator's token unless it is to check the node alone. */
async function runDoctor(cluster: Cluster, host: Host, args: readonly string[] = [], alone = false): Promise<Report> {
  const { product, lab } = cluster;
  const token = (await lab.arbiter.readFile(`${product.dataDir}/admin.token`)).trim();
  const env = alone ? {} : { HOLDFAST_TOKEN: token };
  const done = await host.exec([product.binary, 'doctor', '--json', ...args], { env });
  ok(done.stdout.startsWith('{'), done.stderr);
  const { schema, findings } = JSON.parse(done.stdout);
  equal(schema, 'holdfast/doctor/v1');
  return { exit: done.code, findings };
}

/** Ignored checks: they concern the underlying machine, or fail because the laboratory runs agents without a unit. */
const OF_THE_MACHINE: readonly Finding['check'][] = ['virtual-machine', 'clock', 'guard', 'agent'];

function problems({ findings }: Report): Finding[] {
  return findings.filter(({ level, check }) => level !== 'ok' && !OF_THE_MACHINE.includes(check));
}

const shown = (findings: readonly Finding[]) =>
  findings.map(({ check, subject, detail }) => `${check} ${subject}: ${detail}`);

clusterTest(
  'faults are injected one by one: doctor reports each with its fix, and the fix clears the finding',
  {
    hosts: names,
    init: 'systemd',
    services: ['nginx'],
    allow,
    document: null,
    timeoutMs: 300_000,
    skip: await disksUnavailable(),
  },
  async (cluster, t) => {
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    const { client } = cluster.lab;
    await SharedDisk.create(cluster.lab);
    await cluster.product.apply(document);
    await cluster.settled('running', { on: 'alice', deadlineMs: 60_000 });
    await cluster.healthy('web', 40_000);

    /** Waits until there are no findings. A node rechecks its refusals within seconds. */
    const waitForNoFindings = async (host: Host) => {
      let left: string[] = [];
      const hasNoFindings = async () => {
        left = shown(problems(await runDoctor(cluster, host)));
        return left.length === 0;
      };
      await until(hasNoFindings, { deadlineMs: 20_000, what: 'doctor to report no findings' }).catch(() =>
        deepEqual(left, []),
      );
    };
    /** Injects a fault, asserts the finding, and applies the fix. */
    const faultTest = async (
      what: string,
      options: {
        host?: Host;
        breaks: () => Promise<unknown>;
        finding: { check: Finding['check']; subject: string; detail: RegExp; fix: RegExp; level?: Finding['level'] };
        /** Applies the fix. Default: runs it as a command on the host. */
        repairs?: (fix: string) => Promise<unknown>;
      },
    ) =>
      t.test(what, async () => {
        const { host = bob, finding } = options;
        await options.breaks();
        const report = await runDoctor(cluster, host);
        const found = report.findings.find(
          ({ check, detail }) => check === finding.check && finding.detail.test(detail),
        );
        ok(found !== undefined, `${finding.detail} among ${shown(problems(report)).join('\n')}`);
        equal(found.subject, finding.subject);
        equal(found.level, finding.level ?? 'error');
        match(found.fix ?? '', finding.fix);
        ok(report.exit === 2 || finding.level === 'warning', `exit code ${report.exit}`);
        await (options.repairs ?? ((fix) => host.mustExec(['sh', '-c', fix])))(found.fix ?? '');
        await waitForNoFindings(host);
      });

    await t.test('a healthy cluster has no findings on the owner or the standby', async () => {
      await waitForNoFindings(alice);
      await waitForNoFindings(bob);
      const here = (await runDoctor(cluster, alice)).findings.find(({ check }) => check === 'addresses');
      match(here?.detail ?? '', /is on eth0 here, and nobody else answers for it/);
      const there = (await runDoctor(cluster, bob)).findings.find(({ check }) => check === 'addresses');
      match(there?.detail ?? '', new RegExp(`${lanMac(alice)} answers for ${VIP} on eth0, while alice runs the group`));
      equal((await cluster.status()).groups.web?.epoch, 1, 'doctor has disturbed nothing');
    });

    await t.test(
      'without a token only the node is checked, and checks that need the coordinator are unknown',
      async () => {
        const report = await runDoctor(cluster, bob, [], true);
        const address = report.findings.find(({ check }) => check === 'addresses');
        equal(address?.level, 'unknown');
        match(address?.detail ?? '', /is unknown: the coordinator was not asked/);
        ok(!report.findings.some(({ check }) => check === 'nodes'));
      },
    );

    const policy = `${stateDir}/policy.yaml`;
    await faultTest('a line of the policy is missing', {
      breaks: async () => {
        const text = await bob.readFile(policy);
        await bob.writeFile(policy, text.replace(/^ {2}service:.*$/m, '  service: [other.service]'), 0o644);
      },
      finding: {
        check: 'policy',
        subject: 'web/nginx',
        detail: /policy\.yaml:\d+: unit "nginx\.service" is not allowed/,
        fix: /^holdfast policy allow service=nginx\.service$/,
      },
      repairs: async (fix) => {
        await bob.mustExec(['sh', '-c', `PATH=${dirname(cluster.product.binary)}:$PATH; ${fix}`]);
        await cluster.healthy('web', 30_000);
      },
    });

    await faultTest('the package with an OCF agent is missing', {
      breaks: () => bob.mustExec(['mv', '/usr/lib/ocf/resource.d/heartbeat/Dummy', '/srv/Dummy']),
      finding: {
        check: 'packages',
        subject: 'web/dummy',
        detail: /not installed/,
        fix: /^apt-get install resource-agents$/,
      },
      repairs: () => bob.mustExec(['mv', '/srv/Dummy', '/usr/lib/ocf/resource.d/heartbeat/Dummy']),
    });

    await faultTest('a program for file systems is missing', {
      breaks: () => bob.mustExec(['mv', '/usr/sbin/blkid', '/srv/blkid']),
      finding: { check: 'packages', subject: 'blkid', detail: /is not installed/, fix: /^apt-get install util-linux$/ },
      repairs: () => bob.mustExec(['mv', '/srv/blkid', '/usr/sbin/blkid']),
    });

    await faultTest('the unit is enabled at boot', {
      breaks: () => bob.mustExec(['systemctl', 'enable', 'nginx.service']),
      finding: {
        check: 'units',
        subject: 'web/nginx',
        detail: /is enabled at boot/,
        fix: /^systemctl disable nginx\.service$/,
      },
    });

    await faultTest('the unit is masked', {
      breaks: () => bob.mustExec(['systemctl', 'mask', 'nginx.service']),
      finding: { check: 'units', subject: 'web/nginx', detail: /is masked/, fix: /^systemctl unmask nginx\.service$/ },
    });

    await faultTest('a line of /etc/fstab mounts the file system at boot', {
      breaks: async () => {
        await bob.writeFile('/etc/fstab', `# of the machine\n/dev/shared0 ${place} ext4 defaults 0 2\n`);
        await bob.mustExec(['systemctl', 'daemon-reload']);
      },
      finding: {
        check: 'mounts',
        subject: 'web/mount-srv-www',
        detail: /\/etc\/fstab:2 mounts \/dev\/shared0/,
        fix: /^sed -i '2d' \/etc\/fstab/,
      },
    });

    await faultTest('a mount unit mounts the file system at boot', {
      breaks: async () => {
        await bob.writeFile(
          '/etc/systemd/system/srv-www.mount',
          `[Mount]\nWhat=/dev/shared0\nWhere=${place}\nType=ext4\n[Install]\nWantedBy=multi-user.target\n`,
        );
        await bob.mustExec(['systemctl', 'daemon-reload']);
        await bob.mustExec(['systemctl', 'enable', 'srv-www.mount']);
      },
      finding: {
        check: 'mounts',
        subject: 'web/mount-srv-www',
        detail: /srv-www\.mount is started at boot/,
        fix: /^systemctl disable srv-www\.mount$/,
      },
    });

    const number = (await bob.mustExec(['stat', '-c', '%Hr %Lr', '/dev/shared0'])).trim().split(' ');
    await faultTest('the device is not there', {
      breaks: () => bob.mustExec(['rm', '/dev/shared0']),
      finding: {
        check: 'mounts',
        subject: 'web/mount-srv-www',
        detail: /the device \/dev\/shared0 is not there/,
        fix: /lsblk/,
      },
      repairs: () => bob.mustExec(['mknod', '/dev/shared0', 'b', ...number]),
    });

    await faultTest('announcements of others are dropped', {
      breaks: () => bob.mustExec(['sysctl', '-w', `net.ipv4.conf.${lanInterface}.drop_gratuitous_arp=1`]),
      finding: {
        check: 'network-settings',
        level: 'warning',
        subject: `web/vip-${VIP}`,
        detail: /drop_gratuitous_arp is 1/,
        fix: /^sysctl -w net\.ipv4\.conf\.eth0\.drop_gratuitous_arp=0/,
      },
    });

    await faultTest('the state directory can be written by others', {
      breaks: () => bob.mustExec(['chmod', '777', stateDir]),
      finding: {
        check: 'state-directory',
        subject: stateDir,
        detail: /can be written by group or others/,
        fix: /^chmod go-w /,
      },
      repairs: async (fix) => {
        await bob.mustExec(['sh', '-c', fix]);
        await cluster.healthy('web', 30_000);
      },
    });

    const leaves = async () => {
      await client.mustExec(['ip', 'address', 'delete', `${VIP}/24`, 'dev', lanInterface]);
    };
    const arrives = () => client.mustExec(['ip', 'address', 'add', `${VIP}/24`, 'dev', lanInterface]);
    await faultTest('a foreign host has the address too', {
      host: alice,
      breaks: arrives,
      finding: {
        check: 'addresses',
        subject: `web/vip-${VIP}`,
        detail: new RegExp(`is on eth0 here, and ${lanMac(client)} answers for it too`),
        fix: new RegExp(`on the machine with the hardware address ${lanMac(client)}: ip address delete ${VIP}`),
      },
      repairs: leaves,
    });
    await cluster.product.mustCli(['group', 'stop', 'web', '--wait', '60s']);
    await faultTest('a foreign host has the address, and no node', {
      breaks: arrives,
      finding: {
        check: 'addresses',
        subject: `web/vip-${VIP}`,
        detail: /in use on the segment of eth0 by .*no node runs the group/,
        fix: /^on the machine/,
      },
      repairs: leaves,
    });
    await t.test(
      'an agent that does not run is named on its node and in the cluster, and runs as the documented unit',
      async () => {
        await cluster.product.agent(bob).stop('SIGTERM');
        const report = await runDoctor(cluster, bob);
        ok(
          report.findings.some(
            ({ check, level, detail }) => check === 'agent' && level === 'error' && /cannot run any group/.test(detail),
          ),
        );
        await until(
          async () => {
            const { findings } = await runDoctor(cluster, cluster.host('alice'), [
              '--cluster-only',
              '--url',
              cluster.product.url,
              '--cluster',
              cluster.product.cluster,
            ]);
            return findings.some(
              ({ check, level, subject, fix }) =>
                check === 'nodes' && level === 'error' && subject === 'bob' && /enable --now holdfast,/.test(fix ?? ''),
            );
          },
          { deadlineMs: 20_000, what: 'bob to be lost' },
        );
        const [, unit = ''] =
          /```ini [^\n]*system\/holdfast\.service\n(.*?)```/s.exec(
            await readFile(join(repoRoot, 'docs/internals/packaging.md'), 'utf8'),
          ) ?? [];
        const own = unit.replace('/usr/local/lib/holdfast/holdfast', cluster.product.binary);
        const run = async (name: string, text: string) => {
          await bob.writeFile(`/etc/systemd/system/${name}`, text);
          await bob.mustExec(['systemctl', 'daemon-reload']);
          await bob.mustExec(['systemctl', 'start', name]);
          await cluster.event('agent.started', { node: 'bob' });
          await until(
            async () =>
              !(await runDoctor(cluster, bob)).findings.some(({ detail }) => /cannot run any group/.test(detail)),
            {
              deadlineMs: 20_000,
              what: 'the agent to answer',
            },
          );
          return (await runDoctor(cluster, bob)).findings.filter(({ check }) => check === 'agent');
        };
        const bad = await run(
          'ha.service',
          own
            .replace(/^(KillMode|Delegate|RestartSec)=.*$/gm, '')
            .replace('Restart=always', 'Restart=on-failure\nRestartSec=5s'),
        );
        const output = shown(bad).join('\n');
        for (const part of [
          /KillMode=control-group/,
          /Delegate= is off/,
          /Restart=on-failure/,
          /RestartSec=5000 ms/,
          /does not start at boot/,
          /is not called holdfast\.service/,
        ])
          match(output, part);
        for (const { fix = '', detail } of bad)
          if (!/is not called/.test(detail)) await bob.mustExec(['sh', '-c', fix]);
        await until(
          async () => {
            const { findings } = await runDoctor(cluster, bob);
            const left = shown(findings.filter(({ check, level }) => check === 'agent' && level !== 'ok'));
            return left.length === 1 && /is not called/.test(left[0] ?? '');
          },
          { deadlineMs: 20_000, what: 'only the name of the unit to be left' },
        );
        await bob.mustExec(['systemctl', 'disable', 'ha.service']);
        await bob.mustExec(['systemctl', 'stop', 'ha.service']);
        await bob.mustExec(['rm', '-r', '/etc/systemd/system/ha.service', '/etc/systemd/system/ha.service.d']);
        await bob.writeFile('/etc/systemd/system/holdfast.service', own);
        await bob.mustExec(['systemctl', 'daemon-reload']);
        await bob.mustExec(['systemctl', 'enable', 'holdfast.service']);
        deepEqual(shown(await run('holdfast.service', own)), [
          'agent agent: runs as holdfast.service, and is restarted whenever it exits',
        ]);
        await until(async () => problems(await runDoctor(cluster, bob)).length === 0, {
          deadlineMs: 30_000,
          what: 'doctor to report no findings',
        });
      },
    );
  },
);
