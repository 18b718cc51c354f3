/** npm's packages on bare Debian with Node and no compiler: a failover, an upgrade under running services, and the removal. */
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { globSync } from 'node:fs';
import { copyFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { before, test } from 'node:test';
import manifest from '../../package.json' with { type: 'json' };
import { platformNamed } from '../../scripts/packaging/platforms.ts';
import { launcherPackage, platformPackage, writeTarball } from '../../scripts/release/npm.ts';
import { mustRun, until } from '../lab/index.ts';
import { DEBIANS, nodeImage } from './world/debian.ts';
import { releaseDir, runDir } from './world/paths.ts';
import { firstCluster, section, World } from './world/world.ts';

const NEWER = '99.0.0';
const newer = join(runDir, 'newer');

// the same programs in a later version, with a guard that names another build
before(async () => {
  await rm(newer, { recursive: true, force: true });
  await mkdir(newer);
  await mustRun(['tar', '-xf', join(releaseDir, `npm/holdfast-linux-x64-${manifest.version}.tgz`), '-C', newer]);
  const dist = join(newer, 'package');
  const guard = await readFile(join(dist, 'holdfast-guard'), 'latin1');
  const build = /holdfast-guard [\w.~+-]+ ([\w-]+)\n\0/.exec(guard)?.[1];
  ok(build !== undefined, 'the guard names its build');
  await writeFile(join(dist, 'holdfast-guard'), guard.replaceAll(build, '0'.repeat(build.length)), 'latin1');
  for (const one of [await platformPackage(dist, platformNamed('amd64'), NEWER), launcherPackage(NEWER)])
    await writeTarball(one, newer, 0, 1);
});

const pidOf = (unit: string) => `systemctl show --value -p MainPID ${unit}`;

for (const { number, suite } of DEBIANS)
  test(`Debian ${number}: npm install -g`, async (t) => {
    await using world = await World.start(suite, await nodeImage(suite));
    match(await world.type('alice', 'node --version'), /^v26\./);
    equal(await world.type('alice', 'command -v cc gcc || true'), '');

    await t.test('without its optional package the command says what to do', async () => {
      await world.type('bob', 'mkdir project; cd project; npm init -y; npm install --omit=optional holdfast');
      const { code, stdout } = await world.attempt('bob', 'project/node_modules/.bin/holdfast --version');
      equal(code, 78);
      match(stdout, /holdfast-linux-x64 .* is not installed.*\nNext: npm install/);
    });

    await t.test('in a project and without install scripts, serve runs, and a signal reaches it', async () => {
      await world.type('bob', 'apt-get update; apt-get install -y ca-certificates');
      await world.type('bob', 'cd project; npm install --ignore-scripts --include=optional holdfast');
      const executable = await world.serveOnce('bob', 'project/node_modules/.bin/holdfast');
      equal(executable, '/root/project/node_modules/holdfast-linux-x64/holdfast');
    });

    await t.test('the two tarballs install without a registry', async () => {
      const tarballs = ['holdfast', 'holdfast-linux-x64'].map((name) => `${name}-${manifest.version}.tgz`);
      for (const file of tarballs)
        await copyFile(join(releaseDir, 'npm', file), await world.lab.host('alice').path(`/root/${file}`));
      await world.type('alice', `npm install -g --prefix /opt/npm --offline ./${tarballs.join(' ./')}`);
      equal(await world.type('alice', '/opt/npm/bin/holdfast --version'), manifest.version);
    });

    await t.test('leads to a failover', async () => {
      await world.follow(section('From npm'));
      await world.follow(firstCluster({ installed: true }));
      await world.witnessFailover();
    });

    await t.test('units install is idempotent and requires root', async () => {
      const agent = await world.type('bob', pidOf('holdfast'));
      const { schema, changed } = JSON.parse(await world.type('bob', 'holdfast units install --json'));
      deepEqual([schema, changed], ['holdfast/units-installed/v1', false]);
      equal(await world.type('bob', pidOf('holdfast')), agent);
      equal((await world.attempt('bob', 'setpriv --reuid=65534 holdfast units install')).code, 77);
    });

    await t.test('an upgrade replaces agent, guard and coordinator, and the service keeps running', async () => {
      await world.servedBy('bob');
      const pids = () =>
        Promise.all(['nginx', 'holdfast', 'holdfast-guard'].map((unit) => world.type('bob', pidOf(unit))));
      const [nginx, agent, guard] = await pids();
      const coordinator = await world.type('coordinator', pidOf('holdfast-coordinator'));
      await world.publish(globSync(join(newer, '*.tgz')));
      await world.follow(section('Upgrade with npm', 'docs/operate.md'));
      await until(async () => (await pids())[2] !== guard, { deadlineMs: 30_000, everyMs: 200, what: 'a new guard' });
      await world.healthy();
      const after = await pids();
      equal(after[0], nginx);
      notEqual(after[1], agent);
      notEqual(await world.type('coordinator', pidOf('holdfast-coordinator')), coordinator);
      match(await world.type('bob', '/usr/local/lib/holdfast/holdfast-guard --version'), / 0+$/);
      equal(await world.type('bob', 'ls -d /usr/local/lib/holdfast-* | wc -l'), '1');
      await world.servedBy('bob');
    });

    await t.test('the removal hands the service over, and leaves only data and settings', async () => {
      await world.follow(section('Uninstall', 'docs/operate.md'), ['bob']);
      await world.servedBy('alice');
      equal(await world.type('bob', "find /usr/local /etc/systemd -name 'holdfast*'"), '');
      equal(await world.type('bob', 'cat /proc/[0-9]*/comm 2>/dev/null | grep holdfast || true'), '');
      await world.type('bob', 'test -e /var/lib/holdfast/node.json');
    });

    await t.test('a unit that would hide the new one is refused before anything is written', async () => {
      await world.type('bob', 'npm install -g holdfast; echo "[Unit]" >/etc/systemd/system/holdfast.service');
      const { code, stdout } = await world.attempt('bob', 'holdfast units install');
      equal(code, 1);
      match(stdout, /would keep using \/etc\/systemd\/system\/holdfast\.service/);
      await world.type('bob', 'test ! -e /usr/local/lib/holdfast; rm /etc/systemd/system/holdfast.service');
    });

    await t.test('on a machine that has joined, units install starts the agent, with any umask', async () => {
      await world.type('bob', 'umask 077; holdfast units install; systemctl is-active holdfast');
      equal(await world.type('bob', 'find /usr/local/lib/holdfast-* /usr/local/lib/systemd -not -perm -o+r'), '');
      await world.healthy();
    });
  });
