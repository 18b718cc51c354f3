/**
 * The referee sees all hosts at once and checks, in true time: one host per group, epochs that only rise, and no start
 * before the grant is durable, the epoch is on disk and the guard is armed.
 */
import { MOVING } from './clusters.ts';
import type { World } from './world.ts';

/** A safety or liveness property is violated. */
export class Violation extends Error {
  override name = 'Violation';
}

export interface Activation {
  readonly epoch: number;
  readonly host: string;
  /** The node name that the host uses. */
  readonly node: string;
  readonly incarnation: string;
  /** The highest epoch of the group on the host's disk. */
  readonly onDisk: number;
  /** The epoch that the host's guard has armed. */
  readonly armed: number | undefined;
}

export class Referee {
  readonly #world: World;
  /** The resources that are up, by group and host. */
  readonly #up = new Map<string, Map<string, Set<string>>>();
  readonly #activations = new Map<string, Activation>();
  readonly #granted = new Set<string>();
  /** The last activation of each group on each host. */
  readonly #activationsByHost = new Map<string, Activation>();
  /** Suspended hosts, each with a test for the groups that count as up nevertheless. */
  readonly #asleep = new Map<string, (group: string) => boolean>();
  /** Hosts whose name another machine has taken. */
  readonly #replaced = new Set<string>();
  /** The last activations at the time of a restore, whose epochs the coordinator may have lost. */
  #restoredAfter: readonly Activation[] = [];
  /** Groups that must never share a host. */
  apart: readonly string[] = [];
  /** Called when a resource goes down. */
  onDown: ((group: string, resource: string, host: string) => void) | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  /** The lease names of all groups that ever had a resource up. */
  get groups(): readonly string[] {
    return [...this.#up.keys()];
  }

  /** A grant is on the coordinator's disk. */
  granted(group: string, epoch: number, node: string): void {
    this.#granted.add(`${group} ${epoch} ${node}`);
  }

  /** An operator has vouched for nodes that are off: an epoch that only they know may be granted again. */
  forgetEpochs(): void {
    this.#activations.clear();
    this.#activationsByHost.clear();
  }

  replaced(host: string): void {
    this.#replaced.add(host);
  }

  /** The coordinator's data was restored from an older snapshot. */
  restored(): void {
    this.#restoredAfter = [...this.#activations.values()];
  }

  /** A resource of the group comes up. */
  up(group: string, resource: string, activation: Activation): void {
    const { epoch, host } = activation;
    this.#checkPlacement(group, activation);
    this.#checkResource(group, resource, activation);
    this.#checkEpoch(group, activation);
    const last = this.#activations.get(group);
    if (last !== undefined && last.host !== host) this.#world.count('change of host');
    this.#activations.set(group, activation);
    this.#activationsByHost.set(`${group} ${host}`, activation);
    this.#world.count('start');
    const hosts = this.#up.get(group) ?? new Map<string, Set<string>>();
    this.#up.set(group, hosts);
    hosts.set(host, (hosts.get(host) ?? new Set()).add(resource));
    this.#world.note(host, () => `UP   ${group}/${resource} epoch ${epoch}`);
  }

  /** A resource must not be up in two groups, even on the same host. */
  #checkResource(group: string, resource: string, { epoch, host }: Activation): void {
    if (!MOVING.includes(resource)) return;
    for (const [other, hosts] of this.#up)
      for (const [place, resources] of hosts)
        if (other !== group && resources.has(resource) && this.#isActive(other, place))
          throw this.#world.violated(
            `${resource} comes up in ${group} on ${host} (epoch ${epoch}) while ${other} has it up on ${place}`,
          );
  }

  #checkPlacement(group: string, { epoch, host }: Activation): void {
    for (const [other, resources] of this.#up.get(group) ?? [])
      if (other !== host && resources.size > 0 && this.#isActive(group, other))
        throw this.#world.violated(
          `${group} comes up on ${host} (epoch ${epoch}) while ${[...resources]} is up on ${other}`,
        );
    for (const other of this.apart.includes(group) ? this.apart : [])
      if (other !== group && (this.#up.get(other)?.get(host)?.size ?? 0) > 0)
        throw this.#world.violated(`${group} comes up on ${host} beside ${other}, from which it is kept apart`);
  }

  #checkEpoch(group: string, { epoch, host, node, incarnation, onDisk, armed }: Activation): void {
    if (!this.#granted.has(`${group} ${epoch} ${node}`))
      throw this.#world.violated(`${host} starts ${group} in epoch ${epoch}, which was never durably granted to it`);
    if (onDisk < epoch)
      throw this.#world.violated(
        `${host} starts ${group} in epoch ${epoch} with no more than epoch ${onDisk} on its disk`,
      );
    if (armed !== epoch)
      throw this.#world.violated(
        `${host} starts ${group} in epoch ${epoch}, but its guard has ${armed ?? 'nothing'} armed`,
      );
    const newest = this.#activations.get(group);
    // an epoch that only the lost data and a replaced machine knew may be granted again, but no host goes back
    const isLost = newest !== undefined && this.#replaced.has(newest.host) && this.#restoredAfter.includes(newest);
    const last = isLost ? this.#activationsByHost.get(`${group} ${host}`) : newest;
    if (last === undefined) return;
    if (epoch < last.epoch)
      throw this.#world.violated(
        `${host} starts ${group} in epoch ${epoch} after epoch ${last.epoch} ran on ${last.host}`,
      );
    if (last.epoch === epoch && (last.host !== host || last.incarnation !== incarnation))
      throw this.#world.violated(`epoch ${epoch} of ${group} starts twice: ${last.incarnation} and ${incarnation}`);
  }

  down(group: string, resource: string, host: string): void {
    if (this.#up.get(group)?.get(host)?.delete(resource) !== true) return;
    this.#world.note(host, () => `DOWN ${group}/${resource}`);
    this.onDown?.(group, resource, host);
  }

  /** The running resource passes to another group on the same host. */
  passed(group: string, resource: string, host: string): void {
    this.#up.get(group)?.get(host)?.delete(resource);
    this.#world.note(host, () => `PASS ${group}/${resource}`);
  }

  /** The host is suspended: its resources neither run nor serve clients, unless their group `staysUp`. */
  sleeps(host: string, staysUp = (_group: string) => false): void {
    this.#asleep.set(host, staysUp);
  }

  #isActive(group: string, host: string): boolean {
    return this.#asleep.get(host)?.(group) ?? true;
  }

  /** The host resumes and its guard has acted: a group that is still up there must be up nowhere else. */
  wakes(host: string): void {
    this.#asleep.delete(host);
    for (const [group, hosts] of this.#up) {
      const up = [...hosts].filter(([name, resources]) => resources.size > 0 && this.#isActive(group, name));
      if (up.length > 1 && up.some(([name]) => name === host))
        throw this.#world.violated(
          `${host} wakes with ${group}, which is up on ${up.map(([name]) => name).filter((name) => name !== host)}`,
        );
    }
  }

  isUp(group: string, resource: string, host: string): boolean {
    return this.#up.get(group)?.get(host)?.has(resource) ?? false;
  }

  /** The group's resources that are up on this host. */
  on(group: string, host: string): readonly string[] {
    return [...(this.#up.get(group)?.get(host) ?? [])];
  }

  /** The hosts on which the group has resources up, with those resources. */
  where(group: string): { host: string; resources: string[] }[] {
    return [...(this.#up.get(group) ?? [])]
      .filter(([, resources]) => resources.size > 0)
      .map(([host, resources]) => ({ host, resources: [...resources] }));
  }
}
