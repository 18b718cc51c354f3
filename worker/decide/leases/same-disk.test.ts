import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Config, NO_RULES } from '../../../schemas/document/config.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { statusOf } from '../cluster-status.ts';
import { config, TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { running } from '../testing/exclusive-keys.ts';

type Kind = 'shared' | 'local';
const group = (name: string, on: readonly string[], device: string, disk: Kind) => ({
  name,
  on,
  ...NO_RULES,
  resources: [declare({ type: 'mount', device, directory: `/srv/${name}`, fstype: 'ext4', fsck: 'auto', disk })],
});

/** Alice runs db from her disk; bob, who has reported his, claims web. */
function twoGroups(hers: readonly string[], his: readonly string[], kinds: readonly [Kind, Kind], on = ['bob']) {
  const groups = {
    db: group('db', ['alice'], '/dev/sdb1', kinds[0]),
    web: group('web', on, '/dev/disk/by-uuid/1', kinds[1]),
  };
  const cluster = new TestCluster({ ...config({}), groups } as Config);
  cluster.report('alice', {
    disks: [
      { device: '/dev/sdb1', ids: [...hers] },
      { device: '/dev/disk/by-uuid/1', ids: [...hers] },
    ],
  });
  running(cluster, 'alice', ['db']);
  const claims = [{ group: 'web', renewal: null, seenForMs: TAKEOVER_MS }];
  return { cluster, claims, report: { claims, disks: [{ device: '/dev/disk/by-uuid/1', ids: [...his] }] } };
}

const both = ['fs:1', 'wwn:2/1'];

describe('one disk under two names, in two groups of one document', () => {
  test('is mounted by one node, and the status says why', () => {
    const { cluster, claims, report } = twoGroups(both, both, ['shared', 'shared']);
    deepEqual(cluster.report('bob', report).grants, []);
    match(
      statusOf(cluster.state, cluster.now).groups.web?.reason ?? '',
      /by-uuid\/1 is the disk that alice has for db \(\/dev\/sdb1 there\)/,
    );
    cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
    equal(cluster.report('bob', { claims }).grants[0]?.group, 'web');
  });

  test('may be mounted twice by the node that has it', () => {
    const { cluster, claims, report } = twoGroups(both, both, ['shared', 'shared'], ['bob', 'alice']);
    deepEqual(cluster.report('bob', report).grants, []);
    equal(cluster.report('alice', { claims }).grants[0]?.group, 'web');
  });

  const others: readonly (readonly [string, readonly string[], readonly string[], readonly [Kind, Kind], boolean])[] = [
    ['is recognised where one group forgets to say that it is shared', both, both, ['local', 'shared'], false],
    ['is recognised by its file system where a node knows no more of it', both, ['fs:1'], ['shared', 'shared'], false],
    ['is no copy of it on another disk', both, ['fs:1', 'wwn:3/1'], ['shared', 'shared'], true],
    ['is no disk of the machine itself, which may be cloned', both, both, ['local', 'local'], true],
    ['is no disk of which nothing is known', [], [], ['shared', 'shared'], true],
  ];
  for (const [what, hers, his, kinds, granted] of others)
    test(what, () => {
      const { cluster, report } = twoGroups(hers, his, kinds);
      equal(cluster.report('bob', report).grants.length === 1, granted);
    });
});
