/**
 * README.md and docs/get-started.md, walked (walk.ts) on three hosts with systemd.
 * Covers: README.md docs/get-started.md cli/doctor node-agent/resources/service packaging scripts/deploy
 */
import { equal, match, ok, partialDeepStrictEqual } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ACCOUNT_ID } from '../../../cloudflare/account.ts';
import { DeadlineError, type Finished, installNginx, Lab, labUnavailable, repoRoot, until } from '../../index.ts';
import { offerPackages } from '../../product/packaged-node.ts';
import { offerCloudflare } from '../../services/cloudflare.ts';
import { pattern, plain, type Step, stepsOf } from '../walk.ts';

const HOSTS = ['coordinator', 'alice', 'bob'];
const env = { HOME: '/root', PATH: '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', NO_COLOR: '1', LC_ALL: 'C.UTF-8' };
/** Read-only commands, which may be retried until their output matches. */
const READ_ONLY = /^(?:holdfast (?:status|why|events|version|doctor)|curl)\b/;

const read = (page: string) => readFileSync(join(repoRoot, page), 'utf8');

/** The tutorial without the section on one kind of coordinator. test/install/ covers the other ways to install. */
function tutorialWithout(heading: string): string {
  const [tutorial = ''] = read('docs/get-started.md').split('## Other ways to install');
  const sections = tutorial.split(/^##+ /m);
  return sections.filter((section) => !section.startsWith(`${heading}\n`)).join('');
}

const documents = {
  'README.md': read('README.md'),
  'docs/get-started.md on Cloudflare’s runtime': tutorialWithout('On your own machine'),
  'docs/get-started.md with a self-hosted coordinator': tutorialWithout('On Cloudflare'),
};

for (const [document, text] of Object.entries(documents))
  test(`${document} works as written, step by step`, {
    skip: labUnavailable() ?? false,
    timeout: 300_000,
  }, async (t) => {
    await using lab = await Lab.create({ hosts: HOSTS, init: 'systemd' });
    for (const host of HOSTS) {
      await offerPackages(
        lab.host(host),
        lab.dir,
        host === 'coordinator' ? ['holdfast', 'holdfast-coordinator'] : ['holdfast'],
      );
      await installNginx(lab.host(host));
      await lab.host(host).mustExec(['mkdir', '-p', '/var/www/html']);
    }

    const cloudflare = await offerCloudflare(lab, lab.host('coordinator'));

    /** Join tokens by node, as `cluster create` printed them: the reader pastes them in place of TOKEN. */
    const tokens = new Map<string, string>();

    async function attempt(host: string, script: string): Promise<Finished> {
      const options = { cwd: '/root', env: { ...env, ...cloudflare.env }, deadlineMs: 180_000 };
      return await lab.host(host).exec(['bash', '-ec', `exec 2>&1\n${script}`], options);
    }

    async function type(host: string, script: string): Promise<string> {
      const typed = script.replace('join TOKEN', `join ${tokens.get(host)}`).replace('ACCOUNT', ACCOUNT_ID);
      const done = await attempt(host, typed);
      equal(done.code, 0, `on ${host}:\n${script}\n${done.stdout}\n${await lab.logs()}`);
      for (const [, node = '', token = ''] of done.stdout.matchAll(/^on (\S+):\n +holdfast join (\S+)$/gm))
        tokens.set(node, token);
      return done.stdout;
    }

    /** Polls until the output matches or the deadline passes. @returns the last output. */
    async function poll(host: string, script: string, expected: RegExp): Promise<string> {
      let seen = '';
      const matches = async () => {
        seen = (await attempt(host, script)).stdout;
        return expected.test(`${plain(seen)}\n`);
      };
      await until(matches, { deadlineMs: 30_000, what: 'the documented output' }).catch((error: unknown) => {
        if (!(error instanceof DeadlineError)) throw error;
      });
      return seen;
    }

    async function act([what = '', first = '', second = '']: readonly string[]): Promise<void> {
      switch (what) {
        case 'healthy':
          await until(async () => /OK: 1 group runs/.test(await type('coordinator', 'holdfast status')), {
            deadlineMs: 20_000,
            what: 'both nodes to be able to run the group',
          });
          return;
        case 'power-cut':
          return await lab.host(first).powerCut();
        case 'boot':
          await lab.host(first).boot();
          // systemd of the laboratory boots a target of its own, which wants nothing (test/lab/hosts/systemd.ts)
          await type(first, 'systemctl is-enabled --quiet holdfast && systemctl start holdfast');
          return;
        case 'serves': {
          const expected = pattern(second);
          return match(await poll('coordinator', `curl -s -m 1 http://${first}/`, expected), expected);
        }
        case 'notified': {
          const shown = /^```json\n([^`]*)/m.exec(text)?.[1];
          ok(shown !== undefined, `${document} shows no notice`);
          const sent = await until(() => cloudflare.notices[0], { deadlineMs: 60_000, what: 'a webhook notice' });
          return partialDeepStrictEqual(JSON.parse(plain(sent)), JSON.parse(plain(shown)));
        }
        default:
          throw new Error(`${document} asks for what this test cannot do: ${what}`);
      }
    }

    async function follow(step: Step): Promise<void> {
      switch (step.kind) {
        case 'action':
          return await act(step.words);
        case 'file':
          for (const place of step.places) {
            const [host = '', path = ''] = place.split(':');
            await lab.host(host).writeFile(path, step.content);
          }
          return;
        case 'commands': {
          const { hosts, script, shown } = step;
          const isReadOnly = script
            .trim()
            .split('\n')
            .every((line) => READ_ONLY.test(line));
          const expected = pattern(shown ?? '…');
          for (const host of hosts) {
            const seen = isReadOnly ? await poll(host, script, expected) : await type(host, script);
            match(`${plain(seen)}\n`, expected, `on ${host}:\n${script}\nshows\n${seen}`);
          }
          return;
        }
        default:
          return step satisfies never;
      }
    }

    const steps = stepsOf(text);
    for (const step of steps) await follow(step);
    t.diagnostic(`${steps.length} steps`);
  });
