import { deepEqual, doesNotMatch, equal, match, ok, throws } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import type { Source } from '../source.ts';
import { type Context, imported, survivesCorruption } from '../testing/imported.ts';
import { importKeepalived, isKeepalived } from './index.ts';
import { targetOf } from './scripts.ts';

const run = (files: readonly (string | Source)[], context?: Context) => imported(importKeepalived, files, context);
const of = (node: string, text: string): Source => ({ name: `${node}.conf`, node, text });
/** `;` stands for a line break. */
const conf = (text: string) => `${text.replaceAll(/; */g, '\n')}\n`;
const instance = (settings: string, name = 'WEB', address = '192.0.2.10/24') =>
  conf(`vrrp_instance ${name} {; interface eth0; virtual_ipaddress {; ${address}; }; ${settings}; }`);
const script = (name: string, settings: string) => conf(`vrrp_script ${name} {; ${settings}; }`);
const vip = (address: string, more = {}) => ({ vip: { address, interface: 'eth0', ...more } });
const exitOf = (command: string) => spawnSync('/bin/sh', ['-c', command]).status;

test('the files of the nodes become one group, in the order of their priorities', () => {
  const file = (priority: number) =>
    script('proxy', 'script "killall -0 haproxy"; weight 20') +
    instance(`priority ${priority}; track_script { proxy }; authentication {; auth_pass hunter2; }`);
  const { nodes, groups, whole, verdictOn, findings } = run([of('Alice', file(90)), of('bob', file(100))]);
  deepEqual(nodes, ['alice', 'bob']);
  deepEqual(groups, {
    web: { on: ['bob', 'alice'], failback: '1m', needs: [{ service: 'haproxy' }], resources: [vip('192.0.2.10/24')] },
  });
  ok(whole);
  match(verdictOn('weight 2'), /^differently: a node that failed it had a lower priority/);
  doesNotMatch(JSON.stringify(findings), /hunter2/);
});

test('a weight becomes a need only if a failing node ranks behind every healthy one', () => {
  const scripts = script('a', 'script /opt/a') + script('b', 'script /opt/b') + script('unit', 'script "pidof nginx"');
  for (const [tracked, priorities, needs, isWhole, more = ''] of [
    ['a weight -11', [100, 90], 1, true],
    ['a weight 11; unit weight 11', [100, 90], 2, true],
    ['a weight 9', [100, 90], 0, true],
    ['a weight -99', [255, 90], 0, true],
    ['a weight -11', [100, 90], 0, true, 'nopreempt'],
    ['a weight 10', [100, 90], 0, false],
    ['a weight -11', [100, 90, 80], 0, false],
    ['a weight 50', [254, 250], 0, false],
    ['a weight -6; unit weight -6', [100, 90], 0, false],
    ['a weight 20; b weight 40', [100, 90], 0, false],
    ['a weight -5; b weight -10', [100], 0, false],
  ] as const) {
    const { groups, whole } = run(
      priorities.map((priority) =>
        of(`n${priority}`, scripts + instance(`priority ${priority}; track_script {; ${tracked}; }; ${more}`)),
      ),
    );
    deepEqual([groups.web.needs?.length ?? 0, whole], [needs, isWhole], `${tracked} with ${priorities}`);
  }
});

test('no risk is accepted for hooks or generated routes', () => {
  const { groups } = run([instance('notify /opt/report; virtual_routes { blackhole 198.51.100.0/24 }')]);
  doesNotMatch(JSON.stringify(groups), /acceptRisk/);
});

test('a missing include is the only reason for the names that it may define', () => {
  const { findings } = run([conf('include checks/*.conf') + instance('track_script {; a; b; }')]);
  equal(new Set(findings.flatMap(({ verdict, what }) => (verdict === 'not possible' ? what : []))).size, 1);
});

test('a condition that selects no node is not possible', () => {
  const { verdictOn } = run([instance('@a priority 9; @b priority 8; @c priority 7')], { nodes: ['a', 'b'] });
  match(verdictOn('@c'), /^not possible/);
});

test('instances are matched by id and address, and what differs between the files is kept for each node', () => {
  const alice =
    script('up', 'script "/opt/up alice"') +
    instance('virtual_router_id 1; priority 200; track_script { up }', 'A') +
    instance('virtual_router_id 2', 'B', '192.0.2.11/24');
  const bob =
    script('up', 'script "/opt/up bob"') +
    instance('virtual_router_id 2; priority 200', 'A', '192.0.2.11/24; 192.0.2.12/24') +
    instance('virtual_router_id 1; interface ens3; track_script { up }', 'B');
  const { groups, script: command, verdictOn } = run([of('alice', alice), of('bob', bob)]);
  deepEqual(groups.a.resources, [vip('192.0.2.10/24', { interface: { alice: 'eth0', bob: 'ens3' } })]);
  deepEqual(groups.b.on, ['bob', 'alice']);
  deepEqual([command('up', 'alice'), command('up', 'bob')], ['/opt/up alice', '/opt/up bob']);
  match(verdictOn('192.0.2.12'), /^differently: .*the file of alice lacks it/);
});

test('one file applies to all nodes, and active/active instances prefer different nodes', () => {
  const crossed = instance('state MASTER', 'A') + instance('state BACKUP; priority 50', 'B', '192.0.2.11/24');
  const { groups } = run([crossed], { nodes: ['alice', 'bob'] });
  deepEqual(
    [groups.a.on, groups.b.on],
    [
      ['alice', 'bob'],
      ['bob', 'alice'],
    ],
  );
  deepEqual(run([of('bob', instance('state BACKUP'))]).groups.web.on, ['node1', 'bob']);
});

test('the preferred node’s file determines failback', () => {
  const failback = (best: string, other = 'priority 50') =>
    run([of('a', instance(best)), of('b', instance(other))]).groups.web.failback;
  equal(failback('state BACKUP; nopreempt'), undefined);
  equal(failback('state MASTER; nopreempt'), '1m');
  equal(failback('preempt_delay 300', 'priority 50; nopreempt'), '5m');
  equal(failback('priority 50'), undefined);
});

test('a sync group is one group, whose scripts get keepalived’s arguments', () => {
  const sync = conf('vrrp_sync_group BOTH {; group {; A; B; }; notify "/opt/report -v"; }');
  const members = instance('notify_master /opt/up; notify_backup /opt/down', 'A') + instance('', 'B', '2001:db8::10');
  const { groups, script: command } = run([sync + members]);
  deepEqual(groups.both.resources, [vip('192.0.2.10/24'), vip('2001:db8::10/128')]);
  deepEqual(groups.both.onStop, 'both-backup');
  equal(command('both-master'), '/opt/up; /opt/report -v GROUP BOTH MASTER 0 || true');
  equal(command('both-backup'), '/opt/down; /opt/report -v GROUP BOTH BACKUP 0');
});

test('a script that moves a provider’s address can fail the start, and gets no acceptRisk', () => {
  const {
    groups,
    script: command,
    verdictOn,
  } = run([instance('notify_master /opt/claim; notify_backup /opt/free', 'IP', '')]);
  deepEqual([groups.ip.onStart, groups.ip.onStop, groups.ip.resources], ['ip-master', 'ip-backup', undefined]);
  equal(command('ip-master'), '/opt/claim');
  match(verdictOn('notify_backup'), /may run twice/);
});

test('scripts that only start and stop a unit make it a resource', () => {
  const { groups } = run([instance('notify_master "systemctl start kea"; notify_backup "/bin/systemctl stop kea"')]);
  deepEqual([groups.web.resources.at(-1), groups.web.onStart], [{ service: 'kea' }, undefined]);
});

test('a command becomes a built-in probe only if that is equivalent', () => {
  const same = {
    '/usr/bin/pgrep -x nginx >/dev/null': { service: 'nginx' },
    'systemctl is-active --quiet kea.service': { service: 'kea' },
    "bash -c '</dev/tcp/127.0.0.1/25'": { tcp: '127.0.0.1:25' },
    'nc -z -w 2 localhost 80': { tcp: 'localhost:80' },
    'curl -sf -o /dev/null http://127.0.0.1/up': { http: 'http://127.0.0.1/up' },
    'ping -c 1 -W1 192.0.2.1': { ping: '192.0.2.1' },
  };
  for (const [command, target] of Object.entries(same)) deepEqual(targetOf(command), target, command);
  for (const command of [
    'pidof java',
    'killall -0 haproxy && exit 1',
    'nc -z 192.0.2.7 80',
    'ping -c3 192.0.2.1',
    'curl -s http://127.0.0.1/',
    'curl -fL http://127.0.0.1/',
    'curl -f https://127.0.0.1/',
  ])
    equal(targetOf(command), undefined, command);
});

test('a check keeps its timing and user, and its command stays out of the report', () => {
  const file =
    conf('global_defs {; script_user watcher staff; }') +
    script('db', 'script "/opt/ask -phunter2"; interval 5; fall 30; rise 2') +
    instance('track_script {; db; missing; }');
  const { groups, script: command, verdictOn, findings } = run([file]);
  deepEqual(groups.web.needs, [{ script: 'db', every: '5s', timeout: '5s', fall: 20 }]);
  equal(command('db'), 'setpriv --reuid=watcher --regid=staff --init-groups -- /opt/ask -phunter2');
  match(verdictOn('fall 30'), /^differently/);
  match(verdictOn('missing'), /^not possible/);
  doesNotMatch(JSON.stringify(findings), /hunter2/);
});

test('check commands exit with the result that keepalived would have seen', () => {
  const file =
    script('bashism', 'script "false &>/dev/null"') +
    script('turned', 'script "false"; weight 0 reverse') +
    conf('track_file low {; file /nonexistent; init_file -5; }; track_file zero {; file /dev/null; weight 0; }') +
    instance('track_script {; bashism; turned; }; track_file {; low; zero; }');
  const { script: command } = run([file]);
  deepEqual(
    ['bashism', 'turned', 'low', 'zero'].map((name) => exitOf(command(name))),
    [1, 0, 1, 0],
  );
});

test('tracked links and processes become needs, except the link of the address', () => {
  const file =
    conf('vrrp_track_process workers {; process worker; quorum 2; }') +
    instance('track_interface {; eth0; eth1 weight -5; }; track_process { workers }');
  const { groups, script: command } = run([file]);
  deepEqual(groups.web.needs, [{ script: 'workers', fall: 1, rise: 1 }, { interface: 'eth1' }]);
  match(command('workers'), /pgrep -c -x worker\)" -ge 2/);
});

test('routes attach to their address if possible, and otherwise go into a unit', () => {
  const routes = 'virtual_routes {; 0.0.0.0/0 gw 192.0.2.1; blackhole 198.51.100.0/24; }; virtual_rules {; table 7; }';
  const second = instance('virtual_routes { default via 192.0.2.1 }', 'B', '192.0.2.11/24');
  const { groups, file, whole } = run([instance(routes) + second]);
  deepEqual(
    groups.web.resources[0],
    vip('192.0.2.10/24', { route: 'default via 192.0.2.1', rule: 'from all table 7' }),
  );
  equal(groups.b.resources[0].vip.route, 'default via 192.0.2.1 metric 1');
  match(file('keepalived-web-routes.service'), /prepend blackhole 198\S+\nExecStop=-ip route del blackhole/);
  ok(whole);
});

test('virtual servers stay with keepalived on every node, and static addresses with their machine', () => {
  const file = conf(`global_defs {; lvs_sync_daemon eth1 WEB; lvs_flush; vrrp_strict; }
    static_ipaddress { 198.51.100.1/24 }
    virtual_server 192.0.2.10 80 { lb_algo rr; real_server 192.0.2.20 80 { weight 1 } }`);
  const made = run([file + instance('virtual_router_id 9')], { nodes: ['a', 'b'] });
  deepEqual(made.groups.lvs, {
    everywhere: true,
    resources: [{ service: 'keepalived-lvs' }, { service: 'keepalived-lvs-sync' }],
  });
  equal(made.groups.web.with, 'lvs');
  match(made.file('lvs.conf'), /lvs_flush\n}\nvirtual_server 192.0.2.10 80 {\n +lb_algo rr\n +real_server/);
  doesNotMatch(made.file('lvs.conf'), /vrrp|sync/);
  match(made.file('keepalived-lvs-sync.service'), /--start-daemon backup --mcast-interface eth1 --syncid 9/);
  match(made.file('keepalived-static.service', 'b'), /ip address replace 198.51.100.1\/24 dev eth0/);
});

const SHARED = `! one file for both
@left $PRIORITY=90
@^left $PRIORITY=110
@right $NET=192.0.2
@left $NET=192.0.2
$ROUTER= \\
  vrrp_instance V\${N} \\
  { \\
    priority $PRIORITY \\
    virtual_router_id $N \\
    virtual_ipaddress { \\
      ~LST({HOST, DEV}, {1, eth0}, {2, eth1}) \${NET}.\${N}\${HOST}/24 dev $DEV \\
    } \\
  }
~SEQ(N, 1, 2) $ROUTER # twice
`;

test('conditions, parameters and loops are expanded for each node', () => {
  const { nodes, groups, whole } = run([SHARED]);
  deepEqual(nodes, ['left', 'right']);
  deepEqual(groups.v2.on, ['right', 'left']);
  deepEqual(groups.v2.resources, [vip('192.0.2.21/24'), vip('192.0.2.22/24', { interface: 'eth1' })]);
  ok(whole && isKeepalived(SHARED));
});

test('an included file is read, and a missing one is reported', () => {
  const { groups, verdictOn } = run([conf('include {web,none}.conf; include gone.conf; include more/*')], {
    found: { 'web.conf': instance('frobnicate 3') },
  });
  deepEqual(Object.keys(groups), ['web']);
  match(verdictOn('gone.conf'), /^not possible/);
  match(verdictOn('more/*'), /^not possible/);
  match(verdictOn('frobnicate'), /^not possible/);
});

test('addresses beyond a group’s limit go into a colocated group', () => {
  const { groups, whole } = run([instance('', 'WEB', '~SEQ(N, 40) 192.0.2.$N')]);
  deepEqual([groups.web.resources.length, groups['web-2'].resources.length, groups['web-2'].with], [30, 10, 'web']);
  ok(whole);
});

test('an instance without addresses, routes or scripts gives no group', () => {
  const { groups, verdictOn } = run([instance('priority 7', 'IDLE', '') + instance('')]);
  deepEqual(Object.keys(groups), ['web']);
  match(verdictOn('priority 7'), /^not needed/);
});

test('link-local addresses, misplaced keywords and network namespaces are not imported', () => {
  match(run([instance('', 'WEB', '2001:db8::1; fe80::1')]).verdictOn('fe80::1'), /^not possible/);
  match(run([instance('') + conf('notify_master /opt/up')]).verdictOn('notify_master'), /^not possible: .*braces/);
  deepEqual(run([instance('') + conf('net_namespace blue')]).groups ?? {}, {});
});

test('a file that is cut off, a template and an endless loop are refused with their line', () => {
  throws(() => run(['\nvrrp_instance A {\n']), /file0:2: the block of vrrp_instance is not closed/);
  throws(() => run([instance('priority {{ prio }}')]), /file0:6: this is a template/);
  throws(() => run([instance('<<<<<<< HEAD; priority 1')]), /file0:6: .*merge conflict/);
  throws(() => run(['$A=$A $A\n$A\n']), /file0:2: /);
  throws(() => run(['~SEQ(N, 999999999)\n']), /more than 100000 statements/);
  throws(() => run(['include a\n'], { found: { a: 'include b\n', b: 'include a\n' } }), /nested more than 32/);
});

test('a check of the group’s own address or unit does not become a need', () => {
  const scripts = 'notify_master "/etc/init.d/haproxy restart"; notify_backup "/etc/init.d/haproxy stop"';
  const file = (command: string, more: string) =>
    script('up', `script "${command}"; weight 2; fall 2`) + instance(`track_script { up }; ${more}`);
  const web = (command: string, more = scripts) => run([file(command, more)]).groups.web;
  const check = { script: 'up', every: '1s', timeout: '1s', fall: 2, rise: 1 };
  const plain = web('killall -0 haproxy');
  deepEqual([plain.needs, plain.resources[1]], [undefined, { service: 'haproxy' }]);
  deepEqual(web('/opt/check_haproxy.sh').resources[1], { service: 'haproxy', check });
  const asked = web('curl -f http://192.0.2.10/', '');
  deepEqual([asked.needs, asked.resources], [undefined, [{ ...vip('192.0.2.10/24'), check }]]);
  const mixed = run([file('pidof haproxy', `${scripts}; notify /opt/report`)]);
  equal(mixed.groups.web.needs, undefined);
  match(mixed.verdictOn('pidof'), /^not possible: .*service: haproxy/);
});

test('the policy’s shell does not change a check’s exit code', () => {
  const commands = { shell: 'pgrep -f no-such-program', test: '[[ -d / ]]', exit: 'exit 0' };
  const file = Object.entries(commands).map(([name, command]) => script(name, `script "${command}"`));
  const { script: command } = run([file.join('') + instance('track_script {; shell; test; exit; }')]);
  match(command('shell'), /^exec pgrep /);
  deepEqual([exitOf(command('test')), exitOf(command('exit'))], [0, 0]);
});

test('a quoted script directly after its keyword is read', () => {
  equal(run([instance('notify_master"/opt/up now"')]).script('web-master'), '/opt/up now || true');
});

test('the steps stop keepalived before restoring static routes, and warn against killing it with use_vmac', () => {
  const { steps } = run([conf('static_routes { 198.51.100.0/24 via 192.0.2.1 }') + instance('use_vmac')]);
  match(steps.at(-2) ?? '', /Do not kill it: .*use_vmac.*\nsystemctl disable --now keepalived$/);
  match(steps.at(-1) ?? '', /\n\[ ! -e \S+ \] \|\| systemctl enable --now keepalived-static$/);
  match(run([instance('')]).steps.at(-1) ?? '', /without that outage/);
});

test('a group without a valid address is left out with its scripts, and the first step reports that', () => {
  const { groups, steps } = run([instance('notify_master /opt/up', 'WEB', 'x.x.x.x')]);
  deepEqual(groups ?? {}, {});
  match(steps[0] ?? '', /^First repair the left-out groups \(web\)/);
});

test('corrupted input gives an ImportError or a verdict for every line', async () => {
  const settings =
    'track_script { up }; notify /opt/report; virtual_routes {; 10.0.0.0/8 via 192.0.2.1; }; preempt_delay 5';
  const rest = conf('vrrp_sync_group G {; group { WEB }; }; virtual_server 192.0.2.10 80 {; lb_algo rr; }');
  await survivesCorruption(
    importKeepalived,
    SHARED + script('up', 'script "pidof x"; weight 3; fall 2') + instance(settings) + rest,
  );
});
