import {
  type BareDeclaration,
  type Check,
  type Condition,
  conditionDanger,
  scriptNames,
} from '../../schemas/resources/index.ts';
import { isParameterName, parseAgentName } from '../resources/index.ts';
import { ASKED_BY_DEFAULT, addressesOf } from './asked.ts';
import type { AgentEntry, PolicyError, PolicyRules } from './file.ts';
import { policyInForce } from './in-force.ts';
import { matches, valueDanger } from './rules.ts';
import { PolicyText } from './text.ts';
import { LIST_TYPES, LISTS, type Listed, type ListType, type NodeDefaults } from './types.ts';
import { WAYS_BY_DEFAULT, waysOf } from './ways.ts';

export { PolicyError } from './file.ts';
export { renderPolicy } from './text.ts';

export type Verdict =
  | { readonly allowed: true; readonly line?: number }
  | { readonly allowed: false; readonly reason: string; readonly line?: number };

/** A resource with what is asked about it. */
export type Checked = BareDeclaration & { readonly check?: Check | undefined };

/** The command line of a script, for /bin/sh; or why there is none. */
export type Script = { readonly command: string } | { readonly problem: string };

/** What the administrator of this node allows it to run, whatever the coordinator asks for. A declaration is checked before anything else is done with it. */
export class Policy {
  /** The file whose lines the verdicts name. */
  readonly path: string;
  /** Text of that file. */
  readonly text: string | undefined;
  /** Why the last readable policy is in force instead of policy.yaml. */
  readonly mistake: PolicyError | undefined;
  readonly #rules: PolicyRules;
  readonly #defaults: NodeDefaults;

  constructor(
    rules: PolicyRules,
    defaults: NodeDefaults,
    path = 'policy.yaml',
    { text, mistake }: { readonly text?: string | undefined; readonly mistake?: PolicyError | undefined } = {},
  ) {
    this.#rules = rules;
    this.#defaults = { check: ASKED_BY_DEFAULT, route: WAYS_BY_DEFAULT, ...defaults };
    this.path = path;
    this.text = text;
    this.mistake = mistake;
  }

  /**
   * Reads the policy of a node; without any, the defaults hold.
   * @param remembered the text that was read last.
   * @throws {PolicyError} when nothing may be run.
   */
  static async load(path: string, defaults: NodeDefaults, remembered?: string): Promise<Policy> {
    const { rules, path: from, ...read } = await policyInForce(path, remembered);
    return new Policy(rules, defaults, from, read);
  }

  /** Whether this node may run the resource, with the line of the policy that decided. */
  check(declaration: BareDeclaration): Verdict {
    if (declaration.type === 'ocf') {
      const { agent, params, replicationScript } = declaration;
      const verdict = this.#checkOcf(agent, params);
      const script = replicationScript === undefined ? verdict : this.#checkScripts([replicationScript]);
      return verdict.allowed && !script.allowed ? script : verdict;
    }
    if (declaration.type === 'script') return this.#checkScripts(scriptNames(declaration));
    // it runs nothing but the agent of the instance, which is checked with its own group
    if (declaration.type === 'promote') return { allowed: true };
    const refused = waysOf(declaration).map((way) => this.#checkListed(way));
    return [this.#checkListed(declaration), ...refused].reduce((first, next) => (first.allowed ? next : first));
  }

  /** The same, and whether it may look at the resource's `check`. @param group all resources of its group, whose addresses a check may ask. */
  checkWhole(declaration: Checked, group: readonly BareDeclaration[]): Verdict {
    const verdict = this.check(declaration);
    if (!verdict.allowed || declaration.check === undefined) return verdict;
    const looked = this.checkCondition(declaration.check, group);
    return looked.allowed ? verdict : looked;
  }

  /** Whether this node may look at it. Units, links and echoes tell nothing that others do not see, so they are always allowed. */
  checkCondition(condition: Condition, group: readonly BareDeclaration[]): Verdict {
    const danger = conditionDanger(condition);
    if (danger !== undefined) return refuse(`check: ${danger}`); // mutant: policy/conditions
    switch (condition.kind) {
      case 'http':
      case 'tcp':
        return this.#checkListed({ type: 'check', target: condition, own: addressesOf(group) });
      case 'script':
        return this.#checkScripts([condition.name]);
      default:
        return { allowed: true };
    }
  }

  /** What a document means by the name of a script. */
  script(name: string): Script {
    const { scripts } = this.#rules;
    const entry = scripts.get(name);
    if (entry !== undefined) return { command: entry.value };
    return {
      problem: `there is no script ${name} on this node: its policy names ${[...scripts.keys()].join(', ') || 'none'}`,
    };
  }

  #checkScripts(names: readonly string[]): Verdict {
    const { scripts } = this.#rules;
    for (const name of names) {
      const script = this.script(name);
      if ('problem' in script) return refuse(script.problem, [...scripts.values()][0]?.line);
    }
    return allow(scripts.get(names[0] ?? '')?.line);
  }

  #checkListed(declaration: Listed): Verdict {
    const { type: list } = declaration;
    if (!LISTS.includes(list)) return refuse(`unknown type of resource ${JSON.stringify(list)}`);
    const type: ListType<Listed> = LIST_TYPES[list];
    const danger = type.danger?.(declaration);
    if (danger !== undefined) return refuse(`${list}: ${danger}`);
    const listed = this.#rules.lists[list];
    const entries = listed?.map(({ value }) => value) ?? this.#defaults[list] ?? [];
    const found = type.find(declaration, entries, this.#defaults);
    if ('by' in found) return allow(listed?.find(({ value }) => value === found.by)?.line);
    const source =
      listed === undefined && type.defaults !== undefined ? ` (no ${list} in the policy: ${type.defaults.are})` : '';
    return refuse(`${found.problem}${source}`, listed?.[0]?.line);
  }

  /** The narrowest options of `holdfast policy allow` that allow these declarations. Empty if all are allowed or no policy could allow the others. */
  optionsNeeded(declarations: readonly Checked[], group: readonly BareDeclaration[] = []): string[] {
    const text = new PolicyText();
    for (const declaration of declarations)
      if (this.isAllowable(declaration, group)) {
        const { check } = declaration;
        if (declaration.type !== 'vip') {
          if (!this.check(declaration).allowed) text.addDeclaration(this.#refusedOf(declaration));
        } else
          for (const part of [declaration, ...waysOf(declaration)])
            if (!this.#checkListed(part).allowed) text.addListed(part);
        if (check !== undefined && !this.checkCondition(check, group).allowed) text.addCondition(check);
      }
    return text.options();
  }

  /** The same for conditions that this node is to look at for a group. */
  optionsToLookAt(conditions: readonly Condition[], group: readonly BareDeclaration[]): string[] {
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

  /** For an OCF agent: with only the parameters that are refused; for scripts, with those that there are not. */
  #refusedOf(declaration: BareDeclaration): BareDeclaration {
    if (declaration.type === 'script') {
      const { onStart, onStop } = declaration;
      const unknown = (name: string | undefined) => name !== undefined && !this.#rules.scripts.has(name);
      return { type: 'script', ...(unknown(onStart) ? { onStart } : {}), ...(unknown(onStop) ? { onStop } : {}) };
    }
    if (declaration.type !== 'ocf') return declaration;
    const { replicationScript, ...bare } = declaration;
    const { agent, params } = bare;
    const isScriptMissing = replicationScript !== undefined && !this.#rules.scripts.has(replicationScript);
    const refused = Object.entries(params).filter(([name, value]) => !this.#checkOcf(agent, { [name]: value }).allowed);
    return { ...bare, params: Object.fromEntries(refused), ...(isScriptMissing ? { replicationScript } : {}) };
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
  const danger = valueDanger(value);
  const why =
    danger === undefined
      ? `allowed are ${allowed.values.map((entry) => entry.value).join(', ') || 'no values'}`
      : danger;
  return refuse(`ocf: ${agent} may not be given ${parameter}=${JSON.stringify(value)}: ${why}`, allowed.line);
}

function allow(line: number | undefined): Verdict {
  return line === undefined || line === 0 ? { allowed: true } : { allowed: true, line };
}

function refuse(reason: string, line?: number): Verdict {
  return line === undefined || line === 0 ? { allowed: false, reason } : { allowed: false, reason, line };
}
