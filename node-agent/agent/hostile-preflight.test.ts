/**
 * Preflight requests from a compromised coordinator: the node only reads, and executes and reveals only what its policy
 * allows. A real agent on a fake machine. No configuration is applied, so every action belongs to a preflight.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { NodeGroup, Reply } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { preflightRequestSchema } from '../../schemas/wire/tasks.ts';
import { SocketCoordinator } from '../link/testing/socket.ts';
import { AgentLoop } from './loop.ts';
import { guardViolation, POLICY, violation } from './testing/allowed.ts';
import { questioned } from './testing/answers.ts';
import { FakeGuard, identityAt } from './testing/loop.ts';
import { FakeMachine, type MachineAction, programOf, SECRETS } from './testing/machine.ts';

const QUESTIONS = Math.ceil(Number(process.env.HOLDFAST_FUZZ ?? 10_000) / 20);
const SEED = Number(process.env.HOLDFAST_FUZZ_SEED ?? 20_261_129);
const STALLED_MS = 60_000;
/** The outcomes that must occur for the test to prove anything. */
const REQUIRED = ['could be run', 'refused', 'another one meant', 'meta-data'];

/** True if the action only reads. */
function isReadOnly(action: MachineAction, stateDir: string): boolean {
  switch (action.kind) {
    case 'run': {
      const [program = '', ...args] = programOf(action.argv);
      if (program.includes('/ocf/')) return args.join() === 'meta-data';
      // probes of needs
      if (program === '/bin/sh' || program.endsWith('/ping')) return true;
      const reads = /^(?:.* )?(?:show|get|monitor|dump-xml|events2)(?: .*)?$/;
      return /\/(?:ip|drbdadm|drbdsetup)$/.test(program) && reads.test(args.join(' '));
    }
    case 'systemd':
      return ['Get', 'GetAll', 'Subscribe', 'Hello', 'AddMatch'].includes(action.call.member);
    case 'connect':
    case 'send':
      return true;
    case 'kill':
      return false;
    case 'write':
      // its own state, and the cgroup in which an agent is asked for its meta-data
      return action.path.startsWith(`${stateDir}/`) || /\/holdfast-(?:groups|keepers)(?:\/|$)/.test(action.path);
  }
}

function answerTo(report: Report, preflight: Reply['examine']): Reply {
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
    ...(preflight === undefined ? {} : { examine: preflight }),
  };
}

test('any preflight only reads, and reveals nothing that the policy does not name', async (t) => {
  const [dir, root] = ['hf-asked-', 'hf-paper-'].map((prefix) => mkdtempSync(join(tmpdir(), prefix))) as [
    string,
    string,
  ];
  writeFileSync(join(dir, 'policy.yaml'), POLICY, { mode: 0o600 });
  const violations: string[] = [];
  const counts = new Map<string, number>();
  const count = (what: string, by = 1) => counts.set(what, (counts.get(what) ?? 0) + by);
  const [guard, coordinator] = await Promise.all([FakeGuard.listen(dir), SocketCoordinator.listen()]);
  guard.state = ['incarnation alice-1'];
  guard.onLine = (line) => {
    const isAllowed = guardViolation(line) === undefined && !/^(?:hold|arm|announce|probe|fire|reset) /.test(line);
    if (!isAllowed) violations.push(`to the guard: ${line}`);
  };
  const machine = await FakeMachine.install(root, (action) => {
    if (action.kind === 'run' && action.argv.at(-1) === 'meta-data') count('meta-data');
    const found = violation(action, dir) ?? (isReadOnly(action, dir) ? undefined : 'not read-only');
    if (found !== undefined) violations.push(`${found}: ${JSON.stringify(action)}`);
  });

  const { promise: done, resolve: finish, reject: fail } = Promise.withResolvers<void>();
  // an invalid request is dropped with the whole reply, which the fuzz test of replies covers
  const sampled = await fc.sample(questioned, { numRuns: QUESTIONS, seed: SEED });
  const questions = sampled.filter((groups) => preflightRequestSchema.safeParse({ id: 'q', groups }).success);
  let asked = 0;
  let stalled: NodeJS.Timeout | undefined;
  const judge = ({ judged, refusals }: NonNullable<Report['examined']>, groups: readonly NodeGroup[]) => {
    const reported = JSON.stringify(refusals);
    for (const secret of SECRETS)
      if (reported.includes(secret) && !JSON.stringify(groups).includes(secret))
        violations.push(`it reveals ${secret}: ${reported}`);
    count('refused', refusals.length);
    count('another one meant', refusals.filter(({ meant }) => meant !== undefined).length);
    const refused = new Set(refusals.map(({ group }) => group));
    count(
      'could be run',
      groups.slice(0, judged).filter(({ name, resources }) => resources.length > 0 && !refused.has(name)).length,
    );
  };
  coordinator.onReport = (report, send) => {
    clearTimeout(stalled);
    stalled = setTimeout(() => fail(new Error(`question ${asked} is not answered`)), STALLED_MS);
    const groups = questions[asked] ?? [];
    if (report.examined?.id === `q${asked}`) {
      judge(report.examined, groups);
      asked += 1;
    }
    if (asked === questions.length || violations.length > 0) finish();
    send(JSON.stringify(answerTo(report, { id: `q${asked}`, groups: questions[asked] ?? [] })));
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
  let endless: MachineAction | undefined;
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
  deepEqual(violations.slice(0, 5), []);
  equal(endless, undefined, 'the agent acts after its exit');
  t.diagnostic(`${asked} questions, seed ${SEED}: ${JSON.stringify(Object.fromEntries(counts))}`);
  for (const what of REQUIRED) ok((counts.get(what) ?? 0) > 0, `${what}: never`);
});
