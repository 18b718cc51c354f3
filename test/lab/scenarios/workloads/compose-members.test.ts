/**
 * Which containers belong to a Compose project, and which of them must run.
 * Covers: node-agent/resources/workload node-agent/resources/container
 */
import { deepEqual, equal } from 'node:assert/strict';
import { stringify } from 'yaml';
import type { Host } from '../../index.ts';
import { composeProject, composeService, historyOf, runCompose } from '../../workloads/index.ts';
import { pidsOf } from '../steps.ts';
import { DEBIANS, workloadTest } from './stage.ts';

/** `slow` ignores SIGTERM, and stops before db. */
const slow = { ...composeService('slow'), command: ['sleep', '86400'], depends_on: ['db'], stop_grace_period: '1s' };
const blog = composeProject('blog', 8083, { services: { slow } });
const layout = { keys: () => ({ timeouts: { stop: '1m' } }) };

const writeServices = (host: Host, file: string, services: object) =>
  host.writeFile(`/srv/blog/${file}`, stringify({ services }));
const compose = (host: Host, words: string) => runCompose(host, 'blog', words.split(' '));

for (const debian of DEBIANS)
  workloadTest('the members of a Compose project', { debian, workloads: [blog] }, async (stage, t) => {
    const refuses = (pattern: RegExp) =>
      stage.until(`a refusal with ${pattern}`, async () =>
        pattern.test((await stage.refusal(stage.standby, blog)) ?? ''),
      );

    await stage.step(t, 'the adoption of a part of the project starts the rest', async () => {
      await stage.define([blog]);
      await compose(stage.owner, 'up -d db');
      await stage.apply([blog], layout);
      await stage.runOn(stage.owner);
      await stage.healthy();
      deepEqual(await historyOf(stage.owner, 'blog-db'), ['start']);
    });

    await stage.step(t, 'a move leaves another project of the directory alone, and stops db in order', async () => {
      const { owner, standby, hosts } = stage;
      for (const host of hosts) {
        await writeServices(host, 'other.yaml', { other: { ...composeService('other'), restart: 'always' } });
        await compose(host, '-p other -f other.yaml up -d');
      }
      await stage.move(standby);
      deepEqual(await historyOf(owner, 'blog-db'), ['start', 'stop']);
      for (const host of hosts) {
        const policy = 'docker inspect -f {{.HostConfig.RestartPolicy.Name}} $(docker ps -qf name=other)';
        equal(await host.mustExec(['sh', '-c', policy]), 'always\n');
        deepEqual(await historyOf(host, 'other'), ['start']);
      }
    });

    const startsThroughLink = async () => {
      const { standby } = stage;
      await compose(standby, 'down');
      await standby.mustExec(['ln', '-s', '/srv/blog', '/opt/blog']);
      const before = (await historyOf(standby, 'blog-db')).length;
      await standby.mustExec(['sh', '-c', 'cd /opt/blog && docker-compose up -d db']);
      await stage.until('db to start', async () => (await historyOf(standby, 'blog-db')).length > before);
      await stage.goneFrom(standby);
      await stage.healthy();
    };
    await stage.step(t, 'a copy that is started through a link is stopped', startsThroughLink, [blog]);

    const startsWithOtherFile = async () => {
      const { standby } = stage;
      await standby.mustExec(['cp', '/srv/blog/compose.yaml', '/srv/blog/prod.yaml']);
      await compose(standby, 'down');
      const before = (await historyOf(standby, 'blog-db')).length;
      await compose(standby, '-f prod.yaml up -d db');
      await stage.until('db to start', async () => (await historyOf(standby, 'blog-db')).length > before);
      await stage.goneFrom(standby);
      await compose(standby, 'down');
    };
    await stage.step(t, 'a copy that is started from another file is stopped', startsWithOtherFile, [blog]);

    await stage.step(t, 'a standby refuses containers that were created with another file', async () => {
      await writeServices(stage.standby, 'extra.yaml', { db: { environment: { EXTRA: '1' } } });
      await compose(stage.standby, '-f compose.yaml -f extra.yaml up --no-start');
      await refuses(/extra\.yaml.*COMPOSE_FILE=/);
      await compose(stage.standby, 'down');
      await stage.healthy();
    });

    await stage.step(t, 'a standby does not use the file of the directory above', async () => {
      await stage.standby.mustExec(['mv', '/srv/blog/compose.yaml', '/srv']);
      await refuses(/\/srv\/blog\/compose\.yaml does not exist/);
      await stage.standby.mustExec(['mv', '/srv/compose.yaml', '/srv/blog']);
      await stage.healthy();
    });

    await stage.step(t, 'a standby refuses a project whose .env is unreadable', async () => {
      await stage.standby.mustExec(['mkdir', '/srv/blog/.env']);
      await refuses(/cannot read \/srv\/blog/);
      await stage.standby.mustExec(['rmdir', '/srv/blog/.env']);
      await stage.healthy();
    });

    await stage.step(t, 'a standby refuses a shared main file, and leaves its other project alone', async () => {
      const { standby } = stage;
      await standby.writeFile('/srv/common/compose.yaml', stringify({ services: { db: composeService('common') } }));
      await standby.writeFile('/srv/blog/.env', 'COMPOSE_FILE=../common/compose.yaml\n');
      await runCompose(standby, 'common', ['up', '-d']);
      await refuses(/begins with \/srv\/common\/compose\.yaml/);
      await standby.mustExec(['rm', '/srv/blog/.env']);
      await stage.healthy();
      deepEqual(await historyOf(standby, 'common'), ['start']);
    });

    await stage.step(t, 'a new agent monitors the running services, although the file has lost one', async () => {
      const { owner, cluster } = stage;
      const before = await stage.instances();
      await writeServices(owner, 'compose.yaml', { web: composeService('blog') });
      await owner.mustExec(['systemctl', 'restart', 'holdfast.service']);
      await cluster.event('resource.adopted', { node: owner.name }, 60_000);
      deepEqual(await stage.instances(), before);
      await owner.mustExec(['sh', '-c', 'docker rm --force $(docker ps -qf name=blog.db)']);
      await cluster.event('resource.failed', { node: owner.name }, 60_000);
      deepEqual(pidsOf(owner, 'blog-db'), []);
    });
  });
