/** The agent of a simulated host: the product's own loop, with a machine that is made of chance (machine.ts). */
import { AgentLoop } from '../../node-agent/agent/loop.ts';
import type { Link, Machine } from '../../node-agent/agent/machine.ts';
import type { RunState } from '../../node-agent/groups/runner/runner.ts';
import { GuardError } from '../../node-agent/guard/index.ts';
import type { KeepState } from '../../node-agent/leases/keeper/keeper.ts';
import type { Identity, TransportOptions } from '../../node-agent/link/index.ts';
import type { Call, Said } from '../../node-agent/resources/ocf/promotable/calls.ts';
import type { DownMessage } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { ProcessDisk } from './disk.ts';
import type { Guard } from './guard.ts';
import type { Host } from './host.ts';
import { identityOf, machineOf } from './machine.ts';
import type { LanMessage, SimulatedPeers } from './peers.ts';
import { Process } from './process.ts';

export class Agent {
  readonly host: Host;
  readonly guard: Guard;
  readonly process: Process;
  readonly disk: ProcessDisk;
  /** What was last decided of each group. */
  readonly runs = new Map<string, RunState>();
  /** What its lease keeper knows; undefined while it starts. */
  keep: KeepState | undefined;
  /** Undefined while the agent starts. */
  #loop: AgentLoop | undefined;
  #link: TransportOptions | undefined;
  peers: SimulatedPeers | undefined;
  #onDown: (() => void) | undefined;
  onGuardLost: ((reason: Error) => void) | undefined;
  onPolicy: (() => void) | undefined;
  /** Answers an OCF agent's calls of Pacemaker's tools. */
  answerCall: ((call: Call) => Promise<Said>) | undefined;
  /** It goes down on purpose. */
  ending = false;

  constructor(host: Host, guard: Guard) {
    this.host = host;
    this.guard = guard;
    this.process = new Process(host);
    this.disk = new ProcessDisk(host.disk, this.process, host.troubles);
  }

  /** A start that fails, as when the disk is full, ends the process; the unit starts it again. */
  start(): void {
    const { host, process } = this;
    const log = (message: string) => host.world.note(host.name, () => message);
    const options = { stateDir: '', guardPath: '', version: '0.1.0', identity: this.identity() };
    AgentLoop.start({ ...options, log: { info: log, warn: log } }, this.machine()).then(
      (loop) => {
        this.#loop = loop;
        void loop.ended.then(({ reason }) => this.#ends(reason));
      },
      (error: unknown) => process.act(() => this.#ends(String(error))),
    );
  }

  protected identity(): Identity {
    return identityOf(this.host);
  }

  protected machine(): Machine {
    return machineOf(this);
  }

  #ends(reason: string): void {
    if (this.process.dead) return;
    if (this.#onDown === undefined) this.host.killAgent(reason, true);
    else this.#onDown();
  }

  /** It is killed. */
  die(): void {
    this.process.dead = true;
    this.disk.abandon();
  }

  /** What carries its reports. By WebSocket, and by HTTP as well when they are repeated. */
  link(options: TransportOptions): Link {
    this.#link = options;
    const { host, process } = this;
    const send = (report: Report, attempt: number) =>
      process.soon(() => {
        const sent = host.version === 'older' ? asOlder(report) : report;
        host.wires.report(host, sent);
        if (attempt > 0) host.wires.report(host, sent);
      });
    return { start() {}, close() {}, send, place: () => ({}), way: 'websocket', trouble: undefined, removed: false };
  }

  receive(message: DownMessage): void {
    const link = this.#link;
    this.process.act(() => {
      if (message.type === 'nudge') link?.onNudge();
      else if (message.type === 'renewals') link?.onRenewals(message.renewals);
      else link?.onReply(message);
    });
  }

  changesWay(): void {
    this.process.act(() => this.#link?.onOtherWay());
  }

  hear(message: LanMessage): void {
    this.process.act(() => this.peers?.receive(message));
  }

  /** The host goes down: everything here is to be handed over. @param down called when it is. */
  handOver(down: () => void): void {
    this.process.act(() => {
      if (this.#loop === undefined || this.ending) return;
      this.ending = true;
      this.#onDown = down;
      this.#loop.handOver('the host is being shut down');
    });
  }

  guardLost(): void {
    this.ending = true;
    this.process.act(() => this.onGuardLost?.(new GuardError('lost', 'it is gone')));
  }

  /** The policy of the node has changed. */
  review(): void {
    this.process.act(() => this.onPolicy?.());
  }
}

/** Without what agents did not tell at first. */
function asOlder({ abilities: _can, things: _has, newestOnly: _takes, ...report }: Report): Report {
  return report;
}
