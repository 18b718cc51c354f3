/** Calls of Pacemaker's tools from a real shell, through the real pipes, with a coordinator that the test plays. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { type Attribute, attributeValueSchema, type InstanceRole, withWrite } from '../../../../schemas/wire/roles.ts';
import { silent, systemClock } from '../../../system/index.ts';
import { Actions } from './actions.ts';
import { Attributes } from './attributes.ts';
import { instanceMachine } from './machine.ts';
import { noticesBetween, notifiedAfterReset } from './notices.ts';
import { InstanceStore } from './store.ts';
import { ToolHandler } from './tool-handler.ts';
import { requestOf } from './tools.ts';

const INSTANCES = [
  { node: 'alice', role: 'unpromoted', since: 1, prepared: 0 },
  { node: 'bob', role: 'promoted', since: 2, prepared: 0 },
] as const;

const FIRST = { session: 's', wasPromoted: false };

async function alice(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'holdfast-tools-'));
  const { tools, calls, runtime: file, listen } = instanceMachine(root, root).filesOf('pg');
  const memory = new InstanceStore(file, FIRST);
  const attributes = new Attributes(memory, 'alice');
  const actions = new Actions(systemClock);
  const answers = new ToolHandler({
    node: 'alice',
    memory,
    attributes,
    log: silent,
    tools,
    calls,
    onBan() {},
    agent: () => ({ id: 'pg', all: false }),
    actions,
  });
  const end = await listen((call) => answers.answer(call));
  t.after(() => {
    end();
    rmSync(root, { recursive: true });
  });
  let stored: Attribute[] = [];
  /** The coordinator takes, or refuses, all that is pending. */
  const store = (isRefused = false) => {
    const { session, pending, written } = memory.now;
    if (!isRefused) stored = pending.reduce(withWrite, stored);
    const numbers = { version: written, stored: written, refused: isRefused ? written : 0 };
    attributes.receive({ group: 'pg', life: 'l', session, ...numbers, instances: [...INSTANCES], attributes: stored });
  };
  store();
  /** `signal` kills the process group, as the agent does: a waiting tool would outlive its shell. */
  const sh = async (script: string, signal?: AbortSignal) => {
    const { pid, stdout, stderr } = spawn('/bin/sh', ['-c', script], { env: answers.environment(), detached: true });
    ok(pid !== undefined);
    signal?.addEventListener('abort', () => process.kill(-pid, 'SIGKILL'));
    return (await Promise.all([textOf(stdout), textOf(stderr)])).join('');
  };
  const pending = () => memory.until((now) => now.pending.length > 0, AbortSignal.timeout(60_000));
  return { sh, store, pending, actions, file };
}

test('an OCF agent reads its own node’s writes at once, even without the coordinator', async (t) => {
  const { sh, file } = await alice(t);
  const output = await sh(`crm_master -G -q 2>/dev/null; echo $?
    $HA_SBIN_DIR/crm_attribute -p -v -INFINITY; crm_master --lifetime forever --quiet --get-value
    attrd_updater --private --name nodes --update 'alice bob'; attrd_updater --name nodes --query
    attrd_updater -n nodes -D; crm_attribute -N ALICE -l reboot -n nodes -d none -q`);
  equal(output, '105\n-INFINITY\nname="nodes" host="alice" value="alice bob"\nnone\n');
  equal(new InstanceStore(file, FIRST).now.pending.length, 2, 'the next agent has them, each attribute once');
});

test('a private attribute that is too long for the coordinator stays on its node', async (t) => {
  const { sh, file } = await alice(t);
  const names = ['a', 'b', 'c'].map((letter) => letter.repeat(60)).join(' ');
  const [update, query] = ['attrd_updater -p -n nodes -U', 'attrd_updater -p -n nodes -Q'];
  const value = (text: string) => `name="nodes" host="alice" value="${text}"\n`;
  equal(await sh(`${update} '${names}'; ${query}`), value(names));
  deepEqual(new InstanceStore(file, FIRST).now.pending, []);
  equal(await sh(`${update} short; ${query}`), value('short'));
  equal(await sh(`${update} '${names}'; attrd_updater -p -n nodes -D; ${query}`), value(''));
  equal(await sh(`attrd_updater -n nodes -U '${names}' 2>/dev/null; echo $?`), '3\n');
});

test('a write about another node returns when it is stored, and fails when it is refused', async (t) => {
  const { sh, store, pending, actions } = await alice(t);
  for (const [value, isRefused, expected] of [
    ['STREAMING|SYNC', false, '0\nSTREAMING|SYNC\n'],
    ['DISCONNECT', true, '1\nSTREAMING|SYNC\n'],
  ] as const) {
    const output = actions.run(() =>
      sh(`crm_attribute -N bob -n s -v '${value}' 2>/dev/null; echo $?; crm_attribute -N bob -n s -q`),
    );
    ok(await pending());
    store(isRefused);
    equal(await output, expected);
  }
});

test('without the coordinator, a monitor is killed at a write about another node or a later read of it', async (t) => {
  const { sh, actions } = await alice(t);
  for (const call of ['crm_attribute -N bob -n s -v DISCONNECT', 'crm_attribute -N bob -n s -G']) {
    const ended = await actions.runInterruptible(
      ['unanswered'],
      true,
      (killed) => sh(`${call}; echo went on`, killed),
      20,
    );
    deepEqual(ended, { result: '', cut: 'unanswered' });
  }
});

test('agents find the nodes and the promoted instance as they search for them', async (t) => {
  const output = await (await alice(t)).sh(
    'pacemakerd -$; crm_node -n; crm_node --partition; crm_mon -1 --output-as=xml',
  );
  match(output, /^Pacemaker 2\S+\nalice\nalice bob\n/);
  match(output, /<node name="bob" .* online="true"/);
  match(output, /<resource id="pg" .* role="Promoted".* active="true".* orphaned="false".* failed="false"/);
});

test('an unsupported call fails, and the error quotes it', async (t) => {
  const output = await (await alice(t)).sh(`crm_failcount -G; echo $?; crm_mon -1; echo $?; crm_master --what; echo $?
    crm_master -v '1;x'; echo $?; crm_master -v '1
2'; echo $?`);
  match(output, /^3\n3\n3\n3\n64\nocf-exit-reason:crm_failcount -G: Holdfast does not answer this call\n/);
});

/** The request of a call on alice. A read is shown with its answer to the value 7. */
function parsed(call: string) {
  const [tool = '', ...args] = call.split(' ').map((word) => (word === "''" ? '' : word));
  const situation = { node: 'alice', resource: 'pg', instances: INSTANCES, meta: { notify: 'true' } };
  const request = requestOf({ tool, args }, situation);
  if (request.kind === 'answered') return request.result.output;
  if (request.kind !== 'read' && request.kind !== 'write') return request.kind;
  const attribute = `${request.key.node ?? 'cluster'}/${request.key.name}`;
  if (request.kind === 'read') return `read ${attribute}: ${request.format('7').output}`;
  if (request.value === null) return `delete ${attribute}`;
  return `${attribute}=${request.value} ${request.forever ? 'forever' : 'until reboot'}`;
}

function assertParsed(expected: Readonly<Record<string, string>>): void {
  deepEqual(Object.fromEntries(Object.keys(expected).map((call) => [call, parsed(call)])), expected);
}

test('the resource of crm_attribute --promotion is optional', () => {
  assertParsed({
    'crm_attribute -p -v 5': 'alice/master-pg=5 until reboot',
    'crm_attribute -v 5 -p': 'alice/master-pg=5 until reboot',
    "crm_attribute -p '' -v 5": 'alice/master-pg=5 until reboot',
    'crm_attribute --promotion --update=5': 'alice/master-pg=5 until reboot',
    'crm_attribute --promotion= -v5': 'alice/master-pg=5 until reboot',
    'crm_attribute -p db -v 5': 'alice/master-db=5 until reboot',
    'crm_attribute -pdb -v 5': 'alice/master-db=5 until reboot',
    'crm_attribute --promotion db -v 5': 'alice/master-db=5 until reboot',
    'crm_attribute --promotion=db -v 5': 'alice/master-db=5 until reboot',
    'crm_attribute -p db -l forever -v -1': 'alice/master-db=-1 forever',
    'crm_attribute -Gqp db': 'read alice/master-db: 7',
    'crm_attribute -qp -G': 'read alice/master-pg: 7',
    // letters after -p are the resource, and a required value is never an option
    'crm_attribute -pq': 'read alice/master-q: scope=status  name=master-q value=7',
    'crm_attribute -q -n a -d -p': 'read cluster/a: 7',
  });
});

test('crm_master defaults to the lifetime forever', () => {
  assertParsed({
    'crm_master -v 5': 'alice/master-pg=5 forever',
    'crm_master -l reboot -r db -v 5': 'alice/master-db=5 until reboot',
  });
});

test('a malformed call is not supported', () => {
  const calls = [
    ...['crm_attribute -p db other -v 5', 'crm_attribute -p db -v', 'crm_attribute -p db --quiet=yes'],
    ...['crm_attribute -p -', 'crm_attribute -p --', 'crm_attribute -p -= a', 'crm_attribute -p -q-query'],
    ...['crm_attribute -p -qx', 'crm_attribute -p --constructor', 'crm_master -p db -v 5', 'crm_node -p alice'],
  ];
  assertParsed(Object.fromEntries(calls.map((call) => [call, 'unsupported'])));
});

test('each form of call by the agents of resource-agents 4.16 and PAF 2.3 is answered', () => {
  assertParsed({
    // ocf-shellfuncs
    'pacemakerd -$': 'Pacemaker 2.1.5',
    'crm_node -n': 'alice',
    'cibadmin -Q': '<cib/>',
    // pgsql
    'crm_attribute -p pg -v -INFINITY': 'alice/master-pg=-INFINITY until reboot',
    'crm_attribute -l reboot -N bob -n master-pg -v 100': 'bob/master-pg=100 until reboot',
    'crm_attribute -l reboot -N alice -n pg-xlog-loc -D': 'delete alice/pg-xlog-loc',
    'crm_attribute -l forever -N bob -n pg-data-status -v DISCONNECT': 'bob/pg-data-status=DISCONNECT forever',
    'crm_attribute -l forever -N bob -n pg-data-status -G -q': 'read bob/pg-data-status: 7',
    'attrd_updater -n pg-receiver-status -v normal': 'alice/pg-receiver-status=normal until reboot',
    'attrd_updater -n pg-receiver-status -D': 'delete alice/pg-receiver-status',
    'crm_resource -B -r pg -N alice -Q': 'ban',
    // pgsqlms
    'crm_master --lifetime forever --quiet --get-value --node bob': 'read bob/master-pg: 7',
    'crm_master --lifetime forever --node bob --quiet --update -1000': 'bob/master-pg=-1000 forever',
    'attrd_updater --private --lifetime reboot --name lsn-pg --update 2#5': 'alice/lsn-pg=2#5 until reboot',
    'attrd_updater --private --lifetime reboot --name lsn-pg --delete': 'delete alice/lsn-pg',
    'attrd_updater --private --lifetime reboot --name lsn-pg --query --node bob':
      'read bob/lsn-pg: name="lsn-pg" host="bob" value="7"',
    'crm_node --partition': 'alice bob',
    'crm_resource --resource pg --meta --get-parameter notify': 'true',
    // redis
    'crm_attribute --type crm_config --name pg_REPL_INFO -s redis_replication -v bob -q':
      'cluster/pg_REPL_INFO=bob forever',
    'crm_attribute --type crm_config --name pg_REPL_INFO -s redis_replication --query -q':
      'read cluster/pg_REPL_INFO: 7',
    'crm_attribute --node bob -l forever --name pg-tunnel-port --query -q': 'read bob/pg-tunnel-port: 7',
    'crm_master -N alice -l reboot -v 1': 'alice/master-pg=1 until reboot',
    'crm_master -N alice -l reboot -G --quiet': 'read alice/master-pg: 7',
    'crm_master -N alice -l reboot -D': 'delete alice/master-pg',
    // galera
    'crm_attribute -p pg -N bob -v 100': 'bob/master-pg=100 until reboot',
    'crm_attribute -p pg -D': 'delete alice/master-pg',
    'crm_attribute -p pg -D -N bob': 'delete bob/master-pg',
    'crm_attribute -N alice -l reboot --name pg-last-committed -v -1': 'alice/pg-last-committed=-1 until reboot',
    'crm_attribute -N bob -l reboot --name pg-last-committed --quiet': 'read bob/pg-last-committed: 7',
    'crm_node -p': 'alice bob',
    'crm_node -q': '1',
  });
  for (const options of ['-1 --output-as=xml', '-1 --as-xml', '-1X'])
    match(parsed(`crm_mon ${options}`) ?? '', /^<pacemaker-result>/);
});

test('attribute values that are unsafe in a shell are refused', () => {
  const passes = (value: string) => attributeValueSchema.safeParse(value).success;
  const good = ['-INFINITY', '1000', 'HS:sync', 'STREAMING|SYNC', '2#50331648', 'alice bob', 'normal (master)'];
  deepEqual(good.filter(passes), good);
  const bad = [
    'a|b',
    'a;b',
    '$(a)',
    '`a`',
    'a&',
    'a>b',
    "a'",
    'a"',
    'a\nb',
    'a\n',
    '--node',
    'a -x',
    '%n',
    'a\\',
    '*',
    'a[1]',
  ];
  deepEqual(bad.filter(passes), []);
});

test('a node that has missed views is notified of the net change, in Pacemaker’s order', () => {
  const after = [
    { ...INSTANCES[0], role: 'promoted', since: 5 },
    { ...INSTANCES[1], role: 'stopped', since: 3 },
  ] as const;
  const notices = noticesBetween(INSTANCES, after).map(
    ({ operation, changes }) => `${operation} ${changes[operation]}`,
  );
  deepEqual(notices, ['demote bob', 'stop bob', 'promote alice']);
  deepEqual(noticesBetween(after, after), []);
});

test('of the first view after a restore, only a promotion that the agent has missed is due', () => {
  // the coordinator may restart before the notification
  const due = (first: readonly InstanceRole[]) =>
    noticesBetween([first, first].reduce(notifiedAfterReset, INSTANCES), first).map(({ operation }) => operation);
  const [alice, bob] = INSTANCES;
  deepEqual(due([alice]), []);
  deepEqual(due([alice, { ...bob, since: 7 }]), []);
  deepEqual(due([alice, { ...bob, node: 'carol' }]), ['promote']);
});
