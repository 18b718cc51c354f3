/** Inserts an unknown word at every position of every notation. No reader may skip it. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { Draft } from './draft.ts';
import { importHeartbeat } from './heartbeat/index.ts';
import { importKeepalived } from './keepalived/index.ts';
import { importPacemaker } from './pacemaker/index.ts';
import { CIB, CRMSH, PCS_COMMANDS, PCS_CONFIG_0_9, PCS_CONFIG_0_12 } from './pacemaker/read/testing/samples.ts';
import { importReactor } from './reactor/index.ts';
import { ImportError } from './source.ts';

const NAMES = await fc.sample(fc.stringMatching(/^zq[a-z]{4}$/), { seed: 40, numRuns: 50 });

/** Where to insert, and what. `%` stands for the unknown name. */
type Insertion = readonly [positions: RegExp, ...texts: string[]];
const AFTER_WORD = /(?<=[^\s\\])(?=\s)/g;
const WORDS: Insertion[] = [
  [AFTER_WORD, ' %', ' %=1', ' --%', ' (%:1)'],
  [/(?<=[^\\]\n)/g, '% 1\n', '        % 1\n'],
];
const XML: Insertion[] = [
  [/(?=\/>)|(?<![/?]|<\/\w+)(?=>)/g, ' %="1"'],
  [/(?<=>)/g, '<%/>', '%'],
];

const MORE_XML = `<configuration>
<nodes><node id="1" uname="alice"></node><node id="2" uname="bob"></node></nodes>
<resources>
<template id="t" class="ocf" provider="heartbeat" type="Dummy"></template>
<primitive id="a" template="t"><instance_attributes id="i"><nvpair id="n" name="fake" value="1"></nvpair></instance_attributes></primitive>
<clone id="c"><primitive id="b" class="systemd" type="b"><operations><op id="o" name="start" timeout="9"></op></operations></primitive></clone>
</resources>
<constraints><rsc_order id="s"><resource_set id="s1"><resource_ref id="c"></resource_ref><resource_ref id="a"/></resource_set></rsc_order></constraints>
<tags><tag id="g"><obj_ref id="a"></obj_ref></tag></tags>
</configuration>
`;
const PCS_CHANGES = `pcs cluster setup shop alice addr=192.0.2.1 bob
pcs cluster node add carol
pcs resource create a Dummy group g
pcs resource create b Dummy --group g
pcs resource create c Dummy
pcs resource ungroup g b
pcs resource op add a monitor interval=5
pcs resource meta a resource-stickiness=5
pcs resource defaults set create id=d meta resource-stickiness=1
pcs constraint location add l b alice 5
pcs constraint order set g b sequential=true setoptions kind=Optional
pcs constraint colocation remove a c
pcs resource ban c bob
pcs resource disable c
`;
const CRM_CHANGES = `crm -F configure <<END
node alice
node bob
primitive a Dummy operations \\$id=o op start timeout=9
primitive b Dummy
group g a
modgroup g add b after a
monitor a 5:9
END
crm resource param a set fake 1
crm resource maintenance a off
crm resource ban g bob
`;
const KEEPALIVED = `global_defs {
  router_id a
  vrrp_garp_interval 1
}
vrrp_script up {
  script /opt/up
  interval 2
  weight -20
}
vrrp_sync_group G {
  group {
    A
  }
}
vrrp_instance A {
  state BACKUP
  interface eth0
  virtual_router_id 1
  priority 100
  nopreempt
  authentication {
    auth_type PASS
  }
  unicast_peer {
    192.0.2.2
  }
  virtual_ipaddress {
    192.0.2.10/24 dev eth0
  }
  virtual_routes {
    198.51.100.0/24 via 192.0.2.1
  }
  track_script {
    up weight 0
  }
  track_interface {
    eth1
  }
  notify_master /opt/up root root
}
`;
const HA_CF = 'node alice bob\nauto_failback off\ndeadtime 10\nwatchdog /dev/watchdog\ncrm no\n';
const HARESOURCES =
  'alice IPaddr2::192.0.2.10/24/eth0 drbddisk::r0 Filesystem::/dev/drbd0::/srv::ext4::noatime LVM::vg nginx\n';
const REACTOR = `[[promoter]]
[promoter.resources.r0]
start = ["ocf:heartbeat:IPaddr2 ip ip=192.0.2.10 cidr_netmask=24", "nginx.service"]
runner = "systemd"
on-drbd-demote-failure = "reboot"
target-as = "Requires"
preferred-nodes-policy = "always"
`;

const NOTATIONS: Record<string, readonly [typeof importPacemaker, Insertion[], text: string, companion?: string]> = {
  'a CIB': [importPacemaker, XML, CIB.replace('<status/>', '')],
  'a CIB with templates, sets and tags': [importPacemaker, XML, MORE_XML],
  'a crmsh listing': [importPacemaker, WORDS, CRMSH],
  'crm commands': [importPacemaker, WORDS, CRM_CHANGES],
  'pcs declarations': [
    importPacemaker,
    WORDS,
    PCS_COMMANDS.replace(/#.*|PCS=.*/g, '').replaceAll('$PCS', 'pcs -f new.xml'),
  ],
  'pcs changes': [importPacemaker, WORDS, PCS_CHANGES],
  'pcs config 0.9': [
    importPacemaker,
    WORDS,
    PCS_CONFIG_0_9.replace(/.*\n/, '').replace('Properties:', 'Properties: id'),
  ],
  'pcs config 0.12': [importPacemaker, WORDS, PCS_CONFIG_0_12],
  'keepalived.conf': [importKeepalived, WORDS, KEEPALIVED],
  'ha.cf': [importHeartbeat, WORDS, HA_CF, HARESOURCES],
  haresources: [importHeartbeat, [[AFTER_WORD, ' %', '::%', '/%']], HARESOURCES, HA_CF],
  'a promoter': [
    importReactor,
    [
      [AFTER_WORD, ' %'],
      [/(?<=\n)/g, '% = 1\n'],
      [/(?<=\w)(?=")/g, '%', ' %'],
    ],
    REACTOR,
  ],
};

const impossible = ({ findings }: Draft) =>
  findings.flatMap(({ verdict, old }) => (verdict === 'not possible' ? old : []));

for (const [notation, [translate, insertions, sample, companion]] of Object.entries(NOTATIONS))
  test(`an unknown word in ${notation} is refused, not possible, or carried over`, () => {
    // A rule on `pingd` needs a ping resource, which the samples lack.
    const text = sample
      .replaceAll('not_defined pingd', '#uname eq bob')
      .replaceAll('pingd lte 0', '#uname eq bob')
      .replace(/"pingd" operation=[^/]*/g, '"#uname" operation="eq" value="bob"');
    const draftOf = (main: string) =>
      translate(
        [main, companion ?? []].flat().map((one, index) => ({ name: `file${index}`, text: one })),
        { find: () => [] },
      );
    deepEqual(impossible(draftOf(text)), []);
    const skipped: string[] = [];
    for (const [positions, ...forms] of insertions)
      for (const { index } of text.matchAll(positions))
        for (const form of forms) {
          const name = NAMES[index % NAMES.length] ?? '';
          const changed = text.slice(0, index) + form.replace('%', name) + text.slice(index);
          try {
            const draft = draftOf(changed);
            if (impossible(draft).length === 0 && !JSON.stringify({ ...draft, findings: [] }).includes(name))
              skipped.push(changed.split('\n').find((line) => line.includes(name)) ?? '');
          } catch (error) {
            if (!(error instanceof ImportError)) throw error;
          }
        }
    deepEqual(skipped, []);
  });
