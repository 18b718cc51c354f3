/** Preflight of a new document: the requests to nodes, and the evaluation of their replies. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { doubtText } from '../../../messages/warnings.ts';
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { CHECK_PACE } from '../../../schemas/limits.ts';
import { needDeclaration } from '../../../schemas/resources/conditions.ts';
import { DEFAULT_POLICY, declare } from '../../../schemas/resources/index.ts';
import { CHECKS, RUNS_PREFLIGHT, RUNS_SCRIPTS } from '../../../schemas/wire/capabilities.ts';
import type { PreflightResult } from '../../../schemas/wire/tasks.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { ruled } from '../testing/cluster-with-agents.ts';
import { evaluatePreflight, type PreflightFindings, planPreflight } from './preflight.ts';

const NODES = ['alice', 'bob', 'carol'];
const NEED = { everyMs: 1_000, timeoutMs: 1_000, fall: 1, rise: 2 };
const unit = (name: string) => declare({ type: 'service', unit: `${name}.service` });
const NGINX = unit('nginx');
const NGNIX = unit('ngnix');
const CHECK = { kind: 'script', name: 'answers', ...CHECK_PACE } as const;

function shop(change: Partial<GroupConfig> = {}): Config {
  const { db } = config({ db: NODES }).groups;
  return ruled({ db: { resources: [...(db?.resources ?? []), NGINX], ...change } });
}

/** With these resources in place of nginx. */
function having(...resources: readonly GroupConfig['resources'][number][]): Config {
  const [address] = shop().groups.db?.resources ?? [];
  return shop({ resources: address === undefined ? [] : [address, ...resources] });
}

/** Gives these nodes agents that support preflight. */
function cluster(able: readonly string[] = NODES): TestCluster {
  const made = new TestCluster(shop());
  for (const node of able) made.report(node, { abilities: [RUNS_PREFLIGHT] });
  return made;
}

/** db is served by alice. */
function served(made: TestCluster, capabilities = [RUNS_PREFLIGHT]): TestCluster {
  made.renew('alice', made.runOn('alice'), { abilities: capabilities });
  return made;
}

const sound: PreflightResult = { id: 'q', judged: 1, refusals: [] };
const refusing = (declared: { readonly id: string }, meant?: string): PreflightResult => ({
  ...sound,
  refusals: [
    { group: 'db', resource: declared.id, reason: 'there is no such unit', ...(meant === undefined ? {} : { meant }) },
  ],
});

const asked = ({ state, now }: TestCluster, next: Config) => [...planPreflight(state, next, now).questions.keys()];
const judge = (
  { state, now }: TestCluster,
  next: Config,
  answers: Readonly<Record<string, PreflightResult>>,
): PreflightFindings => evaluatePreflight(planPreflight(state, next, now), new Map(Object.entries(answers)));

describe('preflight requests', () => {
  test('omit keys that the agent does not know, because it would drop the whole reply', () => {
    const made = cluster(['bob', 'carol']);
    made.report('alice', { abilities: [RUNS_PREFLIGHT, CHECKS] });
    const { questions } = planPreflight(made.state, having({ ...NGINX, check: CHECK }), made.now);
    const sent = (node: string) => questions.get(node)?.[0]?.resources.map((one) => 'check' in one);
    deepEqual(
      [sent('alice'), sent('bob')],
      [
        [false, true],
        [false, false],
      ],
    );
  });

  test('omit resource types that the agent does not know', () => {
    const script = declare({ type: 'script', id: 'scripts', onStart: 'announce' });
    const { questions } = planPreflight(cluster().state, having(NGINX, script), cluster().now);
    deepEqual(
      questions.get('alice')?.[0]?.resources.map(({ type }) => type),
      ['vip', 'service'],
    );
  });

  test('cover only new and changed groups, on their own nodes', () => {
    const made = cluster();
    deepEqual(asked(made, shop()), []);
    deepEqual(asked(made, shop({ fence: 'watchdog' })), [], 'its rules are no business of theirs');
    deepEqual(asked(made, having(NGNIX)), NODES);
    deepEqual(asked(made, having({ ...NGINX, check: CHECK })), NODES, 'a node may not be allowed to run the check');
    deepEqual(asked(made, shop({ on: ['bob', 'carol'] })), ['bob', 'carol']);
    const { db } = shop().groups;
    if (db === undefined) throw new Error('no group');
    const more = { ...shop(), groups: { db, web: { ...db, name: 'web', on: ['bob'], resources: [NGINX] } } };
    deepEqual(asked(made, more), ['bob']);
  });

  test('skip a node that already runs the same declarations', () => {
    const made = served(cluster());
    deepEqual(asked(made, shop({ on: ['carol', 'bob', 'alice'] })), [], 'the same nodes in another order');
    deepEqual(asked(made, shop({ on: ['alice', 'bob'] })), ['bob']);
  });

  test('skip nodes that cannot reply', () => {
    deepEqual(asked(cluster([]), having(NGNIX)), [], 'agents of older versions only');
    deepEqual(asked(cluster(['bob']), having(NGNIX)), ['bob']);
    const made = cluster();
    made.wait(60_000, ['bob']);
    deepEqual(asked(made, having(NGNIX)), [], 'alice and carol are away, and bob has another agent now');
    deepEqual(asked(cluster(), { ...having(NGNIX), nodes: [...NODES, 'dave'] }), NODES);
  });
});

describe('the needs of a group', () => {
  const needs = [needDeclaration.parse({ ...NEED, kind: 'service', unit: 'haproxy.service' })];
  const unmet: PreflightResult = {
    ...sound,
    refusals: [
      { group: 'db', resource: 'needs', need: 'service haproxy', reason: 'haproxy.service is inactive', passes: true },
    ],
  };

  test('are probed when they change, even on the owner', () => {
    deepEqual(asked(served(cluster()), shop({ needs })), NODES);
  });

  test('cause a warning if unmet, but never a refusal', () => {
    const { refused, doubts, preflight } = judge(cluster(), shop({ needs }), {
      alice: unmet,
      bob: unmet,
      carol: unmet,
    });
    deepEqual(refused, []);
    ok(doubts.db !== undefined);
    equal(
      doubtText(doubts.db),
      'does not start on alice, bob and carol now, as it needs `service haproxy`: haproxy.service is inactive',
    );
    deepEqual(preflight.get('bob')?.get('db')?.unmet.length, 1);
    const gateway = { node: 'carol', need: 'ping 192.0.2.1', reason: 'no answer' };
    const more = [...(doubts.db.unmet ?? []), ...NODES.map((node) => ({ ...gateway, node }))];
    match(doubtText({ ...doubts.db, unmet: more }), / is inactive, and `ping 192.0.2.1`: no answer$/);
  });
});

test('a changed check that fails is reported only for the node that runs the resource', () => {
  const made = served(cluster(), [RUNS_PREFLIGHT, CHECKS]);
  const check = 'script answers';
  const fails: PreflightResult = {
    ...sound,
    refusals: [{ group: 'db', resource: NGINX.id, check, reason: 'it answers 404', passes: true }],
  };
  const next = having({ ...NGINX, check: CHECK });
  const { refused, doubts } = judge(made, next, { alice: fails, bob: fails, carol: fails });
  deepEqual(refused, []);
  ok(doubts.db !== undefined);
  match(doubtText(doubts.db), /runs on alice, but the check of nginx, `script answers`, fails now: it answers 404;/);
  deepEqual(judge(cluster(), next, { alice: fails, bob: fails, carol: fails }).doubts, {}, 'it does not run yet');
});

describe('a document is refused', () => {
  test('if no node can run a group, with the reasons and a suggestion', () => {
    const { refused } = judge(cluster(), having(NGNIX), {
      alice: refusing(NGNIX),
      bob: refusing(NGNIX, 'nginx'),
      carol: refusing(NGNIX),
    });
    equal(refused.length, 1);
    equal(refused[0]?.path, 'groups.db.resources[1]');
    equal(refused[0]?.detail, 'alice, bob and carol cannot run it: there is no such unit');
    equal(refused[0]?.suggestion, 'nginx');
  });

  test('at the key that names the script, or at the group when two do', () => {
    const without = {
      ...sound,
      refusals: [{ group: 'db', resource: 'scripts', reason: 'there is no script announce' }],
    };
    const path = (scripts: object) => {
      const script = declare({ type: 'script', id: 'scripts', ...scripts });
      const made = cluster();
      for (const node of NODES) made.report(node, { abilities: [RUNS_PREFLIGHT, RUNS_SCRIPTS] });
      return judge(made, having(script), { alice: without, bob: without, carol: without }).refused[0]?.path;
    };
    equal(path({ onStart: 'announce' }), 'groups.db.onStart');
    equal(path({ onStart: 'announce', onStop: 'withdraw' }), 'groups.db');
  });

  test('unless one node can run the group; a warning names the others', () => {
    const { refused, doubts } = judge(cluster(), having(NGNIX), {
      alice: refusing(NGNIX),
      bob: sound,
      carol: refusing(NGNIX),
    });
    deepEqual(refused, []);
    deepEqual(doubts.db?.can, ['bob']);
    deepEqual(
      doubts.db?.cannot.map(({ node }) => node),
      ['alice', 'carol'],
    );
  });

  test('unless a silent node might run the group', () => {
    for (const made of [cluster(['alice', 'bob']), cluster()]) {
      const { refused, doubts } = judge(made, having(NGNIX), { alice: refusing(NGNIX), bob: refusing(NGNIX) });
      deepEqual(refused, []);
      deepEqual(
        doubts.db?.unknown.map(({ node }) => node),
        ['carol'],
      );
    }
  });

  test('if a served group would have to move to an unchecked node', () => {
    const made = served(cluster(['alice']));
    const { refused } = judge(made, having(NGNIX), { alice: refusing(NGNIX) });
    match(refused[0]?.detail ?? '', /^alice cannot run it: .*; bob was not asked: its agent is of an older version/);
    const byAnOldAgent = served(cluster(['bob', 'carol']), []);
    deepEqual(
      judge(byAnOldAgent, having(NGNIX), { bob: refusing(NGNIX), carol: refusing(NGNIX) }).refused,
      [],
      'of its node itself nothing is known',
    );
  });

  test('if a served group would have to move and all its new nodes are absent', () => {
    const made = served(cluster());
    const toDave = { ...shop({ on: ['dave'] }), nodes: [...NODES, 'dave'] };
    const [refusal] = judge(made, toDave, {}).refused;
    deepEqual(
      [refusal?.path, refusal?.detail],
      ['groups.db.on', 'it would stop on alice and start nowhere; dave was not asked: it has not joined'],
    );
    deepEqual(judge(made, { ...toDave, ...shop({ on: ['dave', 'bob'] }) }, {}).refused, [], 'bob is there');
    deepEqual(judge(cluster(), toDave, {}).refused, [], 'it does not run');
  });

  test('unless the resource already runs, or no node could run it before', () => {
    const made = served(cluster());
    const next = having(NGINX, unit('more'));
    const { refused, doubts } = judge(made, next, {
      alice: refusing(NGINX),
      bob: refusing(NGINX),
      carol: refusing(NGINX),
    });
    deepEqual(refused, []);
    deepEqual(doubts.db?.can, ['alice']);
    const down = { alice: refusing(NGINX), bob: refusing(NGINX), carol: refusing(NGINX) };
    deepEqual(judge(cluster(), next, down).refused, []);
    ok(judge(cluster(), next, down).doubts.db);
  });
});

describe('a transient blocker', () => {
  const blocked = (declared: { readonly id: string }): PreflightResult => ({
    ...sound,
    refusals: [{ group: 'db', resource: declared.id, reason: 'the link of eth0 is down', passes: true }],
  });

  test('on one node does not refuse a document that may end an outage', () => {
    const answers = { alice: refusing(NGNIX), bob: blocked(NGNIX), carol: refusing(NGNIX) };
    const { refused, doubts } = judge(cluster(), having(NGNIX), answers);
    deepEqual(refused, []);
    equal(
      doubtText(doubts.db ?? { cannot: [], can: [], unknown: [] }),
      'cannot run on alice and carol: nginx: there is no such unit; cannot start now on bob: nginx: the link of eth0 is down'.replaceAll(
        'nginx',
        NGNIX.id,
      ),
    );
    const both = { ...sound, refusals: [...blocked(NGINX).refusals, ...refusing(NGNIX).refusals] };
    const next = having(NGINX, NGNIX);
    deepEqual(
      judge(cluster(), next, { alice: both, bob: both, carol: both }).refused.map(({ path }) => path),
      ['groups.db.resources[2]'],
      'what is wrong with the document is refused all the same, and it alone',
    );
  });

  test('of a non-critical resource causes a warning, and rules out no node', () => {
    const nonCritical = declare({
      type: 'service',
      unit: 'ngnix.service',
      policy: { ...DEFAULT_POLICY, critical: false },
    });
    const all = { alice: blocked(nonCritical), bob: blocked(nonCritical), carol: sound };
    const { refused, doubts } = judge(served(cluster()), having(NGINX, nonCritical), all);
    deepEqual([refused, doubts.db?.can], [[], NODES]);
    match(
      doubtText(doubts.db ?? { cannot: [], can: [], unknown: [] }),
      /can run on alice, bob and carol; without one part on alice and bob: \w+: the link of eth0 is down/,
    );
  });

  test('differs from a missing non-critical resource, which is refused only if no node has it', () => {
    const nonCritical = declare({
      type: 'service',
      unit: 'ngnix.service',
      policy: { ...DEFAULT_POLICY, critical: false },
    });
    const lacking = { ...sound, refusals: refusing(nonCritical).refusals.map((one) => ({ ...one, absent: true })) };
    const some = judge(cluster(), having(NGINX, nonCritical), { alice: lacking, bob: lacking, carol: sound });
    deepEqual([some.refused, some.doubts.db?.can], [[], NODES]);
    const none = judge(cluster(), having(NGINX, nonCritical), { alice: lacking, bob: lacking, carol: lacking });
    deepEqual(
      none.refused.map(({ path }) => path),
      ['groups.db.resources[2]'],
    );
  });

  test('on every node refuses a document that would stop a served group', () => {
    const made = served(cluster());
    const all = { alice: blocked(NGNIX), bob: blocked(NGNIX), carol: blocked(NGNIX) };
    const [refusal] = judge(made, having(NGNIX), all).refused;
    equal(refusal?.detail, 'alice, bob and carol cannot start it now: the link of eth0 is down');
    equal(refusal?.acceptRisk, 'may-not-start');
    deepEqual(judge(made, having(NGNIX), { ...all, bob: sound }).refused, []);
  });
});

describe('an address conflict', () => {
  const address = declare({ type: 'vip', address: '192.0.2.99/24' });
  const hearing: PreflightResult = {
    ...sound,
    refusals: [{ group: 'db', resource: address.id, reason: 'it is in use by 02:…', passes: true, taken: true }],
  };

  test('is probed only for addresses that the current document lacks', () => {
    const made = cluster();
    deepEqual(planPreflight(made.state, having(address), made.now).free, ['address 192.0.2.99']);
  });

  test('causes a warning, or a refusal if a served group would stop', () => {
    const all = { alice: hearing, bob: hearing, carol: hearing };
    const { refused, doubts } = judge(cluster(), having(address), all);
    deepEqual([refused, doubts.db?.cannot.length], [[], 3]);
    match(judge(served(cluster()), having(address), all).refused[0]?.detail ?? '', /cannot start it now: it is in use/);
  });

  test('is ignored if a node holds the address, as in a migration from keepalived', () => {
    deepEqual(judge(cluster(), having(address), { alice: sound, bob: hearing, carol: hearing }).doubts, {});
  });
});

test('groups that an incomplete reply did not check are unknown', () => {
  const made = cluster();
  const { refused, doubts } = judge(made, having(NGNIX), {
    alice: { ...sound, judged: 0 },
    bob: refusing(NGNIX),
    carol: refusing(NGNIX),
  });
  deepEqual(refused, []);
  deepEqual(doubts.db?.unknown, [{ node: 'alice', reason: 'it has not answered in time' }]);
});

test('a group causes no warning if all nodes can run it, or none was asked', () => {
  deepEqual(judge(cluster(), having(NGNIX), { alice: sound, bob: sound, carol: sound }).doubts, {});
  deepEqual(judge(cluster([]), having(NGNIX), {}).doubts, {});
});
