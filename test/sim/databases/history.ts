/** The data of a simulated database: a tree of histories, in which each replica's data is one position. */

export interface Branch {
  /** The timeline. Two branches may share one, as in PostgreSQL. */
  readonly id: string;
  /** The point at which the branch forks. */
  readonly from: Copy | undefined;
  /** Its server counts positions from here, and knows nothing of the branches before. */
  readonly base: number;
}

/** All data up to a position. A write is represented by the data that ends with it. */
export interface Copy {
  readonly branch: Branch;
  readonly position: number;
}

export const EMPTY: Copy = { branch: { id: '1', from: undefined, base: 0 }, position: 0 };

export function branchOff(from: Copy, id: string, base = from.branch.base): Copy {
  return { branch: { id, from, base }, position: from.position };
}

export const advance = ({ branch, position }: Copy): Copy => ({ branch, position: position + 1 });

export function contains(copy: Copy, part: Copy): boolean {
  for (let at: Copy | undefined = copy; at !== undefined; at = at.branch.from)
    if (at.branch === part.branch) return part.position <= at.position;
  return false;
}
