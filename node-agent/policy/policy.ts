import {
  ALL_KINDS,
  type BareDeclaration,
  type Check,
  type Condition,
  conditionDanger,
} from '../../schemas/resources/index.ts';
import {
  isParameterName,
  type ListPermission,
  matches,
  type NodeDefaults,
  type Permission,
  parseAgentName,
  resourceType,
  valueDanger,
} from '../resources/index.ts';
import type { AgentEntry, PolicyError, PolicyRules } from './file.ts';
import { policyInForce } from './in-force.ts';
import { conditionPermissions } from './probe-targets.ts';
import { PolicyText } from './text.ts';
import { LIST_TYPES } from './types.ts';

export { PolicyError } from './file.ts';
export { renderPolicy } from './text.ts';

export type Verdict =
  | { readonly allowed: true; readonly line?: number }
  | { readonly allowed: false; readonly reason: string; readonly line?: number };

/** A resource with its health check. */
export type Checked = BareDeclaration & { readonly check?: Check | undefined };

/** The command line of a script for /bin/sh, or why there is none. */
export type Script = { readonly command: string } | { readonly problem: string };

/** The resources that the administrator allows on this node. Checked before any other use of a declaration. */
export class Policy {
  /** The file whose lines the verdicts name. */
  readonly path: string;
  /** Text of that file. */
  readonly text: string | undefined;
  /** Why the last valid policy is in force instead of policy.yaml. */
  readonly fileError: PolicyError | undefined;
  readonly #rules: PolicyRules;
  readonly #defaults: NodeDefaults;

  constructor(
    rules: PolicyRules,
    defaults: NodeDefaults,
    path = 'policy.yaml',
    { text, fileError }: { readonly text?: string | undefined; readonly fileError?: PolicyError | undefined } = {},
  ) {
    this.#rules = rules;
    this.#defaults = defaults;
    this.path = path;
    this.text = text;
    this.fileError = fileError;
  }

  /**
   * Loads the policy of a node. Without a file, the defaults apply.
   * @param remembered the text that was read last.
   * @throws {PolicyError} if nothing may run.
   */
  static async load(path: string, defaults: NodeDefaults, remembered?: string): Promise<Policy> {
    const { rules, path: from, text, fileError } = await policyInForce(path, remembered);
    return new Policy(rules, defaults, from, { text, fileError });
  }

  /** An error under `power` that names no node, so that no device can report it. */
  get powerProblem(): string | undefined {
    return this.#rules.power?.find(({ node }) => node === '')?.problem;
  }

  /** Whether this node may run the resource, with the line of the policy that decided. */
  check(declaration: BareDeclaration): Verdict {
    const { type } = declaration;
    if (!ALL_KINDS.includes(type)) return refuse(`unknown type of resource ${JSON.stringify(type)}`);
    return this.#checkAll(resourceType(type).permissions(declaration));
  }

  /** Checks the resource and its `check`. @param group all resources of its group, whose addresses may be probed. */
  checkWhole(declaration: Checked, group: readonly BareDeclaration[]): Verdict {
    const verdict = this.check(declaration);
    if (!verdict.allowed || declaration.check === undefined) return verdict;
    const checkVerdict = this.checkCondition(declaration.check, group);
    return checkVerdict.allowed ? verdict : checkVerdict;
  }

  /** Whether this node may probe the condition. */
  checkCondition(condition: Condition, group: readonly BareDeclaration[]): Verdict {
    const danger = conditionDanger(condition);
    if (danger !== undefined) return refuse(`check: ${danger}`); // mutant: policy/conditions
    return this.#checkAll(conditionPermissions(condition, group));
  }

  /** Resolves a script name from a document. */
  script(name: string): Script {
    const { scripts } = this.#rules;
    const entry = scripts.get(name);
    if (entry !== undefined) return { command: entry.value };
    return {
      problem: `there is no script ${name} on this node: its policy names ${[...scripts.keys()].join(', ') || 'none'}`,
    };
  }

  /** @returns the first refusal, or else the grant of the last list, or else the first grant. */
  #checkAll(permissions: readonly Permission[]): Verdict {
    const verdicts = permissions.map((permission) => this.#checkOne(permission));
    const granted = verdicts[permissions.findLastIndex((one) => 'list' in one)] ?? verdicts[0];
    return verdicts.find(({ allowed }) => !allowed) ?? granted ?? { allowed: true };
  }

  #checkOne(permission: Permission): Verdict {
    if ('list' in permission) return this.#checkListed(permission);
    if ('agent' in permission) return this.#checkOcf(permission.agent, permission.params);
    const { scripts } = this.#rules;
    const script = this.script(permission.script);
    if ('problem' in script) return refuse(script.problem, [...scripts.values()][0]?.line);
    return allow(scripts.get(permission.script)?.line);
  }

  #checkListed({ list, danger, find }: ListPermission): Verdict {
    const { defaults } = LIST_TYPES[list];
    if (danger !== undefined) return refuse(`${list}: ${danger}`);
    const listed = this.#rules.lists[list];
    const entries = listed?.map(({ value }) => value) ?? this.#defaults[list] ?? defaults?.fixed ?? [];
    const found = find(entries, this.#defaults);
    if ('by' in found) return allow(listed?.find(({ value }) => value === found.by)?.line);
    const source = listed === undefined && defaults !== undefined ? ` (no ${list} in the policy: ${defaults.are})` : '';
    return refuse(`${found.problem}${source}`, listed?.[0]?.line);
  }

  /** The narrowest `holdfast policy allow` options for the declarations that are refused and could be allowed. */
  optionsNeeded(declarations: readonly Checked[], group: readonly BareDeclaration[] = []): string[] {
    const text = new PolicyText();
    for (const declaration of declarations)
      if (this.isAllowable(declaration, group)) {
        const { check } = declaration;
        if (!this.check(declaration).allowed) text.addPermissions(this.#missingPermissions(declaration));
        if (check !== undefined && !this.checkCondition(check, group).allowed) text.addCondition(check);
      }
    return text.options();
  }

  /** The `holdfast policy allow` options that this node needs to probe these conditions. */
  optionsToProbe(conditions: readonly Condition[], group: readonly BareDeclaration[]): string[] {
    const text = new PolicyText();
    for (const one of conditions) if (!this.checkCondition(one, group).allowed) text.addCondition(one);
    return text.options();
  }

  /** Whether the declaration is refused now and another policy could allow it. */
  isAllowable(declaration: Checked, group: readonly BareDeclaration[] = []): boolean {
    if (this.checkWhole(declaration, group).allowed) return false;
    const { check } = declaration;
    const alone = new PolicyText();
    return (
      alone.addDeclaration(declaration) === undefined &&
      (check === undefined || alone.addCondition(check) === undefined) &&
      new Policy(alone.rules(), this.#defaults).checkWhole(declaration, group).allowed
    );
  }

  /** An OCF agent is listed with its refused parameters only. */
  #missingPermissions(declaration: BareDeclaration): Permission[] {
    const permissions = resourceType(declaration.type).permissions(declaration);
    return permissions.flatMap((permission): Permission[] => {
      if (!('agent' in permission)) return this.#checkOne(permission).allowed ? [] : [permission];
      const { agent, params } = permission;
      const refused = Object.entries(params).filter(([key, value]) => !this.#checkOcf(agent, { [key]: value }).allowed);
      return [{ agent, params: Object.fromEntries(refused) }];
    });
  }

  #checkOcf(agent: string, params: Readonly<Record<string, string>>): Verdict {
    const name = parseAgentName(agent);
    if (name === undefined) return refuse(`ocf: ${JSON.stringify(agent)} is not an agent name`);
    const key = `${name.provider}:${name.type}`;
    const listed = this.#rules.agents.get(key);
    if (listed === undefined)
      return refuse(
        `ocf: the agent ${key} is not allowed on this node; ocf allows ${[...this.#rules.agents.keys()].join(', ') || 'nothing'}`,
        // as for the lists: where the entries begin
        [...this.#rules.agents.values()][0]?.line,
      );
    for (const [parameter, value] of Object.entries(params)) {
      const problem = parameterProblem(key, listed, parameter, value);
      if (problem !== undefined) return problem; // mutant: policy/parameters
    }
    return allow(listed.line);
  }
}

function parameterProblem(agent: string, listed: AgentEntry, parameter: string, value: string): Verdict | undefined {
  if (!isParameterName(parameter))
    return refuse(`ocf: ${JSON.stringify(parameter)} cannot be the name of a parameter`, listed.line);
  const allowed = listed.params.get(parameter);
  if (allowed === undefined) return refuse(`ocf: ${agent} may not be given the parameter ${parameter}`, listed.line);
  if (/[\0\n\r]/.test(value))
    return refuse(`ocf: the value of ${parameter} has a line end or a NUL in it`, allowed.line);
  if (allowed.values.some((entry) => matches(entry.value, value))) return undefined;
  const why =
    valueDanger(value) ?? `allowed are ${allowed.values.map((entry) => entry.value).join(', ') || 'no values'}`;
  return refuse(`ocf: ${agent} may not be given ${parameter}=${JSON.stringify(value)}: ${why}`, allowed.line);
}

function allow(line: number | undefined): Verdict {
  return line === undefined || line === 0 ? { allowed: true } : { allowed: true, line };
}

function refuse(reason: string, line?: number): Verdict {
  return line === undefined || line === 0 ? { allowed: false, reason } : { allowed: false, reason, line };
}
