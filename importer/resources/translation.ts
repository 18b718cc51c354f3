/** The input and result of translating one resource. */
import { type Finding, findingOf, type Judgement, overUnless, type Setup, type WrittenResource } from '../draft.ts';
import { IS_DEFAULT, type Judge } from '../settings.ts';
import type { Span } from '../source.ts';

export interface Parameter {
  readonly name: string;
  readonly value: string;
  readonly at: Span;
}

/** An OCF agent as the old cluster called it. */
export interface AgentCall {
  readonly provider: string;
  readonly type: string;
  /** Names are unique. */
  readonly params: readonly Parameter[];
  /** OCF_RESOURCE_INSTANCE, if it is known. */
  readonly instance?: string | undefined;
  /** Why a container or guest must keep its agent, whatever its parameters. */
  readonly keepsAgent?: string | undefined;
  /** The statement in a few words, for the report. */
  readonly old: string;
  readonly at: Span;
}

export type Translation = { readonly findings: readonly Finding[] } & (
  | {
      readonly is: 'carried';
      readonly written: WrittenResource;
      readonly comment?: string | undefined;
      readonly setup?: Setup;
    }
  /** The resource is obsolete, or Holdfast has a built-in replacement. */
  | { readonly is: 'dropped' }
  /** Dependents must not run. `why` completes "the group lacks …". */
  | { readonly is: 'impossible'; readonly why: string }
);
export type Carried = Extract<Translation, { is: 'carried' }>;
type Statement = Pick<AgentCall, 'old' | 'at'>;

export function parameterOf({ params }: Pick<AgentCall, 'params'>, name: string): string | undefined {
  const value = params.find((one) => one.name === name)?.value.trim();
  return value === '' ? undefined : value;
}

export function impossible({ old, at }: Statement, what: string): Translation {
  return { is: 'impossible', why: `${old}: ${what}`, findings: [{ at, old, verdict: 'not possible', what }] };
}

export function dropped(statement: Statement, what: string): Translation {
  return { is: 'dropped', findings: [{ ...statement, verdict: 'not needed', what }] };
}

export function carried({ at, old }: Statement, written: WrittenResource, how: Judgement, comment?: string): Carried {
  const [verdict, what] = how;
  return { is: 'carried', written, comment, findings: [{ at, old, verdict, what }] };
}

/** Adds the verdicts on the parameters. They omit the values, which may be passwords. */
export function withParameters<Made extends Translation>(
  made: Made,
  { params }: Pick<AgentCall, 'params'>,
  judge: Judge,
): Made {
  const findings = params.flatMap((one) => {
    const outcome = judge(one);
    return outcome === 'translated' ? [] : findingOf({ at: one.at, old: one.name }, outcome);
  });
  return { ...made, findings: [...made.findings, ...findings] };
}

/** Keeps the OCF agent and its parameters. */
export function asAgent(call: AgentCall, ...differences: string[]): Carried {
  const agent = `${call.provider}:${call.type}`;
  const given = call.params.filter(({ value }) => value.trim() !== '');
  const params = Object.fromEntries(given.map(({ name, value }) => [name, value]));
  const what = 'a document has no empty values, so the agent takes its default';
  const ocf = given.length === 0 ? { agent } : { agent, params };
  const made = carried(call, { ocf }, overUnless(`ocf: ${agent}`, differences));
  return withParameters(made, call, ({ value }) => (value.trim() === '' ? ['differently', what] : 'translated'));
}

type WorkloadType = 'container' | 'compose' | 'vm';

export const isWorkload = ({ container, compose, vm }: WrittenResource) => (container ?? compose ?? vm) !== undefined;

/** Keeps the OCF agent of a container or guest, and reports why it does not get its own type. */
export function asAgentInstead(call: AgentCall, type: WorkloadType, why: string): Carried {
  return asAgent(call, `not \`${type}\`, because ${why}`);
}

/** @returns `made` with the verdicts on the parameters, or the OCF agent if a parameter is `not possible`. */
export function asWorkload(call: AgentCall, type: WorkloadType, made: Carried, judge: Judge): Carried {
  if (call.keepsAgent !== undefined) return asAgentInstead(call, type, call.keepsAgent);
  const judged = withParameters(made, call, (one) => (one.value.trim() === '' ? IS_DEFAULT : judge(one)));
  const obstacles = judged.findings.filter(({ verdict }) => verdict === 'not possible');
  const reasons = obstacles.map(({ old, what }) => `of ${old} (${what})`);
  return reasons.length === 0 ? judged : asAgentInstead(call, type, reasons.join(' and '));
}
