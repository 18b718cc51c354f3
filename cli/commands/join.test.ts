import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { joinCluster } from '../../node-agent/link/index.ts';
import { testCluster } from '../../node-agent/link/testing/cluster.ts';
import { EXIT } from '../exit.ts';
import { unitsArePackaged } from '../machine/packaged.ts';
import { ran } from '../testing/terminal.ts';

const TOKEN = testCluster.token;
/** Port 1 of this machine: nothing listens there. */
const NOWHERE = 'https://127.0.0.1:1/shop';

function stateDir(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-join-'));
  t.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

function attempt(state: string, env: Record<string, string>, ...options: string[]) {
  const args = ['join', NOWHERE, '--name', 'alice', '--token-file', '-', '--state-dir', state, ...options];
  return ran(args, { env, stdin: `${TOKEN}\n` });
}

test('a join without a reachable coordinator keeps the token usable and leaves no identity', async (t) => {
  const state = stateDir(t);
  const { exit, out, err } = await attempt(state, {});
  equal(exit, EXIT.unreachable);
  equal(out, '');
  match(
    err,
    /https:\/\/127\.0\.0\.1:1 cannot be reached: nothing listens there\.\nNext: .*the token has not been used\n$/,
  );
  deepEqual(readdirSync(state), ['node.key']);
});

test('a repeated join without a reachable coordinator warns that the node may have been removed', async (t) => {
  const state = stateDir(t);
  await joinCluster({
    stateDir: state,
    url: new URL('/', NOWHERE).href,
    cluster: 'shop',
    node: 'alice',
    token: TOKEN,
    policy: '',
    reset: { text: '', chosen: false },
    enrol: async (body) => testCluster.enrolled(body),
  });
  const { exit, out, err } = await attempt(state, {}, '--json');
  equal(exit, 0, err);
  const { outcome, unconfirmed } = JSON.parse(out);
  deepEqual([outcome, unconfirmed], ['already-joined', 'nothing listens there']);
  match(err, /warning: the coordinator has not confirmed .*; if alice was removed, run the same join again/);
});

test('a failed join on a machine with a proxy notes that the proxy is not used', async (t) => {
  const { exit, err } = await attempt(stateDir(t), { https_proxy: 'http://proxy.example.org:3128' });
  equal(exit, EXIT.unreachable);
  match(
    err,
    /nothing listens there; https_proxy is set, and Holdfast uses no proxy\.\nNext: let this machine reach the coordinator directly/,
  );
});

test('a state directory that is a file is reported before anything is sent', async (t) => {
  const state = join(stateDir(t), 'file');
  writeFileSync(state, '');
  const { exit, err } = await attempt(state, {});
  equal(exit, EXIT.refused);
  match(err, /not a directory.*\nNext: .*a --state-dir that it can write to/);
  doesNotMatch(err, /cannot be reached/);
});

test('only the executable that a package has installed starts the units of the package', () => {
  equal(unitsArePackaged('/var/lib/holdfast'), false);
});
