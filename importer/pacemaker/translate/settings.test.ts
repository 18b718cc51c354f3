/** No setting passes without a verdict of its own. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { reportText } from '../../output/index.ts';
import { imported, units } from '../testing/imported.ts';

const UNIT = 'primitive a systemd:a';
const PING = 'primitive p ocf:pacemaker:ping params host_list=192.0.2.1';

for (const statement of [
  'node carol attributes standby=off',
  'property stonith-enabled=false',
  'rsc_defaults priority=1',
  'op_defaults timeout=20',
  `${UNIT} params target-role=Started`,
  `${UNIT} meta priority=1`,
  `${UNIT} op monitor interval=10`,
  `${UNIT}\ngroup g a meta priority=1`,
  `${UNIT}\ngroup g a params priority=1`,
  `${UNIT}\nprimitive d Dummy\ngroup g d a meta priority=1`,
  `${UNIT}\nclone c a meta notify=false`,
  `${units('a', 'b')}\norder o Mandatory: a b symmetrical=true`,
  'primitive a IPaddr2 params ip=192.0.2.10',
  'primitive a IPaddr2 params ip=192.0.2.10 op start timeout=20',
  'primitive a Filesystem params device=/dev/sdb directory=/srv fstype=xfs',
  'primitive a ocf:linbit:drbd params drbd_resource=r0',
  'primitive a rabbitmq-cluster params set_policy=x',
  PING,
  `${PING} meta priority=1`,
])
  test(`an unknown name is not possible after: ${statement.replaceAll('\n', '; ')}`, () => {
    equal(imported(statement).whole, true);
    for (const name of ['novel', 'stonith-novel', 'clone-novel', 'arp_novel', 'constructor'])
      equal(imported(`${statement} ${name}=1`).whole, false, name);
  });

for (const [statement, verdict] of [
  [`${UNIT} meta target-role=Paused`, 'not possible'],
  [`${UNIT} meta is-managed=perhaps`, 'not possible'],
  [`${UNIT} meta resource_stickiness=100`, 'not possible'],
  [`${UNIT} meta resource-stickiness=-1`, 'not possible'],
  [`${UNIT} meta requires=unfencing`, 'not possible'],
  [`${UNIT} meta multiple-active=block`, 'differently'],
  [`${UNIT} op monitor interval=10 on-fail=explode`, 'not possible'],
  [`${UNIT} op monitor interval=10 start-delay=60`, 'differently'],
  [`${UNIT}\nclone c a meta clone-min=2`, 'not possible'],
  [`${UNIT}\nclone c a meta clone-max=0`, 'not possible'],
  ['rsc_defaults clone-max=1', 'not possible'],
  ['op_defaults enabled=false', 'not possible'],
  ['property no-quorum-policy=ignore', 'differently'],
  ['property stop-orphan-resources=false', 'differently'],
] as const) {
  const setting = statement.slice(statement.lastIndexOf(' ') + 1);
  test(`${setting} is ${verdict}`, () => equal(imported(statement).verdictOn(setting).split(':')[0], verdict));
}

test('an agent keeps a parameter that has the name of a meta attribute', () => {
  const { written } = imported('primitive a ocf:acme:App params priority=5 notify=root');
  deepEqual(written.a.resources[0].ocf.params, { priority: '5', notify: 'root' });
});

test('one cause takes one row of the report, and its consequences another', () => {
  const names = Array.from({ length: 20 }, (_, index) => `s${index}`);
  const disk = (id: string) => `primitive ${id} Filesystem params device=/dev/${id} directory=/srv/${id} fstype=gfs2`;
  const output = imported(`${disk('sdb')}\n${units(...names)}\n${disk('sdc')}\ngroup g sdb sdc ${names.join(' ')}`);
  const report = reportText(output);
  equal(output.lines['not possible'], 23);
  equal(report.match(/^[ \d-]+not possible/gm)?.length, 2);
  match(report, /^Not possible in cluster.crm: 3, 24\.\nLeft out: g: .*gfs2/m);
});
