/** Tables of known settings. Names are listed one by one, so that no setting is accepted without a reason. */
import { keywordMap } from './collections.ts';
import type { Judgement, PlacementJudgement } from './draft.ts';

/** `translated`: the verdict on the enclosing statement covers the setting. */
export type Outcome = PlacementJudgement | 'translated';
/** A function returns undefined for a value that it does not know. */
export type Setting = Outcome | ((value: string) => Outcome | undefined);
/** Each key lists one or more names. */
export type Settings = Readonly<Record<string, Setting>>;
export type Judge = (setting: { readonly name: string; readonly value: string }) => Outcome;

/** An unlisted name or value is `not possible`. @param subject what the table lists, such as `meta attribute`. */
export function judgeBy(subject: string, settings: Settings): Judge {
  const table = keywordMap(settings);
  return ({ name, value }) => {
    const setting = table.get(name);
    const unknown = setting === undefined ? subject : `value of ${name}`;
    return (
      (typeof setting === 'function' ? setting(value) : setting) ?? [
        'not possible',
        `unknown ${unknown}: correct or remove it, or add its effect to the document by hand`,
      ]
    );
  };
}

/** Booleans as OCF agents and Pacemaker read them. */
export const isTrue = (value: string | undefined) => /^(?:true|yes|on|y|1)$/i.test(value ?? '');
export const isFalse = (value: string | undefined) => /^(?:false|no|off|n|0)$/i.test(value ?? '');

export function byBoolean(ifTrue: Outcome, ifFalse = ifTrue): Setting {
  return (value) => (isTrue(value) ? ifTrue : isFalse(value) ? ifFalse : undefined);
}

/** Each key lists one or more values, in lower case. */
export function byValue(outcomes: Readonly<Record<string, Outcome>>): Setting {
  const table = keywordMap(outcomes);
  return (value) => table.get(value.toLowerCase());
}

export const IS_DEFAULT: Judgement = ['not needed', 'that is the default'];
