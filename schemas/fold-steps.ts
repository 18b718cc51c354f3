/** The result of a decision: the next state, and effects to carry out in order. */
interface Outcome<State, Effect> {
  readonly state: State;
  readonly effects: readonly Effect[];
}

/** Folds `step` over the items. @returns the final state, and the effects of all steps. */
export function foldSteps<State, Effect, Item>(
  before: State,
  items: Iterable<Item>,
  step: (state: State, item: Item) => Outcome<State, Effect>,
): Outcome<State, Effect> {
  let state = before;
  const effects: Effect[] = [];
  for (const item of items) {
    const next = step(state, item);
    state = next.state;
    effects.push(...next.effects);
  }
  return { state, effects };
}
