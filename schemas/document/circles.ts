/** Finds the circles in a rule that leads from group to group. */

type Circle<Step> = readonly [Step & { from: string }, ...(Step & { from: string })[]];

/** @returns each circle that a depth-first walk meets, beginning with the step that closes it. */
export function findCircles<Step extends { readonly to: string }>(
  names: Iterable<string>,
  stepsFrom: (name: string) => readonly Step[],
): Circle<Step>[] {
  const state = new Map<string, 'open' | 'done'>();
  const circles: Circle<Step>[] = [];
  const visit = (name: string, way: readonly (Step & { from: string })[]): void => {
    state.set(name, 'open');
    for (const step of stepsFrom(name)) {
      const taken = { ...step, from: name };
      if (state.get(step.to) === undefined) visit(step.to, [...way, taken]);
      else if (state.get(step.to) === 'open')
        circles.push([taken, ...way.slice(way.findIndex(({ from }) => from === step.to))]);
    }
    state.set(name, 'done');
  };
  for (const name of names) if (state.get(name) === undefined) visit(name, []);
  return circles;
}
