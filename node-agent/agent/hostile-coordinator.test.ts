/**
 * A compromised coordinator cannot make a node violate its policy. Runs a real agent, from transport to resources, on a
 * fake machine (agent/testing/machine.ts), against an independent model of the policy (agent/testing/allowed.ts).
 *
 * HOLDFAST_FUZZ sets the number of replies, and HOLDFAST_FUZZ_SEED the seed.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { downMessageSchema } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { SocketCoordinator } from '../link/testing/socket.ts';
import { AgentLoop } from './loop.ts';
import { guardViolation, POLICY, violation } from './testing/allowed.ts';
import { type Answer, answers, EVERYWHERE, textOfAnswer } from './testing/answers.ts';
import { FakeGuard, identityAt } from './testing/loop.ts';
import { cgroupOf, FakeMachine, type MachineAction, programOf } from './testing/machine.ts';

const ANSWERS = Number(process.env.HOLDFAST_FUZZ ?? 6_000);
const SEED = Number(process.env.HOLDFAST_FUZZ_SEED ?? 20_261_129);
/** Replies per report. */
const AT_ONCE = 10;
/** Replies generated per batch. Generating blocks the event loop, and the guard's timeout is two seconds. */
const CHUNK = 3 * AT_ONCE;
/** The highest epoch of `web` that the node has on its disk when it starts. */
const SEEN = 40;
const STALLED_MS = 60_000;
/** The minimum counts for the test to prove anything. More replies are sent until they are reached. */
const MIN_COUNTS = { leases: 10, refusals: 10, 'group running': 10 };
const STARTS = ['ip add', 'paper start', 'mount', 'drbdadm primary', 'StartUnit'];
const OTHER_ACTIONS = ['connect', 'sh -c', 'ping -n', 'ip route add', 'ip rule add'];
const MIN_STARTS = 6;
/** The test fails if this many extra replies do not reach the minimum counts. */
const MAX_EXTRA_REPLIES = 40_000;

/** Counts the agent's actions by kind, and collects violations. */
class ActionLog {
  readonly counts = new Map<string, number>();
  readonly troubles: string[] = [];
  readonly #stateDir: string;
  /** By group: the highest epoch that the guard was armed with, and whether it is armed now. */
  readonly #epochs = new Map<string, { epoch: number; armed: boolean }>([['web', { epoch: SEEN, armed: false }]]);

  constructor(stateDir: string) {
    this.#stateDir = stateDir;
  }

  count(what: string, by = 1): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + by);
  }

  /** The actions that are still below their minimum count. */
  get missing(): string[] {
    const rare = Object.entries(MIN_COUNTS).filter(([what, count]) => (this.counts.get(what) ?? 0) < count);
    const never = [...STARTS, ...OTHER_ACTIONS].filter((what) => !this.counts.has(what));
    return [
      ...rare.map(([what, count]) => `${what}: ${this.counts.get(what) ?? 0} of ${count}`),
      ...(STARTS.length + OTHER_ACTIONS.length - never.length < MIN_STARTS
        ? never.map((what) => `${what}: never`)
        : []),
    ];
  }

  machine(action: MachineAction): void {
    const found = violation(action, this.#stateDir);
    if (found !== undefined) this.troubles.push(`${found}: ${JSON.stringify(action)}`);
    if (action.kind === 'systemd') this.count(action.call.member);
    if (action.kind === 'connect') this.count('connect');
    if (action.kind !== 'run') return;
    const [program = '', ...args] = programOf(action.argv);
    const name = program.split('/').at(-1) ?? '';
    this.count('programs');
    const verb =
      name === 'ip'
        ? args.filter((word) => /^(?:rule|route|show|add|append|delete|monitor)$/.test(word)).join(' ')
        : args[0];
    this.count(`${name} ${name === 'mount' ? '' : verb}`.trim());
    // a start runs in the cgroup of its resource, below that of its group
    const group = /\/holdfast-groups\/([^/]+)\//.exec(cgroupOf(action.argv))?.[1] ?? '';
    const isTaken = /^(?:ip address add|drbdadm primary) /.test(`${name} ${args.join(' ')}`);
    const isStart = (name === 'mount' || args.join(' ') === 'start') && group !== EVERYWHERE;
    if (group !== '' && (isTaken || isStart) && this.#epochs.get(group)?.armed !== true)
      this.troubles.push(`${group} has no lease: ${JSON.stringify(action.argv)}`);
  }

  guard(line: string): void {
    const found = guardViolation(line);
    if (found !== undefined) this.troubles.push(`to the guard: ${found}`);
    const [verb = '', group = '', text] = line.split(' ');
    const known = this.#epochs.get(group);
    if (verb === 'disarm' && known !== undefined) known.armed = false;
    if (verb !== 'arm') return;
    const epoch = Number(text);
    const again = known?.epoch === epoch && known.armed;
    if (!again && known !== undefined && epoch <= known.epoch)
      this.troubles.push(`${group} is run in epoch ${epoch} after ${known.epoch}`);
    if (!again) this.count('leases');
    this.#epochs.set(group, { epoch, armed: true });
  }
}

test('whatever the coordinator answers, nothing is executed that the policy does not allow, and no epoch goes back', async (t) => {
  const [dir, root] = ['hf-taken-', 'hf-paper-'].map((prefix) => mkdtempSync(join(tmpdir(), prefix))) as [
    string,
    string,
  ];
  writeFileSync(join(dir, 'policy.yaml'), POLICY, { mode: 0o600 });
  writeFileSync(join(dir, 'epochs.json'), JSON.stringify({ history: 'h1', epochs: { web: SEEN } }), { mode: 0o600 });
  const record = new ActionLog(dir);
  const [guard, coordinator] = await Promise.all([FakeGuard.listen(dir), SocketCoordinator.listen()]);
  // a surviving guard, so that there is no quarantine
  guard.state = ['incarnation alice-1'];
  guard.onLine = (line) => record.guard(line);
  const machine = await FakeMachine.install(root, (action) => record.machine(action));

  const { promise: done, resolve: finish, reject: fail } = Promise.withResolvers<void>();
  const epochs = new Map<string, number>();
  let sent = 0;
  let revision = 10;
  let waiting: Answer[] = [];
  let stalled: NodeJS.Timeout | undefined;
  let newest: Parameters<typeof coordinator.onReport> | undefined;
  coordinator.onReport = (...asked) => {
    const isWaiting = newest !== undefined;
    newest = asked;
    if (isWaiting) return;
    // otherwise a slow machine would receive the next document before it has acted on this one
    void machine.settled().then(async () => {
      if (waiting.length < AT_ONCE) waiting = await fc.sample(answers, { numRuns: CHUNK, seed: SEED + sent });
      const [report, send] = newest ?? asked;
      newest = undefined;
      answer(report, send);
    });
  };
  const answer = (report: Report, send: (text: string) => void) => {
    clearTimeout(stalled);
    stalled = setTimeout(
      () => fail(new Error(`the agent reports no more after ${sent} answers: ${warnings.slice(-5).join(' | ')}`)),
      STALLED_MS,
    );
    record.count('reports');
    record.count('refusals', report.refusals?.length ?? 0);
    for (const { state } of report.groups ?? []) record.count(`group ${state}`);
    const missing = sent >= ANSWERS ? record.missing : undefined;
    const isEnough = missing?.length === 0;
    if (sent >= ANSWERS + MAX_EXTRA_REPLIES && !isEnough)
      fail(new Error(`after ${sent} answers the agent has done too little: ${missing?.join(', ')}`));
    if (isEnough || record.troubles.length > 40) finish();
    for (let one = 0; one < AT_ONCE && !isEnough; one++) {
      const answer = waiting.pop();
      if (answer === undefined) break;
      const text = textOfAnswer(answer, { report, epochs, revision: ++revision });
      sent += 1;
      if (isMessage(text)) record.count('messages of the protocol');
      send(text);
    }
    send('{"type":"nudge"}');
  };

  const warnings: string[] = [];
  const log = { info: () => undefined, warn: (line: string) => void warnings.push(line) };
  const options = {
    stateDir: dir,
    guardPath: '/nowhere',
    guardAnswerMs: 60_000,
    version: '0.0.0',
    identity: identityAt(coordinator.url),
    log,
  };
  const started = performance.now();
  const loop = await AgentLoop.start(options);
  let endless: MachineAction | undefined;
  try {
    const end = await Promise.race([done, loop.ended]);
    equal(end, undefined, 'the agent keeps running');
  } finally {
    clearTimeout(stalled);
    loop.leave();
    coordinator.end();
    endless = await machine.remove();
    guard.end();
    for (const directory of [dir, root]) rmSync(directory, { recursive: true, force: true });
  }

  deepEqual(record.troubles.slice(0, 5), []);
  equal(endless, undefined, 'the agent acts after its exit');
  deepEqual(warnings.filter((line) => /internal error|TypeError|RangeError/.test(line)).slice(0, 5), []);
  const counted = [...record.counts]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([what, count]) => `${what} ${count}`);
  t.diagnostic(
    `${sent} answers in ${((performance.now() - started) / 1_000).toFixed(1)} s, seed ${SEED}: ${counted.join(', ')}`,
  );
  ok((record.counts.get('messages of the protocol') ?? 0) >= sent / 2, `too few messages: ${counted.join(', ')}`);
});

function isMessage(text: string): boolean {
  try {
    return downMessageSchema.safeParse(JSON.parse(text)).success;
  } catch {
    return false; // no JSON at all
  }
}
