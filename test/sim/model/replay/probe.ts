/** Tries every next step of the code without side effects; the model must allow each. */
import { abstainsFrom } from '../abstentions.ts';
import { NODE_NAMES } from '../bounds.ts';
import type { MoveName } from '../moves.ts';
import type { Choice } from '../walk.ts';
import { countOn, reportAbstention } from './abstentions.ts';
import { remainsOf } from './compare.ts';
import { GROUP } from './guard.ts';
import { type Lockstep, moveName } from './lockstep.ts';
import { LEASE_MS } from './world.ts';

type Both = Pick<Lockstep, 'machine' | 'code'>;

/** @returns a step that the code would take and the model forbids, if there is one. */
export function forbidden(both: Both, choices: readonly Choice[]): string | undefined {
  const { machine, code } = both;
  const offers = (moves: readonly MoveName[], node: number, some: { epoch?: number; other?: number } = {}) =>
    choices.some(
      ({ step }) =>
        moves.includes(moveName(step)) &&
        step.node === node &&
        (some.epoch === undefined || step.epoch === some.epoch) &&
        (some.other === undefined || step.other === some.other),
    );
  const succeeds = (attempt: () => string | undefined) => code.probe(attempt) === undefined;
  const { nodes } = machine.at;
  for (let node = 0; node < nodes; node++) {
    const name = NODE_NAMES[node] ?? '';
    const { runs, group, outbox } = code.node(node);
    if (succeeds(() => code.grant(node, 'claim', [name])) && !offers(['grants', 'repeats the grant'], node))
      return `the code grants ${name} a lease that the model forbids`;
    if (
      code.coordinator.lease?.owner !== name &&
      succeeds(() => code.grant(node, 'oldClaim', [name])) &&
      !offers(['grants to a dead incarnation'], node)
    )
      return `the code grants an ended incarnation of ${name} a lease that the model forbids`;
    for (const [version, { what, atMs }] of outbox.renewals) {
      const epoch = what.leases[0]?.epoch ?? 0;
      const renewed = () => code.renew(node, epoch, version - 1, runs ? 0 : code.age(atMs));
      if (succeeds(renewed) && !offers(['renews'], node, { epoch }))
        return `the code renews epoch ${epoch} of ${name}, the model does not`;
    }
    if (!runs) continue;
    for (const { kind, index, epoch, version, atMs } of code.post.replies) {
      if (index !== node) continue;
      const age = code.age(atMs);
      if (
        kind === 'grant' &&
        succeeds(() => code.adopt(node, epoch, version, age)) &&
        !offers(['adopts'], node, { epoch })
      )
        return `${name} adopts epoch ${epoch}, which the model forbids`;
      if (kind === 'renewal' && succeeds(() => longer(both, node, () => code.extend(node, epoch, version, age))))
        if (!offers(['extends by answer'], node, { epoch }))
          return `${name} extends epoch ${epoch} by a reply, which the model forbids`;
    }
    if (group === 'down' && succeeds(() => code.decideToStart(node)) && !offers(['decides to start'], node))
      return `${name} starts, which the model forbids`;
    if (abstainsFrom(machine, machine.from, node) !== 0 && succeeds(() => reportAbstention(code, node)))
      if (!offers(['learns of a release', 'learns of a confirmed epoch'], node))
        return `the coordinator frees ${name} of its abstention, the model does not`;
    const lower = asks(code, node, (code.node(node).keep?.epochs[GROUP] ?? 0) - 1);
    if (lower.length > 0) return `${name} promises to keep out of an epoch below one that it has seen`;
    for (let other = 0; other < nodes; other++) {
      if (other === node) continue;
      const owner = code.node(other).active;
      if (owner?.voters.names.includes(name) === true)
        if (succeeds(() => code.promise(node, other, owner.epoch)) && !offers(['promises'], node, { other }))
          return `${name} promises ${NODE_NAMES[other]}, which the model forbids`;
      if (succeeds(() => countOn(code, node, other)) && !offers(['counts on an abstention'], node, { other }))
        if (!machine.doesWithout(machine.from, node, other))
          return `${name} does without ${NODE_NAMES[other]}, which the model forbids`;
      const promised = () => code.receivePromise(node, other);
      if (succeeds(() => longer(both, node, promised)) && !offers(['extends by promise'], node, { other }))
        return `${name} extends its lease by a promise of ${NODE_NAMES[other]}, which the model forbids`;
    }
  }
  return undefined;
}

/** Sends a promise request from an unknown node. @returns the promises given. */
function asks(code: Both['code'], node: number, epoch: number): readonly { readonly epoch: number }[] {
  const ask = {
    id: 'a probe',
    from: 'somebody',
    incarnation: 'somebody-1',
    leaseMs: LEASE_MS,
    leases: [{ group: GROUP, epoch }],
  };
  return epoch < 0 ? [] : code.probe(() => code.node(node).receiveAsk(ask, code.nowMs)?.promised ?? []);
}

/** Succeeds only if the attempt extends the lease beyond its remaining time in the model. */
function longer({ machine, code }: Both, node: number, attempt: () => string | undefined): string | undefined {
  const before = code.node(node).active?.deadlineMs ?? 0;
  const refused = attempt();
  const untilMs = code.node(node).active?.deadlineMs ?? 0;
  return refused ?? (untilMs > before && code.remaining(untilMs) > remainsOf(machine, node) ? undefined : 'no longer');
}
