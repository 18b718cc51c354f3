/** Preflight of a document that is not in force, against the node's policy and machine. Nothing is started. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { CHECK_PACE, MAX_PREFLIGHT_REFUSALS } from '../../schemas/limits.ts';
import { checkDeclaration, needDeclaration } from '../../schemas/resources/conditions.ts';
import { type BareDeclaration, declare } from '../../schemas/resources/index.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import type { PreflightRequest, PreflightResult } from '../../schemas/wire/tasks.ts';
import { parsePolicy } from '../policy/file.ts';
import { Policy } from '../policy/policy.ts';
import { alternativesTo, createResource, type ResourceContext } from '../resources/index.ts';
import { Addresses, type NetworkInterface, silent } from '../system/index.ts';
import { until } from '../system/testing/system.ts';
import { type PreflightDeps, Preflights, runPreflight } from './preflight.ts';

const POLICY = 'allow:\n  vip: ["192.0.2.0/24"]\n  mount: ["/srv/*"]\n';
const policy = new Policy(parsePolicy(POLICY, 'policy.yaml'), { vip: [], drbd: [] });

/** Only reads this machine's addresses. Without cgroups, no OCF agent is run. */
const context: ResourceContext = {
  group: 'web',
  announcer: {
    announce: () => Promise.reject(new Error('a preflight announces nothing')),
    probe: () => Promise.reject(new Error('a preflight asks no neighbours')),
  },
  addresses: new Addresses(),
  cgroups: undefined,
  keeper: '/nonexistent',
  isSource: () => false,
  lifetimeSeconds: () => 0,
  isPreflight: true,
  log: silent,
};

const group = (name: string, ...declared: readonly BareDeclaration[]): NodeGroup => ({
  name,
  on: ['alice', 'bob'],
  requiresUplink: false,
  fence: 'guard',
  resources: declared.map((one) => declare(one)),
});
const vip = (address: string, name?: string): BareDeclaration => ({
  type: 'vip',
  address,
  ...(name === undefined ? {} : { interface: name }),
});
const madeWith = (given: ResourceContext): Pick<PreflightDeps, 'create' | 'alternatives'> => ({
  create: (declared) => createResource(declared, given),
  alternatives: (declared) => alternativesTo(declared, given.addresses),
});
const deps = (change: Partial<PreflightDeps> = {}): PreflightDeps => ({
  inForce: [],
  policy: () => Promise.resolve({ policy }),
  ...madeWith(context),
  probe: async () => ({ ok: true }),
  ...change,
});
const ask = (groups: readonly NodeGroup[], change?: Partial<PreflightDeps>, signal?: AbortSignal) =>
  runPreflight({ id: 'q', groups: [...groups] }, deps(change), signal ?? AbortSignal.timeout(60_000));

describe('the needs of a group', () => {
  const pace = { everyMs: 1_000, timeoutMs: 1_000, fall: 1, rise: 2 };
  const needs = [
    needDeclaration.parse({ ...pace, kind: 'service', unit: 'haproxy.service' }),
    needDeclaration.parse({ ...pace, kind: 'script', name: 'primary' }),
    needDeclaration.parse({ ...pace, kind: 'ping', address: '192.0.2.1' }),
  ];

  test('are reported if unmet, and a script that the policy does not define is never run', async () => {
    const probed: string[] = [];
    const probeCondition: PreflightDeps['probe'] = async ({ kind }) => {
      probed.push(kind);
      return kind === 'service' ? { ok: false, reason: 'haproxy.service is inactive' } : { ok: true };
    };
    const { refusals } = await ask([{ ...group('web'), needs }], { probe: probeCondition });
    deepEqual(probed, ['service', 'ping']);
    deepEqual(
      refusals.map(({ need, passes }) => [need, passes]),
      [
        ['service haproxy', true],
        ['script primary', true],
      ],
    );
    match(refusals[1]?.reason ?? '', /there is no script primary on this node/);
  });
});

test('a failing check is reported beside the refusals of its resource', async () => {
  const check = checkDeclaration.parse({ kind: 'tcp', address: '127.0.0.1', port: 8081, ...CHECK_PACE });
  const address = declare(vip('192.0.2.10/24', 'lo'));
  const probeCondition: PreflightDeps['probe'] = async () => ({ ok: false, reason: 'nothing listens there' });
  const { refusals } = await ask([{ ...group('web'), resources: [{ ...address, check }] }], { probe: probeCondition });
  const reported = refusals.filter((one) => one.check !== undefined);
  deepEqual(reported, [
    {
      group: 'web',
      resource: address.id,
      passes: true,
      check: 'tcp://127.0.0.1:8081',
      reason: 'nothing listens there',
    },
  ]);
});

describe('a preflight', () => {
  test('reports a forbidden resource, with the line of the policy', async () => {
    const { judged, refusals } = await ask([group('web', vip('203.0.113.7/24'))]);
    equal(judged, 1);
    match(refusals[0]?.reason ?? '', /^policy\.yaml:2: /);
  });

  test('reports a missing interface, and suggests a similar name', async () => {
    const link = (await new Addresses().read()).find(({ loopback }) => !loopback)?.name;
    const { refusals } = await ask([group('web', vip('192.0.2.7/24', `${link ?? 'eth0'}x`))]);
    match(refusals[0]?.reason ?? '', /there is no interface/);
    equal(refusals[0]?.meant, link);
  });

  test('proposes nothing that its policy does not allow', async () => {
    const unit = (name: string): BareDeclaration => ({ type: 'service', unit: `${name}.service` });
    const meant = async (one: BareDeclaration, word: string) => {
      const names = [{ word, name: word, declared: declare(one) }];
      const alternatives: PreflightDeps['alternatives'] = async () => ({ word: `${word}x`, names });
      return (await ask([group('web', unit(`${word}x`))], { alternatives })).refusals.map((refused) => refused.meant);
    };
    deepEqual(await meant(unit('backup'), 'backup'), [undefined]);
    deepEqual(await meant(vip('192.0.2.7/24'), 'backup'), ['backup']);
  });

  test('distinguishes transient blockers from errors in the document', async (t) => {
    const lan: NetworkInterface = { name: 'lan0', up: false, loopback: false, neighbours: true, addresses: [] };
    const read = t.mock.method(context.addresses, 'read', () => Promise.resolve([lan]));
    const passes = async () =>
      (await ask([group('web', vip('192.0.2.7/24', 'lan0'))])).refusals.map((one) => one.passes === true);
    deepEqual(await passes(), [true], 'a link that is down');
    read.mock.mockImplementation(() => Promise.reject(new Error('EMFILE')));
    deepEqual(await passes(), [true], 'nothing could be seen');
    read.mock.mockImplementation(() => Promise.resolve([{ ...lan, name: 'lan1' }]));
    deepEqual(await passes(), [false], 'no such interface');
  });

  test('reports an address conflict, and probes only addresses that no node holds', async (t) => {
    const entry = { address: '192.0.2.1', prefixLength: 24, family: 4, finite: false } as const;
    const lan: NetworkInterface = { name: 'lan0', up: true, loopback: false, neighbours: true, addresses: [entry] };
    t.mock.method(context.addresses, 'read', () => Promise.resolve([lan]));
    const asked: string[] = [];
    const probe: ResourceContext['announcer']['probe'] = async (_, address) => {
      asked.push(address);
      return address === '192.0.2.7' ? { taken: true, mac: '02:00:00:00:00:07' } : { taken: false };
    };
    const question: PreflightRequest = {
      id: 'q',
      groups: [group('web', vip('192.0.2.7/24'), vip('192.0.2.8/24'), vip('192.0.2.9/24'))],
      free: ['address 192.0.2.7', 'address 192.0.2.8'],
    };
    const change = madeWith({ ...context, announcer: { ...context.announcer, probe } });
    const { refusals } = await runPreflight(question, deps(change), AbortSignal.timeout(60_000));
    deepEqual(asked.sort(), ['192.0.2.7', '192.0.2.8']);
    deepEqual(refusals, [
      {
        group: 'web',
        resource: 'vip-192.0.2.7',
        passes: true,
        taken: true,
        reason: '192.0.2.7 is in use on the segment of lan0 by 02:00:00:00:00:07',
      },
    ]);
  });

  test('refuses every resource if the policy cannot be read', async () => {
    const { refusals } = await ask([group('web', vip('192.0.2.7/24'))], {
      policy: () => Promise.resolve({ problem: 'policy.yaml:1: no YAML' }),
    });
    deepEqual(refusals, [{ group: 'web', resource: 'vip-192.0.2.7', reason: 'policy.yaml:1: no YAML' }]);
  });

  test('reports as many refusals of a hundred groups as fit', async () => {
    const hundred = Array.from({ length: 100 }, (_, index) => group(`g${index}`, vip('203.0.113.7/24')));
    const { judged, refusals } = await ask(hundred);
    deepEqual([judged, refusals.length], [MAX_PREFLIGHT_REFUSALS, MAX_PREFLIGHT_REFUSALS]);
  });

  test('returns a partial result at its timeout', async () => {
    const never = new Promise<never>(() => undefined);
    const found = await ask([group('web', vip('192.0.2.7/24'))], { policy: () => never }, AbortSignal.abort());
    deepEqual(found, { id: 'q', judged: 0, refusals: [] });
  });
});

describe('preflight requests', () => {
  const question = (id: string): PreflightRequest => ({ id, groups: [] });

  test('run once each, and the result is reported until the coordinator has it', async () => {
    const asked: string[] = [];
    let reported = 0;
    const preflights = new Preflights(
      ({ id }) => {
        asked.push(id);
        return Promise.resolve({ id, judged: 0, refusals: [] });
      },
      () => {
        reported += 1;
      },
    );
    deepEqual(preflights.result(), undefined);
    preflights.receive(question('one'));
    preflights.receive(question('one'));
    await until('it is answered', () => reported === 1);
    deepEqual(asked, ['one']);
    equal(preflights.result()?.id, 'one');
    preflights.receive(undefined);
    deepEqual(preflights.result(), undefined);
  });

  test('abort an older preflight', async () => {
    const answers = new Map<string, { signal: AbortSignal; done: (answer: PreflightResult) => void }>();
    const preflights = new Preflights(
      ({ id }, signal) => new Promise((done) => answers.set(id, { signal, done })),
      () => undefined,
    );
    preflights.receive(question('one'));
    preflights.receive(question('two'));
    deepEqual([answers.get('one')?.signal.aborted, answers.get('two')?.signal.aborted], [true, false]);
    answers.get('two')?.done({ id: 'two', judged: 0, refusals: [] });
    await until('the newer one is answered', () => preflights.result()?.id === 'two');
    answers.get('one')?.done({ id: 'one', judged: 0, refusals: [] });
    equal(preflights.result()?.id, 'two');
  });
});
