/**
 * The product's decision code, driven step by step along the model: the messages between coordinator, owners and
 * voters. Each method attempts one step of the model, and returns the reason if the code refuses it.
 */
import type { Report } from '../../../../schemas/wire/report.ts';
import type { Refusal } from './coordinator.ts';
import { GROUP, OutOfOrder } from './guard.ts';
import type { CodeNode, Sent } from './node.ts';
import { eventOf, type ReplyInFlight } from './post.ts';
import { LEASE_MS, LEASE_TICKS, World } from './world.ts';

export class Code extends World {
  /** @param voters of the first epoch. The first node owns it, has long been confirmed and has just renewed. */
  constructor(names: readonly string[], voters: readonly string[]) {
    super(names);
    const refused = this.grant(0, 'claim', voters) ?? this.adopt(0, 1, 0, 0);
    if (refused !== undefined) throw new Error(`the first grant was refused: ${refused}`);
    for (let ticks = 0; ticks < 4; ticks++) {
      if (ticks > 0) this.pass();
      const failed = this.renew(0, 1, 0, 0);
      if (failed !== undefined) throw new Error(`the first owner was not renewed: ${failed}`);
      this.extend(0, 1, 0, 0);
    }
    const owner = this.node(0);
    owner.outbox = { ...owner.outbox, claim: undefined };
    owner.group = 'up';
  }

  #sendReply(answer: Omit<ReplyInFlight, 'atMs'>, sent: Sent<Report>): void {
    const node = this.node(answer.index);
    if (sent.process === node.process && node.keep !== undefined) this.post.answer({ ...answer, atMs: sent.atMs });
    else this.mustIgnore(node, { type: 'reply', reply: answer.reply });
  }

  /** The owner's newest renewal that names this version of the voters arrives. */
  renew(index: number, held: number, version: number, age: number): Refusal | undefined {
    const node = this.node(index);
    node.sendAll(this.nowMs);
    const sent = node.outbox.renewals.get(version + 1);
    const epoch = sent?.what.leases[0]?.epoch;
    if (sent === undefined || epoch !== held) return node.held?.armed === false ? 'not-kept' : 'nothing-sent';
    // a request of a dead process counts as old: its reply is worthless
    const old = node.keep === undefined || sent.process !== node.process;
    if (!old && this.age(sent.atMs) !== age) return 'nothing-sent';
    const { reply } = this.coordinator.receive(sent.what, this.nowMs);
    if (reply.leases[0]?.verdict !== 'renewed') return reply.problem?.code ?? 'not-renewed';
    this.#sendReply({ kind: 'renewal', index, epoch, version: (this.coordinator.newest ?? 1) - 1, reply }, sent);
    this.inform();
    return undefined;
  }

  /** A claim arrives; a living agent makes it now. */
  grant(index: number, kind: 'claim' | 'oldClaim', voters: readonly string[]): Refusal | undefined {
    const node = this.node(index);
    // a new incarnation may not have reported yet
    if (kind === 'claim' && node.keep?.instance === null) this.greet(node);
    if (kind === 'claim') node.claimNow(this.nowMs);
    const claim = node.outbox[kind];
    if (claim === undefined) return 'nothing-sent';
    const { reply, reasons } = this.coordinator.receiveClaim(claim.what, voters, this.nowMs);
    const [grant] = reply.grants;
    if (grant === undefined) return reasons[0] ?? 'not-granted';
    const version = grant.voters.version - 1;
    if (kind === 'claim') this.#sendReply({ kind: 'grant', index, epoch: grant.epoch, version, reply }, claim);
    this.inform();
    return undefined;
  }

  /** The claim of an owner that has not received its grant. */
  repeat(index: number): Refusal | undefined {
    const refused = this.grant(index, 'claim', []);
    return refused === undefined || refused === 'nothing-sent' ? refused : 'not-repeated';
  }

  /** A grant arrives. Until the guard has it, no renewal names its voters, and none confirms it. */
  adopt(index: number, epoch: number, version: number, age: number): Refusal | undefined {
    // in the model a reply to a renewal is as good as a grant
    const inFlight = (['grant', 'renewal'] as const)
      .map((kind) => this.post.reply({ kind, index, epoch, version }))
      .find((one) => one !== undefined && this.age(one.atMs) === age);
    if (inFlight === undefined) return 'nothing-sent';
    const node = this.node(index);
    if (!node.wouldAdopt(inFlight.reply, this.nowMs)) return 'not-adopted';
    node.sendAll(this.nowMs);
    node.handle({ type: 'reply', reply: inFlight.reply }, this.nowMs);
    node.shortened = false;
    const confirmed = this.probe(() => {
      node.sendAll(this.nowMs);
      const early = node.outbox.renewals.get(0);
      if (early !== undefined) this.coordinator.receive(early.what, this.nowMs);
      return early === undefined ? 'nothing' : this.coordinator.lease?.confirmedAt;
    });
    if (epoch === this.coordinator.lease?.epoch && confirmed !== null && this.coordinator.lease.confirmedAt === null)
      throw new OutOfOrder(`epoch ${epoch} is confirmed before it is on the disk of ${node.name}`);
    // a void promise stays in the guard until the lease is armed
    if (!node.slow || node.guard.promised !== undefined) node.settle(this.nowMs);
    node.sendAll(this.nowMs);
    return undefined;
  }

  /** The guard must be armed by then (O4). */
  decideToStart(index: number): Refusal | undefined {
    const node = this.node(index);
    if (node.held?.armed === false) node.settle(this.nowMs);
    const { lease } = node.guard;
    if (node.active === undefined || lease === undefined || lease.fired || !node.active.armed) return 'not-active';
    node.group = 'starting';
    return undefined;
  }

  /** Carries out the decided start, however long the process was paused in between. */
  start(index: number): Refusal | undefined {
    const node = this.node(index);
    if (node.group !== 'starting') return 'not-active';
    node.group = 'up';
    return undefined;
  }

  /** A reply to a renewal (not a repeated grant) arrives; its new voters are not in the guard yet. */
  extend(index: number, epoch: number, version: number, age: number): Refusal | undefined {
    const inFlight = this.post.reply({ kind: 'renewal', index, epoch, version });
    if (inFlight === undefined || this.age(inFlight.atMs) !== age) return 'nothing-sent';
    this.node(index).handle({ type: 'reply', reply: inFlight.reply }, this.nowMs);
    return undefined;
  }

  /** The guard gets the new voters. Until then no renewal names them, but they are asked for promises like the old. */
  learn(index: number, epoch: number, version: number): Refusal | undefined {
    const node = this.node(index);
    if (node.held?.nextVoters?.version !== version + 1) {
      const inFlight = this.post.reply({ kind: 'renewal', index, epoch, version });
      if (inFlight === undefined) return 'nothing-sent';
      if (this.nowMs - inFlight.atMs >= LEASE_MS) return 'forgotten';
      const untilMs = node.held?.deadlineMs;
      node.handle({ type: 'reply', reply: inFlight.reply }, this.nowMs);
      if (node.held?.deadlineMs !== untilMs) return 'extends-first';
    }
    if (node.held?.nextVoters?.version !== version + 1) return 'not-learned';
    if ((node.renewal(this.nowMs)?.voters ?? 0) > version)
      throw new OutOfOrder(`${node.name} names voters that its guard does not know`);
    node.settle(this.nowMs);
    // the new voters' promises extend the lease with the next reply
    node.shortened = true;
    node.sendAll(this.nowMs);
    return node.held?.voters.version === version + 1 ? undefined : 'not-learned';
  }

  /** The owner's newest request arrives at a voter, which waits for disk and guard before it replies (guard.ts). */
  promise(voter: number, owner: number, epoch: number, abstains = false): Refusal | undefined {
    const [asker, asked] = [this.node(owner), this.node(voter)];
    asker.sendAll(this.nowMs);
    const ask = asker.outbox.asks.get(asked.name);
    // a request older than the lease binds the voter and gives the owner nothing: the model omits it
    if (ask === undefined || ask.process !== asker.process || this.age(ask.atMs) === LEASE_TICKS) return 'nothing-sent';
    // the model also omits the request of an owner whose lease expired while it was paused
    if (asker.active !== undefined && this.remaining(asker.active.deadlineMs) === 0) return 'nothing-sent';
    const why = this.#refusalOf(asked);
    const { abstain, ...what } = ask.what;
    const answer = asked.receiveAsk(abstains ? { ...what, abstain } : what, this.nowMs);
    if (!answer?.promised.some((lease) => lease.group === GROUP && lease.epoch === epoch)) return why;
    if (abstains && answer.abstained === undefined) return 'not-abstained';
    this.post.promised({ owner, voter, from: asked.name, answer, atMs: ask.atMs });
    return undefined;
  }

  #refusalOf({ held, keep }: CodeNode): Refusal {
    if (held !== undefined) return 'held';
    const claims = [...(keep?.requests.values() ?? [])].some(
      ({ claims, sentMs, leaseMs }) => claims.length > 0 && this.nowMs < sentMs + leaseMs,
    );
    return claims ? 'claimed' : 'not-promised';
  }

  /** A voter's reply arrives. */
  receivePromise(owner: number, voter: number): Refusal | undefined {
    const inFlight = this.post.promise(owner, voter);
    if (inFlight === undefined) return 'nothing-sent';
    this.node(owner).handle(eventOf(inFlight), this.nowMs);
    return undefined;
  }

  /** Down, disarmed, and a release is on its way (loop.ts `#onDown`). */
  release(index: number): Refusal | undefined {
    const node = this.node(index);
    node.handle({ type: 'closing', group: GROUP }, this.nowMs);
    node.group = 'down';
    node.guard.lease = undefined;
    node.handle({ type: 'stopped', group: GROUP }, this.nowMs);
    if (node.keep?.releases[GROUP] === undefined) return 'not-released';
    node.sendAll(this.nowMs);
    return undefined;
  }

  /** A node releases an epoch that it has held and is granted again. */
  releaseRepeatedGrant(index: number, epoch: number): Refusal | undefined {
    const node = this.node(index);
    if (node.held !== undefined) return this.release(index);
    const inFlight = this.post.replies.find(
      (one) => one.kind === 'grant' && one.index === index && one.epoch === epoch,
    );
    if (inFlight === undefined) return 'nothing-sent';
    node.handle({ type: 'reply', reply: inFlight.reply }, this.nowMs);
    if (node.keep?.releases[GROUP]?.epoch !== epoch) return 'not-released';
    node.sendAll(this.nowMs);
    return undefined;
  }

  receiveRelease(index: number): Refusal | undefined {
    const node = this.node(index);
    const { release } = node.outbox;
    if (release === undefined) return 'nothing-sent';
    const { reply } = this.coordinator.receive(release.what, this.nowMs);
    if (reply.problem !== undefined) return reply.problem.code;
    if (node.runs) node.handle({ type: 'reply', reply }, this.nowMs);
    this.inform();
    return undefined;
  }
}
