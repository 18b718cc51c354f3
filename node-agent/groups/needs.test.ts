import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { needDeclaration } from '../../schemas/resources/conditions.ts';
import { declare } from '../../schemas/resources/index.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import { probeDeps } from '../conditions/testing/deps.ts';
import { Policy } from '../policy/index.ts';
import { FakeClock } from '../system/testing/clock.ts';
import { Needs } from './needs.ts';

const pace = { everyMs: 1_000, timeoutMs: 500, fall: 3, rise: 2 };
const haproxy = needDeclaration.parse({ kind: 'service', unit: 'haproxy.service', ...pace, fall: 1 });
const nginx = needDeclaration.parse({ kind: 'service', unit: 'nginx.service', ...pace });
const replica = needDeclaration.parse({ kind: 'script', name: 'replica', ...pace });
const policy = new Policy(
  { hasAllowKey: true, lists: {}, agents: new Map(), scripts: new Map() },
  {},
  '/etc/policy.yaml',
);

const group = (name: string, ...needs: NonNullable<NodeGroup['needs']>): NodeGroup => ({
  name,
  on: ['alice', 'bob'],
  requiresUplink: false,
  fence: 'guard',
  resources: [],
  needs,
});

/** A node with these units active, which counts probes and status changes. */
function node(active: Set<string>) {
  const clock = new FakeClock();
  const watching = new Map<string, () => void>();
  let changes = 0;
  let probes = 0;
  const activityOf = (unit: string) => ({ active: active.has(unit) ? 'active' : 'inactive', sub: '', job: false });
  const units = {
    activity: async (unit: string) => {
      probes += 1;
      return activityOf(unit);
    },
    origin: async (unit: string) => ({ ...activityOf(unit), load: 'loaded', file: '', wantedBy: [], triggeredBy: [] }),
    watch: (unit: string, changed: () => void) => {
      watching.set(unit, changed);
      return () => void watching.delete(unit);
    },
  };
  const needs = new Needs({ deps: probeDeps({ clock, units }), onChange: () => (changes += 1) });
  return {
    clock,
    needs,
    watching,
    get changes() {
      return changes;
    },
    get probes() {
      return probes;
    },
  };
}

test('a group is reported once all its needs are probed, and at once on each change', async () => {
  const active = new Set(['haproxy.service', 'nginx.service']);
  const here = node(active);
  here.needs.follow({ revision: 3, groups: [group('web', haproxy, nginx), group('plain')] }, policy);
  deepEqual(here.needs.statuses, []);
  await here.clock.pass(10);
  const [status] = here.needs.statuses;
  deepEqual([here.needs.statuses.length, status?.group, status?.revision, status?.unmet], [1, 'web', 3, []]);
  const { changes } = here;
  active.delete('haproxy.service');
  here.watching.get('haproxy.service')?.();
  await here.clock.pass(0);
  deepEqual(here.needs.statuses[0]?.unmet, [{ need: 'service haproxy', reason: 'haproxy.service is inactive' }]);
  equal(here.needs.statuses[0]?.sinceMs, here.clock.bootMs());
  equal(here.changes > changes, true);
  here.needs.end();
  equal(here.watching.size, 0);
});

test('a failure below `fall` is reported as wavering', async () => {
  const active = new Set(['nginx.service']);
  const here = node(active);
  here.needs.follow({ revision: 1, groups: [group('web', nginx)] }, policy);
  await here.clock.pass(10);
  equal(here.needs.statuses[0]?.wavers, undefined);
  active.clear();
  here.watching.get('nginx.service')?.();
  await here.clock.pass(100);
  deepEqual([here.needs.statuses[0]?.unmet, here.needs.statuses[0]?.wavers], [[], true]);
  await here.clock.pass(5_000);
  deepEqual([here.needs.statuses[0]?.unmet.length, here.needs.statuses[0]?.wavers], [1, undefined]);
  active.add('nginx.service');
  here.watching.get('nginx.service')?.();
  await here.clock.pass(100);
  deepEqual([here.needs.statuses[0]?.unmet.length, here.needs.statuses[0]?.wavers], [1, true], 'and so is a success');
  await here.clock.pass(5_000);
  deepEqual([here.needs.statuses[0]?.unmet, here.needs.statuses[0]?.wavers], [[], undefined]);
  here.needs.end();
});

test('a script that the policy does not name is an unmet need with that reason, until the policy names it', async () => {
  const here = node(new Set());
  const wanted = { revision: 1, groups: [group('db', replica)] };
  here.needs.follow(wanted, policy);
  const [unmet] = here.needs.statuses[0]?.unmet ?? [];
  equal(unmet?.need, 'script replica');
  match(unmet?.reason ?? '', /there is no script replica on this node/);
  const { sinceMs } = here.needs.statuses[0] ?? {};
  await here.clock.pass(60_000);
  here.needs.follow(wanted, policy);
  equal(here.needs.statuses[0]?.sinceMs, sinceMs);
  const scripts = new Map([['replica', { value: 'true', line: 2 }]]);
  here.needs.follow(
    wanted,
    new Policy({ hasAllowKey: true, lists: {}, agents: new Map(), scripts }, {}, '/etc/policy.yaml'),
  );
  deepEqual(here.needs.statuses, []);
  here.needs.end();
});

test('an address that the policy forbids is not probed, even if the group declares it and the host has it', () => {
  const here = node(new Set());
  const ssh = needDeclaration.parse({ kind: 'tcp', address: '10.0.0.1', port: 22, ...pace });
  const resources = [declare({ type: 'vip', address: '10.0.0.1/24' })];
  here.needs.follow({ revision: 1, groups: [{ ...group('web', ssh), resources }] }, policy);
  match(
    here.needs.statuses[0]?.unmet[0]?.reason ?? '',
    /the check of tcp:\/\/10\.0\.0\.1:22 is not allowed on this node/,
  );
  here.needs.end();
});

test('a need that many groups share is probed once, and keeps its verdict across documents', async () => {
  const here = node(new Set(['haproxy.service']));
  const groups = Array.from({ length: 50 }, (_, index) => group(`g${index}`, haproxy));
  here.needs.follow({ revision: 1, groups }, policy);
  await here.clock.pass(10);
  equal(here.probes, 1);
  const { sinceMs } = here.needs.statuses[0] ?? {};
  await here.clock.pass(1_000);
  here.needs.follow({ revision: 2, groups }, policy);
  deepEqual([here.probes, here.needs.statuses[0]?.revision, here.needs.statuses[0]?.sinceMs], [1, 2, sinceMs]);
  here.needs.end();
});
