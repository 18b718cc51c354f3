/** Texts of the warnings that `plan`, `status` and `doctor` share. */
import type { Plan } from '../schemas/api/api.ts';
import type { CoordinatorPlace, DisabledWebhook, Doubt, KnownStandby, Risk } from '../schemas/api/warnings.ts';
import { lasting } from '../schemas/duration.ts';
import { namesText } from '../schemas/phrases.ts';
import { uncheckedNote } from './checks.ts';
import type { Note } from './note.ts';

/** How many resources a sentence names. */
const NAMED = 4;

/** @returns `what` may happen, as a predicate of the group, and how to `fix` it. */
export function riskText({ name, manual, resources }: Risk): { readonly what: string; readonly fix: string } {
  const some = resources.slice(0, NAMED).map(({ id, why }) => `${id} (${why})`);
  const more = resources.length - some.length;
  const left = `${some.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
  const what =
    manual === true
      ? `may run twice if it is moved now: the guard of its silent node cannot take away ${left}`
      : `may run twice: when its node falls silent another one starts it, and the guard there cannot take away ${left}`;
  if (manual === true) return { what, fix: 'see to it that the silent node is off before `holdfast move`' };
  const natives = Map.groupBy(
    resources.filter(({ instead }) => instead !== undefined),
    ({ instead }) => instead,
  );
  const native = [...natives].map(([type, ones]) => `\`${type}\` for ${ones.map(({ id }) => id).join(' and ')}`);
  const others = resources.filter(({ instead }) => instead === undefined).map(({ id }) => id);
  const rest =
    others.length === 0 ? '' : `, which leaves ${others.length === 1 ? others[0] : `${others.length} others`}`;
  const types = [...new Set(resources.map(({ type }) => `\`${type}\``))].join(' and ');
  const ways = [
    ...(native.length === 0 ? [] : [`write ${native.join(', ')}${rest}`]),
    'set `fence: watchdog` for the group and give its nodes a watchdog',
    `accept it by \`acceptRisk: ${name}\` inside ${resources.length === 1 ? '' : 'each '}${types}`,
  ];
  return { what, fix: ways.join('; or ') };
}

/** @returns a predicate of the group: which nodes cannot run it and why, which can, and which were not asked. */
export function doubtText({ cannot, can: able, without = [], unmet = [], failing = [], unknown }: Doubt): string {
  const reasons = Map.groupBy(cannot, ({ resource, reason }) => `${resource}: ${reason}`);
  const missing = Map.groupBy(without, ({ resource, reason }) => `${resource}: ${reason}`);
  const needs = Map.groupBy(unmet, ({ need, reason }) => `\`${need}\`: ${reason}`);
  const needing = Map.groupBy(needs, ([, ones]) => namesText(ones.map(({ node }) => node)));
  const checks = Map.groupBy(
    failing,
    ({ resource, check, reason }) => `the check of ${resource}, \`${check}\`, fails now: ${reason}`,
  );
  const isAble = failing.length > 0 && [cannot, without, unmet, unknown].every(({ length }) => length === 0);
  const can = isAble ? [] : able.filter((node) => unmet.every((one) => one.node !== node));
  const unasked = Map.groupBy(unknown, ({ reason }) => reason);
  return [
    ...[...reasons].map(
      ([why, ones]) =>
        `cannot ${ones[0]?.passes === true ? 'start now' : 'run'} on ${namesText(ones.map(({ node }) => node))}: ${why}`,
    ),
    ...(can.length === 0 ? [] : [`can run on ${namesText(can)}`]),
    ...[...missing].map(([what, ones]) => `without one part on ${namesText(ones.map(({ node }) => node))}: ${what}`),
    ...[...needing].map(
      ([nodes, ones]) => `does not start on ${nodes} now, as it needs ${ones.map(([what]) => what).join(', and ')}`,
    ),
    ...[...checks].map(
      ([what, ones]) =>
        `runs on ${namesText(ones.map(({ node }) => node))}, but ${what}; the check counts when it has passed once`,
    ),
    ...[...unasked].map(([why, ones]) => `was not checked on ${namesText(ones.map(({ node }) => node))}: ${why}`),
  ].join('; ');
}

export const ANOTHER_PLACE =
  'take it to a machine that is no node (docs/operations.md, “The coordinator is away”), or to Cloudflare';

/** @returns what the place of the coordinator means for failover, worst first. */
export function placeWarnings({ node, address }: CoordinatorPlace): string[] {
  return [
    ...(node === undefined
      ? []
      : [`THE COORDINATOR RUNS ON ${node}: when that machine dies, NOTHING FAILS OVER, and nobody takes over from it`]),
    ...(address === undefined
      ? []
      : [
          `THE COORDINATOR IS REACHED BY ${address.address}, an address of ${address.group}: when the node that has it dies, NOTHING FAILS OVER`,
        ]),
  ];
}

export function webhookNotes(webhooks: readonly DisabledWebhook[] = []): Note[] {
  return webhooks.map(({ id, host, reason }) => ({
    kind: 'webhook',
    text: `the webhook to ${host} is disabled, and TELLS NOTHING any more: ${reason}`,
    advice: `mend the receiver, then: holdfast webhook enable ${id}`,
  }));
}

/** A standby asks every few seconds, and may be restarted. */
const STANDBY_SILENT_MS = 60_000;

export function silentStandbys(standbys: readonly KnownStandby[] = []): readonly KnownStandby[] {
  return standbys.filter(({ behindMs }) => behindMs > STANDBY_SILENT_MS);
}

export function standbyNotes(standbys?: readonly KnownStandby[]): Note[] {
  return silentStandbys(standbys).map(({ host, behindMs }) => ({
    kind: 'standby',
    text: `the standby coordinator at ${host} has copied nothing for ${lasting(behindMs)}, and would take over with data as old as that`,
    advice: `see what it says: journalctl -u holdfast-coordinator, on ${host}; if that is gone for good: holdfast coordinator forget-standby ${host}`,
  }));
}

export function placeNotes(place: CoordinatorPlace = {}): Note[] {
  return placeWarnings(place).map((text) => ({ kind: 'coordinator', text, advice: ANOTHER_PLACE }));
}

export function riskNote(group: string, risk: Risk): Note {
  const { what, fix } = riskText(risk);
  return { kind: 'runs-twice', subject: group, text: `${group} ${what}`, advice: fix };
}

/** @returns the warnings of a plan. Last those that do not prevent an `apply`: they are the easiest to miss. */
export function planNotes({ doubts = {}, risks = {}, unchecked = [], coordinator }: Plan): Note[] {
  return [
    ...Object.entries(doubts).map(([group, doubt]) => ({
      kind: 'doubt',
      subject: group,
      text: `${group} ${doubtText(doubt)}`,
    })),
    ...Object.entries(risks).map(([group, risk]) => riskNote(group, risk)),
    ...unchecked.map(uncheckedNote),
    ...placeNotes(coordinator),
  ];
}
