import { deepEqual, equal, match } from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import type { DraftGroup, WrittenResource } from '../draft.ts';
import { at, group, written } from '../output/testing/drafts.ts';
import { placementsIn } from './cib.ts';
import { type Comparison, compare } from './index.ts';
import { parseXml } from './xml.ts';

const skip = existsSync('/usr/sbin/crm_simulate') ? false : 'crm_simulate is not installed';

const primitive = (id: string) => `<primitive id="${id}" class="ocf" provider="pacemaker" type="Stateful"/>`;
const cib = (resources: string, constraints = '', schema = 'pacemaker-3.0') => `<cib validate-with="${schema}">
<configuration><crm_config/><nodes><node id="1" uname="Alice"/><node id="2" uname="Bob"/></nodes>
<resources>${resources}</resources><constraints>${constraints}</constraints></configuration><status/></cib>`;

const named = (name: string, resource: WrittenResource, rules: DraftGroup['rules']) =>
  group(name, [], { rules, resources: [{ written: resource, old: [name], at: at(1) }] });

function compared(text: string, groups: DraftGroup[], directories = ['/usr/sbin']): Promise<Comparison> {
  const nodes = ['Alice', 'Bob'].map((old) => ({ old, name: old.toLowerCase() }));
  return compare(written({ nodes, groups }), [{ name: 'cib.xml', text }], directories);
}

const row = ({ rows }: Comparison, index = 0) =>
  rows[index]?.cells.map(({ holdfast, pacemaker, verdict }) => `${holdfast} ${pacemaker} ${verdict}`);

test('a promoted clone is compared by its promoted node, and a missing failback differs', { skip }, async () => {
  const promotable = '<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>';
  const text = cib(
    `<clone id="data">${promotable}${primitive('r0')}</clone>${primitive('other')}`,
    '<rsc_location id="l" rsc="data" role="Master" node="Bob" score="INFINITY"/>',
    'pacemaker-9.9',
  );
  const comparison = await compared(text, [named('data', { drbd: 'r0' }, { on: ['bob', 'alice'] })]);
  deepEqual(comparison.scenarios, ['up', 'down alice', 'back alice', 'down bob', 'back bob']);
  deepEqual(row(comparison), ['bob bob same', 'bob bob same', 'bob bob same', 'alice alice same', 'alice bob differs']);
  deepEqual([comparison.differences, comparison.notCompared], [1, ['other']]);
});

test('a tie is not a difference, but spread resources differ from colocated ones', {
  skip,
}, async () => {
  const web = named('web', { service: 'web' }, { on: ['bob', 'alice'] });
  equal(row(await compared(cib(primitive('web')), [web]))?.[0], 'bob alice either');
  const both = await compared(cib(primitive('web') + primitive('db')), [
    web,
    named('db', { service: 'db' }, web.rules),
  ]);
  deepEqual([row(both, 0)?.[0], row(both, 1)?.[0]], ['bob alice differs', 'bob bob same']);
});

test('without crm_simulate or a CIB, the result has Holdfast’s placements and advice', async () => {
  const web = named('web', { service: 'web' }, {});
  const alone = await compared(cib(primitive('web')), [web], []);
  match(alone.withoutPacemaker ?? '', /apt-get install pacemaker-cli-utils/);
  deepEqual(alone.rows[0]?.cells.slice(0, 2), [{ holdfast: ['alice'] }, { holdfast: ['bob'] }]);
  match((await compared('primitive web systemd:web\n', [web])).withoutPacemaker ?? '', /cibadmin --query/);
});

test('a resource that came by live migration runs on its new node', () => {
  const history = (node: string, ...operations: string[]) =>
    `<node_state uname="${node}"><lrm_resource id="vm">${operations.map((one, call) => `<op operation="${one}" call-id="${call}"/>`).join('')}</lrm_resource></node_state>`;
  const status = history('Alice', 'start', 'migrate_to', 'stop') + history('Bob', 'migrate_from', 'monitor');
  const root = parseXml(cib(primitive('vm')).replace('<status/>', `<status>${status}</status>`));
  deepEqual(root && placementsIn(root).get('vm'), { active: ['Bob'] });
});

test('a ping attribute has the value that its resource sets when every target answers', { skip }, async () => {
  const params = Object.entries({ name: 'uplinks', multiplier: '700', host_list: '192.0.2.1 192.0.2.2' })
    .map(([name, value]) => `<nvpair id="${name}" name="${name}" value="${value}"/>`)
    .join('');
  const text = cib(
    `${primitive('web')}<clone id="c"><primitive id="p" class="ocf" provider="pacemaker" type="ping"><instance_attributes id="i">${params}</instance_attributes></primitive></clone>`,
    '<rsc_location id="l" rsc="web"><rule id="r" score="-INFINITY"><expression id="e" attribute="uplinks" operation="ne" value="1400"/></rule></rsc_location>',
  );
  equal(row(await compared(text, [named('web', { service: 'web' }, {})]))?.[0], 'alice alice same');
});
