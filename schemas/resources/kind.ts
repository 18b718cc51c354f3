/**
 * What the document and the coordinator must know of a type of resource: `Kind`, one file for each type beside this one. What else a new type
 * needs is listed in node-agent/resources/resource.ts.
 */
import * as z from 'zod';
import { DURATION_HINT, durationPattern, parseDuration } from '../duration.ts';
import { MAX_NAME_LENGTH, MAX_VALUE_LENGTH, type OperationTimes } from '../limits.ts';
import { nameSchema } from '../names.ts';

/** One line of text, as people write it in a document. */
export const line = (what: string) =>
  z
    .string()
    .min(1, `${what} is empty`)
    .max(MAX_VALUE_LENGTH, `at most ${MAX_VALUE_LENGTH} characters`)
    // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what is refused here
    .regex(/^[^\u0000-\u001f\u007f]*$/, 'no control characters or line breaks');

/** `250ms`, `5s`, `5 min`, `1h30m`: parses to milliseconds. */
export const durationSchema = z
  .string()
  .regex(durationPattern, DURATION_HINT)
  .transform((text) => parseDuration(text) ?? 0);

/**
 * Something in the world that only one node may have at a time, whatever the resource or the group is called that has it. `what` and `name`
 * together identify it.
 */
export interface Thing {
  /** `address`, `directory`, `unit` … Stored in leases, so it never changes. */
  readonly what: string;
  readonly name: string;
  /** Key of the document's value that names it. */
  readonly part: string;
}

/** How a resource ends: a row of the table in docs/safety.md, which is made of these. */
export interface Ending {
  /** For a type that ends in several ways, which resources of it are meant: `with processes`. */
  readonly of?: string;
  /** What shows that nothing of it is left on a node. */
  readonly proof: string;
  /** Who takes it away when its node has lost the lease, and the agent does not stop it in time. */
  readonly by: string;
  /** What that needs. */
  readonly needs: string;
  /** What a person does where the proof cannot come any more. */
  readonly stuck: string;
}

/** What the guard does with a resource that is no process, address, file system or DRBD role. */
export const BY_RESET = {
  by: 'nobody but its own stop; a watchdog resets the node',
  needs: '`fence: watchdog` or `always`',
};

/** Something of a resource that the guard cannot take away. */
export interface Remainder {
  /** In a few words: `Docker runs the container`. */
  readonly why: string;
  /** The type of resource that does the same and can be taken away, where there is one. */
  readonly instead?: 'vip' | 'mount' | 'drbd' | 'service';
}

/**
 * What a changed document has to restart with a resource. `independent`: it needs no other resource of its group, and none needs it. `leaf`: it may
 * need those before it, and none needs it. Left out: those after it may need it.
 */
export type Dependence = 'independent' | 'leaf';

/** The name by which a document accepts that the guard leaves something of a resource behind, and another node starts it all the same. */
export const TWICE_RISK = 'may-run-twice';
export const twiceRiskSchema = (meaning: string) =>
  z.literal(TWICE_RISK).optional().describe(`${meaning} Left out: no risk is accepted, and a warning stays.`);

/** Reports an error in a value of the document. @param part the key or path inside that value. */
export type ProblemAt = (part: string | readonly (string | number)[], detail: string, suggestion?: string) => undefined;

/** What an agent must report among its `abilities` before it is sent a type or key that the first release lacks. */
export type Capability = {
  readonly name: string;
  /** The keys of the declaration that it covers. Absent: the whole type. */
  readonly keys?: readonly string[];
  /** What is not sent to an agent without it: an agent rejects the whole configuration over one unknown key. */
  readonly omit: 'keys' | 'resource';
  /** Completes "its agent knows …". Absent: such an agent may run the resource without the keys. */
  readonly refusal?: string;
} & ({ readonly omit: 'keys' } | { readonly refusal: string });

/** What a type declares, without the keys that all types share (common.ts). */
export type Bare<Declaration extends z.ZodType> = Omit<z.infer<Declaration>, 'id' | 'times' | 'policy' | 'check'>;

/** One type of resource. */
export interface Kind<Schema extends z.ZodType, Declaration extends z.ZodType, Declared = Bare<Declaration>> {
  /** The value of its key in a document. */
  readonly schema: Schema;
  /** The resource as coordinator and agents know it: what is to run, never how to run it. */
  readonly declaration: Declaration;
  /** Default timeouts and monitor interval. */
  readonly times: OperationTimes;
  readonly capabilities: readonly Capability[];
  /**
   * @param on the nodes that may run it; undefined: that is not known.
   * @returns undefined when something is wrong, which is reported; a list where one resource of the document stands for several.
   */
  read(
    written: z.output<Schema>,
    problem: ProblemAt,
    on: readonly string[] | undefined,
  ): Declared | undefined | readonly (Declared | undefined)[];
  /** A name that says what it is and fits everywhere. */
  defaultId(declared: Declared): string;
  /** What identifies it. */
  things(declared: Declared): readonly Thing[];
  /** Where clients find it, without prefix lengths. Left out: no resource of this type has an address. */
  addresses?(declared: Declared): readonly string[];
  readonly endings: readonly Ending[];
  /** What only one node may have, so that it needs a lease: `an address`. Undefined: it may run everywhere. */
  exclusive(declared: Declared): string | undefined;
  /** Its processes stay in the cgroup of the group that started them, so it cannot change groups while it runs. */
  readonly isBoundToGroup?: true;
  dependence?(declared: Declared): Dependence | undefined;
  /** What the guard would leave behind. `unknown`: the node finds out when it sees it run (`outside` in its report). */
  remainder(declared: Declared): Remainder | 'nothing' | 'unknown';
}

/** Why a value of the document cannot be used, and what was probably meant. */
export interface Refused {
  readonly ok: false;
  readonly detail: string;
  readonly suggestion?: string | undefined;
}

export const refused = (detail: string, suggestion?: string): Refused => ({ ok: false, detail, suggestion });

/** Whether every field of `fields` stands in `whole`, with the same value. */
export const hasAll = (whole: object, fields: object): boolean =>
  Object.entries(fields).every(([key, value]) => JSON.stringify(Reflect.get(whole, key)) === JSON.stringify(value));

/** Makes a name of a text, or takes `otherwise` where nothing of it is left. */
export function nameFrom(text: string, otherwise: string): string {
  const name = text
    .toLowerCase()
    .slice(0, MAX_NAME_LENGTH - 4)
    .replaceAll(/^[^a-z0-9]+|[^a-z0-9]+$/g, '');
  return nameSchema.safeParse(name).success ? name : otherwise;
}

/** The fields whose value is not undefined, in their order: a declaration has no key without a value. */
export function definedFields<const Fields extends object>(fields: Fields) {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as { -readonly [Key in keyof Fields]?: Exclude<Fields[Key], undefined> };
}
