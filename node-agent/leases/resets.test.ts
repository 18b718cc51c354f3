import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { declare } from '../../schemas/resources/index.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import { GuardError } from '../guard/index.ts';
import type { Log } from '../system/index.ts';
import { type LeaseEnd, LeaseEnds, leaseEndOf } from './resets.ts';

/** A guard that writes down what it is told; `known`: it knows of resets. */
function leaseEnds(wanted: LeaseEnd | undefined, known = true) {
  const told: string[] = [];
  const said: string[] = [];
  const now = { wanted, refusal: undefined as GuardError | undefined };
  const guard = {
    end: async (...words: unknown[]) => {
      if (now.refusal !== undefined) throw now.refusal;
      told.push(`end ${words.join(' ')}`);
    },
    fire: async (...words: unknown[]) => void told.push(`fire ${words.join(' ')}`),
  };
  const log: Log = { info: () => undefined, warn: (line) => void said.push(line) };
  return {
    resorts: new LeaseEnds({ guard, known, wanted: () => now.wanted, called: (group) => group, log }),
    told,
    said,
    now,
  };
}

test('the guard is told of each lease what ends it, and again when that has changed', async () => {
  const { resorts, told, now } = leaseEnds('sweep');
  await resorts.tell('db', 1);
  await resorts.tell('db', 1);
  now.wanted = 'reset';
  await resorts.tell('db', 1);
  await resorts.tell('db', 2);
  deepEqual(told, ['end db 1 sweep', 'end db 1 reset', 'end db 2 reset']);
});

test('what a group asked for counts until it is down, though the configuration does not name it any more', async () => {
  const { resorts, told, now } = leaseEnds('reset');
  await resorts.tell('db', 1);
  now.wanted = undefined;
  await resorts.tell('db', 1);
  deepEqual([told, resorts.needsReset('db')], [['end db 1 reset'], true]);
  const never = leaseEnds(undefined).resorts;
  deepEqual(never.needsReset('db'), false);
});

test('a reset is for what the guard cannot take away, where the document demands a watchdog', () => {
  const ocf = (agent: string) => declare({ type: 'ocf', agent, params: {} });
  const group = (...resources: NodeGroup['resources']): NodeGroup => ({
    name: 'web',
    on: ['alice', 'bob'],
    requiresUplink: false,
    fence: 'watchdog',
    resources,
  });
  const thing = ocf('acme:thing');
  const cases: [NodeGroup, string[], LeaseEnd][] = [
    [group(thing), [], 'sweep'],
    [group(thing), ['thing'], 'reset'],
    [group(ocf('heartbeat:docker')), [], 'reset'],
    [group(ocf('heartbeat:Dummy')), ['dummy'], 'sweep'],
    [group(), ['taken out of the document'], 'reset'],
    [{ ...group(thing), resetAlways: true }, [], 'always'],
    [{ ...group(ocf('heartbeat:docker')), fence: 'guard' }, ['docker'], 'sweep'],
  ];
  for (const [declared, outside, expected] of cases)
    equal(leaseEndOf(declared, outside), expected, JSON.stringify([declared.resources, outside]));
});

test('what the guard did not take is told again', async () => {
  const { resorts, told, now } = leaseEnds('reset');
  now.refusal = new GuardError('late', 'late');
  await rejects(resorts.tell('db', 1), /late/);
  now.refusal = undefined;
  await resorts.tell('db', 1);
  deepEqual(told, ['end db 1 reset']);
});

test('a lease that is lost is ended by a reset at once only where the document says so', () => {
  for (const [wanted, expected] of [
    ['sweep', []],
    ['reset', []],
    ['always', ['fire db 1']],
  ] as const) {
    const { resorts, told } = leaseEnds(wanted);
    resorts.lost('db', 1);
    deepEqual(told, expected, wanted);
  }
});

test('a guard from before is told nothing, which the log says where it matters', async () => {
  const { resorts, told, said, now } = leaseEnds('sweep', false);
  await resorts.tell('db', 1);
  deepEqual(said, []);
  now.wanted = 'always';
  await resorts.tell('db', 1);
  resorts.lost('db', 1);
  deepEqual(told, []);
  match(said.join('\n'), /^db: the guard is older than this agent[^\n]*$/);
});
