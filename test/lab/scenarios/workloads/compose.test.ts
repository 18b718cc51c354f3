/**
 * A Compose project with jobs and dependencies, under each generation of Compose.
 * Covers: node-agent/resources/workload node-agent/resources/container
 */
import { deepEqual, equal } from 'node:assert/strict';
import { signalAll } from '../../index.ts';
import { freezeAgent, startAgentAgain } from '../../product/packaged-node.ts';
import {
  compose5Unavailable,
  composeProject,
  composeService,
  historyOf,
  installCompose5,
  LOG_DIR,
  logOf,
} from '../../workloads/index.ts';
import { lasting, pidsOf } from '../steps.ts';
import { type StageOptions, workloadTest } from './stage.ts';

/** A service that runs a script, which logs to the same file as `web`. */
const job = (script: string) => ({ ...composeService('job'), command: ['/bin/sh', '-c', script] });

const projectWith = (environment: Readonly<Record<string, string>>) =>
  composeProject('blog', 8083, {
    web: {
      environment,
      depends_on: { db: { condition: 'service_healthy' }, migrate: { condition: 'service_completed_successfully' } },
    },
    services: {
      db: { ...composeService('blog-db'), healthcheck: { test: 'true', interval: '1s' } },
      migrate: job('sleep 2; echo migrated >>/log/blog.log'),
      report: { ...job('echo reported >>/log/report.log'), restart: 'no' },
      debug: { ...job('echo debugged >>/log/report.log'), profiles: ['debug'] },
    },
  });
const blog = projectWith({ VERSION: '1' });

const GENERATIONS: Readonly<Record<string, Omit<StageOptions, 'workloads'>>> = {
  'Compose 1': { debian: 12 },
  'Compose 2': { debian: 13 },
  'Compose 5': { debian: 13, prepare: installCompose5, skip: await compose5Unavailable() },
};

for (const [generation, options] of Object.entries(GENERATIONS))
  workloadTest(`a project of ${generation}`, { ...options, workloads: [blog] }, async (stage, t) => {
    const layout = { keys: () => ({ interval: '2s' }) };
    const failures = async () => (await stage.cluster.events()).filter(({ kind }) => kind === 'resource.failed');

    await stage.step(
      t,
      'a service starts after its dependencies, and a job that exits with 0 is no failure',
      async () => {
        await stage.deploy([blog], layout);
        await lasting(5_000, 'two monitors');
        equal(await logOf(stage.owner, `${LOG_DIR}/blog.log`), 'migrated\nstart\n');
        equal(await logOf(stage.owner, `${LOG_DIR}/report.log`), 'reported\n');
        deepEqual(await failures(), []);
      },
    );

    await stage.step(t, 'a service that is no job and exits with 0 is a failure', async () => {
      signalAll(pidsOf(stage.owner, 'blog-db'), 'SIGTERM');
      await stage.until('db to start again', async () => (await historyOf(stage.owner, 'blog-db')).length >= 3);
      await stage.runOn(stage.owner);
      equal((await failures()).length, 1);
    });

    await stage.step(t, 'the guard fences the project', async () => {
      const { owner, standby } = stage;
      await freezeAgent(owner, 'SIGKILL');
      await stage.runOn(standby);
      await startAgentAgain(owner);
      await stage.healthy();
    });

    await stage.step(
      t,
      'a changed file takes effect at the next start, and the new container is fenced too',
      async () => {
        await stage.define([projectWith({ VERSION: '2' })]);
        await stage.move(stage.standby);
        const { owner, standby } = stage;
        await owner.mustExec(['sh', '-c', 'grep -qz ^VERSION=2 /proc/$(pgrep -ox blog)/environ']);
        await freezeAgent(owner, 'SIGKILL');
        await stage.runOn(standby);
      },
    );
  });
