import { test } from 'node:test';
import { denialsIn, type SelinuxFacts, selinuxFindings } from './selinux.ts';
import { expectFindings } from './testing/findings.ts';

const contexts = (domain: string, type: string, kind: string) =>
  `scontext=system_u:system_r:${domain}:s0 tcontext=system_u:object_r:${type}:s0 tclass=${kind} permissive=0`;
const avc = (second: number, permissions: string, rest: string) =>
  `type=AVC msg=audit(${second}.058:${second}): avc:  denied  { ${permissions} } for  pid=627 ${rest}`;

const HANDLER = avc(
  200,
  'write',
  `comm="holdfast-drbd" name="agent.sock" ${contexts('drbd_t', 'var_lib_t', 'sock_file')}`,
);
const EXECMEM = `comm="node-MainThread" ${contexts('initrc_t', 'initrc_t', 'process')}`;
const HEALTHY = [/^ok SELinux: is enforcing/] as const;
const LOADS_MODULE = /^semodule -X 200 -i \/m\.cil && restorecon -R \/usr\/lib\/holdfast\//;
const programs = { directory: '/usr/lib/holdfast', type: 'bin_t', module: '/m.cil' };

function findingsOf(log: readonly string[], differs: Partial<SelinuxFacts> = {}) {
  const mounts = [{ subject: 'db/data', directory: '/srv/my data', device: 'drbd0' }];
  return selinuxFindings({
    mode: 'enforcing',
    programs,
    mounts,
    denials: denialsIn(log.join('\n'), 100_000),
    ...differs,
  });
}

test('without SELinux nothing is reported, and without a log the result is unknown', () => {
  expectFindings(selinuxFindings(undefined), []);
  expectFindings(findingsOf([], { denials: undefined }), [[/^unknown denials/, /root/]]);
});

test('programs without their label are an error only in enforcing mode', () => {
  const unlabelled = { programs: { ...programs, type: 'lib_t' } };
  expectFindings(findingsOf([], unlabelled), [[/^error .*lib_t/, LOADS_MODULE]]);
  expectFindings(findingsOf([], { ...unlabelled, mode: 'permissive' }), [[/^warning/, LOADS_MODULE]]);
});

test('a denial is reported once, whichever logs have it', () => {
  const ofKernel = `200.1 alice kernel: audit: ${HANDLER.replace('type=AVC msg=', 'type=1400 ')}`;
  expectFindings(findingsOf([HANDLER, ofKernel]), [
    [/^warning holdfast-drbd: denied drbd_t \{ write \} on sock_file agent\.sock \(var_lib_t\)/, LOADS_MODULE],
  ]);
});

test('denials of other programs and old ones are ignored', () => {
  expectFindings(findingsOf([avc(200, 'execmem', EXECMEM)]), [HEALTHY]);
  expectFindings(findingsOf([HANDLER.replaceAll('200', '99')]), [HEALTHY]);
  const helper = `comm="sed" name="grub.cfg" ${contexts('kernel_generic_helper_t', 'boot_t', 'file')}`;
  expectFindings(findingsOf([avc(200, 'write', helper)]), [HEALTHY]);
});

test('a denial before the last policy load is reported as such, unless it has recurred', () => {
  const load = 'type=MAC_POLICY_LOAD msg=audit(201.102:63): lsm=selinux res=1';
  expectFindings(findingsOf([HANDLER, load]), [[/^warning .*:03:20Z, before the last policy load$/, LOADS_MODULE]]);
  expectFindings(findingsOf([HANDLER, load, HANDLER.replaceAll('200', '202')]), [[/:03:22Z$/, LOADS_MODULE]]);
});

for (const [domain, permission, fields, type, kind] of [
  ['kernel_t', 'execute', 'comm="kworker/u8:1" name="drbdadm"', 'drbd_exec_t', 'file'],
  ['kernel_t', 'execute_no_trans', 'comm="kworker/u8:1" path="/usr/sbin/drbdadm"', 'drbd_exec_t', 'file'],
  ['kernel_t', 'execute', 'comm="drbdadm-84" name="bash"', 'shell_exec_t', 'file'],
  ['kernel_generic_helper_t', 'write', 'comm="holdfast-drbd" name="agent.sock"', 'var_lib_t', 'sock_file'],
] as const)
  test(`DRBD’s handler needs a local module if ${domain} is denied ${permission} with ${fields}`, () =>
    expectFindings(findingsOf([avc(200, permission, `${fields} ${contexts(domain, type, kind)}`)]), [
      [new RegExp(`^warning DRBD’s handler: .*denied ${domain} `), /no rules .* local module .*#drbd-on-rhel-10$/],
    ]));

test('the agent is recognised by its executable or its log, because its command is node-MainThread', () => {
  const syscall =
    'type=SYSCALL msg=audit(200.058:200): pid=627 comm="node-MainThread" exe="/usr/lib/holdfast/holdfast"';
  expectFindings(findingsOf([avc(200, 'execmem', EXECMEM), syscall]), [
    [/^warning \/usr\/lib\/holdfast\/holdfast: .*execmem/, /^ausearch .* initrc_t .*audit2allow/],
  ]);
  const journal = [
    `200.058000 alice audit[627]: AVC avc:  denied  { execmem } for  pid=627 ${EXECMEM}`,
    '201.000000 alice holdfast[627]: web: running (epoch 1)',
  ];
  expectFindings(findingsOf(journal), [[/^warning holdfast: .*execmem/, /^ausearch/]]);
});

test('a service that may not use a declared file system gets the commands that label it', () => {
  const path = Buffer.from('/srv/my data/ibdata1').toString('hex').toUpperCase();
  for (const object of ['name="/" dev="drbd0"', `path=${path} dev="dm-3"`])
    expectFindings(
      findingsOf([avc(200, 'read', `comm="mysqld" ${object} ${contexts('mysqld_t', 'unlabeled_t', 'dir')}`)]),
      [[/^warning db\/data: mysqld: denied mysqld_t/, /semanage fcontext -a -e \S+ '\/srv\/my data'\n.*restorecon/]],
    );
});
