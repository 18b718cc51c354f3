/**
 * The referee for power fencing (F1–F5). It compares orders, `off` commands and proofs with its own record of the
 * messages that were delivered and the machines that have power. docs/internals/simulator.md states the bounds.
 */
import { CLOCK_GRANULARITY_MS, CLOCK_RATE_ERROR } from '../../../schemas/lease-timing.ts';
import type { FenceOrder } from '../../../schemas/wire/power.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import type { ClusterState, CoordinatorEvent, Outcome, Pause } from '../../../worker/decide/index.ts';
import { isOpen, reconnectMs } from '../../../worker/decide/leases/power-off.ts';
import { deadIncarnations } from '../../../worker/decide/model/records.ts';
import type { Agent } from '../agent.ts';
import type { Host } from '../host.ts';
import { fencesPower } from './layout.ts';
import { MASS_LOSS_MS } from './liveness.ts';
import type { Rack, Wiring } from './rack.ts';

const MAX_ATTEMPTS = 3;
/** A host's clock starts up to this long before its agent. */
const BOOT_MS = 20_000;

/** The true times that `ms` on a host's clock can be. */
const atLeast = (ms: number) => (ms - 2 * CLOCK_GRANULARITY_MS) / (1 + CLOCK_RATE_ERROR);
const atMost = (ms: number) => (ms + 2 * CLOCK_GRANULARITY_MS) / (1 - CLOCK_RATE_ERROR);

interface Boot {
  readonly host: Host;
  readonly boots: number;
}

const isRunning = ({ host, boots }: Boot) => host.powered && host.boots === boots;

interface SentReport extends Boot {
  readonly agent: Agent;
  readonly sentAt: number;
  /** The nodes whose messages it had received within L. */
  readonly contacts: readonly string[];
}

/** The newest report of a node at one coordinator instance. */
interface Arrival extends SentReport {
  /** By the coordinator's clock, and in true time. */
  readonly wall: number;
  readonly at: number;
  readonly isAccepted: boolean;
  /** The last report of an agent that exits, after which its node is lost at once. */
  readonly isFinal: boolean;
}

interface HeldOrder {
  readonly order: FenceOrder;
  /** Of the report that the reply answers. */
  readonly sentAt: number;
}

export class PowerReferee {
  /** The incarnations that have reported while the coordinator knew of a device for their node. A proof covers no other. */
  readonly coverable = new Set<string>();
  readonly #rack: Rack;
  readonly #incarnations = new Map<string, Boot>();
  /** By node and report id. */
  readonly #reports = new Map<string, SentReport>();
  /** By coordinator instance and node. */
  readonly #arrivals = new Map<string, Arrival>();
  /** By coordinator instance and node: failed orders since it reported, or a device recovered or began to read off. */
  readonly #failures = new Map<string, number>();
  /** The newest order that each agent has received. */
  readonly #held = new WeakMap<Agent, HeldOrder>();
  readonly #operatorOrders = new Set<string>();
  /** By node: when a report last reached any coordinator. */
  readonly #reportedAt = new Map<string, number>();
  /** The nodes that have been silent for L since their latest order. */
  readonly #fellSilent = new Set<string>();
  /** The policy entries for which a report that read off was delayed by L. */
  readonly #lateReadings = new Set<string>();
  /** When the coordinator last detected a stall or a forward step of its clock. */
  #lateAt = Number.NEGATIVE_INFINITY;
  /** By node: when the coordinator last had an open order against it. */
  readonly #openAt = new Map<string, number>();
  /** Counts the automatic orders. */
  orders = 0;
  /** Called when an agent sends a report. */
  onReport: ((agent: Agent, report: Report) => void) | undefined;
  /** Called when an order is issued, before it is stored. */
  onOrder: ((node: string, via: string) => void) | undefined;

  constructor(rack: Rack) {
    this.#rack = rack;
  }

  get #world() {
    return this.#rack.cluster.world;
  }

  reportSent(agent: Agent, report: Report): void {
    this.onReport?.(agent, report);
    const { id, node, incarnation } = report;
    const { host } = agent;
    const boot = { host, boots: host.boots };
    const contacts = this.#rack.cluster.kind.hosts.filter((peer) => hasContact(agent, peer));
    this.#incarnations.set(incarnation, boot);
    if (!this.#reports.has(`${node} ${id}`))
      this.#reports.set(`${node} ${id}`, { ...boot, agent, contacts, sentAt: this.#world.now });
  }

  replyReceived(agent: Agent, { id, fence: order }: Reply): void {
    const sent = order && this.#reports.get(`${agent.host.node} ${id}`);
    if (order === undefined || sent?.agent !== agent) return;
    if (this.#world.now - sent.sentAt > order.validMs) this.#world.count('power: late order');
    if (sent.sentAt >= (this.#held.get(agent)?.sentAt ?? 0)) this.#held.set(agent, { order, sentAt: sent.sentAt });
  }

  /** F2. @returns the check for the moment when the fence agent sends the command. */
  offStarted(agent: Agent, { entry }: Wiring): () => void {
    const { process, host } = agent;
    const check = (action: string) => {
      const problem = this.#offProblem(agent, entry.node, entry.digest);
      if (problem !== undefined)
        this.#world.violated(`${host.name} ${action} \`off\` for ${entry.node}, but ${problem}`);
    };
    check('starts');
    const { suspensions } = host;
    return () => {
      // a frozen or dead agent cannot kill its fence agent
      if (process.dead || process.paused || host.suspensions !== suspensions)
        this.#world.count('power: unsupervised off');
      else check('sends');
    };
  }

  #offProblem(agent: Agent, node: string, digest: string): string | undefined {
    const order = this.#validOrder(agent);
    if (order?.node !== node || order.entry !== digest) return 'it has no valid order';
    if (!order.evenIfAlive && hasContact(agent, node)) return 'it has contact with that node';
    const target = this.#rack.hostOf(node)?.agent;
    const isMutual = target !== undefined && this.#validOrder(target)?.node === agent.host.node;
    return isMutual ? 'that node has a valid order to switch its executor off' : undefined;
  }

  #validOrder(agent: Agent): FenceOrder | undefined {
    const { order, sentAt = 0 } = this.#held.get(agent) ?? {};
    return order !== undefined && this.#world.now - sentAt <= atMost(order.validMs) ? order : undefined;
  }

  /** F5: checks every reply that carries an automatic order. */
  replyBuilt(state: ClusterState, { fence: order }: Reply, now: number): void {
    if (order === undefined || this.#operatorOrders.has(order.id)) return;
    const problem = this.#orderProblem(state, order, now);
    if (problem !== undefined) this.#world.violated(`the coordinator orders ${order.node} off, but ${problem}`);
  }

  #orderProblem({ durable, volatile }: ClusterState, order: FenceOrder, now: number): string | undefined {
    const { node, validMs } = order;
    const wiring = this.#rack.wiringOf(order.entry);
    if (wiring === undefined || !this.#rack.isCorrect(wiring)) return 'the device is miswired';
    const isActive = (pause: Pause | null | undefined) => pause != null && now < pause.until;
    if (isActive(durable.nodes[node]?.maintenance)) return 'it is in maintenance';
    const groups = Object.values(durable.groups);
    if (groups.some(({ lease, pause }) => lease?.owner === node && !lease.released && isActive(pause)))
      return 'it has a paused group';
    const arrivalOf = (one: string) => this.#arrivals.get(`${volatile.instance} ${one}`);
    if (order.evenIfAlive) {
      const isAllowed = groups.some(
        ({ name, lease }) => lease?.owner === node && durable.config?.groups[name]?.onStopFailure === 'fence',
      );
      return isAllowed && wiring.controls.host?.hadFailedStop === true
        ? undefined
        : 'no stop has failed that allows it';
    }
    if (durable.nodes[node]?.slot !== undefined) return 'it has the maintenance slot';
    const isRecent = (arrival: Arrival | undefined): arrival is Arrival =>
      arrival !== undefined && Math.max(now - arrival.wall, this.#world.now - arrival.at) < atLeast(validMs);
    const own = arrivalOf(node);
    if (isRecent(own) && own.host === wiring.controls.host && !own.isFinal && !own.agent.process.dead)
      return 'it reports';
    const witness = Object.keys(durable.nodes)
      .filter((peer) => volatile.nodes[peer]?.ended === null && durable.nodes[peer]?.removed === false)
      .map(arrivalOf)
      .find((one) => isRecent(one) && one.isAccepted && fencesPower(one.host.version) && one.contacts.includes(node));
    return witness && `${witness.host.name} had contact with it when it last reported`;
  }

  decided(before: ClusterState, event: CoordinatorEvent, outcome: Outcome, now: number): void {
    const { state, effects, verdicts } = outcome;
    if (event.type === 'late') this.#lateAt = this.#world.now;
    for (const { name, power } of Object.values(before.durable.nodes))
      if (isOpen(power?.order)) this.#openAt.set(name, this.#world.now);
    for (const [node, { incarnation }] of Object.entries(state.volatile.nodes))
      if (state.durable.nodes[node]?.power !== undefined) this.coverable.add(incarnation);
    if (event.type === 'node-fence') this.#operatorOrders.add(event.operation);
    if (event.type === 'report') this.#arrived(before, event.report, verdicts?.problem === undefined, now);
    for (const effect of effects) {
      if (effect.kind === 'decision' && effect.decision.fenced !== undefined)
        this.#world.count('power: grant after a proof');
      if (effect.kind === 'decision' && effect.decision.cause !== undefined && event.type === 'report')
        this.#checkGrant(event.report.node, verdicts?.grants ?? []);
      if (effect.kind !== 'event' || !/^(device\.|node\.fenc)/.test(effect.event.kind)) continue;
      const { code = '', node = '' } = effect.event;
      const params: Record<string, unknown> = { ...effect.event.params };
      this.#world.count(`power: ${[code, params.cause, params.failure].filter(Boolean).join(' ')}`);
      if (code === 'node.fencing' && params.cause === 'lost') this.#checkMassLoss(state, node, now);
      if (code === 'node.fenced') this.#checkProof(before, state, node);
      if (code === 'device.failed/refuted' && event.type === 'report')
        this.#checkRefutation(before, event.report, String(params.via));
      this.#onEvent(state, code, node, String(params.via));
    }
  }

  /** F4. The coordinator recognises a long-delayed report only by the last report of its incarnation. */
  #checkRefutation(state: ClusterState, { node, id, incarnation }: Report, via: string): void {
    const device = state.durable.nodes[node]?.power?.devices[via];
    const delayMs = this.#world.now - (this.#reports.get(`${node} ${id}`)?.sentAt ?? this.#world.now);
    if (device?.offAt?.incarnation !== incarnation && delayMs >= atLeast(2 * reconnectMs(state))) return;
    if (device === undefined || this.#lateReadings.has(device.entry)) return;
    if (this.#rack.wiringOf(device.entry)?.hasMisread === false)
      this.#world.violated(`the device of ${via} for ${node} is refuted, but never read off while that node had power`);
  }

  /** F1. An undetected forward step of the coordinator's clock shortens the hold after an order. */
  #checkGrant(node: string, grants: readonly { readonly group: string }[]): void {
    if (grants.length === 0) return;
    const { hosts, coordinator } = this.#rack.cluster;
    for (const { name, agent } of hosts) {
      const held = agent && this.#validOrder(agent)?.node === node ? this.#held.get(agent) : undefined;
      if (held === undefined) continue;
      const undetectedMs = coordinator.forwardSteps
        .filter(({ at }) => at > Math.max(held.sentAt, this.#openAt.get(node) ?? 0, this.#lateAt))
        .reduce((sum, { ms }) => sum + ms, 0);
      if (this.#world.now + undetectedMs - held.sentAt > atMost(held.order.validMs))
        this.#world.count('power: hold shortened by a clock step');
      else
        this.#world.violated(
          `${node} is granted ${grants.map(({ group }) => group)} while ${name} has a valid order to switch it off`,
        );
    }
  }

  /** F5: when most nodes were lost or have booted, all get time to return. */
  #checkMassLoss({ durable, volatile }: ClusterState, target: string, wall: number): void {
    const { now } = this.#world;
    const members = Object.values(durable.nodes).filter(({ removed }) => !removed);
    const affected = members.filter(({ name, lost }) => {
      const last = this.#arrivals.get(`${volatile.instance} ${name}`);
      if (last?.isAccepted !== true) return false;
      const agoMs = Math.max(wall - last.wall, now - last.at);
      const uptimeMs = last.at - last.host.bootedAt + BOOT_MS;
      return (lost || isRunning(last)) && agoMs + (lost ? 0 : uptimeMs) < atLeast(MASS_LOSS_MS);
    });
    if (affected.length > members.length / 2)
      this.#world.violated(
        `${target} is fenced just after ${affected.map(({ name }) => name)} were lost or have booted`,
      );
  }

  #arrived({ volatile, durable }: ClusterState, report: Report, isAccepted: boolean, wall: number): void {
    const key = `${volatile.instance} ${report.node}`;
    const sent = this.#reports.get(`${report.node} ${report.id}`);
    if (sent !== undefined && sent.sentAt >= (this.#arrivals.get(key)?.sentAt ?? 0))
      this.#arrivals.set(key, { ...sent, wall, at: this.#world.now, isAccepted, isFinal: report.retiring === true });
    if (volatile.nodes[report.node]?.leftovers.some(({ stopFailed }) => stopFailed) !== true)
      this.#failures.delete(key);
    if (this.#world.now - (this.#reportedAt.get(report.node) ?? 0) >= atLeast(report.leaseMs))
      this.#fellSilent.add(report.node);
    this.#reportedAt.set(report.node, this.#world.now);
    const isLate = sent !== undefined && this.#world.now - sent.sentAt >= atLeast(report.leaseMs);
    for (const { node, entry } of report.devices?.filter(({ state }) => state === 'off') ?? []) {
      if (isLate) this.#lateReadings.add(entry);
      if (durable.nodes[node]?.power?.devices[report.node]?.state === 'on')
        this.#failures.delete(`${volatile.instance} ${node}`);
    }
    if (report.fenced === undefined) return;
    const orders = Object.values(durable.nodes).map(({ power }) => power?.order);
    if (!orders.some((order) => order?.id === report.fenced?.id && order?.phase === 'ordered'))
      this.#world.count('power: late or repeated result');
  }

  #onEvent({ durable, volatile }: ClusterState, code: string, node: string, via: string): void {
    const { order, devices } = durable.nodes[node]?.power ?? {};
    const wiring = this.#rack.wiringOf(devices?.[via]?.entry);
    const key = `${volatile.instance} ${node}`;
    const failures = this.#failures.get(key) ?? 0;
    const isAutomatic = !this.#operatorOrders.has(order?.id ?? '');
    if (code === 'node.fencing') {
      if (node === this.#rack.cluster.coordinator.host?.node)
        this.#world.violated(`${node} is fenced, but hosts the coordinator`);
      if (isAutomatic) this.orders += 1;
      if (isAutomatic && failures >= MAX_ATTEMPTS)
        this.#world.violated(`${node} is fenced after ${failures} failed attempts`);
      this.#fellSilent.delete(node);
      this.onOrder?.(node, via);
    }
    if (code === 'node.fence-failed' && isAutomatic) {
      this.#failures.set(key, failures + 1);
      if (failures + 1 === MAX_ATTEMPTS) this.#world.count('power: attempts exhausted');
    }
    if (code === 'device.healthy') this.#failures.delete(key);
    if (code === 'device.verified' && wiring !== undefined)
      this.#checkVerification(wiring, devices?.[via]?.evidence === 'fence', order?.incarnations[0]);
  }

  /**
   * F4 assumes that a node neither reboots nor falls silent for L by itself when `node fence` tests a miswired device.
   * If it does, the device is rewired, as if it had been the cause.
   */
  #checkVerification(wiring: Wiring, isByFence: boolean, fenced = ''): void {
    const { via, entry } = wiring;
    this.#world.count(`power: verified by ${isByFence ? 'fence' : 'identity'}`);
    const boot = this.#incarnations.get(fenced);
    const target = this.#rack.hostOf(entry.node);
    if (this.#rack.isCorrect(wiring) && (!isByFence || wiring.controls.host === boot?.host)) return;
    const hasFailed = (boot !== undefined && !isRunning(boot)) || this.#fellSilent.has(entry.node);
    if (isByFence && !wiring.isAlwaysOff && target !== undefined && hasFailed) {
      this.#world.count('power: verified by coincidence');
      this.#rack.wire(via, target);
      wiring.controls = this.#rack.switchOf(target);
    } else if (!this.#rack.isCorrect(wiring))
      this.#world.violated(`the device of ${via} for ${entry.node} is verified, but miswired`);
  }

  /** F3: the machine of every incarnation that the proof ends must have lost power since. */
  #checkProof(before: ClusterState, after: ClusterState, node: string): void {
    const deadIn = ({ durable: { nodes, groups } }: ClusterState) => [
      ...(nodes[node] === undefined ? [] : deadIncarnations(nodes[node])),
      ...Object.values(groups).flatMap(({ lease }) => (lease?.provenDeadAt == null ? [] : lease.incarnation)),
    ];
    const ended = deadIn(after).filter((incarnation) => !deadIn(before).includes(incarnation));
    for (const incarnation of [...ended, ...(after.durable.nodes[node]?.power?.order?.incarnations ?? [])]) {
      const boot = this.#incarnations.get(incarnation);
      if (boot !== undefined && isRunning(boot))
        this.#world.violated(
          `${node} is proven off, but ${boot.host.name} has had power since incarnation ${incarnation}`,
        );
    }
    if (this.#rack.hostOf(node)?.powered === true) this.#world.count('power: boot before the proof');
  }
}

/** True if the agent has received a request or a promise from this node within L. */
function hasContact({ peers, keep, host }: Agent, node: string): boolean {
  const at = peers?.contacts.get(node)?.at;
  return at !== undefined && keep !== undefined && host.world.now - at < atLeast(keep.timing.leaseMs);
}
