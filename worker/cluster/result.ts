import type { Problem, ProblemCode, ProblemError } from '../../schemas/api/api.ts';

/** Why a request was not done; the routes render it as a problem document. */
export interface Refused extends Readonly<Pick<Problem, 'code' | 'detail' | 'unknownPath' | 'unknownName'>> {
  readonly errors?: readonly ProblemError[];
}

/** The result of a call to the object. Exceptions lose their class over RPC, so refusals are values. */
export type Result<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly problem: Refused };

export function done<T>(value: T): { readonly ok: true; readonly value: T } {
  return { ok: true, value };
}

export function refuse(code: ProblemCode, detail: string): { readonly ok: false; readonly problem: Refused } {
  return { ok: false, problem: { code, detail } };
}

/** Transforms the value of a result, and passes a refusal on. */
export function mapResult<T, U>(result: Result<T>, map: (value: T) => U): Result<U> {
  return result.ok ? done(map(result.value)) : result;
}

/** Runs `use` with a value that may be unavailable, such as the engine of a cluster; otherwise returns why it is. */
export type With<Value> = <T>(use: (value: Value) => Result<T> | Promise<Result<T>>) => Promise<Result<T>>;
