import { deepEqual, equal, match, ok, throws } from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { ImportError } from '../../source.ts';
import { readPacemaker } from './index.ts';
import { pacemakerKind } from './kind.ts';
import { facts, read, refused, uncovered } from './testing/facts.ts';
import { CIB, CRMSH, PCS_COMMANDS, PCS_CONFIG_0_9, PCS_CONFIG_0_12 } from './testing/samples.ts';

const SAMPLES = [
  ['cib', CIB],
  ['crmsh', CRMSH],
  ['pcs-commands', PCS_COMMANDS],
  ['pcs-config', PCS_CONFIG_0_9],
  ['pcs-config', PCS_CONFIG_0_12],
] as const;

const constraints = (text: string) => facts(`primitive z Dummy\n${text}`).slice(1);

test('every notation gives the same model, which covers every line', () => {
  for (const [kind, text] of SAMPLES) {
    equal(pacemakerKind(text), kind);
    deepEqual(facts(text), [
      'property stonith-enabled=false',
      'default resource-stickiness=100',
      'promotable data-clone promoted-max=1 [ocf:linbit:drbd data drbd_resource=r0 monitor(interval=29s role=Promoted)]',
      'group web [ocf:heartbeat:IPaddr2 ip ip=192.0.2.10, ocf:heartbeat:apache site options=-D A&B]',
      'web at 50 if #uname eq alice',
      'web at -Infinity if not_defined pingd or pingd lte 0',
      'web with data-clone:Promoted Infinity',
      'promote data-clone then start web mandatory',
    ]);
    deepEqual([refused(text), uncovered(text)], [[], []]);
  }
});

test('the files of other programs are not taken for Pacemaker’s', () => {
  for (const text of [
    '# pcs resource create was here\nvrrp_instance A {\n}\n',
    'alice 192.0.2.10 apache\n',
    'node alice bob\ncrm no\n',
    '[[promoter]]\n',
    'cluster: a\nnodes: [alice]\ngroups:\n  web:\n',
    '<html></html>\n',
  ])
    equal(pacemakerKind(text), undefined, text);
});

test('a set depends on the next set, and its members on the member before', () => {
  deepEqual(constraints('colocation c inf: a b'), ['a with b Infinity']);
  deepEqual(constraints('colocation c inf: a b c'), ['b with a Infinity', 'c with b Infinity']);
  deepEqual(constraints('colocation c inf: a b c:Master'), ['b with a Infinity', 'a with c:Promoted Infinity']);
  deepEqual(constraints('colocation c 5: ( a b ) c'), ['a with c 5', 'b with c 5']);
  deepEqual(constraints('colocation c -9: a b c'), ['b with a -9', 'c with a -9', 'c with b -9']);
  deepEqual(constraints('order o : a b'), ['start a then start b mandatory']);
  deepEqual(constraints('order o 0: a:promote b'), ['promote a then promote b optional']);
  deepEqual(constraints('order o [ a b ] c'), [
    'start a then start c mandatory any',
    'start b then start c mandatory any',
  ]);
});

test('templates, tags, patterns and references are expanded', () => {
  const text = `rsc_template t Dummy params a=1 b=2 op monitor interval=5 op start timeout=9
primitive web1 @t params $id=p b=3 op monitor interval=7
primitive db Dummy params $id-ref=p
tag both web1 db
location l both 1: alice
location m /^web([[:digit:]])/ rule -inf: not_defined net%1`;
  deepEqual(facts(text), [
    'ocf:heartbeat:Dummy web1 b=3 a=1 b=2 monitor(interval=7) start(timeout=9)',
    'ocf:heartbeat:Dummy db b=3',
    'web1 at 1 if #uname eq alice',
    'db at 1 if #uname eq alice',
    'web1 at -Infinity if not_defined net1',
  ]);
});

test('the attribute set with the higher score wins, then the later one', () => {
  deepEqual(facts('primitive a Dummy params 5: x=1 params x=2 params x=3'), ['ocf:heartbeat:Dummy a x=1 x=3 x=2']);
});

test('a CIB from before Pacemaker 1.0 has today’s names and directions', () => {
  const text = `<configuration><resources><master_slave id="m"><instance_attributes id="i"><attributes>
<nvpair id="n" name="master_max" value="1"/></attributes></instance_attributes>
<primitive id="p" class="lsb" provider="heartbeat" type="x" resource_stickiness="5"/></master_slave></resources>
<constraints><rsc_order id="o" from="a" action="start" to="m" to_action="promote"/>
<rsc_colocation id="c" from="a" to="m" to_role="master" score="infinity"/></constraints></configuration>`;
  deepEqual(facts(text), [
    'promotable m promoted-max=1 [lsb:x p resource-stickiness=5]',
    'a with m:Promoted Infinity',
    'promote m then start a mandatory',
  ]);
});

test('CIB fragments in several files are combined, and the status is ignored', () => {
  const { nodes, resources } = readPacemaker([
    {
      name: 'a',
      text: 'root@alice:~# cibadmin -Q -o resources\n<resources><primitive id="p" class="lsb" type="x"/></resources>\n',
    },
    {
      name: 'b',
      text: `<cib><configuration><nodes><node id="1" uname="alice"/></nodes></configuration><status><node_state id="1">
<transient_attributes><instance_attributes><nvpair name="standby" value="on"/></instance_attributes></transient_attributes></node_state></status></cib>`,
    },
  ]);
  deepEqual([nodes.map(({ attributes }) => attributes), resources[0]?.at], [[[]], { file: 'a', line: 2, lastLine: 2 }]);
});

test('XML with a DOCTYPE, an unknown entity, too many levels or no end is refused with its line', () => {
  for (const text of ['<!DOCTYPE cib [<!ENTITY a "b">]><cib/>', '<cib a="&nbsp;"/>', '<cib>'.repeat(40), '<cib><nodes'])
    throws(
      () => read(`\n${text}`),
      (error) => error instanceof ImportError && error.message.startsWith('file:2: '),
    );
});

test('later commands change what earlier ones declared', () => {
  const text = `for n in a b c; do sudo pcs resource create $n Dummy x=1 op monitor timeout=5 --group g; done
pcs resource group add g c --before a && pcs resource update a x= y=2 op monitor interval=9
pcs constraint order b then a; pcs resource delete b
pcs constraint location g prefers alice=5
pcs constraint location g avoids alice
pcs resource clone g
pcs resource disable c
pcs resource ban g-clone bob
pcs resource clear g-clone`;
  deepEqual(facts(text), [
    'clone g-clone [group g [ocf:heartbeat:Dummy c x=1 target-role=Stopped monitor(timeout=5 interval=60s), ocf:heartbeat:Dummy a y=2 monitor(interval=9)]]',
    'g-clone at -Infinity if #uname eq alice',
  ]);
  deepEqual([refused(text), uncovered(text)], [[], []]);
});

test('crmsh is read from a here-document and from a terminal', () => {
  const script = `IP=192.0.2.1\ncrm <<END\nconfigure\nprimitive a IPaddr2 \\\n params ip=$IP\nprimitive b Dummy\ndelete b\ncommit\nEND\ncrm resource stop a`;
  const terminal = `[root@alice ~]# crm configure
crm(live)configure# \u001b[33mprimitive\u001b[0m a IPaddr2 ip=192.0.2.1
crm(live)configure# commit
crm(live/alice)resource# stop a`;
  for (const text of [script, terminal]) {
    deepEqual(facts(text), ['ocf:heartbeat:IPaddr2 a ip=192.0.2.1 target-role=Stopped']);
    deepEqual([refused(text), uncovered(text)], [[], []]);
  }
});

test('`# pcs` is a command only if all commands have that prompt', () => {
  deepEqual(facts('# pcs resource create a lsb:a\n'), ['lsb:a a']);
  deepEqual(facts('# pcs resource create a lsb:a\npcs resource create b lsb:b\n'), ['lsb:b b']);
});

test('unsupported commands are not possible, and no finding shows a password', () => {
  const text = `pcs host auth alice -u hacluster -p s3cret
pcs resource create a IPaddr2 ip=$1
  op monitor interval=5
crm_resource -r a -p ip -v s3cret
pcs stonith create f fence_x passwd=x s3cret
crm configure load update other.crm
crm configure primitive db mysql passwd=******
echo "s3cret`;
  deepEqual(refused(text), [2, 3, 4, 5, 6, 7, 8]);
  ok(!JSON.stringify(read(text).findings).includes('s3cret'));
});

test('a group keeps a placeholder for an undeclared member', () => {
  const text = 'primitive a Dummy\ngroup g disk a';
  deepEqual(facts(text), ['group g [unknown:undeclared disk, ocf:heartbeat:Dummy a]']);
  deepEqual(refused(text), [2]);
});

test('a short text that causes too much work is rejected', () => {
  const many = Array.from({ length: 400 }, (_, index) => `r${index}`).join(' ');
  throws(() => constraints(`colocation c -inf: ${many}`), /more than 50000 constraints/);
  throws(() => read(`pcs property set a=b\nA=a\n${'A=$A$A\n'.repeat(60)}`), /too large/);
  throws(() => read(`pcs property set a=b\nfor i in {1..9999}; do A=${'a'.repeat(100_000)}; done`), /too large/);
  match(read('primitive a Dummy\nlocation l /(a+)+b/ 1: n').findings[0]?.what ?? '', /repeats a group/);
});

test('corrupted input gives an ImportError or a model that covers every line', async () => {
  const pieces = SAMPLES.flatMap(([, text]) => text.split(/\s+/)).concat('\n', '\\\n', ...'"\'$`;()[]{}<>=:# ');
  const edit = fc.tuple(fc.nat(), fc.nat(12), fc.oneof(fc.constantFrom(...pieces), fc.string({ unit: 'binary' })));
  await fc.assert(
    fc.property(
      fc.constantFrom<string>('', ...SAMPLES.map(([, text]) => text)),
      fc.array(edit, { maxLength: 6 }),
      (valid, edits) => {
        const text = edits.reduce((old, [position, length, piece]) => {
          const start = position % (old.length + 1);
          return old.slice(0, start) + piece + old.slice(start + length);
        }, valid);
        try {
          deepEqual(uncovered(text), [], text);
        } catch (error) {
          if (!(error instanceof ImportError)) throw error;
        }
      },
    ),
    { seed: 21, numRuns: Number(process.env.HOLDFAST_FUZZ_RUNS ?? 400) },
  );
});
