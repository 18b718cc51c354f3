/** Installation by npm from a git URL, which builds from source. Only one node uses it: a build takes minutes. */
import { equal, match, notEqual } from 'node:assert/strict';
import { test } from 'node:test';
import manifest from '../../package.json' with { type: 'json' };
import { mustRun } from '../lab/index.ts';
import { DEBIANS, nodeImage } from './world/debian.ts';
import { lockedTarballs } from './world/npm.ts';
import { sourceDir } from './world/paths.ts';
import { firstCluster, section, World } from './world/world.ts';

for (const { number, suite } of DEBIANS)
  test(`Debian ${number}: npm install git+file://`, async (t) => {
    await using world = await World.start(suite, await nodeImage(suite));
    await world.publish(await lockedTarballs());
    await mustRun(['cp', '-a', sourceDir, await world.lab.host('alice').path('/srv/holdfast')]);

    await t.test('npm install in a checkout builds nothing and needs no compiler', async () => {
      await world.type('alice', 'apt-get update; apt-get install -y git; git clone -q /srv/holdfast checkout');
      await world.type('alice', 'test -z "$(command -v cc)"; cd checkout; npm install; test ! -e dist');
      const { code, stdout } = await world.attempt('alice', 'cd checkout; npm pack');
      notEqual(code, 0);
      match(stdout, /needs a C compiler \(cc\): apt-get install gcc libc6-dev/);
    });

    await t.test('leads to a failover', async () => {
      await world.follow(section('From git'));
      await world.follow(section('From npm'), ['coordinator', 'bob']);
      await world.follow(firstCluster({ installed: true }));
      await world.witnessFailover();
    });

    await t.test('has the coordinator too', async () => {
      await world.serveOnce('alice', 'holdfast');
    });
  });

test('npm install git+file:// in a project', async () => {
  await using world = await World.start('bookworm', await nodeImage('bookworm'));
  await world.publish(await lockedTarballs());
  await mustRun(['cp', '-a', sourceDir, await world.lab.host('alice').path('/srv/holdfast')]);
  await world.type('alice', 'apt-get update; apt-get install -y ca-certificates git gcc libc6-dev');
  await world.type(
    'alice',
    'mkdir project; cd project; npm init -y; npm install --allow-git=root git+file:///srv/holdfast',
  );
  equal(await world.type('alice', 'cd project; npx holdfast --version'), manifest.version);
  await world.serveOnce('alice', 'project/node_modules/.bin/holdfast');
});
