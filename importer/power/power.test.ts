/** Stonith devices in every notation, as the policy's parser reads the result. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { parsePolicy } from '../../node-agent/policy/index.ts';
import { filesOf, importFiles, jsonOf } from '../index.ts';
import { rejections } from '../output/testing/drafts.ts';

/** Fails if a policy is invalid, or if `hush` appears outside the files of secrets. */
function run(...texts: string[]) {
  const sources = texts.map((text, index) => ({ name: `file${index}`, text: `${text}\n` }));
  const output = importFiles(sources, { find: () => [], nodes: ['alice', 'bob', 'carol'] });
  const { secrets = [], others } = Object.groupBy(filesOf(output), ({ name }) =>
    name.startsWith('secrets/') ? 'secrets' : 'others',
  );
  doesNotMatch(JSON.stringify([others, jsonOf(output)]), /hush/);
  deepEqual(rejections(output), []);
  const devices = (executor = 'bob', target = 'alice') =>
    parsePolicy(output.policies.get(executor) ?? '', 'policy').power?.find(({ node }) => node === target)?.devices ??
    [];
  const params = (executor?: string, target?: string) => devices(executor, target).map((one) => one.params);
  return { ...output, secrets, devices, params };
}

const device = (type: string, params: string, id = 'd') => `primitive ${id} stonith:${type} params ${params}\n`;
const pdu = (more = '', id = 'd') => device('fence_apc', `ip=${id} passwd=hush ${more}`, id);

test('a BMC gets current parameter names, a file for its password, and steps', () => {
  const { devices, secrets, steps } = run(
    device(
      'fence_ipmilan',
      'ipaddr=bmc login=u passwd="hush $a#" delay=5 method=cycle pcmk_delay_max=9 pcmk_host_list=ALICE',
    ),
  );
  const password = '/etc/holdfast/power/d.password';
  deepEqual(devices(), [
    {
      agent: 'fence_ipmilan',
      params: { ip: 'bmc', username: 'u' },
      secrets: { password },
      powerOn: true,
      neverSaved: false,
      timeout: 60_000,
    },
  ]);
  deepEqual([devices('alice'), devices('alice', 'bob')], [[], []]);
  deepEqual(secrets, [{ name: 'secrets/d.password', text: 'hush $a#\n' }]);
  const install = `install -D -m 600 secrets/d.password ${password}`;
  deepEqual(
    steps.before.flatMap(({ nodes, commands }) => (commands.includes(install) ? nodes : [])),
    ['bob', 'carol'],
  );
  deepEqual(
    steps.after.at(-1)?.commands,
    ['bob', 'carol'].map(
      (via) =>
        `holdfast node drain alice && holdfast node fence alice --via ${via} && holdfast node ready alice --wait`,
    ),
  );
});

for (const [type, params, ...expected] of [
  ['fence_virsh', 'missing_as_off=1', { plug: 'alice' }],
  ['fence_apc', 'pcmk_host_map="alice:01,2;bob:3"', { plug: '01' }, { plug: '2' }],
  ['fence_apc', 'pcmk_host_map="bob=3 alice=1:4"', { plug: '1:4' }],
  ['fence_vmware_rest', "pcmk_host_map='alice:my\\ guest'", { plug: 'my guest' }],
  ['fence_apc', 'pcmk_host_list="bob;alice" pcmk_host_map=bob:3', { plug: 'alice' }],
  ['fence_apc', 'pcmk_host_list=alice port=7', { plug: '7' }],
  ['fence_xvm', 'domain=guest pcmk_host_list=alice pcmk_host_argument=none', { plug: 'guest' }],
  ['fence_ipmilan', 'ip=bmc pcmk_host_map=alice:1', { ip: 'bmc' }],
  ['fence_ipmilan', 'pcmk_host_argument=ipaddr pcmk_host_map="alice:a;bob:b"', { ip: 'a' }],
  ['fence_ipmilan', 'port_as_ip=1 pcmk_host_map="alice:a;bob:b"', { port_as_ip: '1', plug: 'a' }],
  ['fence_aws', 'access_key=hush secret_key=hush proxy=http://u:hush@proxy', { plug: 'alice' }],
  ['fence_apc', 'passwd_script="echo hush"', { plug: 'alice' }],
  ['external/ipmi', 'hostname=alice ipaddr=a passwd=hush interface=lanplus', { ip: 'a', lanplus: '1' }],
  ['external/riloe', 'hostlist=alice ilo_hostname=a ilo_password=hush', { ip: 'a' }],
  ['apcmastersnmp', 'ipaddr=a port=161 community=hush', { ip: 'a', ipport: '161', plug: 'alice' }],
  [
    'external/libvirt',
    'hostlist=alice:a,bob hypervisor_uri="qemu+ssh://host/system?keyfile=/k"',
    { ip: 'host', username: 'root', identity_file: '/k', plug: 'a' },
  ],
] as const)
  test(`${type} selects the machine with ${params}`, () => deepEqual(run(device(type, params)).params(), expected));

for (const text of [
  pdu('meta target-role=Stopped'),
  `${pdu()}property stonith-enabled=false`,
  `${pdu()}property symmetric-cluster=false`,
  pdu('pcmk_host_list=dave'),
  pdu('plug=1'),
  pdu('../password=hush'),
  pdu('pcmk_host_map=alice:1,2,3,4,5,6,7,8,9'),
  device('fence_ipmilan', 'ip=a passwd=hush pcmk_host_list=alice,bob'),
  device('fence_azure_arm', 'network-fencing=on passwd=hush'),
  device('external/rackpdu', 'pduip=a community=hush outlet_config=/outlets'),
  ...['fence_scsi', 'fence_brocade', 'external/ssh', 'fence_own'].map((type) => device(type, 'pin=hush')),
  'pcs stonith create d fence_apc ip=$PDU password=hush',
])
  test(`a device is reported and not carried over: ${text.replaceAll('\n', ' ')}`, () => {
    const { devices, secrets, findings } = run(text);
    deepEqual([devices(), secrets], [[], []]);
    match(findings.find(({ old }) => old === 'stonith device d')?.what ?? '', /^not carried/);
  });

test('a masked or unknown password gets a step instead of a file', () => {
  for (const value of ['"****"', 'lrm://', '$PASSWORD'])
    for (const command of ['pcs stonith create d fence_apc', 'crm configure primitive d stonith:fence_apc params']) {
      const { devices, secrets, steps } = run(`${command} ip=a password=${value}`);
      deepEqual([Object.keys(devices()[0].secrets), secrets], [['password'], []]);
      match(steps.before[0].commands[0], /umask 077.*secrets\/d\.password/);
    }
});

test('an update replaces a parameter that had its deprecated name', () => {
  const { params, secrets } = run(
    'pcs stonith create d fence_apc ipaddr=old passwd=hush1\npcs stonith update d ip=new password=hush2',
  );
  deepEqual([params()[0].ip, secrets[0].text], ['new', 'hush2\n']);
});

test('the action and the timeout come from the device or the cluster', () => {
  for (const [text, ...expected] of [
    [`${pdu()}property stonith-action=off stonith-timeout=900`, false, 300_000],
    [`${pdu('pcmk_off_timeout=2min')}property fencing-timeout=10`, true, 120_000],
    [pdu('pcmk_reboot_action=off'), false, 60_000],
  ] as const) {
    const [{ powerOn, timeout }] = run(text).devices();
    deepEqual([powerOn, timeout], expected);
  }
});

test('a node that is banned from a device uses the next one', () => {
  const { params } = run(`${pdu('', 'a')}${pdu('', 'b')}location l a -inf: bob`);
  deepEqual(
    [...params('bob'), ...params('carol')].map(({ ip }) => ip),
    ['b', 'a'],
  );
});

const DEVICES = `${pdu('', 'c')}${pdu('', 'a')}${pdu('', 'b')}primitive k stonith:fence_kdump\nprimitive u stonith:fence_own`;
const level = (...commands: string[]) => commands.map((one) => `pcs stonith level ${one}`).join('\n');
for (const topology of [
  ...['k a,b c', 'alice: k,a,b bob: c', 'pattern:^a a,b', 'attr:rack=1 a,b', 'pattern:.* c alice: c,u a,b,a'].map(
    (levels) => `crm configure fencing_topology ${levels}`,
  ),
  level('add 10 alice c', 'add 2 node%alice a b'),
  level('add 1 alice c', 'clear', 'add 1 regexp%ali a,b', 'verify'),
  level('add 1 alice c', 'add 2 attrib%rack=1 a,b', 'remove 1 target alice'),
  ...['Node: alice', 'Target: rack=1', 'Target: a.*', 'Target (regexp): ali'].flatMap((target) =>
    ['1 - a,b', '1: a b'].map((line) => `Cluster Name: x\nFencing Levels:\n  ${target}\n    Level ${line}`),
  ),
  ...['target="alice"', 'target-pattern="^a"', 'target-attribute="rack" target-value="1"'].map(
    (target) =>
      `<configuration><fencing-topology><fencing-level id="l" index="1" ${target} devices="a,b"/></fencing-topology></configuration>`,
  ),
])
  test(`the first level that switches power becomes a list: ${topology.replaceAll('\n', '; ')}`, () => {
    const { params, whole } = run(
      topology.includes('rack') ? `node alice attributes rack=1\n${DEVICES}` : DEVICES,
      topology,
    );
    deepEqual([params().map(({ ip }) => ip), whole], [['a', 'b'], true]);
  });

test('other levels are reported, and invalid ones are not possible', () => {
  const { findings } = run(`${DEVICES}\nfencing_topology alice: k a c`);
  deepEqual(
    findings.flatMap(({ old, verdict }) => (old.startsWith('fencing level') ? verdict : [])),
    ['differently', 'over', 'differently'],
  );
  for (const command of ['add x alice a', 'add 1 alice', 'add 1 $NODE a', 'add 1 "regexp%(a+)+" a'])
    equal(run(DEVICES, level(command)).whole, false, command);
});

test('a group relies on power devices only if each of its nodes has one', () => {
  const disk = 'primitive fs Filesystem params device=/dev/sdb directory=/srv fstype=xfs';
  for (const [more, powerFenced, onStopFailure] of [
    [`\n${pdu()}`, true, 'fence'],
    [` op stop on-fail=fence\n${pdu()}op_defaults on-fail=block`, true, 'fence'],
    [` op stop on-fail=block\n${pdu()}`, true, undefined],
    [`\n${pdu()}op_defaults on-fail=block`, true, undefined],
    [`\n${pdu()}property have-watchdog=true`, undefined, 'fence'],
    [` op stop on-fail=fence\n${pdu('pcmk_host_list=alice,bob')}`, undefined, undefined],
    [`\n${pdu('pcmk_host_list=alice,bob')}location l fs -inf: carol`, true, 'fence'],
  ] as const) {
    const { config, steps } = run(disk + more);
    const { fs } = config.groups;
    deepEqual([fs.fence, fs.powerFenced, fs.onStopFailure], ['watchdog', powerFenced, onStopFailure], more);
    equal(JSON.stringify(steps).includes('--reset=watchdog'), !powerFenced);
  }
});

test('Heartbeat’s stonith_host lines become devices', () => {
  const { params, config, secrets } = run(
    'alice 192.0.2.10 mysql',
    `node alice bob
stonith_host bob external/ipmi alice a admin hush1 lan
stonith_host * external/ipmi bob b admin hush2 lan
stonith_host * baytech c admin hush3`,
  );
  deepEqual(
    [...params(), ...params('alice', 'bob')].map(({ ip }) => ip),
    ['a', 'b'],
  );
  deepEqual([config.groups.mysql.powerFenced, ...secrets.map(({ text }) => text)], [true, 'hush1\n', 'hush2\n']);
});
