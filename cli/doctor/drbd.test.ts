import assert from 'node:assert/strict';
import { it } from 'node:test';
import { type DrbdConfig, parseDrbdConfig } from '../../node-agent/resources/drbd/config.ts';
import { type DrbdFacts, drbdFindings } from '../../node-agent/resources/drbd/diagnose.ts';
import { dumpXml } from '../../node-agent/resources/testing/drbd.ts';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import type { DrbdReplica } from '../../schemas/wire/replicas.ts';
import { wanted } from './declared.ts';
import { replicaFindings } from './drbd.ts';
import { declaredBy, expectFindings } from './testing/findings.ts';

const [one] = wanted(declaredBy(['drbd: r0']), 'drbd');
assert.ok(one !== undefined);

type Written = NonNullable<Parameters<typeof dumpXml>[0]>;
function configOf(written: Written = {}): DrbdConfig {
  const net = { timeout: '25', 'ping-int': '3', 'ping-timeout': '5', ...written.net };
  return parseDrbdConfig(dumpXml({ ...written, net })).get('r0') ?? assert.fail('no r0');
}

const peer = { host: 'n2', connection: 'Connected', role: 'Secondary', disk: 'UpToDate' };
const healthy: Omit<DrbdFacts, 'wanted'> = {
  config: configOf(),
  version: { text: '8.4.11', major: 8 },
  kernel: { freezes: true, copy: { disk: 'UpToDate', peers: [peer] } },
  host: 'n1',
  exists: () => true,
};
const nine = { text: '9.2.14', major: 9 } as const;
const ours9 = { 'auto-promote': 'no', 'on-suspended-primary-outdated': 'force-secondary' };

const diagnose = (differs: Partial<DrbdFacts>) =>
  drbdFindings([{ wanted: one, ...healthy, ...differs }], LEASE_PROFILES.default);

it('a valid configuration passes on DRBD 8.4 and 9', () => {
  expectFindings(diagnose({}), [[/^ok web\/drbd-r0: r0 is never promoted automatically/]]);
  const config = configOf({ disk: {}, net: { fencing: 'resource-and-stonith' }, options: ours9 });
  expectFindings(diagnose({ version: nine, config }), [[/^ok/]]);
});

it('each configuration error is reported with its fix', () => {
  const table: readonly [what: string, differs: Partial<DrbdFacts>, expected: RegExp, fix: RegExp][] = [
    [
      'no utils',
      { config: { problem: 'drbd-utils are not installed (apt-get …)', missing: true } },
      /error.*not installed/,
      /^apt-get install drbd-utils$/,
    ],
    [
      'no such resource',
      { config: { problem: 'the DRBD configuration has no resource r0' } },
      /error.*no resource r0/,
      /\/etc\/drbd\.d\/r0\.res/,
    ],
    ['another name', { host: 'n9' }, /error.*names n1, n2, and this machine is n9/, /uname -n/],
    ['no module', { version: undefined, kernel: undefined }, /error.*no drbd module/, /^modprobe drbd/],
    [
      'promotes at open',
      {
        version: nine,
        config: configOf({
          disk: {},
          net: { fencing: 'resource-and-stonith' },
          options: { ...ours9, 'auto-promote': 'yes' },
        }),
      },
      /error.*opens its device/,
      /auto-promote no/,
    ],
    [
      'stays frozen',
      {
        version: nine,
        config: configOf({ disk: {}, net: { fencing: 'resource-and-stonith' }, options: { 'auto-promote': 'no' } }),
      },
      /warning.*stays frozen/,
      /force-secondary/,
    ],
    [
      'no fencing',
      { config: configOf({ disk: {} }) },
      /error.*fencing dont-care/,
      /^disk \{ fencing resource-and-stonith; \}/,
    ],
    [
      'no fencing, 9',
      { version: nine, config: configOf({ disk: {}, options: ours9 }) },
      /error.*fencing dont-care/,
      /^net \{ fencing/,
    ],
    [
      'not in force',
      { kernel: { freezes: false, copy: { disk: 'UpToDate', peers: [peer] } } },
      /error.*differs from its file/,
      /^drbdadm adjust r0$/,
    ],
    [
      'program missing',
      {
        exists: (path) => path !== '/usr/lib/holdfast/holdfast-drbd',
        config: configOf({
          handlers: {
            'fence-peer': '/usr/lib/holdfast/holdfast-drbd fence-peer',
            'unfence-peer': '/opt/bin/holdfast-drbd unfence-peer',
          },
        }),
      },
      /error.*fence-peer of r0 runs \/usr\/lib\/holdfast\/holdfast-drbd, which is not there/,
      /handlers/,
    ],
    [
      'two primaries',
      { config: configOf({ net: { 'allow-two-primaries': 'yes' } }) },
      /error.*two machines at once/,
      /allow-two-primaries/,
    ],
    ['asynchronous', { config: configOf({ net: { protocol: 'A' } }) }, /error.*protocol A/, /protocol C/],
    [
      'throws away',
      { config: configOf({ net: { 'after-sb-1pri': 'discard-secondary' } }) },
      /warning.*after-sb-1pri discard-secondary/,
      /take after-sb-1pri out/,
    ],
    [
      'slow',
      { config: configOf({ net: { 'ping-int': '10' } }) },
      /warning.*up to 10\.5 s.*free after 4\.2 s/,
      /ping-int 3/,
    ],
    ['not up', { kernel: undefined }, /warning.*is not up/, /drbdadm up r0/],
    [
      'frozen',
      { kernel: { freezes: true, copy: { disk: 'UpToDate', frozen: true, peers: [peer] } } },
      /error.*frozen/,
      /coordinator/,
    ],
    [
      'alone',
      { kernel: { freezes: true, copy: { disk: 'UpToDate', peers: [{ ...peer, connection: 'StandAlone' }] } } },
      /error.*n2: StandAlone/,
      /resolve-split-brain r0; else drbdadm connect r0/,
    ],
  ];
  for (const [what, differs, expected, fix] of table) {
    const found = diagnose(differs);
    assert.equal(found.length, 1, `${what}: ${JSON.stringify(found)}`);
    expectFindings(found, [[expected, fix]]);
  }
});

it('foreign handlers are reported', () => {
  const handlers = { 'fence-peer': '/usr/lib/drbd/crm-fence-peer.9.sh' };
  expectFindings(diagnose({ config: configOf({ handlers }) }), [
    [/error.*fence-peer of r0 is “\/usr\/lib\/drbd\/crm-fence-peer\.9\.sh”/, /holdfast-drbd fence-peer/],
    [/warning.*unfence-peer of r0 is not set/, /holdfast-drbd unfence-peer/],
  ]);
});

const reported = (node: string, written: Written | string, more: Partial<DrbdReplica> = {}) => {
  const config = typeof written === 'string' ? written : configOf(written).digest;
  const copy: DrbdReplica = {
    group: 'db',
    resource: 'r',
    name: 'r0',
    host: node,
    role: 'Secondary',
    disk: 'UpToDate',
    guarded: true,
    peers: [],
    config,
    ...more,
  };
  return { node, copy };
};

it('an option that differs between replicas is reported', () => {
  const alike = { options: { 'auto-promote': 'yes' }, net: { protocol: 'C' } };
  assert.deepEqual(
    replicaFindings([reported('alice', {}), reported('bob', alike)]),
    [],
    'what is written out is the default',
  );
  const handlers = { 'fence-peer': '/usr/lib/holdfast/holdfast-drbd fence-peer' };
  const table: readonly [other: Written, expected: RegExp][] = [
    [{ disk: { fencing: 'resource-only' } }, /^error r0: is configured differently on alice and bob: fencing$/],
    [{ net: { fencing: 'resource-and-stonith' }, disk: {} }, /^$/],
    [{ net: { protocol: 'A' } }, /^error .*: protocol$/],
    [{ options: { 'auto-promote': 'no' } }, /^error .*: auto-promote$/],
    [{ handlers }, /^error .*: its `handlers`$/],
    [{ hosts: ['n1', 'n3'] }, /^error .*: its `on` sections \(names and addresses\)$/],
    [{ net: { 'max-buffers': '8000' } }, /^warning .*: a setting in its `net`$/],
    [
      { net: { 'max-buffers': '8000', protocol: 'B' }, options: { quorum: 'off' } },
      /^error .*: protocol, a setting in its `net`, a setting in its `options`$/,
    ],
  ];
  for (const [other, expected] of table)
    expectFindings(
      replicaFindings([reported('alice', {}), reported('bob', other)]),
      expected.source === '^$' ? [] : [[expected, /drbdadm dump r0 .* drbdadm adjust r0/]],
    );
  assert.deepEqual(
    replicaFindings([reported('alice', {}), reported('bob', '0123456789abcdef')]),
    [],
    'of an agent before this one',
  );
});

it('a replica that is down or disconnected is reported with its node', () => {
  const problem = 'StandAlone: DRBD does not try to connect to its peer: drbdadm connect r0, on both nodes';
  expectFindings(replicaFindings([reported('alice', {}), reported('bob', {}, { problem })]), [
    [/^error bob: its replica of r0: StandAlone.*drbdadm connect r0/, /holdfast doctor, on bob/],
  ]);
});
