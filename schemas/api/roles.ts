/** Each role includes the previous: `viewer` reads, `operator` acts on groups and nodes, `admin` changes the rest. */
export const roles = ['viewer', 'operator', 'admin'] as const;
export type Role = (typeof roles)[number];

export function roleReaches(has: Role, wanted: Role): boolean {
  return roles.indexOf(has) >= roles.indexOf(wanted);
}
