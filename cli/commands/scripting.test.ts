/** What scripts rely on, against a real coordinator: JSON errors, repeatable commands, `validate` and `apply --wait`. */
import { deepEqual, doesNotMatch, equal, match, partialDeepStrictEqual } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { json as readJson } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { startPlayground } from '../../playground/index.ts';
import { ADMIN_TOKEN, type Coordinator, PATIENT_MS, startCoordinator } from '../../test/coordinator/harness.ts';
import { ran, stubCoordinator } from '../testing/terminal.ts';

const folder = mkdtempSync(join(tmpdir(), 'holdfast-scripting-'));
const DOCUMENT = 'cluster: shop\nnodes: [alice, bob]\ngroups:\n  web:\n    resources:\n      - vip: 192.0.2.10/24\n';
let coordinator: Coordinator;
before(async () => {
  coordinator = await startCoordinator({ PRIVATE_RECEIVERS: '1' });
  await coordinator.createCluster('shop');
});
after(async () => {
  await coordinator.close();
  rmSync(folder, { recursive: true });
});

const connection = () => ({ HOLDFAST_URL: coordinator.origin, HOLDFAST_TOKEN: ADMIN_TOKEN, HOLDFAST_CLUSTER: 'shop' });
const holdfast = (line: string, stdin = '') => ran(line.split(' '), { env: connection(), stdin });

/** Fails unless standard output is exactly one object. */
async function json(line: string, stdin = '') {
  const { exit, out, err } = await holdfast(`${line} --json`, stdin);
  return { exit, err, ...JSON.parse(out) };
}

/** Asserts that only the first of two runs makes a change. @returns both results. */
async function twice(line: string, stdin = '') {
  const results = [await json(line, stdin), await json(line, stdin)];
  deepEqual(
    results.map(({ exit, changed }) => `${exit} ${changed}`),
    ['0 true', '0 false'],
    JSON.stringify(results),
  );
  return results;
}

async function joinLine(node: string, cluster = 'shop'): Promise<string> {
  const { joinToken } = await json(`node token create --node ${node} --cluster ${cluster}`);
  return `join ${joinToken} --state-dir ${join(folder, node)}`;
}

for (const [line, exit, code] of [
  ['stauts', 64, 'usage'],
  ['status --jsno', 64, 'usage'],
  ['node', 64, 'usage'],
  ['why', 64, 'usage'],
  ['events --since never', 64, 'usage'],
  ['token create ci --role king', 64, 'usage'],
  ['token revoke nobody', 1, 'token-unknown'],
  ['token revoke nobody --if-exists --cluster none', 1, 'cluster-unknown'],
  ['cluster create shop', 1, 'cluster-exists'],
  ['cluster delete none', 1, 'cluster-unknown'],
  ['confirm-dead alice', 107, 'unsafe'],
  ['owns', 64, 'usage'],
  ['status --all web', 64, 'usage'],
  ['status --all --context none', 78, 'not-set-up'],
  ['validate -', 65, 'invalid-configuration'],
] as const)
  test(`${line} --json prints the error ${code}, and keeps exit code and standard error`, async () => {
    const { err, out } = await holdfast(line);
    equal(out, '');
    partialDeepStrictEqual(await json(line), { exit, err, schema: 'holdfast/error/v1', error: { code, exit } });
  });

test('owns --json prints an error, and no answer, if no agent runs', async () => {
  const { exit, owns, error } = await json(`owns web --quiet --timeout 10ms --state-dir ${folder}`);
  deepEqual([exit, owns, error.code], [69, undefined, 'unreachable']);
});

test('a --json after `--` belongs to the command of node roll', async () => {
  partialDeepStrictEqual(await holdfast('node roll -- echo -h --json'), { exit: 64, out: '' });
  equal((await json('node roll --json -- echo')).error.code, 'usage');
});

test('a JSON error does not repeat a misplaced secret', async () => {
  const { secret } = await json('token create misplaced');
  for (const line of [secret, `status --token=${secret}`])
    doesNotMatch(JSON.stringify(await json(line)), new RegExp(secret.slice(-20)));
});

test('an error does not repeat excess arguments', async () => {
  const { exit, out, err } = await ran(['webhook', 'create', 'chat', 'https://hooks.example.org/s3cret', '--json']);
  equal(exit, 64);
  for (const text of [out, err]) {
    match(text, /too many arguments.* but got 2\./);
    doesNotMatch(text, /s3cret/);
  }
  match((await ran(['node', 'reboot', 'https://hooks.example.org/s3cret'])).err, /--nodes NODE /);
});

test('creating and deleting a cluster can be repeated, and only unjoined nodes get new tokens', async () => {
  await twice('cluster create other --if-not-exists');
  await twice('cluster delete other --confirm other --if-exists');
  partialDeepStrictEqual(await json('cluster delete none --if-exists'), { exit: 0, changed: false });
  await json('cluster create half');
  await json(await joinLine('erin', 'half'));
  const { nodes } = await json('cluster create half --if-not-exists --nodes erin,fred');
  deepEqual([nodes.length, nodes[0].node], [1, 'fred']);
});

test('creating and revoking a token can be repeated, but not with other permissions', async () => {
  const create = 'token create ci --if-not-exists --role operator';
  const [first, second] = await twice(create);
  deepEqual([second.token, second.secret], [first.token, null]);
  for (const other of ['--role admin', '--groups web']) equal((await json(`${create} ${other}`)).exit, 1);
  await twice('token create ci --overview --if-not-exists');
  await twice('token revoke ci --overview --if-exists');
  await twice('token revoke ci --if-exists');
});

test('a webhook is identified by its secret URL and key, also in concurrent requests', async (t) => {
  const receiver = await stubCoordinator(() => ({}));
  t.after(receiver.close);
  const create = `webhook create --if-not-exists --allow-private --events failover ${receiver.url}`;
  const [first, second] = await twice(`${create}/a --format slack`);
  equal(second.webhook.id, first.webhook.id);
  const racing = await Promise.all([1, 2, 3].map(() => json(`${create}/b --format slack`)));
  deepEqual(racing.map(({ changed }) => changed).sort(), [false, false, true]);
  for (const key of ['a', 'b']) await twice(`${create}/c --format pagerduty --key-file -`, key.repeat(32));
  equal((await json(`${create}/a --format slack --events attention`)).error.code, 'not-possible');
  for (const { id } of (await json('webhook list')).webhooks) await twice(`webhook delete ${id} --if-exists`);
});

test('removing a node can be repeated', async () => {
  await json(await joinLine('dave'));
  await twice('node remove dave --if-exists --safe');
  equal((await json('node remove dave')).error.code, 'node-unknown');
});

test('forget-standby --if-exists accepts an unknown standby', async () => {
  partialDeepStrictEqual(await json('coordinator forget-standby spare --if-exists'), { exit: 0, changed: false });
});

test('a repeated join adds a new --allow, or reports that it cannot', async () => {
  const line = await joinLine('carol');
  const policy = join(folder, 'carol/policy.yaml');
  await twice(`${line} --allow service=nginx --allow check=localhost --allow ocf=heartbeat:nginx:port=80`);
  await twice(`${line} --allow service=redis`);
  match(readFileSync(policy, 'utf8'), /nginx.*redis/);
  writeFileSync(policy, 'allow: [\n');
  const broken = await json(`${line} --allow service=exim`);
  partialDeepStrictEqual(broken, { exit: 0, changed: false, notApplied: ['--allow'] });
  match(broken.err, /--allow was not applied/);
});

test('validate needs no coordinator, and finds the same errors as plan', async () => {
  equal((await ran(['validate', '-'], { stdin: DOCUMENT })).exit, 0);
  equal((await json('validate - --cluster other', DOCUMENT)).exit, 65);
  const wrong = DOCUMENT.replace('/24', '/99');
  const { exit, error } = await json('validate -', wrong);
  deepEqual([exit, error.errors[0].line], [65, 6]);
  deepEqual(error.errors, (await json('plan -', wrong)).error.errors);
});

test('validate --policy rejects what an agent rejects', async () => {
  equal((await json('validate --policy -', 'allow: { service: [nginx] }\n')).exit, 0);
  for (const text of ['allow: { servise: [nginx] }\n', 'scripts: {}\n'])
    equal((await json('validate --policy -', text)).exit, 65);
});

test('the retry of apply --wait fails while the group is down, also after an edit of a comment', async () => {
  for (const [text, changed] of [
    [DOCUMENT, true],
    [DOCUMENT, false],
    [`# retry\n${DOCUMENT}`, true],
  ] as const)
    partialDeepStrictEqual(await json('apply - --wait 100ms', text), {
      exit: 124,
      schema: 'holdfast/applied/v1',
      changed,
      groups: { web: { service: 'down', awaited: true } },
      error: { code: 'timed-out' },
    });
  await json('group stop web');
  partialDeepStrictEqual(await json('apply - --wait 20s', DOCUMENT), {
    exit: 0,
    groups: { web: { service: 'stopped' } },
  });
});

test('apply --wait fails if the owner has died during a coordinator outage', async (t) => {
  const document = `${DOCUMENT.replace(', bob', '')}lease: wan\n`;
  const shop = await startPlayground({ document });
  t.after(() => shop.close());
  await shop.runs({ web: 'alice' });
  await shop.coordinator.powerOff();
  shop.machines.alice?.powerOff();
  await shop.coordinator.powerOn();
  const env = { HOLDFAST_URL: shop.url, HOLDFAST_TOKEN: shop.token };
  const { exit, err } = await ran(['apply', '-', '--wait', '1s'], { env, stdin: document });
  equal(exit, 124, err);
});

test('Ctrl-D at the question of apply is a refusal', async () => {
  await coordinator.createCluster('blog', DOCUMENT.replace('shop', 'blog'));
  await coordinator.joinOwner('blog', 'alice', PATIENT_MS);
  const stdin = 'cluster: blog\nnodes: [alice, bob]\ngroups: {}\n';
  const answer = new DOMException('Aborted with Ctrl+D', 'AbortError');
  equal((await ran(['apply', '-', '--cluster', 'blog'], { env: connection(), stdin, answer })).exit, 1);
  equal((await json('status --cluster blog')).revision, 1);
});

/** Starts the executable, and returns when it waits for a group that no node runs. */
async function waitingApply() {
  await json('group start web --wait 0s');
  const args = [join(import.meta.dirname, '../main.ts'), ...'apply - --json --wait 60s'.split(' ')];
  const child = spawn(process.execPath, args, { env: { ...connection(), XDG_CONFIG_HOME: folder } });
  child.stdin.end(DOCUMENT);
  const ended = Promise.all([once(child, 'exit'), readJson(child.stdout)]);
  for await (const line of createInterface(child.stderr)) if (line.startsWith('web: ')) break;
  return { child, ended };
}

test('apply --wait --json prints its result if a signal ends the wait', async () => {
  const { child, ended } = await waitingApply();
  child.kill('SIGTERM');
  partialDeepStrictEqual(await ended, [[null, 'SIGTERM'], { schema: 'holdfast/applied/v1' }]);
});

test('an operation that outlasts --wait is printed with the error', async (t) => {
  const operation = { ...(await json('group stop web')), state: 'running' };
  const stub = await stubCoordinator(() => ({ body: operation }));
  t.after(stub.close);
  const { out } = await ran(['group', 'stop', 'web', '--wait', '1ms', '--json'], stub);
  partialDeepStrictEqual(JSON.parse(out), { id: operation.id, error: { code: 'timed-out' } });
});

test('apply --wait fails if its document is replaced during the wait', async () => {
  const { ended } = await waitingApply();
  await json('apply - --yes', 'cluster: shop\nnodes: [alice, bob]\ngroups: {}\n');
  partialDeepStrictEqual(await ended, [[1, null], { schema: 'holdfast/applied/v1', error: { code: 'failed' } }]);
});

test('commands and the API take drain and standby alike', async () => {
  for (const node of ['alice', 'bob']) await json(await joinLine(node));
  deepEqual((await json('simulate --drain alice --standby bob')).assumed.standby, ['alice', 'bob']);
  const simulated = await coordinator.admin('POST', '/v1/clusters/shop/simulate', { drain: ['bob'] });
  deepEqual(simulated.body.assumed.standby, ['bob']);
  for (const word of ['drain', 'standby']) {
    equal((await json(`node ${word} alice --wait 0s`)).kind, 'standby');
    equal((await coordinator.admin('POST', `/v1/clusters/shop/nodes/bob/${word}`)).body.kind, 'standby');
  }
});
