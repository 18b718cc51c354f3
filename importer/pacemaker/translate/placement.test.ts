/** Where groups run: `nodes`, `on`, `failback` and `needs`. */
import { deepEqual, equal, match, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { importPacemaker } from '../index.ts';
import { imported, units } from '../testing/imported.ts';

const THREE = ['alice', 'bob', 'carol'];
const GROUP = `${units('a', 'b', 'c')}\ngroup g a b c`;

for (const [statements, on, failback] of [
  ['location l g 50: bob', ['bob', 'alice', 'carol'], '1m'],
  ['location l g inf: carol', ['carol', 'alice', 'bob'], '1m'],
  ['location l b -10: alice', ['bob', 'carol'], undefined],
  ['location l g rule -inf: #uname ne carol', ['carol'], undefined],
  ['location l g inf: bob\nlocation m c -inf: bob', ['alice', 'carol'], undefined],
  // stickiness counts for each member
  ['location l g 150: bob\nrsc_defaults resource-stickiness=100', ['bob', 'alice', 'carol'], undefined],
  ['location l g 350: bob\nrsc_defaults resource-stickiness=100', ['bob', 'alice', 'carol'], '1m'],
  ['location l g inf: bob\nproperty default-resource-stickiness=INFINITY', ['bob', 'alice', 'carol'], undefined],
  ['location l g 0: bob\nlocation m g 0: carol\nproperty symmetric-cluster=false', ['bob', 'carol'], undefined],
  ['location cli-ban-g-on-alice g -inf: alice\nlocation cli-prefer-g g inf: bob', ['bob', 'carol'], '1m'],
] as const)
  test(statements.replaceAll('\n', '; '), () => {
    const { written, whole } = imported(`${GROUP}\n${statements}`, THREE);
    deepEqual([written.g.on, written.g.failback, whole], [on, failback, true]);
  });

test('a rule on a node attribute becomes node names', () => {
  const nodes = ['alice attributes room=a', 'bob attributes room=b', 'carol'];
  deepEqual(imported(`${GROUP}\nlocation l g rule -inf: not_defined room or room eq a`, nodes).written.g.on, ['bob']);
});

test('groups without a preference are spread as Pacemaker spreads them', () => {
  const { config } = imported(`${GROUP}\n${units('d', 'e')}\ngroup gd d\ngroup ge e`);
  deepEqual(
    Object.values(config.groups).map(({ on }) => on[0]),
    ['alice', 'bob', 'bob'],
  );
});

test('a group that may run nowhere stays stopped', () => {
  equal(imported(`${GROUP}\nproperty symmetric-cluster=false`).groups[0].state, 'stopped');
});

const PING = (hosts: string) => `primitive p ocf:pacemaker:ping params host_list="${hosts}" multiplier=100\nclone ps p`;

test('a rule on the ping attribute becomes a need', () => {
  const needs = (hosts: string, rule: string) => imported(`${GROUP}\n${PING(hosts)}\nlocation l g rule ${rule}`);
  deepEqual(needs('192.0.2.1', '-inf: not_defined pingd or pingd lte 0').written.g.needs, [{ ping: '192.0.2.1' }]);
  deepEqual(needs('192.0.2.1 192.0.2.2', '-inf: pingd lt 200').written.g.needs, [
    { ping: '192.0.2.1' },
    { ping: '192.0.2.2' },
  ]);
  const any = needs('192.0.2.1 gateway', '-inf: pingd lte 0');
  equal(any.written.g.needs[0].script, 'p-1-of-2');
  match(any.policies.get('alice'), /for host in 192\.0\.2\.1 gateway; .* -ge 1/);
  deepEqual(Object.keys(any.written), ['g']);
});

test('a host list never brings shell syntax into a policy', () => {
  const { policies, whole } = imported(`${GROUP}\n${PING('a;reboot b')}\nlocation l g rule -inf: pingd lte 0`);
  deepEqual([policies.get('alice').includes('reboot'), whole], [false, false]);
});

test('rules on a date or on an unknown attribute are not possible, and ban no node', () => {
  for (const rule of ['date gt 2030-01-01', 'not_defined runs_ers']) {
    const { written, verdictOn } = imported(`${GROUP}\nlocation l g rule -inf: ${rule}`);
    equal(written.g.on, undefined);
    match(verdictOn('location l'), /^not possible/);
  }
});

test('nodes come from declarations, constraints or --nodes', () => {
  deepEqual(imported(GROUP, ['Web-10', 'Web-2 attributes standby=on']).nodes, [
    { name: 'web-2', old: 'Web-2', state: 'standby' },
    { name: 'web-10', old: 'Web-10' },
  ]);
  deepEqual(imported(`${GROUP}\nlocation l g 1: x\nlocation m g 2: y`, null).config.nodes, ['x', 'y']);
  const fenced = `${GROUP}\nprimitive s stonith:fence_apc params pcmk_host_map="x:1;y:2,3"`;
  deepEqual(imported(fenced, null).config.nodes, ['x', 'y']);
  match(imported(GROUP, null).verdictOn('nodes'), /--nodes/);
  const given = (text: string) => importPacemaker([{ name: 'c', text }], { nodes: ['x', 'y'], find: () => [] });
  deepEqual(
    given(`${GROUP}\n`).nodes.map(({ name }) => name),
    ['x', 'y'],
  );
  throws(() => given(`node z\n${GROUP}\n`), /has the node z, and --nodes does not/);
});

test('a clone’s needs go to its colocated address', () => {
  const { written, whole } = imported(`${units('proxy', 'entry')}\nclone proxies proxy\ncolocation c inf: entry proxies
    ${PING('192.0.2.1')}\nlocation l proxies rule -inf: pingd lte 0`);
  deepEqual([written.entry.needs, whole], [[{ ping: '192.0.2.1' }], true]);
});

test('a promotable clone’s location applies to its primary, regardless of stickiness', () => {
  const { written } = imported(
    'primitive db redis\nms dbs db\nlocation l dbs 50: bob\nrsc_defaults resource-stickiness=100',
  );
  deepEqual([written['db-primary'].on, written['db-primary'].failback], [['bob', 'alice'], '1m']);
});

test('in an opt-in cluster a group has the nodes that all its resources may use; one without any stays stopped', () => {
  const { written, groups } = imported(
    `${units('fs', 'db', 'new')}\ncolocation c inf: db fs\ncolocation d inf: new db\nproperty symmetric-cluster=false
    location l1 fs 0: alice\nlocation l2 fs 0: bob\nlocation l3 db 0: bob\nlocation l4 db 500: carol`,
    THREE,
  );
  deepEqual([written.fs.on, groups.map(({ state }) => state)], [['bob'], [undefined, 'stopped']]);
});

test('a colocation that the locations outweigh is dropped', () => {
  equal(imported(`${units('a', 'b')}\ncolocation c 1: b a\nlocation l b 1000: bob`).written.b.near, undefined);
});

test('SAP’s ASCS fails over to the ERS node, and ERS moves away', () => {
  const { written, whole } = imported(`primitive ascs SAPInstance params InstanceName=X1_ASCS00_a
    primitive ers SAPInstance params InstanceName=X1_ERS10_b IS_ERS=true
    colocation c -5000: ers ascs\nlocation l ascs rule 2000: runs_ers_X1 eq 1`);
  deepEqual(
    [written.ascs.near, written.ascs.failback, written.ers.near, written.ers.failback, whole],
    ['ers', undefined, { not: 'ascs' }, '1m', true],
  );
});

test('a ban with an expiry is dropped in pcs notation too', () => {
  const { written, whole } = imported(
    `pcs resource create a systemd:a
    pcs constraint location a rule constraint-id=cli-ban-a-on-x score=-INFINITY date lt 2030-01-01 10:00:00Z`,
    null,
  );
  deepEqual([written.a.on, whole], [undefined, true]);
});

test('in an opt-in cluster, a rule that matches no node allows none', () => {
  equal(imported(`${GROUP}\nproperty symmetric-cluster=false\nlocation l g 1: carol`).groups[0].state, 'stopped');
});

test('a finite negative score of the promoted role ranks a node last, and does not ban it', () => {
  const { written } = imported('primitive db redis\nms dbs db\nlocation l dbs role=Promoted -30: alice');
  deepEqual(written['db-primary'].on, ['bob', 'alice']);
});

test('an anti-colocation with a partly stopped group applies to its running members', () => {
  const { written } = imported(
    `${units('a', 'x')}\nprimitive b systemd:b meta target-role=Stopped\ngroup g a b\ncolocation c -inf: x g`,
  );
  equal(written.x.apart.group, 'g');
});
