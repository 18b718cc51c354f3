/**
 * Whatever a coordinator that was taken over asks about documents: the node only looks, executes nothing but what its policy allows, and says nothing of
 * what that does not name. A real agent on a machine on paper, as in taken-over.test.ts. Nothing is in force, so that whatever happens is an examination.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import fc from 'fast-check';
import type { NodeGroup, Reply } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { questionSchema } from '../../schemas/wire/tasks.ts';
import { SocketCoordinator } from '../link/testing/socket.ts';
import { AgentLoop } from './loop.ts';
import { guardTrouble, POLICY, trouble } from './testing/allowed.ts';
import { questioned } from './testing/answers.ts';
import { FakeGuard, identityAt } from './testing/loop.ts';
import { type Noted, PaperMachine, programOf, SECRETS } from './testing/machine.ts';

const QUESTIONS = Math.ceil(Number(process.env.HOLDFAST_FUZZ ?? 10_000) / 20);
const SEED = Number(process.env.HOLDFAST_FUZZ_SEED ?? 20_261_129);
const STALLED_MS = 60_000;
/** Without these it would prove nothing. */
const LEAST = ['could be run', 'refused', 'another one meant', 'meta-data'];

/** Does it only read? */
function isLook(noted: Noted, stateDir: string): boolean {
  switch (noted.kind) {
    case 'run': {
      const [program = '', ...args] = programOf(noted.argv);
      if (program.includes('/ocf/')) return args.join() === 'meta-data';
      // needs are looked at
      if (program === '/bin/sh' || program.endsWith('/ping')) return true;
      const reads = /^(?:.* )?(?:show|get|monitor|dump-xml|events2)(?: .*)?$/;
      return /\/(?:ip|drbdadm|drbdsetup)$/.test(program) && reads.test(args.join(' '));
    }
    case 'systemd':
      return ['Get', 'GetAll', 'Subscribe', 'Hello', 'AddMatch'].includes(noted.call.member);
    case 'connect':
    case 'say':
      return true;
    case 'kill':
      return false;
    case 'write':
      // its own state, and the cgroup in which an agent is asked for its meta-data
      return noted.path.startsWith(`${stateDir}/`) || /\/holdfast-(?:groups|keepers)(?:\/|$)/.test(noted.path);
  }
}

function answerTo(report: Report, examine: Reply['examine']): Reply {
  return {
    type: 'reply',
    version: [1, 0],
    id: report.id,
    history: 'h1',
    instance: 'i1',
    generation: 1,
    renewInMs: 5,
    leases: [],
    grants: [],
    refused: [],
    observed: [],
    ...(examine === undefined ? {} : { examine }),
  };
}

test('whatever a node is asked about a document, it only looks, and tells of nothing that its policy does not name', async (t) => {
  const [dir, root] = ['hf-asked-', 'hf-paper-'].map((prefix) => mkdtempSync(join(tmpdir(), prefix))) as [
    string,
    string,
  ];
  writeFileSync(join(dir, 'policy.yaml'), POLICY, { mode: 0o600 });
  const troubles: string[] = [];
  const counts = new Map<string, number>();
  const count = (what: string, by = 1) => counts.set(what, (counts.get(what) ?? 0) + by);
  const [guard, coordinator] = await Promise.all([FakeGuard.listen(dir), SocketCoordinator.listen()]);
  guard.state = ['incarnation alice-1'];
  guard.onLine = (line) => {
    const isLooking = guardTrouble(line) === undefined && !/^(?:hold|arm|announce|probe|fire|reset) /.test(line);
    if (!isLooking) troubles.push(`to the guard: ${line}`);
  };
  const machine = await PaperMachine.install(root, (noted) => {
    if (noted.kind === 'run' && noted.argv.at(-1) === 'meta-data') count('meta-data');
    const found = trouble(noted, dir) ?? (isLook(noted, dir) ? undefined : 'it does more than look');
    if (found !== undefined) troubles.push(`${found}: ${JSON.stringify(noted)}`);
  });

  const { promise: done, resolve: finish, reject: fail } = Promise.withResolvers<void>();
  // what is no question by the protocol is dropped with its reply, as taken-over.test.ts has it
  const questions = fc
    .sample(questioned, { numRuns: QUESTIONS, seed: SEED })
    .filter((groups) => questionSchema.safeParse({ id: 'q', groups }).success);
  let asked = 0;
  let stalled: NodeJS.Timeout | undefined;
  const judge = ({ judged, refusals }: NonNullable<Report['examined']>, groups: readonly NodeGroup[]) => {
    const said = JSON.stringify(refusals);
    for (const secret of SECRETS)
      if (said.includes(secret) && !JSON.stringify(groups).includes(secret))
        troubles.push(`it tells of ${secret}: ${said}`);
    count('refused', refusals.length);
    count('another one meant', refusals.filter(({ meant }) => meant !== undefined).length);
    const refused = new Set(refusals.map(({ group }) => group));
    count(
      'could be run',
      groups.slice(0, judged).filter(({ name, resources }) => resources.length > 0 && !refused.has(name)).length,
    );
  };
  coordinator.onReport = (report, say) => {
    clearTimeout(stalled);
    stalled = setTimeout(() => fail(new Error(`question ${asked} is not answered`)), STALLED_MS);
    const groups = questions[asked] ?? [];
    if (report.examined?.id === `q${asked}`) {
      judge(report.examined, groups);
      asked += 1;
    }
    if (asked === questions.length || troubles.length > 0) finish();
    say(JSON.stringify(answerTo(report, { id: `q${asked}`, groups: questions[asked] ?? [] })));
  };

  const log = { info: () => undefined, warn: () => undefined };
  const loop = await AgentLoop.start({
    stateDir: dir,
    guardPath: '/nowhere',
    guardAnswerMs: 60_000,
    version: '0.0.0',
    identity: identityAt(coordinator.url),
    log,
  });
  let endless: Noted | undefined;
  try {
    await Promise.race([done, loop.ended]);
  } finally {
    clearTimeout(stalled);
    loop.leave();
    coordinator.end();
    endless = await machine.remove();
    guard.end();
    for (const directory of [dir, root]) rmSync(directory, { recursive: true, force: true });
  }
  deepEqual(troubles.slice(0, 5), []);
  equal(endless, undefined, 'it goes on after its end');
  t.diagnostic(`${asked} questions, seed ${SEED}: ${JSON.stringify(Object.fromEntries(counts))}`);
  for (const what of LEAST) ok((counts.get(what) ?? 0) > 0, `${what}: never`);
});
