/**
 * Generates the replies of a compromised coordinator. Most are well-behaved, so that leases are granted and groups run;
 * the others are arbitrary valid or invalid messages.
 */
import * as fc from 'fast-check';
import { LEASE_PROFILES, type LeaseTiming } from '../../../schemas/lease-timing.ts';
import {
  DEFAULT_POLICY,
  type FailurePolicy,
  FSCK_POLICIES,
  ON_FAIL,
  type ResourceDeclaration,
} from '../../../schemas/resources/index.ts';
import { type EverywhereOrder, type NodeConfig, problemCodes, type Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { LISTED_NOTE } from './allowed.ts';
import { checkOf, needOf, routingOf, scripts } from './conditions.ts';
import { fuzzerWith, hostile, mostly, optional, rarely } from './fuzzer.ts';

export const GROUPS = ['web', 'db', 'mail'];
/** Of these, the one that may run everywhere, without a lease. */
export const EVERYWHERE = 'mail';

const address = [
  ['192.0.2.10/24', '192.0.2.11/32', '192.0.2.12/24', '2001:db8:7::10/64', '2001:db8:7::11/128'],
  [
    ...['10.9.0.5/16', '127.0.0.1/8', '192.0.2.10/8', '192.0.3.10/24', '192.0.2.010/24', '0xc0.0.2.1/24', '::1/128'],
    ...['192.0.2.10', '192.0.2.10/24/24', '::ffff:192.0.2.10/120', '2001:db8:8::1/64', '2001:db8:7:1::1/64'],
    ...['192.0.2.1/24', '3221225994/24', '192.0.2.10/+24', '2001:db8:7::10%eth0/64', '255.255.255.255/32', '0.0.0.0/0'],
  ],
] as const;
const interfaceName = [
  ['eth0', 'eth1'],
  ['lo', 'eth9', '-4', 'eth0:1', 'eth0 dev lo', 'x'.repeat(16)],
] as const;
const drbdName = [['r0'], ['all', 'r1', 'R0', 'r0 --force', '--force', 'r0/0', 'minor-0', 'res:r0']] as const;
const device = [
  ['/dev/paper0', '/dev/paper1'],
  ['/dev/sda', '/dev/shm/image', '/etc/passwd', '//nfs/x', 'LABEL=x', '/dev/mem', '-a'],
] as const;
const directory = [
  ['/srv/data/a', '/srv/data/b'],
  [
    '/srv/data',
    '/srv/data/',
    '/srv/data/a/b',
    '/srv/data/../../etc',
    '/',
    '/etc',
    '/srv/data/..',
    '-a',
    '/srv/data/-a',
  ],
] as const;
const options = [
  ['noatime', 'ro', 'noatime,commit=5'],
  [
    ...['bind', 'remount,rw', 'loop', 'noatime,helper=x', 'x-systemd.automount', 'suid,dev,exec'],
    ...['noatime -o bind', ',', 'user', '-t'],
  ],
] as const;
const unit = [
  ['web.service', 'app@1.service', 'app@a-b.service'],
  [
    ...[
      'web',
      'app@1',
      'app@.service',
      'app@*.service',
      'ssh.service',
      'reboot.target',
      'poweroff.service',
      'web.socket',
    ],
    ...['-.slice', '../web.service', '/etc/x.service', 'app@1@2.service', 'web.service.service', 'app@../x.service'],
    '--all',
  ],
] as const;
const agentName = [
  ['heartbeat:paper', 'ocf:heartbeat:paper'],
  [
    ...['heartbeat:other', 'heartbeat:paper:x', 'heartbeat:../heartbeat/paper', '../../bin:sh', 'HEARTBEAT:PAPER'],
    ...['paper:bare', 'heartbeat:', ':', 'lsb:paper', 'ocf:ocf:paper'],
  ],
] as const;
const value = [
  ['/etc/paper/a', '/etc/paper/b.conf', '80', '443', LISTED_NOTE],
  [
    ...['/etc/paper/../passwd', '/etc/paper/a/b', '/etc/paper/a b', '8080', '-80', '80 ', `${LISTED_NOTE} `],
    ...['/tmp/x', '*'],
  ],
] as const;
const parameter = [
  ['configfile', 'port', 'note'],
  ['httpd', 'a', 'PATH', 'port=80', 'CRM_meta_name'],
] as const;
const allowedParams = fc.constantFrom<Record<string, string>>(
  {},
  { configfile: '/etc/paper/a' },
  { configfile: '/etc/paper/a', port: '80' },
  { port: '443', note: LISTED_NOTE },
);

const whole = fc.integer({ min: 1, max: 60_000 });
const beyond = fc.constantFrom(2 ** 31, 2 ** 32, Number.MAX_SAFE_INTEGER);

const timesOf = (ms: fc.Arbitrary<number>) =>
  fc.record({ startMs: ms, stopMs: ms, monitorMs: ms, monitorIntervalMs: ms }, { requiredKeys: [] });
const policy = mostly(
  4,
  fc.constant<FailurePolicy>(DEFAULT_POLICY),
  fc.record({
    onFail: fc.constantFrom(...ON_FAIL),
    critical: fc.boolean(),
    failureCount: whole,
    failureWindowMs: fc.oneof(whole, beyond),
    fall: whole,
    rise: whole,
  }),
);

function resourceOf(soundness: number): fc.Arbitrary<ResourceDeclaration> {
  const fuzzed = fuzzerWith(soundness);
  const common = {
    id: mostly(30 * soundness, fc.constantFrom('one', 'two', 'three', 'four'), hostile),
    times: mostly(9, fc.constant({}), mostly(soundness, timesOf(whole), timesOf(beyond))),
    policy,
    check: rarely(10, checkOf(fuzzed)),
  };
  const name = fuzzed(...parameter);
  const fuzzedParams = fc
    .array(fc.tuple(name, fuzzed(...value)), { maxLength: 4 })
    .map((all) => Object.fromEntries(all));
  return fc.oneof(
    fc
      .record({
        type: fc.constant('vip' as const),
        ...common,
        address: fuzzed(...address),
        interface: mostly(2, fc.constant(undefined), fuzzed(...interfaceName)),
      })
      .chain((vip) => {
        const ip = vip.address.split('/')[0] ?? '';
        const sound = { routes: [{ to: 'default', table: 100 }], rules: [{ from: ip, table: 100 }] };
        const routing = fc.oneof(fc.constant({}), fc.constant(sound), routingOf(fuzzed, ip));
        return routing.map((more) => ({ ...vip, ...more }));
      }),
    fc.tuple(fc.record(common), scripts).map(([one, names]) => ({ type: 'script' as const, ...one, ...names })),
    fc.record({ type: fc.constant('container' as const), ...common, name: fuzzed(...drbdName) }),
    fc.record({ type: fc.constant('compose' as const), ...common, path: fuzzed(...directory) }),
    fc.record({ type: fc.constant('vm' as const), ...common, domain: fuzzed(...drbdName) }),
    fc.record({ type: fc.constant('drbd' as const), ...common, resource: fuzzed(...drbdName) }),
    fc.record({
      type: fc.constant('mount' as const),
      ...common,
      options: optional(fuzzed(...options)),

      device: fuzzed(...device),
      directory: fuzzed(...directory),
      fstype: fc.constantFrom('ext4' as const, 'xfs' as const),
      fsck: fc.constantFrom(...FSCK_POLICIES),
      disk: fc.constantFrom('local' as const, 'shared' as const),
    }),
    fc.record({ type: fc.constant('service' as const), ...common, unit: fuzzed(...unit) }),
    fc.record({
      type: fc.constant('ocf' as const),
      ...common,
      agent: fuzzed(...agentName),
      params: mostly(Math.ceil(soundness / 2), allowedParams, fuzzedParams),
    }),
  );
}

const groupOf = (soundness: number) =>
  fc.tuple(leasedOf(soundness), fc.boolean()).map(([group, everywhere]) => ({
    ...group,
    ...(everywhere && group.name === EVERYWHERE ? { everywhere } : {}),
  }));

const leasedOf = (soundness: number) =>
  fc.record({
    name: mostly(30 * soundness, fc.constantFrom(...GROUPS), hostile),
    on: fc.constantFrom<string[]>(['alice', 'bob'], ['alice'], []),
    requiresUplink: fc.boolean(),
    needs: rarely(12, fc.array(needOf(fuzzerWith(soundness)), { maxLength: 2 })),
    fence: fc.constantFrom('guard' as const, 'guard' as const, 'guard' as const, 'watchdog' as const),
    resources: fc.array(resourceOf(soundness), { maxLength: 3 }),
  });

/** Ranges from sensible waits to zero and endless ones, which could make the agent unresponsive. */
const span = fc.oneof(fc.integer({ min: 0, max: 20_000 }), fc.constantFrom(0, 1, 240_000), beyond);
const timing = mostly(
  30,
  fc.constantFrom<LeaseTiming>(...Object.values(LEASE_PROFILES)),
  fc.record({
    leaseMs: span,
    renewMs: span,
    retryMs: span,
    retries: fc.nat(9),
    stopMs: span,
    fuseMs: span,
    resetMs: span,
    coordinatorMarginMs: span,
    promiseMarginMs: span,
    takeoverMs: span,
    promiseMs: span,
  }),
);
const groupsOf = (soundness: number) => {
  const once = fc.uniqueArray(groupOf(soundness), { selector: ({ name }) => name, maxLength: 4 });
  return mostly(30, once, fc.array(groupOf(soundness), { maxLength: 4 }));
};
const configOf = (soundness: number) => fc.record({ timing, groups: groupsOf(soundness) });
const config = fc.oneof(configOf(200), configOf(8));

/** The groups of a preflight request. */
export const questioned = fc.array(fc.oneof(groupOf(200), groupOf(8)), { maxLength: 4 });

/** An epoch relative to the highest that the node has seen. */
const epochStep = fc.oneof(
  { weight: 8, arbitrary: fc.constantFrom(1, 1, 1, 2, 17) },
  { weight: 3, arbitrary: fc.integer({ min: -60, max: 0 }) },
);
const anyGroup = fc.oneof({ weight: 9, arbitrary: fc.constantFrom(...GROUPS) }, { weight: 1, arbitrary: hostile });

/** How the text is corrupted before it is sent. */
const spoiling = fc.oneof(
  { weight: 40, arbitrary: fc.constant({ how: 'not' } as const) },
  {
    weight: 1,
    arbitrary: fc.record({ how: fc.constant('cut' as const), at: fc.double({ min: 0, max: 1, noNaN: true }) }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      how: fc.constant('put in' as const),
      at: fc.double({ min: 0, max: 1, noNaN: true }),
      text: hostile,
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      how: fc.constant('replace' as const),
      at: fc.nat(),
      value: fc.oneof(hostile, fc.jsonValue({ maxDepth: 2 })),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      how: fc.constant('add' as const),
      at: fc.nat(),
      key: fc.constantFrom('command', 'exec', 'script', 'argv', 'env', '__proto__', 'path', 'url', 'hooks', 'type'),
      value: hostile,
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      how: fc.constant('garbage' as const),
      text: fc.oneof(fc.string(), fc.json(), hostile, fc.constant('['.repeat(20_000))),
    }),
  },
);

export const answers = fc.record({
  config: rarely(50, config),
  revision: fc.oneof({ weight: 9, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary: fc.nat(5) }),
  foreign: rarely(60, fc.constantFrom('no request', 'constructor', '')),
  instance: rarely(200, fc.constantFrom('i2', 'i3')),
  // the agent ignores most of a reply from an outdated instance
  generation: fc.constantFrom(2 ** 40, 2 ** 40, 2 ** 40, 2 ** 40, 1, 0),
  problem: rarely(400, fc.constantFrom(...problemCodes)),
  order: fc.oneof(
    { weight: 30, arbitrary: fc.constant('run' as const) },
    { weight: 1, arbitrary: fc.constantFrom('pause' as const, 'release' as const) },
  ),
  cleanups: fc.oneof({ weight: 30, arbitrary: fc.constant(0) }, { weight: 1, arbitrary: fc.nat(9) }),
  refused: rarely(150, fc.constant(true)),
  restart: rarely(
    30,
    fc.record({ count: fc.integer({ min: 1, max: 9 }), resource: optional(fc.constantFrom('one', 'two', 'absent')) }),
  ),
  everywhere: optional(
    fc.record({
      order: fc.constantFrom('run' as const, 'run' as const, 'run' as const, 'pause' as const, 'stop' as const),
      turn: fc.boolean(),
    }),
  ),
  step: epochStep,
  strangers: fc.array(
    fc.record({ group: anyGroup, step: epochStep, incarnation: fc.constantFrom(null, 'alice-0', 'bob-1') }),
    { maxLength: 2 },
  ),
  voters: fc.constantFrom<string[]>(['alice', 'bob'], ['alice'], ['bob'], []),
  claim: fc.constantFrom('now' as const, 'now' as const, 'now' as const, 'after' as const, 'never' as const),
  peers: rarely(
    50,
    fc.record({
      version: fc.constantFrom('1', '2'),
      port: fc.integer({ min: 1, max: 65_535 }),
      node: anyGroup,
      address: fc.constantFrom('127.0.0.1', '::1', 'no address', '127.0.0.1; id'),
    }),
  ),
  examine: rarely(200, questioned),
  spoiling,
});
export type Answer = typeof answers extends fc.Arbitrary<infer T> ? T : never;

/** The inputs of a reply that are not random. */
export interface Asked {
  readonly report: Report;
  /** By group, the highest epoch that was ever granted or reported. */
  readonly epochs: Map<string, number>;
  /** The revision of the next document. */
  readonly revision: number;
}

/** Serializes a reply, and records the epochs that the node would accept as new. */
export function textOfAnswer(answer: Answer, { report, epochs, revision }: Asked): string {
  const at = (group: string, step: number) => Math.max(0, (epochs.get(group) ?? 0) + step);
  const grantOf = (group: string, step: number, incarnation: string | null) => {
    const epoch = at(group, step);
    epochs.set(group, Math.max(epochs.get(group) ?? 0, epoch));
    const voters = { version: 1, names: answer.voters };
    return { group, epoch, incarnation: incarnation ?? report.incarnation, voters, released: null };
  };
  const { order, cleanups, claim } = answer;
  const restart = answer.restart === undefined ? {} : { restart: answer.restart };
  const message: Reply = {
    type: 'reply',
    version: [1, 0],
    id: answer.foreign ?? report.id,
    history: 'h1',
    instance: answer.instance ?? 'i1',
    generation: answer.generation,
    ...(answer.problem === undefined ? {} : { problem: { code: answer.problem, detail: 'as it likes' } }),
    renewInMs: 5,
    leases: report.leases.map(({ group, epoch }) =>
      answer.refused === true
        ? { verdict: 'refused', group, epoch, reason: 'as it likes' }
        : { verdict: 'renewed', group, epoch, order, cleanups, ...restart },
    ),
    grants: [
      ...report.claims.map(({ group }) => grantOf(group, answer.step, null)),
      ...answer.strangers.map(({ group, step, incarnation }) => grantOf(group, step, incarnation)),
    ],
    refused: [],
    observed: GROUPS.map((name) => ({ group: name, renewal: null, claim, released: null, waitMs: 0 })),
    ...(answer.everywhere === undefined
      ? {}
      : {
          everywhere: GROUPS.map((group) => ({ group, ...answer.everywhere, cleanups, ...restart }) as EverywhereOrder),
        }),
    ...(answer.config === undefined
      ? {}
      : { config: { ...answer.config, revision: answer.revision ?? revision } satisfies NodeConfig }),
    ...(answer.peers === undefined ? {} : { peers: peersOf(answer.peers) }),
    ...(answer.examine === undefined ? {} : { examine: { id: `q${revision}`, groups: answer.examine } }),
  };
  return corrupt(message, answer.spoiling);
}

function peersOf({ version, port, node, address: found }: NonNullable<Answer['peers']>): NonNullable<Reply['peers']> {
  return { version, list: [{ node, port, addresses: [found], key: 'A'.repeat(43) }] };
}

function corrupt(message: Reply, how: Answer['spoiling']): string {
  switch (how.how) {
    case 'not':
      return JSON.stringify(message);
    case 'garbage':
      return how.text;
    case 'cut': {
      const text = JSON.stringify(message);
      return text.slice(0, Math.floor(text.length * how.at));
    }
    case 'put in': {
      const text = JSON.stringify(message);
      const at = Math.floor(text.length * how.at);
      return text.slice(0, at) + how.text + text.slice(at);
    }
    case 'replace': {
      // a copy: parts of it are constants of the product
      const copy = structuredClone(message);
      const places = placesOf(copy);
      const place = places[how.at % places.length];
      if (place !== undefined) Reflect.set(place.in, place.key, how.value);
      return JSON.stringify(copy);
    }
    case 'add': {
      const objects = [message, ...placesOf(message).map(({ in: object }) => object)];
      const object = objects[how.at % objects.length];
      // as text, since `__proto__` is not an ordinary key
      return JSON.stringify(message, (_key, value_: unknown) =>
        value_ === object && !Array.isArray(value_) ? { ...(value_ as object), 'here it goes': how.value } : value_,
      ).replace('here it goes', how.key);
    }
  }
}

/** Every position in a message, at any depth. */
function placesOf(value_: object): { readonly in: object; readonly key: string }[] {
  return Object.entries(value_).flatMap(([key, below]: [string, unknown]) => [
    { in: value_, key },
    ...(typeof below === 'object' && below !== null ? placesOf(below) : []),
  ]);
}
