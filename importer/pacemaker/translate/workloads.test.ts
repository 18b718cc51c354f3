/** The translation of containers, Compose projects and guests. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { parse } from 'yaml';
import { rejections } from '../../output/testing/drafts.ts';
import { drbd, type Imported, imported } from '../testing/imported.ts';

const DOCKER = 'docker params image=shop';
const PODMAN = 'podman params image=shop';
const COMPOSE = 'docker-compose params dirpath=/srv/shop/';
const GUEST = 'VirtualDomain params config=/etc/vm/Billing.xml';

function resourceIn({ written }: Imported) {
  const { id, ...resource } = Object.values(written)[0].resources[0];
  return resource;
}

const setupsIn = ({ steps }: Imported) =>
  steps.before.filter(({ commands }) => commands.some((one) => /\b(?:create|define|up)\b/.test(one)));

/** Runs the commands with shell functions in place of the programs. @returns the arguments of the calls that print. */
function argumentsOf(result: Imported, functions: string): string[] {
  const script = [functions, ...setupsIn(result).flatMap(({ commands }) => commands), 'true'].join('\n');
  return execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\n').slice(0, -1);
}

const docker = { name: 'Shop', engine: 'docker' };

for (const [primitive, written] of [
  [DOCKER, { container: docker }],
  [`${DOCKER} name=a container=b force_kill=false monitor_cmd=""`, { container: { ...docker, name: 'b' } }],
  [`${DOCKER} run_opts="--restart always --rm=false"`, { container: docker }],
  [`${PODMAN} name=a monitor_cmd=/bin/true run_opts=--restart=no`, { container: { name: 'a', engine: 'podman' } }],
  [`${DOCKER} op start timeout=20 op stop timeout=60`, { container: docker, timeouts: { stop: '1m' } }],
  [`${DOCKER} op monitor interval=30 OCF_CHECK_LEVEL=10`, { container: docker, interval: '30s' }],
  [`${COMPOSE} op stop timeout=20`, { compose: '/srv/shop/docker-compose.yml' }],
  [`${COMPOSE} ymlfile=a.yaml op start timeout=600`, { compose: '/srv/shop/a.yaml', timeouts: { start: '10m' } }],
  [`${GUEST} force_stop=0 op stop timeout=30`, { vm: 'Billing', timeouts: { stop: '30s' } }],
] as const)
  test(`${primitive} gets its own type, a policy entry and a step`, () => {
    const result = imported(`primitive Shop ${primitive}`);
    deepEqual([resourceIn(result), result.whole, rejections(result)], [written, true, []]);
    deepEqual(Object.keys(parse(result.policies.get('bob')).allow), [Object.keys(written)[0]]);
    equal(setupsIn(result).length, 1);
  });

for (const [primitive, reason] of [
  ['docker params name=a', /no image/],
  [`${DOCKER} monitor_cmd=/healthy`, /monitor_cmd/],
  [`${DOCKER} force_kill=true`, /force_kill/],
  [`${DOCKER} colour=red`, /colour/],
  [`${DOCKER} run_opts="-t --rm"`, /removes/],
  [`${DOCKER} run_opts="--pull always"`, /pulls/],
  [`${DOCKER} run_opts="--device /dev/ttyUSB*"`, /wildcard/],
  [`${PODMAN} run_opts=--restart=always`, /restart policy/],
  [`${PODMAN} run_opts="--pod web"`, /pod/],
  [`${PODMAN} run_opts=--network=container:db`, /another container/],
  [`${PODMAN} run_opts=--cgroups=split`, /scope/],
  [`${DOCKER}\nclone all r meta globally-unique=true`, /name is unknown/],
  ['docker-compose params dirpath=shop', /absolute/],
  [`${COMPOSE} ymlfile=deploy/a.yml`, /ymlfile/],
  [`${COMPOSE} binpath=/usr/bin/podman-compose`, /binpath/],
  ['VirtualDomain params config=/etc/vm/billing.cfg', /config/],
  [`${GUEST} hypervisor="xen:///"`, /hypervisor/],
  [`${GUEST} snapshot=/srv force_stop=1`, /snapshot.*force_stop/],
  [`${GUEST} monitor_scripts=/bin/probe`, /monitor_scripts/],
  [`${GUEST} meta remote-node=guest`, /guest node/],
  [`${GUEST}\nprimitive s VirtualDomain params config=/srv/Billing.xml`, /same name/],
] as const)
  test(`${primitive.replace('\n', '; ')} keeps its agent, and the report says why`, () => {
    const result = imported(`primitive r ${primitive}`);
    equal(result.groups[0].resources[0].written.ocf.agent, `heartbeat:${primitive.split(' ')[0]}`);
    match(result.verdictOn('primitive r').split('because')[1], reason);
    deepEqual(setupsIn(result), []);
  });

test('the create command passes the words that the agent passed, and skips an existing container', () => {
  const options = `-dit --restart always -e A='b  c' -e D=$(id);\`id\` --detach`;
  const result = imported(`primitive r ${DOCKER} run_opts="${options}" run_cmd="serve -d *" mount_points="/a b,/c"`);
  const programs = (inspect: string) =>
    `mkdir() { printf '%s\\n' "$@"; }; docker() { if [ $1 = create ]; then printf '%s\\n' "$@"; else ${inspect}; fi; }`;
  const directories = ['-p', '/a b', '/c'];
  deepEqual(argumentsOf(result, programs('false')), [
    ...directories,
    ...[
      'create',
      '--name=r',
      '--pull=never',
      '-it',
      '-e',
      "A='b",
      "c'",
      '-e',
      'D=$(id);`id`',
      'shop',
      'serve',
      '-d',
      '*',
    ],
  ]);
  deepEqual(argumentsOf(result, programs('true')), directories);
});

test('a domain is defined only if its file has the assumed name', () => {
  const result = imported(`primitive r ${GUEST}`);
  const programs = (name: string) =>
    `grep() { echo '<name>${name}</name>' | command grep -q "$1" "$2"; }; virsh() { echo "$@"; }`;
  deepEqual(argumentsOf(result, programs('Billing')), ['--connect qemu:///system define /etc/vm/Billing.xml']);
  deepEqual(argumentsOf(result, programs('billing')), []);
  match(result.verdictOn('primitive r'), /^differently: .*assumed/);
});

test('the step follows maintenance mode, on the nodes of its group, and not for a left-out group', () => {
  const result = imported(`primitive r ${DOCKER}\nlocation l r -inf: bob`, ['alice', 'bob', 'carol']);
  const [setup] = setupsIn(result);
  deepEqual(setup.nodes, ['alice', 'carol']);
  const maintenance = result.steps.before.findIndex(({ commands }) => commands[0]?.includes('maintenance-mode'));
  ok(maintenance >= 0 && maintenance < result.steps.before.indexOf(setup));
  deepEqual(setupsIn(imported(`primitive r ${DOCKER}\nprimitive d controld\ngroup g d r`)), []);
});

test('a container keeps the stop timeout that pcs takes from its agent', () => {
  deepEqual(
    resourceIn(imported('pcs cluster setup c alice bob\npcs resource create r ocf:heartbeat:podman image=shop', null))
      .timeouts,
    {
      stop: '90s',
    },
  );
});

test('a container that keeps its agent under a new id must be stopped first', () => {
  match(imported(`primitive Shop ${DOCKER} force_kill=1`).verdictOn('id Shop'), /stop it in Pacemaker/);
});

test('a cloned container runs everywhere, and a cloned guest is left out', () => {
  const { all } = imported(`primitive r ${DOCKER}\nclone all r`).config.groups;
  deepEqual([all.everywhere, all.resources[0].type], [true, 'container']);
  deepEqual(imported(`primitive r ${GUEST}\nclone all r`).config.groups, {});
});

test('the loss of live migration is reported, with either type', () => {
  for (const more of ['', 'force_stop=1']) {
    const { verdictOn } = imported(`primitive r ${GUEST} migration_transport=ssh ${more} meta allow-migrate=true`);
    for (const old of ['migration_transport', 'allow-migrate=true'])
      match(verdictOn(old), /^differently: there is no live migration/);
  }
});

test('a container keeps the protection of stonith, and a guest that can move always has it', () => {
  const stonith = 'primitive s stonith:fence_ipmilan';
  const onDrbd = `${drbd('r0')}\ncolocation c inf: r ms_r0:Master`;
  const onShare =
    'primitive fs Filesystem params device=nas:/a directory=/srv fstype=nfs\nclone c fs\norder o inf: c r';
  for (const [primitive, more, fence] of [
    [DOCKER, '', 'guard'],
    [COMPOSE, onDrbd, 'guard'],
    [DOCKER, stonith, 'watchdog'],
    [COMPOSE, `${stonith}\n${onDrbd}`, 'watchdog'],
    [PODMAN, onShare, 'watchdog'],
    [GUEST, '', 'watchdog'],
    [GUEST, onDrbd, 'watchdog'],
    [GUEST, 'location l r -inf: bob', 'guard'],
  ])
    equal(imported(`primitive r ${primitive}\n${more}`).config.groups.r.fence, fence, `${primitive}\n${more}`);
});
