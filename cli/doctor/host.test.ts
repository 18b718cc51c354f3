/** Findings about the machine, the agent, its guard, its state directory and the connection to the coordinator. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Membership } from '../../node-agent/link/identity.ts';
import type { DiagnosedOf } from '../../node-agent/resources/index.ts';
import { journalFindings, writeBackFindings } from '../../node-agent/resources/mount/diagnose.ts';
import { timeoutFindings } from '../../node-agent/resources/ocf/diagnose.ts';
import { customTiming, LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import type { DeclaredTimes } from '../../schemas/resources/index.ts';
import {
  type AgentProcessFacts,
  agentFindings,
  type GuardFacts,
  guardFindings,
  type StateDirFacts,
  stateDirFindings,
} from './agent.ts';
import { coordinatorFindings, membershipFindings } from './coordinator.ts';
import { type Declared, wanted } from './declared.ts';
import { type MachineFacts, machineFindings, maxSlewPpm } from './machine.ts';
import { runDiagnoses } from './resources.ts';
import { declaredBy, expectFindings } from './testing/findings.ts';

type Expected = readonly [RegExp, RegExp?];

const machine: MachineFacts = {
  kernel: '6.1.0-30-amd64',
  cgroupFault: undefined,
  hasCgroup2Mount: true,
  family: 'debian',
  clockSource: 'tsc',
  clockSources: ['tsc', 'hpet'],
  chronySlewPpm: undefined,
  virtual: undefined,
  container: undefined,
};
const machineTable: readonly (readonly [string, Partial<MachineFacts>, string, Expected])[] = [
  ['a current kernel', {}, 'kernel', [/^ok Linux 6\.1\.0-30-amd64/]],
  ['the kernel of RHEL 8', { kernel: '4.18.0-553.el8_10.x86_64' }, 'kernel', [/^ok/]],
  ['an old kernel', { kernel: '4.12.14-197' }, 'kernel', [/^error .*older than 4\.18/, /newer kernel/]],
  [
    'no cgroup v2',
    { cgroupFault: 'unmounted', hasCgroup2Mount: false },
    'kernel',
    [/^error .*only addresses/, /^mount -t cgroup2/],
  ],
  [
    'cgroup v1 on RHEL 8',
    { cgroupFault: 'legacy', hasCgroup2Mount: false, family: 'rhel' },
    'kernel',
    [/^error .*cgroup v1: only addresses/, /^grubby .*unified_cgroup_hierarchy=1/],
  ],
  [
    'cgroup v1 with a cgroup2 mount',
    { cgroupFault: 'legacy' },
    'kernel',
    [/^error .*cgroup v1: units, containers and guests cannot/, /update-grub/],
  ],
  ['cgroup v1 in a container', { cgroupFault: 'legacy', container: 'lxc' }, 'kernel', [/^error/, /its host/]],
  [
    'chrony on RHEL',
    { chronySlewPpm: 1_000, family: 'rhel' },
    'chrony',
    [/^warning/, />>.etc.chrony.conf .* chronyd$/],
  ],
  ['a monotonic clock', {}, 'time of day', [/^ok .*is not needed/]],
  ['a clock source of its own', {}, 'clock source', [/^ok clock source: tsc/]],
  [
    'a clock that counts interrupts',
    { clockSource: 'refined-jiffies' },
    'clock source',
    [/^warning .*loses time/, /dmesg/],
  ],
  ['no word on the clock', { clockSource: undefined }, 'clock source', [/^unknown/]],
  [
    'chrony as it is shipped',
    { chronySlewPpm: 83_333.333 },
    'chrony',
    [/^warning .*8\.3 % fast or slow.*leases allow for 0\.1 % in all/, /maxslewrate 500/],
  ],
  ['bare metal', {}, 'bare metal', [/^ok/]],
  [
    'a virtual machine',
    { virtual: 'QEMU' },
    'virtual machine',
    [/^warning .*QEMU: paused.*no lease survives/, /node drain/],
  ],
  ['a container', { container: 'lxc' }, 'container', [/^warning .*lxc: freezing it/, /node drain/]],
];
for (const [what, differs, subject, expected] of machineTable)
  test(`the machine: ${what}`, () => {
    const about = ({ subject: one, check }: { subject: string; check: string }) => one === subject || check === subject;
    expectFindings(machineFindings({ ...machine, ...differs }).filter(about), [expected]);
  });

test('chrony is not reported if it is rate-limited or not running; its last setting wins', () => {
  for (const chronySlewPpm of [undefined, 500])
    assert.ok(!machineFindings({ ...machine, chronySlewPpm }).some(({ subject }) => subject === 'chrony'));
  assert.equal(maxSlewPpm(['pool x\n# maxslewrate 1\nmaxslewrate 1000\n', 'MaxSlewRate 500']), 500);
  assert.equal(maxSlewPpm(['pool x']), undefined);
});

const supervision = {
  load: 'loaded',
  file: 'enabled',
  restart: 'always',
  restartMs: 200,
  killMode: 'process',
  delegate: true,
};
const agent: AgentProcessFacts = {
  stateDir: '/var/lib/holdfast',
  answers: true,
  pid: 42,
  unit: 'holdfast.service',
  supervision,
  runsServices: true,
};
const stopped: Partial<AgentProcessFacts> = { answers: false, pid: undefined, unit: undefined };
const without = { ...supervision, load: 'not-found', file: '' };
const agentTable: readonly (readonly [string, Partial<AgentProcessFacts>, ...Expected[]])[] = [
  ['as documented', {}, [/^ok agent: runs as holdfast\.service/]],
  [
    'not running, with its unit',
    stopped,
    [/^error agent: is not running/, /^systemctl enable --now holdfast\.service$/],
  ],
  [
    'not running, without a unit',
    { ...stopped, supervision: without },
    [/^error agent: is not running/, /^holdfast agent, or as a unit/],
  ],
  [
    'running and silent',
    { answers: false },
    [/^error agent: process 42 does not answer/, /^check its log: journalctl -u holdfast\.service$/],
  ],
  [
    'running without a unit',
    { unit: undefined, supervision: without },
    [/^warning agent: does not run in a systemd unit/, /run it as holdfast\.service/],
  ],
  [
    'where systemd is not',
    { supervision: { unreadable: 'systemd does not run here' } },
    [/^unknown agent: .*systemd does not run here/],
  ],
  [
    'killed with all it runs',
    { supervision: { ...supervision, killMode: 'control-group' } },
    [
      /^error .*KillMode=control-group/,
      /KillMode=process >\/etc\/systemd\/system\/holdfast\.service\.d\/holdfast-killmode\.conf && systemctl daemon-reload && systemctl restart holdfast\.service$/,
    ],
  ],
  [
    'not delegated',
    { supervision: { ...supervision, delegate: false } },
    [/^warning .*Delegate= is off/, /Delegate=pids/],
  ],
  [
    'not started again',
    { supervision: { ...supervision, restart: 'on-failure' } },
    [/^warning .*Restart=on-failure/, /Restart=always/],
  ],
  [
    'started again too late for the lease',
    { supervision: { ...supervision, restartMs: 1_300 } },
    [/^warning .*not be back within 1500 ms \(lease 4000 − forced stop 1500 − .* 1000\)/, /RestartSec=10ms/],
  ],
  [
    'not started at boot',
    { supervision: { ...supervision, file: 'disabled' } },
    [/^warning .*is disabled: it does not start at boot/, /^systemctl enable holdfast\.service$/],
  ],
  [
    'of another name, with services',
    { unit: 'ha.service' },
    [/^warning ha\.service: is not called holdfast\.service/, /rename it/],
  ],
  ['of another name, without services', { unit: 'ha.service', runsServices: false }, [/^ok/]],
];
for (const [what, differs, ...expected] of agentTable)
  test(`an agent ${what}`, () =>
    expectFindings(agentFindings({ ...agent, ...differs }, LEASE_PROFILES.default), expected));

test('an agent whose lease is too short for any restart delay', () =>
  expectFindings(agentFindings(agent, customTiming(700, 200)), [[/^warning .*not be back within/, /longer lease/]]));

const guard: GuardFacts = { pid: 7, locked: true, realtime: true, oomExempt: true, old: undefined };
const guardTable: readonly (readonly [string, Partial<GuardFacts>, ...Expected[]])[] = [
  ['with all protections', {}, [/^ok guard/]],
  ['that does not run', { pid: undefined }, [/^unknown guard: is not running/]],
  [
    'without any',
    { locked: false, realtime: false, oomExempt: false },
    [/^warning .*not locked/, /CAP_IPC_LOCK/],
    [/^warning .*real-time/, /CAP_SYS_NICE/],
    [/^warning .*OOM killer/, /CAP_SYS_RESOURCE/],
  ],
  [
    'from before an upgrade',
    { old: 'the group db has fired there' },
    [/^warning .*not the same version.*db has fired/, /systemctl restart holdfast/],
  ],
];
for (const [what, differs, ...expected] of guardTable)
  test(`a guard ${what}`, () => expectFindings(guardFindings({ ...guard, ...differs }), expected));

const state: StateDirFacts = {
  path: '/var/lib/holdfast',
  mode: 0o700,
  uid: 0,
  identityProblem: undefined,
  fileSystem: 'ext4',
  readOnly: false,
  freeBytes: 2 ** 33,
  freeFiles: 100_000,
};
const stateTable: readonly (readonly [string, Partial<StateDirFacts>, ...Expected[]])[] = [
  ['as join makes it', {}, [/^ok \/var\/lib\/holdfast: private, on ext4; 8192 MiB/]],
  ['of another user', { uid: 1000 }, [/^error .*belongs to uid 1000/, /^chown root \/var\/lib\/holdfast$/]],
  [
    'that others may write',
    { mode: 0o777 },
    [/^error .*can be written by group or others/, /^chmod go-w \/var\/lib\/holdfast$/],
  ],
  [
    'with a key that others may read',
    {
      identityProblem: {
        message: '/k can be read by others (mode 644), …: remove the node, or, if you are sure, chmod 600 /k',
        fix: 'chmod 600 /k',
      },
    },
    [/^error .*can be read by others/, /^chmod 600 \/k$/],
  ],
  [
    'with a damaged identity',
    { identityProblem: { message: '/n is damaged', fix: undefined } },
    [/^error .*damaged/, /node remove/],
  ],
  ['in memory', { fileSystem: 'tmpfs' }, [/^error .*lost on reboot/, /move it to a disk/]],
  ['that is read-only', { readOnly: true }, [/^error .*read-only/, /dmesg/]],
  ['with little space', { freeBytes: 20 << 20 }, [/^warning .*20 MiB/, /df -h/]],
  ['that is full', { freeBytes: 0 }, [/^error .*no epoch can be written/, /df -h/]],
  ['without files left', { freeFiles: 0 }, [/^error .*no epoch can be written/, /df -i/]],
  ['of a file system that does not count files', { freeFiles: Number.POSITIVE_INFINITY }, [/^ok .*no limit of files/]],
];
for (const [what, differs, ...expected] of stateTable)
  test(`a state directory ${what}`, () => expectFindings(stateDirFindings({ ...state, ...differs }), expected));

const url = 'https://ha.example.org/';
const tripTable: readonly (readonly [
  string,
  Parameters<typeof coordinatorFindings>[0]['trips'],
  keyof typeof LEASE_PROFILES,
  ...Expected[],
])[] = [
  ['fast enough', [3.2, 4.1], 'default', [/^ok .*answers within 4\.1 ms; a renewal is retried after 500 ms/]],
  ['too slow for comfort', [180, 215], 'default', [/^warning .*up to 215 ms/, /lease: wan/]],
  [
    'too slow for the lease',
    [480],
    'default',
    [/^error .*after the last retry of a renewal 500 ms are left/, /lease: wan/],
  ],
  ['slow, with time enough', [480], 'wan', [/^ok/]],
  ['too slow for a short lease only', [100], 'fast', [/^warning/, /lease: wan/]],
  ['near enough', [2], 'lan', [/^ok .*within 2\.0 ms; a renewal is retried after 60 ms/]],
  ['too far away', [30], 'lan', [/^warning .*and 15 ms to batch/, /lease: fast/]],
  [
    'not there',
    { unreachable: 'connect ECONNREFUSED' },
    'default',
    [
      /^error .*cannot be reached from here: connect ECONNREFUSED/,
      /^check .*curl https:\/\/ha\.example\.org\/healthz$/,
    ],
  ],
  [
    'unhealthy',
    { unhealthy: 'the coordinator cannot write' },
    'default',
    [/^error .*cannot write/, /^check the coordinator’s machine/],
  ],
  [
    'not trusted by the clock of this machine',
    { unreachable: 'its certificate is not valid yet by the clock of this machine, which says …', byClock: true },
    'default',
    [/^error .*by the clock of this machine/, /^timedatectl/],
  ],
];
for (const [what, trips, lease, ...expected] of tripTable)
  test(`a coordinator that is ${what} (${lease})`, () =>
    expectFindings(coordinatorFindings({ url, trips }, LEASE_PROFILES[lease]), expected));

const node = { url, cluster: 'shop', node: 'bob', clusterKey: '', history: 'h1' };
const JOIN =
  /holdfast node token create --node bob; .*: holdfast join https:\/\/ha\.example\.org\/shop --name bob --token-file -\n/;
const membershipTable: readonly (readonly [Membership['is'], ...Expected[]])[] = [
  ['member'],
  ['unknown'],
  ['removed', [/^error bob: was removed from cluster shop/, JOIN]],
  ['replaced', [/^error bob: another machine has joined cluster shop under this name/, JOIN]],
  ['stranger', [/^error https:.*: is not the cluster shop that this machine has joined/, /holdfast join/]],
];
for (const [is, ...expected] of membershipTable)
  test(`a node that is ${is} to its coordinator`, () =>
    expectFindings(membershipFindings(node, is === 'unknown' ? { is, why: 'away' } : { is }), expected));

test('without a known lease the coordinator only has to respond', () =>
  expectFindings(coordinatorFindings({ url, trips: [900] }, undefined), [[/^ok .*answers within 900 ms/]]));

const times = {
  advised: new Map<string, DeclaredTimes>(),
  withoutJournal: [] as DiagnosedOf<'mount'>[],
  dirtyBytes: 50e6,
};
function timingFindings({ advised, withoutJournal, dirtyBytes }: typeof times, declared: Declared) {
  const ext = { clean: true, errors: false, journal: false };
  const timing = () => [
    ...wanted(declared, 'ocf').flatMap((one) =>
      timeoutFindings({ wanted: one, programs: [], advised: advised.get(one.subject) ?? {} }),
    ),
    ...writeBackFindings(wanted(declared, 'mount'), dirtyBytes, declared.timing),
    ...withoutJournal.flatMap((one) => journalFindings({ wanted: one, ext })),
  ];
  return runDiagnoses([{ timing }], declared.timing);
}

const nginx = 'ocf: { agent: "heartbeat:nginx" }';
const shared =
  'mount: { device: /dev/sdb1, directory: /srv/www, fstype: ext4, disk: shared, acceptRisk: shared-disk-without-watchdog }';

test('timing: the lease budget is shown if it fits, regardless of start and stop timeouts', async () => {
  const declared = declaredBy([
    `${nginx}\n        timeouts: { start: 10m, stop: 10m, monitor: 1m }\n        interval: 5s`,
  ]);
  expectFindings(await timingFindings(times, declared), [
    [/^ok lease: renewal 1000 \+ 2 × 500 retries \+ forced stop 1500 ms fit into 4000 ms/],
  ]);
});

test('timing: a timeout below the agent’s advised value is reported with that value', async () => {
  const declared = declaredBy([`${nginx}\n        timeouts: { start: 5s, stop: 2m }`]);
  const advised = new Map([['web/nginx', { startMs: 60_000, stopMs: 60_000, monitorMs: 30_000 }]]);
  expectFindings(await timingFindings({ ...times, advised }, declared), [
    [
      /^warning web\/nginx: its start times out after 5s; heartbeat:nginx asks for 1m at least/,
      /timeouts: \{ start: 1m \}/,
    ],
  ]);
});

test('timing: writes that outlast the forced stop matter only on a shared disk', async () => {
  const much = { ...times, dirtyBytes: 4e9 };
  expectFindings(await timingFindings(much, declaredBy([shared])), [
    [/^warning web\/mount-srv-www: 4000 MB may be unwritten.*1500 ms/, /^sysctl -w vm\.dirty_bytes=300000000 /],
  ]);
  expectFindings(await timingFindings(much, declaredBy(['mount: /dev/sdb1 /srv/www ext4'])), [[/^ok/]]);
});

test('timing: a file system without a journal needs longer to start than usual', async () => {
  const bare = declaredBy(['mount: /dev/sdb1 /srv/www ext4']);
  expectFindings(await timingFindings({ ...times, withoutJournal: wanted(bare, 'mount') }, bare), [
    [/^warning .*no journal/, /tune2fs -j \/dev\/sdb1; or timeouts: \{ start: 30m \}/],
  ]);
  const patient = declaredBy(['mount: /dev/sdb1 /srv/www ext4\n        timeouts: { start: 30m }']);
  expectFindings(await timingFindings({ ...times, withoutJournal: wanted(patient, 'mount') }, patient), [[/^ok/]]);
});
