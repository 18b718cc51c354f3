/** For scripted tests: three nodes with verified devices, and the group `db`, whose volume the guard cannot stop. */
import { ok } from 'node:assert/strict';
import type { Status } from '../../../schemas/api/api.ts';
import { Cluster } from '../cluster.ts';
import { VariedKind } from '../clusters.ts';
import type { Document, WrittenGroup } from '../document.ts';
import { Faults } from '../faults/faults.ts';
import { lanCuts, wanCuts } from '../faults/network.ts';
import { PLAIN_AGENT, VOLUME } from '../features.ts';
import type { Host } from '../host.ts';
import { reasonOf, statusNow } from '../liveness.ts';
import { outsideOfMicrotasks } from '../microtasks.ts';
import { Random } from '../random.ts';
import { PowerLayout } from './layout.ts';
import { Rack } from './rack.ts';
import { GUEST } from './switch.ts';

const SEEDS = Number(process.env.HOLDFAST_RACE_SEEDS ?? 1);
const NODES = ['a', 'b', 'c'];

export const documentWith = (rules: Partial<WrittenGroup>, name = 'db'): Document => ({
  cluster: 'storm',
  nodes: NODES,
  groups: {
    [name]: {
      resources: [
        { ocf: { agent: PLAIN_AGENT }, id: VOLUME },
        { vip: '192.0.2.10/24', id: 'ip' },
      ],
      ...rules,
    },
  },
});

export class VolumeCluster extends Cluster {
  readonly rack: Rack;
  readonly faults = new Faults(this);
  readonly rules: Partial<WrittenGroup>;

  constructor(seed: number, rules: Partial<WrittenGroup>) {
    super({ seed, plain: true, record: true, document: () => documentWith(rules) });
    this.rules = rules;
    this.rack = this.world.rack = new Rack(this, new PowerLayout(this.world.random, NODES, []));
    for (const host of this.hosts) {
      host.guardDetectsVolume = seed % 3 === 0;
      Object.assign(this.rack.switchOf(host), { kind: GUEST, mayBeSaved: false, hibernates: false });
      for (const via of NODES) this.rack.wire(via, host);
    }
  }

  get status(): Status | undefined {
    this.coordinator.wake();
    return statusNow(this);
  }

  run(ms: number): void {
    this.world.run(this.world.now + ms);
  }

  until(condition: string, isMet: () => boolean, timeoutMs = 240_000): void {
    for (const until = this.world.now + timeoutMs; !isMet(); this.run(100))
      ok(this.world.now < until, `timed out waiting until ${condition}`);
  }

  /** Waits until `db` runs under a lease. */
  nextOwner(): Host {
    this.until('db runs', () => this.ownerOf('db')?.agent?.ownership('db')?.owns === true);
    const owner = this.ownerOf('db');
    ok(owner);
    return owner;
  }

  /** Boots all machines. @returns the owner. */
  boot(): Host {
    for (const host of this.hosts) host.powerOn();
    this.run(15_000);
    return this.nextOwner();
  }

  /** Moves `db` while its volume is busy, and waits until the owner has reported the failed stop. */
  failStop(owner: Host): void {
    owner.troubles.volumeIsBusy = true;
    ok(this.coordinator.act({ type: 'move', group: 'db', to: null, operation: this.operation() }));
    const orphans = () => this.coordinator.state?.volatile.nodes[owner.node]?.leftovers ?? [];
    this.until('the stop fails', () => orphans().some(({ stopFailed }) => stopFailed));
  }

  /** @returns a function that reconnects the host. */
  isolate(host: Host): () => void {
    const repairs = [...wanCuts(this.faults, host, ['up', 'down']), ...lanCuts(this.faults, host)].map((cut) => cut());
    return () => {
      for (const repair of repairs) repair();
    };
  }

  restartCoordinator(): void {
    this.coordinator.crash();
    this.coordinator.begin();
  }

  /** Takes a backup. @returns a function that restores it, and confirms the restored data. */
  backUp(): () => void {
    const pages = this.coordinator.disk.pages();
    return () => {
      ok(this.coordinator.restoreBackup(pages));
      this.run(15_000);
      this.coordinator.act({ type: 'confirm-history' });
    };
  }
}

/** Plays the script with the first seeds that draw three hosts. A failure includes the timeline. */
export async function play(rules: Partial<WrittenGroup>, script: (cluster: VolumeCluster, round: number) => void) {
  for (let seed = 1, round = 0; round < SEEDS; seed++) {
    const { hosts, ruleName } = new VariedKind(new Random(seed));
    if (hosts.length !== NODES.length || ruleName !== '') continue;
    await outsideOfMicrotasks(() => {
      const cluster = new VolumeCluster(seed, rules);
      try {
        script(cluster, round++);
      } catch (cause) {
        throw new Error(`${cluster.world.timeline}\nseed ${seed}: ${cause}; db: ${reasonOf(cluster, 'db')}`, { cause });
      }
    });
  }
}
