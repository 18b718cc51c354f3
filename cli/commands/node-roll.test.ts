/** `node roll`, `node slot` and the forecast of the other `node` commands, against a real coordinator and real agents. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, beforeEach, describe, test } from 'node:test';
import { type Playground, startPlayground } from '../../playground/index.ts';
import { until } from '../../test/lab/tools/until.ts';
import { type Machine, ran, stubCoordinator } from '../testing/terminal.ts';
import { isSshToNode } from './node-roll.ts';

const document =
  'cluster: shop\nlease: { ttl: 10s, renew: 2s }\nnodes: [alice, bob]\ngroups:\n  web: { resources: [{ service: nginx }] }\n';

test('only an ssh session on the node itself ends with the node’s reboot', () => {
  const lines = [
    'ssh {node} x',
    '/bin/ssh -tt -p 22 -oA=b root@{node}.lan x',
    'ssh -J gate {node}',
    'ssh gate patch {node}',
    'patch {node}',
  ];
  deepEqual(
    lines.map((line) => isSshToNode(line.split(' '))),
    [true, true, true, false, false],
  );
});

test('ready --wait changes nothing if the coordinator is too old for the wait', async (t) => {
  const old = await stubCoordinator(() => undefined);
  t.after(old.close);
  equal((await ran(['node', 'ready', 'bob', '--wait'], { env: old.env })).exit, 1);
  deepEqual(
    old.asked.filter(({ method }) => method !== 'GET'),
    [],
  );
});

describe('routine work on nodes', () => {
  let shop: Playground;
  let dir: string;
  let [owner, standby] = ['', ''];

  before(async () => {
    dir = mkdtempSync(join(tmpdir(), 'holdfast-roll-'));
    shop = await startPlayground({ document });
  });
  after(async () => {
    await shop?.close();
    rmSync(dir, { recursive: true });
  });
  beforeEach(async () => {
    for (const name of ['alice', 'bob']) equal((await node(['ready', name, '--wait'])).exit, 0);
    const { groups } = await shop.until(({ groups }) => groups.web?.state === 'running', 'web to run');
    [owner, standby] = groups.web?.owner === 'alice' ? ['alice', 'bob'] : ['bob', 'alice'];
  });

  const node = (args: readonly string[], machine: Machine = {}) => {
    const env = {
      HOLDFAST_URL: shop.url,
      HOLDFAST_CLUSTER: 'shop',
      HOLDFAST_TOKEN: shop.token,
      PATH: `${dir}:/usr/bin:/bin`,
    };
    return ran(['node', ...args], { ...machine, env });
  };

  test('a roll changes nothing without consent, a placeholder or known nodes', async () => {
    equal((await node(['roll', '--', 'true', '{node}'])).exit, 1);
    const declined = await node(['roll', '--', 'true', '{node}'], { answer: 'n' });
    equal(declined.exit, 1);
    match(declined.err, new RegExp(`${standby}, then ${owner}`));
    equal((await node(['roll', '--yes', '--', 'true'])).exit, 64);
    equal((await node(['roll', '--yes', '--nodes', 'alcie', '--', 'true', '{node}'])).exit, 64);
    equal((await node(['reboot', 'bob', '--state-dir', dir])).exit, 64);
    equal((await node(['reboot', '--state-dir', dir])).exit, 78);
    equal((await shop.status()).slot, undefined);
  });

  test('a roll stops at a failed command and resumes at that node; a completed roll starts over', async () => {
    const command = ['--', 'sh', '-c', `cd ${dir}; echo "$0" >>log; test ! -e "$0.fails"`, '{node}'];
    writeFileSync(join(dir, `${owner}.fails`), '');
    equal((await node(['roll', '--yes', ...command])).exit, 1);
    const { slot } = await shop.runs({ web: standby });
    deepEqual([slot?.node, slot?.phase, slot?.overdue], [owner, 'failed', true]);
    rmSync(join(dir, `${owner}.fails`));
    const repeated = await node(['roll', '--yes', '--json', ...command]);
    deepEqual(JSON.parse(repeated.out), { schema: 'holdfast/rolled/v1', rolled: [owner], skipped: [standby] });
    equal(readFileSync(join(dir, 'log'), 'utf8'), `${standby}\n${owner}\n${owner}\n`);
    match((await node(['roll', ...command], { answer: 'n' })).err, new RegExp(`${owner}, then ${standby}`));
  });

  test('an ssh that hangs on the previous boot is no failure, even around a restart of the coordinator', async () => {
    writeFileSync(join(dir, 'ssh'), `#!/bin/sh\ntouch ${dir}/connected\nexec sleep 600\n`, { mode: 0o755 });
    const rolling = node(['roll', '--yes', '--reboot', '--nodes', standby, '--', 'ssh', '{node}']);
    await until(() => existsSync(join(dir, 'connected')), { deadlineMs: 60_000, what: 'the command to run' });
    const second = await node(['roll', '--yes', '--reboot', '--wait', '1s', '--', 'ssh', '{node}']);
    match(second.err, /has the maintenance slot/, 'an identical roll does not take over');
    equal((await node(['slot', 'release', standby])).exit, 1);
    await shop.coordinator.powerOff();
    await shop.coordinator.powerOn();
    shop.machines[standby]?.powerOff();
    shop.machines[standby]?.powerOn();
    const { exit, err } = await rolling;
    equal(exit, 0, err);
  });

  test('ready is refused while a roll’s command runs, and accepted once the roll is interrupted', async (t) => {
    const interrupt = new AbortController();
    t.after(() => interrupt.abort());
    const command = ['sh', '-c', `touch ${dir}/working; exec sleep 600`, '{node}'];
    const rolling = node(['roll', '--yes', '--', ...command], { interrupted: interrupt.signal });
    await until(() => existsSync(join(dir, 'working')), { deadlineMs: 60_000, what: 'the command to run' });
    equal((await node(['ready', standby])).exit, 1);
    equal((await node(['ready', owner])).exit, 0);
    equal((await shop.status()).slot?.phase, 'held');
    interrupt.abort();
    equal((await rolling).exit, 1);
    equal((await node(['ready', standby])).exit, 0);
  });

  test('an ssh that never connects is a failure', async () => {
    writeFileSync(join(dir, 'ssh'), '#!/bin/sh\nexit 255\n', { mode: 0o755 });
    equal((await node(['roll', '--yes', '--reboot', '--wait', '20s', '--', 'ssh', '{node}'])).exit, 1);
    equal((await shop.status()).slot?.phase, 'failed');
  });

  test('an interrupt during the drain undoes it', async () => {
    const interrupt = new AbortController();
    const acquiring = node(['slot', 'acquire', standby], { interrupted: interrupt.signal });
    await shop.until(({ slot }) => slot !== undefined, 'the slot');
    interrupt.abort();
    equal((await acquiring).exit, 1);
    await shop.until(({ slot, nodes }) => slot === undefined && nodes[standby]?.state === 'ready', 'the slot to end');
  });

  test('slot acquire and release can be repeated', async () => {
    const changes: boolean[] = [];
    for (const verb of ['acquire', 'acquire', 'release', 'release'])
      changes.push(JSON.parse((await node(['slot', verb, standby, '--json'])).out).changed);
    deepEqual(changes, [true, false, true, false]);
  });

  test('slot release fails if the slot was cancelled during the work', async () => {
    equal((await node(['slot', 'acquire', standby])).exit, 0);
    equal((await node(['ready', standby])).exit, 0);
    equal((await node(['slot', 'release', standby])).exit, 1);
    equal((await node(['slot', 'release', standby, '--task', 'other'])).exit, 0);
  });

  test('the wait for a node’s return ends when its slot fails', async () => {
    equal((await node(['slot', 'acquire', standby, '--reboot'])).exit, 0);
    const releasing = node(['slot', 'release', standby, '--wait', '60s']);
    const { slot } = await shop.until(({ slot }) => slot?.phase === 'returning', 'the release');
    await shop.call('POST', `nodes/${standby}/slot/release`, { id: slot?.id, result: 'failed' });
    equal((await releasing).exit, 1);
  });

  test('with the standby off, ready says so, and the owner does not leave unnoticed', async () => {
    shop.machines[standby]?.powerOff();
    await shop.until(({ nodes }) => nodes[standby]?.state === 'lost', 'the standby to be lost');
    equal(JSON.parse((await node(['ready', standby, '--json'])).out).reports, false);
    equal((await node(['ready', standby, '--wait', '1s'])).exit, 124);
    for (const words of [
      ['drain', owner],
      ['remove', owner, '--force'],
    ]) {
      equal((await node([...words, '--safe'])).exit, 3);
      equal((await node(words, { answer: 'n' })).exit, 1);
    }
    equal((await shop.status()).nodes[owner]?.state, 'ready');
    const scripted = await node(['drain', owner]);
    equal(scripted.exit, 0);
    match(scripted.err, /web will not be served/);
    equal((await node(['maintenance', owner, '--reason', 'fan', '--safe'])).exit, 3);
  });
});
