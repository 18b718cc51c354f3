/** Texts of the warnings that `plan`, `status` and `doctor` share. */
import type { Plan } from '../schemas/api/api.ts';
import type { CoordinatorPlace, Doubt, Risk } from '../schemas/api/warnings.ts';
import { firstNames, namesText } from '../schemas/phrases.ts';
import { adviceOf, noteOf, type Style, TERMINAL, type Wording } from './note.ts';

/** How many resources a sentence names. */
const NAMED = 4;

const nodesIn = (entries: readonly { node: string }[]) => namesText(entries.map(({ node }) => node));

/** @returns `what` may happen, as a predicate of the group, and how to `fix` it. */
export function riskText(risk: Risk): { readonly what: string; readonly fix: string } {
  const note = noteOf(riskWording(risk));
  return { what: note.text, fix: adviceOf(note) };
}

export function riskWording({ name, manual, resources }: Risk): Wording {
  const each = resources.map(({ id, why }) => `${id} (${why})`);
  const left = firstNames(each, NAMED);
  if (manual === true)
    return {
      predicate: 'may run twice if it is moved now',
      cause: `the guard of its silent node cannot take away ${left}`,
      fix: { advice: 'see to it that the silent node is off before `holdfast move`' },
    };
  const natives = Map.groupBy(
    resources.filter(({ instead }) => instead !== undefined),
    ({ instead }) => instead,
  );
  const native = [...natives].map(([type, ones]) => `\`${type}\` for ${ones.map(({ id }) => id).join(' and ')}`);
  const others = resources.filter(({ instead }) => instead === undefined).map(({ id }) => id);
  const rest =
    others.length === 0 ? '' : `, which leaves ${others.length === 1 ? others[0] : `${others.length} others`}`;
  const types = [...new Set(resources.map(({ type }) => `\`${type}\``))].join(' and ');
  const options = [
    ...(native.length === 0 ? [] : [`write ${native.join(', ')}${rest}`]),
    'set `fence: watchdog` for the group and give its nodes a watchdog',
    `accept it by \`acceptRisk: ${name}\` inside ${resources.length === 1 ? '' : 'each '}${types}`,
  ];
  const cause = `when its node falls silent another one starts it, and the guard there cannot take away ${left}`;
  return { predicate: 'may run twice', cause, fix: { advice: options.join('; or ') } };
}

/** @returns a predicate of the group: which nodes cannot run it and why, which can, and which were not asked. */
export function doubtText({ cannot, can: able, without = [], unmet = [], failing = [], unknown }: Doubt): string {
  const reasons = Map.groupBy(cannot, ({ resource, reason }) => `${resource}: ${reason}`);
  const missing = Map.groupBy(without, ({ resource, reason }) => `${resource}: ${reason}`);
  const needs = Map.groupBy(unmet, ({ need, reason }) => `\`${need}\`: ${reason}`);
  const needing = Map.groupBy(needs, ([, ones]) => nodesIn(ones));
  const checks = Map.groupBy(
    failing,
    ({ resource, check, reason }) => `the check of ${resource}, \`${check}\`, fails now: ${reason}`,
  );
  const isAble = failing.length > 0 && [cannot, without, unmet, unknown].every(({ length }) => length === 0);
  const can = isAble ? [] : able.filter((node) => unmet.every((one) => one.node !== node));
  const unasked = Map.groupBy(unknown, ({ reason }) => reason);
  return [
    ...[...reasons].map(
      ([why, ones]) => `cannot ${ones[0]?.passes === true ? 'start now' : 'run'} on ${nodesIn(ones)}: ${why}`,
    ),
    ...(can.length === 0 ? [] : [`can run on ${namesText(can)}`]),
    ...[...missing].map(([what, ones]) => `without one part on ${nodesIn(ones)}: ${what}`),
    ...[...needing].map(
      ([nodes, ones]) => `does not start on ${nodes} now, as it needs ${ones.map(([what]) => what).join(', and ')}`,
    ),
    ...[...checks].map(
      ([what, ones]) => `runs on ${nodesIn(ones)}, but ${what}; the check counts when it has passed once`,
    ),
    ...[...unasked].map(([why, ones]) => `was not checked on ${nodesIn(ones)}: ${why}`),
  ].join('; ');
}

export const ANOTHER_PLACE =
  'move it to a machine that is not a node, or to Cloudflare (docs/coordinator.md#replace-the-coordinator)';

/** Each dependency of the coordinator on its own cluster, worst first. */
export function placesOf({ node, address }: CoordinatorPlace = {}): CoordinatorPlace[] {
  return [...(node === undefined ? [] : [{ node }]), ...(address === undefined ? [] : [{ address }])];
}

export function placeWording({ node, address }: CoordinatorPlace, { stress }: Pick<Style, 'stress'>): Wording {
  const fix = { advice: ANOTHER_PLACE };
  if (address === undefined) {
    const cause = `when that machine dies, ${stress('nothing fails over')}, and nobody takes over from it`;
    return { title: `${stress('the coordinator runs on')} ${node}`, cause, fix };
  }
  const title = `${stress('the coordinator is reached by')} ${address.address}, an address of ${address.group}`;
  return { title, cause: `when the node that has it dies, ${stress('nothing fails over')}`, fix };
}

export const placeWarnings = (place: CoordinatorPlace): string[] =>
  placesOf(place).map((one) => noteOf(placeWording(one, TERMINAL)).text);

/** True if the effect stops a running service. */
export const interrupts = (change: Plan['effects'][number]): boolean =>
  change.interrupts ?? ['removed', 'restarts', 'moves'].includes(change.effect);
