/**
 * Checks the start order after an edit: if a volume moves to a group that its old group is `after`, the old group
 * starts nothing until the new group has the volume up. A group in which nothing depends on the volume is exempt.
 */
import type { RunOutcome, RunState } from '../../node-agent/groups/runner/runner.ts';
import { DEFERS_STARTS } from '../../schemas/wire/capabilities.ts';
import { documentRevision } from '../../schemas/wire/revisions.ts';
import type { Durable, GroupRecord } from '../../worker/decide/index.ts';
import type { World } from './world.ts';

interface Move {
  /** The name of the old group's lease. */
  readonly from: string;
  readonly epoch: number;
  readonly volume: string;
  readonly revision: number;
  /** The host whose runner has dropped the volume by this document. */
  droppedOn?: string;
}

const leaseOf = ({ name, id = name }: GroupRecord) => id;

export class StartOrder {
  readonly #world: World;
  #moves: Move[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** The coordinator has stored a change. Only the moves of the newest document are checked. */
  stored(before: Durable | undefined, after: Durable): void {
    if (before === undefined || after.restored !== null || before.restored !== null) this.#moves = [];
    else if (after.revision !== before.revision)
      this.#moves = after.revision === before.revision + 1 ? movesBetween(before, after) : [];
  }

  /** The resource has come up in this group. */
  up(group: string, id: string): void {
    this.#moves = this.#moves.filter(({ from, volume }) => volume !== id || from === group);
  }

  /** @param revision the newest that the agent has received. */
  check(host: string, revision: number, before: RunState, { state, effects }: RunOutcome): void {
    for (const move of this.#moves) {
      if (move.from !== state.group) continue;
      const has = ({ resources }: RunState) => resources.some(({ id }) => id === move.volume);
      if (has(before) && !has(state) && documentRevision(revision) === move.revision) move.droppedOn = host;
      if (move.droppedOn !== host || state.epoch !== move.epoch || has(state)) continue;
      const start = effects.find((effect) => effect.kind === 'start');
      if (start !== undefined)
        throw this.#world.violated(
          `${host} starts ${state.group}/${start.key} before ${move.volume} runs in its new group`,
        );
    }
  }
}

function movesBetween(before: Durable, after: Durable): Move[] {
  return Object.values(before.groups).flatMap((old) => {
    const { lease } = old;
    const name = Object.values(after.groups).find((group) => leaseOf(group) === leaseOf(old))?.name ?? '';
    if (lease === null || lease.released || !before.nodes[lease.owner]?.abilities?.includes(DEFERS_STARTS)) return [];
    const groups = after.config?.groups ?? {};
    const awaited = groups[name]?.after.flatMap((other) => groups[other]?.resources ?? []) ?? [];
    const declared = before.config?.groups[old.name]?.resources ?? [];
    const hasDependant = (index: number) => {
      const earlier = declared.slice(0, index).map(({ id }) => id);
      return groups[name]?.resources.some(({ id, type }) => type !== 'vip' && !earlier.includes(id));
    };
    return declared
      .filter(({ id, type }, index) => type === 'ocf' && awaited.some((one) => one.id === id) && hasDependant(index))
      .map(({ id }) => ({ from: leaseOf(old), epoch: lease.epoch, volume: id, revision: after.revision }));
  });
}
