/** What the translators of single resources take and return. */
import type { Finding, WrittenResource } from '../draft.ts';
import type { Place } from '../source.ts';

export interface Parameter {
  readonly name: string;
  readonly value: string;
  readonly at: Place;
}

/** An OCF agent as the old cluster called it. */
export interface AgentCall {
  readonly provider: string;
  readonly type: string;
  /** Each name once. */
  readonly params: readonly Parameter[];
  /** The statement in a few words, for the report. */
  readonly old: string;
  readonly at: Place;
}

export type Translation = { readonly findings: readonly Finding[] } & (
  | { readonly is: 'carried'; readonly written: WrittenResource; readonly comment?: string }
  /** Holdfast does its job in another way, or the job is gone. */
  | { readonly is: 'dropped' }
  /** What depends on it must not run. `why` completes "the group lacks …". */
  | { readonly is: 'impossible'; readonly why: string }
);

export function parameterOf({ params }: Pick<AgentCall, 'params'>, name: string): string | undefined {
  const value = params.find((one) => one.name === name)?.value.trim();
  return value === '' ? undefined : value;
}

/** As OCF agents and Pacemaker read a switch. */
export const isTrue = (value: string | undefined) => /^(?:true|yes|on|y|1)$/i.test(value ?? '');
export const isFalse = (value: string | undefined) => /^(?:false|no|off|n|0)$/i.test(value ?? '');

export function impossible({ old, at }: Pick<AgentCall, 'old' | 'at'>, what: string): Translation {
  return { is: 'impossible', why: old, findings: [{ at, old, verdict: 'not possible', what }] };
}

/** The agent runs as it did, with the same parameters. */
export function asAgent(
  call: AgentCall,
  verdict: 'over' | 'differently' = 'over',
  how = '',
): Extract<Translation, { is: 'carried' }> {
  const agent = `${call.provider}:${call.type}`;
  const given = call.params.filter(({ value }) => value.trim() !== '');
  const params = Object.fromEntries(given.map(({ name, value }) => [name, value]));
  const what = 'a document has no empty values, so the agent takes its default';
  return {
    is: 'carried',
    written: { ocf: { agent, ...(given.length === 0 ? {} : { params }) } },
    findings: [
      { at: call.at, old: call.old, verdict, what: `ocf: ${agent}${how === '' ? '' : `; ${how}`}` },
      ...call.params.flatMap(({ name, value, at }): Finding[] =>
        value.trim() === '' ? [{ at, old: name, verdict: 'differently', what }] : [],
      ),
    ],
  };
}
