/** The handlers that DRBD calls, as programs: against a socket that answers like the agent's. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { compile } from '../system/testing/compile.ts';
import { until } from '../system/testing/system.ts';

const here = import.meta.dirname;
const root = mkdtempSync(join(tmpdir(), 'hfh-'));
const program = join(root, 'holdfast-drbd');
const blocks = join(root, 'block');
const NO_CONTACT_MS = 1_500;
const PROMOTION_MS = 300;

const missing = spawnSync('cc', ['--version']).error !== undefined && 'needs cc';

/** The agent's replies in order; the last one repeats. `undefined` closes the connection. */
async function agent(t: TestContext, answers: readonly (string | undefined)[]) {
  const dir = mkdtempSync(join(root, 'state-'));
  const questions: string[] = [];
  const server: Server = createServer((socket) => {
    socket.on('error', () => socket.destroy()); // the handler disconnects if a reply is too long
    socket.on('data', (data) => {
      const answer = answers[Math.min(questions.length, answers.length - 1)];
      questions.push(String(data));
      socket.end(answer === undefined ? '' : `${answer}\n`);
    });
  });
  await new Promise<void>((resolve) => server.listen(join(dir, 'agent.sock'), resolve));
  t.after(() => server.close());
  return { dir, questions };
}

function called(args: readonly string[], env: Record<string, string> = { DRBD_RESOURCE: 'r0', DRBD_PEERS: 'n2' }) {
  const startedAt = performance.now();
  const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      output += String(chunk);
    });
  return new Promise<{ code: number | null; output: string; ms: number }>((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => resolve({ code, output, ms: performance.now() - startedAt }));
  });
}

const fence = (dir: string) => called(['--state-dir', dir, 'fence-peer']);

describe('the handlers of DRBD', { skip: missing, timeout: 180_000 }, () => {
  before(() => {
    const defines = `-DNO_CONTACT_TIMEOUT_MS=${NO_CONTACT_MS} -DPROMOTION_TIMEOUT_MS=${PROMOTION_MS} -DBLOCK_DEVICES='"${blocks}"'`;
    compile(program, `${defines} ${here}/*.c`);
  });
  after(() => rmSync(root, { recursive: true, force: true }));

  it('fence-peer asks the agent for the resource, and answers with the exit codes that the kernel understands', async (t) => {
    const table: readonly [what: string, answers: readonly (string | undefined)[], code: number, output: RegExp][] = [
      ['the coordinator keeps the peer out', ['{"verdict":"outdated"}'], 4, /copy of r0 is outdated: the coordinator/],
      ['another node has the lease', ['{"verdict":"owned"}'], 6, /another node has the lease of r0/],
      ['no lease at all', ['{"verdict":"none","why":"no lease of “db”"}'], 1, /^no lease of “db”\n$/],
      [
        'it takes a while',
        [
          '{"verdict":"pending","frozen":true,"why":"…"}',
          undefined,
          '{"error":"the agent is starting"}',
          '{"verdict":"outdated"}',
        ],
        4,
        /outdated/,
      ],
    ];
    for (const [what, answers, code, output] of table) {
      const { dir, questions } = await agent(t, answers);
      const ended = await fence(dir);
      equal(ended.code, code, what);
      match(ended.output, output, what);
      deepEqual(
        questions,
        answers.map(() => '{"query":"fence-peer","resource":"r0"}\n'),
        what,
      );
    }
  });

  it('an invalid reply grants no permission', async (t) => {
    const answers: readonly [answer: string, output: RegExp][] = [
      ['{"verdict":"Outdated"}', /gives no answer: its answer is not understood/],
      ['{"verdict":"outdated"', /not understood/],
      ['{"verdict":"outdated"} and more', /not understood/],
      ['{"verdict":["outdated"]}', /not understood/],
      ['{"verdict":true}', /not understood/],
      ['{"frozen":"no","verdict":"outdated"}', /not understood/],
      ['["outdated"]', /not understood/],
      ['{"why":"\\"verdict\\":\\"outdated\\""}', /gives no answer: "verdict":"outdated"/],
      [`{"why":"${'x'.repeat(9_000)}","verdict":"outdated"}`, /its answer is too long/],
      ['{"error":"ask {\\"query\\":\\"status\\"}"}', /gives no answer: ask {"query":"status"}/],
      ['', /not understood/],
    ];
    await Promise.all(
      answers.map(async ([answer, output]) => {
        const { dir } = await agent(t, [answer]);
        const ended = await fence(dir);
        equal(ended.code, 1, answer);
        match(ended.output, output, answer);
      }),
    );
  });

  it('times out soon for a promotion, and later if no agent names the waiting operation', async (t) => {
    const pending = '{"verdict":"pending","frozen":false,"why":"no coordinator"}';
    const [promotion, none] = await Promise.all([fence((await agent(t, [pending])).dir), fence(join(root, 'nowhere'))]);
    deepEqual([promotion.code, promotion.output], [1, 'no coordinator\n']);
    equal(none.code, 1);
    match(none.output, /gives no answer: No such file or directory/);
    ok(promotion.ms < none.ms && none.ms >= NO_CONTACT_MS, `${promotion.ms} and ${none.ms} ms`);
  });

  it('asks for frozen writes until there is an answer, whatever becomes of the agent meanwhile', async (t) => {
    const frozen = '{"verdict":"pending","frozen":true,"why":"no coordinator"}';
    const outage = Array.from({ length: 12 }, (_, index) => (index % 3 === 1 ? undefined : frozen));
    const { dir, questions } = await agent(t, [...outage, '{"verdict":"outdated"}']);
    const ended = await fence(dir);
    equal(ended.code, 4);
    equal(questions.length, outage.length + 1);
    ok(ended.ms > NO_CONTACT_MS, 'longer than it waits for an agent');
  });

  it('ends with the resource, and when the peer is back by itself', async (t) => {
    const frozen = '{"verdict":"pending","frozen":true,"why":"no coordinator"}';
    const env = { DRBD_RESOURCE: 'r0', DRBD_MINOR: '3 4' };
    mkdirSync(join(blocks, 'drbd4'), { recursive: true });
    const { dir, questions } = await agent(t, [frozen, undefined]);
    const call = called(['--state-dir', dir, 'fence-peer'], env);
    await until('it asks on while there is a device', () => questions.length > 3);
    rmSync(join(blocks, 'drbd4'), { recursive: true });
    deepEqual(await call.then(({ code, output }) => [code, output]), [1, 'r0 has been taken down\n']);
    const back = await agent(t, [frozen, '{"verdict":"pending","frozen":false,"why":"no coordinator"}']);
    equal((await fence(back.dir)).code, 1);
  });

  it('unfence-peer triggers a probe by the agent, and succeeds without an agent', async (t) => {
    const { dir, questions } = await agent(t, ['{"looked":true}']);
    deepEqual((await called(['--state-dir', dir, 'unfence-peer'])).code, 0);
    deepEqual(questions, ['{"query":"unfence-peer","resource":"r0"}\n']);
    const without = await called(['--state-dir', root, 'unfence-peer']);
    equal(without.code, 0);
    match(without.output, /it reports r0 when it runs again/);
  });

  it('prints its usage when called by hand', async () => {
    const table: readonly [args: readonly string[], env: Record<string, string>, output: RegExp][] = [
      [['fence-peer'], {}, /DRBD_RESOURCE is not set: .*--help/],
      [['fence-peer'], { DRBD_RESOURCE: 'r0"}' }, /DRBD_RESOURCE is not the name of a resource/],
      [['fence-peer', 'r0'], { DRBD_RESOURCE: 'r0' }, /^usage: holdfast-drbd/],
      [['primary'], { DRBD_RESOURCE: 'r0' }, /^usage: holdfast-drbd/],
      [[], { DRBD_RESOURCE: 'r0' }, /^usage: holdfast-drbd/],
      [['--state-dir', `/${'x'.repeat(120)}`, 'fence-peer'], { DRBD_RESOURCE: 'r0' }, /--state-dir .* is too long/],
    ];
    for (const [args, env, output] of table) {
      const ended = await called(args, env);
      equal(ended.code, 64, args.join(' '));
      match(ended.output, output);
    }
    const { code, output } = await called(['--help'], {});
    equal(code, 0);
    match(output, /fence-peer {3}"\/usr\/lib\/holdfast\/holdfast-drbd fence-peer";/);
  });
});
