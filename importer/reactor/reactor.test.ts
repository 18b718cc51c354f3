import { deepEqual, doesNotMatch, equal, match, ok, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { type Context, imported, survivesCorruption } from '../testing/imported.ts';
import { importReactor, isReactor, isReactorCompanion } from './index.ts';

const run = (files: readonly string[], context?: Context) => imported(importReactor, files, context);
const promoter = (options: string, name = 'wiki') => `[[promoter]]\n[promoter.resources.${name}]\n${options}\n`;

const WIKI = promoter(`start = [
  "srv-wiki.mount", # the data
  """ocf:heartbeat:IPaddr2 Front ip=192.0.2.7 \\
     cidr_netmask=24 iflabel='a b'""",
  'wiki.service',
]
preferred-nodes = ["Ben"]`);
const MOUNT =
  '[Unit]\nDescription=wiki\n\n[Mount]\nWhat=/dev/drbd7\nWhere=/srv/wiki\nType=xfs\nOptions=noauto,noatime\n';
const RES = `resource "wiki" {
  on anna { disk /dev/sdb; }
  on ben { volume 0 { disk /dev/sdb; } } # second
  on judge { volume 0 { disk none; } }
}
`;

test('a promoter is a group on the hosts that have a disk, and its mount unit is a mount', () => {
  const { nodes, groups, whole, verdictOn } = run([WIKI, MOUNT, RES]);
  deepEqual(nodes, ['anna', 'ben']);
  const resources = [
    { drbd: 'wiki' },
    { mount: '/dev/drbd7 /srv/wiki xfs noatime' },
    { vip: '192.0.2.7/24', id: 'front' },
    { service: 'wiki' },
  ];
  deepEqual(groups, { wiki: { on: ['ben', 'anna'], failback: '1m', resources } });
  match(verdictOn('cidr_netmask'), /^differently: vip: 192.0.2.7\/24/);
  equal(verdictOn('wiki.service'), 'over: service: wiki');
  ok(whole && isReactor(WIKI) && isReactorCompanion(MOUNT) && isReactorCompanion(RES) && !isReactorCompanion(WIKI));
  const found = { '/etc/systemd/system/srv-wiki.mount': MOUNT, '/etc/drbd.d/*.res': RES };
  deepEqual(run([WIKI], { found }).groups, groups);
});

test('a mount unit that is not found is started by a generated unit, under a watchdog', () => {
  const { groups, file, verdictOn } = run([WIKI], { nodes: ['anna', 'ben'] });
  deepEqual(groups.wiki.resources[1], { service: 'reactor-srv-wiki-mount', check: { script: 'srv-wiki.mount' } });
  equal(groups.wiki.fence, 'watchdog');
  match(file('reactor-srv-wiki-mount.service'), /^ExecStop=systemctl stop srv-wiki.mount$/m);
  match(verdictOn('srv-wiki.mount'), /copy \/etc\/systemd\/system\/srv-wiki.mount from a node/);
});

test('the legacy layout, inline tables, snippets and other plugins are read', () => {
  const old =
    '[promoter]\n[promoter.resources.a]\nstart = ["a.service"]\non-stop-failure = "echo b > /proc/sysrq-trigger"\n';
  const main = 'snippets = "/etc/drbd-reactor.d"\n[[log]]\nlevel = "info"\n[[prometheus]]\nenums = true\n';
  const inline = '[[promoter]]\nid = "b"\nresources = { b = { start = ["b.service"] } }\n';
  const { groups, whole, verdictOn } = run([old, old, main], { found: { '/etc/drbd-reactor.d/*.toml': inline } });
  deepEqual(groups, {
    a: { fence: 'watchdog', resources: [{ drbd: 'a' }, { service: 'a' }] },
    b: { resources: [{ drbd: 'b' }, { service: 'b' }] },
  });
  match(verdictOn('enums'), /^not needed/);
  ok(whole);
});

test('promoter options are translated, or reported as not possible', () => {
  const options = 'preferred-nodes = ["b"]\npreferred-nodes-policy = "start-only"\non-drbd-demote-failure = "reboot"';
  const { groups, verdictOn } = run([promoter(`${options}\non-quorum-loss = "freeze"`)], { nodes: ['a', 'b'] });
  deepEqual(groups.wiki, { on: ['b', 'a'], fence: 'watchdog', resources: [{ drbd: 'wiki' }] });
  match(verdictOn('freeze'), /^not possible/);
  const shell = run([promoter('runner = "shell"\nstart = ["/opt/up hunter2"]')]);
  deepEqual(shell.groups ?? {}, {});
  doesNotMatch(JSON.stringify(shell.findings), /hunter2/);
});

test('invalid TOML, a file without a promoter and conflicting files are rejected', () => {
  throws(() => run([promoter('start = [hunter2]')]), /^Error: file0:3: (?!.*hunter2)/s);
  throws(() => run([promoter('start = "a.service"')]), /file0:3: start is not a list/);
  throws(() => run(['[[prometheus]]\n']), /no file has a resource/);
  throws(() => run([WIKI, promoter('start = []')]), /file1:2: wiki has other settings in file0/);
});

test('empty parameters are omitted, and the steps stop drbd-reactor’s targets', () => {
  const start = 'start = ["ocf:heartbeat:iSCSITarget t iqn=iqn.2020-01.org.example:a allowed_initiators="]';
  const { groups, whole, steps } = run([promoter(start, 'my-disk')]);
  deepEqual([groups['my-disk'].resources[1].ocf.params, whole], [{ iqn: 'iqn.2020-01.org.example:a' }, true]);
  match(steps.join('\n'), /^systemctl stop 'drbd-services@my\\x2ddisk.target'$/m);
});

test('a named container is created after the promoters have stopped, and an unnamed one keeps its agent', () => {
  const start = 'start = ["ocf:heartbeat:podman a image=shop name=shop", "ocf:heartbeat:podman b image=mail"]';
  const { groups, steps } = run([promoter(start)]);
  const [, named, unnamed] = groups.wiki.resources;
  deepEqual([named.container, unnamed.ocf.agent], [{ name: 'shop', engine: 'podman' }, 'heartbeat:podman']);
  match(steps.join('\n'), /^systemctl stop .*podman create --name=shop --pull=never shop$/ms);
});

test('corrupted input gives an ImportError or a verdict for every line', async () => {
  await survivesCorruption(
    importReactor,
    `${WIKI}${promoter('start = ["ocf:a:b c d=e"]\ntarget-as = "Wants"', 'b')}[[umh]]\n`,
    80,
  );
});
