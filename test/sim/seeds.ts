/**
 * Seeds that failed once, and what was wrong. Each is replayed in every `npm run test:slow`.
 * Unlike `npm run sim`, a replay draws no feature: copy them from the `pin it` line of the failure.
 */
export interface FailedSeed {
  readonly bug: string;
  readonly seed: number;
  /** The cluster's document is edited. */
  readonly edited?: true;
  /** The cluster has a replicated database. */
  readonly database?: true;
  /** The cluster has power fencing. Default: it has none, whatever the seed would draw. */
  readonly power?: true;
  /** The same for workloads. */
  readonly workloads?: true;
  /** The same for `lease: auto`. */
  readonly autoLease?: true;
  /** Default: the faults that the seed draws. */
  readonly only?: readonly string[];
}

export const FAILED: readonly FailedSeed[] = [
  {
    bug: 'a group that was removed from the configuration and added again was free at once, while its owner lived on promises',
    seed: 2,
    only: ['group-removed', 'chains', 'wan-cut'],
  },
  {
    bug: 'the wait after a restore counted from its discovery, while the last node to report had lived on promises until it did',
    seed: 99,
    only: ['restore-older-copy', 'chains', 'wan-cut', 'lan-cut', 'reboot'],
  },
  {
    bug: 'a snapshot taken during an earlier restore kept the list of nodes that had reported, and its own restore did not wait for them',
    seed: 41,
    only: ['restore-older-copy', 'chains', 'wan-cut', 'lan-cut', 'reboot'],
  },
  {
    bug: 'restored data rejected the newest owner, a new incarnation, and ignored its epochs: an epoch was granted twice',
    seed: 10,
    only: ['restore-older-copy', 'chains', 'wan-cut', 'lan-cut', 'reboot'],
  },
  {
    bug: 'a group on hold was stopped, but the stale hold prevented a forced stop: the group stayed stopping for ever',
    seed: 1882,
  },
  {
    bug: 'a node that was still stopping a lost group was granted a group that must be kept apart from it',
    seed: 37,
  },
  {
    bug: 'a lost and expired grant was repeated to a node that ran a group to be kept apart',
    seed: 821,
  },
  {
    bug: 'after a restore one revision stood for two documents: a resource was free in the lost one, and ran twice',
    seed: 1,
    only: ['restore-and-apply'],
  },
  {
    bug: 'restored data was trusted about an owner’s resources: a resource that a lost document had moved ran twice',
    seed: 48,
    only: ['restore-and-apply', 'hanging-stops'],
  },
  {
    bug: 'a group was released while a resource was to leave it, and its stop never ended',
    seed: 84,
    only: ['restore-and-apply', 'resource-moved', 'group-renamed', 'move'],
  },
  {
    bug: 'a restarted coordinator did not know which resources an older agent had released: another group waited for ever',
    seed: 100,
    edited: true,
    only: ['edits'],
  },
  {
    bug: 'the simulator left a write to fail after all faults had ended, and so lost the document that its operator applied',
    seed: 7_010_000,
  },
  {
    bug: 'only the voters of an unconfirmed lease could take a group over, and the simulated operator left the group that it runs with elsewhere',
    seed: 7_020_037,
  },
  {
    bug: 'a group was removed and added again while a voter abstained from its last lease: nobody was granted it any more',
    seed: 7_090_075,
  },
  {
    bug: 'after a restore the newest document found its groups by the stale one: resources changed their leases, and were restarted',
    seed: 7_200_084,
    edited: true,
  },
  { bug: 'an agent restarted after a change to a shorter lease, and its guard fired by the longer one', seed: 105_058 },
  {
    bug: 'the node that had written last to DRBD was removed, and a replica that lacked its writes was promoted',
    seed: 105_079,
    database: true,
  },
  {
    bug: 'after a coordinator restart, a late report cleared the record that a DRBD replica was behind',
    seed: 115_125,
  },
  { bug: 'status named a successor as if the owner’s other groups stayed where they were', seed: 105_123 },
  { bug: 'every voter of an unconfirmed lease had joined again, and confirm-dead freed it for nobody', seed: 115_135 },
  {
    bug: 'the owners of an unconfirmed lease and of the one before had joined again, and nothing freed it',
    seed: 120_123,
  },
  { bug: 'status said that a boot ends an abstention for an owner that had joined again', seed: 120_125 },
  {
    bug: 'the node with the newest Redis replica was removed, and a crashed primary was promoted',
    seed: 125_034,
    database: true,
  },
  { bug: 'status named a successor of a group that was after one without another node', seed: 201_018, edited: true },
  { bug: 'a reply that was a minute late brought back the address of a replaced peer', seed: 228_072 },
  {
    bug: 'a late reply confirmed a DRBD replica that a later report had withdrawn, and it was never reported again',
    seed: 245_054,
  },
  {
    bug: 'after a restore a removed group started a resource that it had passed on in a pause',
    seed: 220_059,
    edited: true,
  },
  {
    bug: 'an adoption dropped the lease of a group whose name the recovery snapshot gave to another',
    seed: 210_003,
    edited: true,
  },
  { bug: 'two reports in one moment made a voter abstain with abstainAfter 0s', seed: 215_029 },
  { bug: 'a restore never ended, because its last tick was cancelled', seed: 243_024, edited: true },
  {
    bug: 'the node with the only Redis replica in memory was removed, and an empty primary was promoted',
    seed: 240_073,
    database: true,
  },
  {
    bug: 'Redis crashed just after its demote, was started again at once, and wiped its replica',
    seed: 308_050,
    database: true,
  },
  { bug: 'after a change to a longer lease, a late reply extended the lease and not the guard', seed: 317_016 },
  {
    bug: 'a late reply renewed a pause extension after the pause, and two nodes ran the group',
    seed: 358_018,
    database: true,
  },
  {
    bug: 'the demote of a primary that had crashed in a pause waited behind its held start',
    seed: 381_025,
    database: true,
  },
  {
    bug: 'after a restore a rolling change stopped the last Redis replica, whose probe failed',
    seed: 350_014,
    database: true,
  },
  { bug: 'after a restore nobody released the superseded lease of a removed group', seed: 384_024, edited: true },
  {
    bug: 'a trial expired in the step of a grant, which was refused as a broken invariant',
    seed: 432_003,
    edited: true,
  },
  {
    bug: 'after a restore a standby whose link was down counted as detached, and its restarted primary wiped it',
    seed: 784_012,
    database: true,
  },
  {
    bug: 'a restore ended before the nodes had reported their instances, and stopped a database that was started since',
    seed: 823_000,
    database: true,
  },
  {
    bug: 'the last replica in memory was given up with a removed node whose instance had started unreported',
    seed: 1_114_042,
    database: true,
  },
  {
    bug: 'after a restore a standby was not notified of a promotion that it had missed',
    seed: 1_131_013,
    database: true,
  },
  {
    bug: 'after a slow write of its epoch a renewed lease was armed with the expiry of its grant, and the guard fired',
    seed: 2_027_017,
    database: true,
  },
  {
    bug: 'a crashed primary started empty, and wiped a cut-off standby that followed it through a removed node',
    seed: 2_089_027,
    database: true,
  },
  {
    bug: 'the ledger counted the replica of a removed node that only an unfinished adoption had as a member',
    seed: 2_122_162,
    database: true,
  },
  {
    bug: 'the ledger looked for a reused timeline in the branch that a promotion begins, not in the replica that was promoted',
    seed: 3_530_242,
    database: true,
  },
  {
    bug: 'the ledger counted a standby as in contact that the coordinator had declared lost since the last tick',
    seed: 3_900_040,
    database: true,
  },
  {
    bug: 'a service restarted in place without the volume that had moved to a group that it was `after`',
    seed: 4,
    edited: true,
    only: ['edits'],
  },
  {
    bug: 'a restarted agent adopted a resource that its predecessor had begun to stop, and `owns` said yes',
    seed: 251,
  },
  {
    bug: 'the simulator expected a group with a timer to run on a released agent',
    seed: 423,
    edited: true,
  },
  {
    bug: 'the simulator took the addresses of two groups for one, and removed both with an orphan',
    seed: 44_800_033,
    power: true,
  },
  {
    bug: 'a failed instance of an everywhere group never counted as stopped, and blocked the drain of its node',
    seed: 44_800_318,
    database: true,
    power: true,
  },
  {
    bug: 'a Redis standby with a full disk kept an outdated view, and followed a former primary after a reboot',
    seed: 45_000_976,
    database: true,
  },
  {
    bug: 'the referee forbade fencing a node that has the maintenance slot, also after a failed stop',
    seed: 46_000_093,
    database: true,
    power: true,
    workloads: true,
  },
  {
    bug: 'the referee knew no lease for a virtual machine whose start completed after `holdfast leave`',
    seed: 46_000_309,
    workloads: true,
  },
  {
    bug: 'the referee allowed no refutation by a delayed report of the executor',
    seed: 46_000_392,
    power: true,
    workloads: true,
  },
  {
    bug: 'the simulator expected a group to start although a node in maintenance had an orphan of it',
    seed: 46_000_934,
    workloads: true,
  },
  {
    bug: 'the simulator expected a first grant although the group already ran on a drained node',
    seed: 46_001_601,
    power: true,
    workloads: true,
  },
  {
    bug: 'the forced stop of a virtual machine waited for its hung runtime, and the agent had lost its guard',
    seed: 46_001_697,
    workloads: true,
  },
  {
    bug: 'a node that joined again was granted groups while the order to switch it off was still valid',
    seed: 46_002_276,
    power: true,
    workloads: true,
  },
  {
    bug: 'the simulated operator let the old coordinator serve a sole voter that the new one did not know',
    seed: 46_002_874,
    database: true,
    power: true,
    workloads: true,
  },
  {
    bug: 'a forward step of the clock cut short the wait after a withdrawn fencing order',
    seed: 46_003_200,
    edited: true,
    power: true,
    workloads: true,
    autoLease: true,
  },
  {
    bug: 'the simulator expected a fencing for an address that had changed groups',
    seed: 46_003_635,
    edited: true,
    power: true,
  },
  {
    bug: 'a shorter lease cut short the wait after a fencing order',
    seed: 46_004_063,
    power: true,
    workloads: true,
  },
  {
    bug: 'the simulator expected a group of addresses to wait for a moved volume',
    seed: 50_000_118,
    edited: true,
  },
  {
    bug: 'a consent to data loss covered a second promotion, after the first primary had lost its data',
    seed: 51_000_895,
    database: true,
  },
  {
    bug: 'the simulator expected a fencing by a node that a late device might still switch off',
    seed: 50_000_836,
    database: true,
    power: true,
  },
  { bug: 'with a long lease, maintenance began although an owner had died before the request', seed: 50_001_669 },
  {
    bug: 'overtaken reports of an executor got a correct power device refuted',
    seed: 51_001_651,
    database: true,
    power: true,
  },
  { bug: 'repeated clock steps got a correct power device refuted', seed: 54_000_042, power: true, workloads: true },
  {
    bug: 'the simulator expected a full hold after an order despite an undetected clock step',
    seed: 53_000_236,
    power: true,
    workloads: true,
  },
  {
    bug: 'status listed a healthy power device for a removed node, which is never fenced',
    seed: 9_300_538,
    power: true,
    autoLease: true,
  },
  {
    bug: 'the simulator expected a power proof for a boot before the device was known',
    seed: 9_100_365,
    edited: true,
    power: true,
    autoLease: true,
  },
  {
    bug: 'the simulator expected a fencing of an owner that died as a pause ended',
    seed: 63_000_254,
    power: true,
    workloads: true,
  },
  {
    bug: 'the simulator did not excuse an ordered stop that an outage had delayed',
    seed: 66_000_001,
    database: true,
    power: true,
  },
  { bug: 'the simulator did not wait for the abstentions of a lengthened lease', seed: 69_000_097, autoLease: true },
  { bug: 'the simulator expected an adoption in place despite an abstention', seed: 69_000_118, workloads: true },
  { bug: 'the simulator attributed the timeout of an earlier start to an outage', seed: 69_000_169, database: true },
  {
    bug: 'a delayed report of an earlier boot made an outdated DRBD replica eligible',
    seed: 2,
    only: ['late-incarnations'],
  },
  {
    bug: 'with `abstainAfter: 0s`, status overstated the time before the first abstention',
    seed: 72_000_106,
    autoLease: true,
  },
  { bug: 'a backup without members ended the wait for nodes at once', seed: 78_000_000, edited: true },
  { bug: 'a step back of the clock revived a lost node, and reset its fence attempts', seed: 79_000_084, power: true },
  {
    bug: 'the simulator replaced a running machine during an adoption',
    seed: 83_000_150,
    only: [
      'node-removed',
      'node-replaced',
      'rekey',
      'restore-elsewhere',
      'coordinator-adopt',
      'standby-coordinator',
      'cluster-restore',
      'wan-cut',
      'clock-back',
      'confirm-history',
      'isolation',
      'declared-dead',
    ],
  },
  { bug: 'an older owner ran a part of its group without a reason in status', seed: 88_000_666, workloads: true },
  {
    bug: 'the simulated Docker did not answer a stop if the container was started again',
    seed: 94_000_065,
    power: true,
    workloads: true,
  },
  {
    bug: 'a restart emptied the last replica, whose probe had failed since it was empty',
    seed: 96_000_100,
    database: true,
  },
  {
    bug: 'a standby that detached while its probe failed kept an outdated record',
    seed: 9_058,
    database: true,
    only: ['probe-failure', 'server-crash', 'reboot', 'broken-replication', 'restart', 'standby', 'isolation'],
  },
  { bug: 'the referee expected an adoption without members to end unattended', seed: 104_000_913, edited: true },
  {
    bug: 'the referee expected no fencing for a lease that still covers a resource of `fence: power`',
    seed: 105_001_854,
    edited: true,
    power: true,
    autoLease: true,
  },
];
