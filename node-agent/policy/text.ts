import type { BareDeclaration, Condition } from '../../schemas/resources/index.ts';
import {
  type AgentPermission,
  type AllowList,
  isParameterName,
  type ListName,
  literalEntry,
  type Permission,
  parseAgentName,
  patternProblem,
  resourceType,
} from '../resources/index.ts';
import { PolicyError, type PolicyRules, parsePolicy } from './file.ts';
import { type Allowed, parameterWord, readAllowed } from './option.ts';
import { conditionPermissions } from './probe-targets.ts';
import { LIST_TYPES, LISTS } from './types.ts';

/** Collects entries for a policy file, in order and without duplicates. */
export class PolicyText {
  readonly #lists = new Map<ListName, Set<string>>();
  readonly #agents = new Map<string, Map<string, Set<string>>>();
  readonly #scripts = new Map<string, string>();

  add(allowed: Allowed): undefined {
    if ('script' in allowed) this.addScript(allowed.script, allowed.command);
    else if ('list' in allowed) addValue(this.#lists, allowed.list, allowed.value);
    else {
      const params = this.#agents.get(allowed.agent) ?? new Map();
      this.#agents.set(allowed.agent, params);
      if (allowed.parameter !== undefined) addValue(params, allowed.parameter.name, allowed.parameter.value);
    }
  }

  addScript(name: string, command: string): void {
    this.#scripts.set(name, command);
  }

  /** Adds the narrowest entries that allow the declaration, without its check. @returns why none can. */
  addDeclaration(declaration: BareDeclaration): string | undefined {
    return this.addPermissions(resourceType(declaration.type).permissions(declaration));
  }

  /** Like `addDeclaration`, for a check or a need. */
  addCondition(condition: Condition): string | undefined {
    return this.addPermissions(conditionPermissions(condition, []));
  }

  addPermissions(permissions: readonly Permission[]): string | undefined {
    return permissions.map((permission) => this.#addPermission(permission)).find((problem) => problem !== undefined);
  }

  #addPermission(permission: Permission): string | undefined {
    if ('agent' in permission) return this.#addAgentOf(permission);
    if ('script' in permission) return this.add({ ...permission, command: COMMAND });
    const { list, entry } = permission;
    const type = LIST_TYPES[list];
    const problem = entry.includes('*') ? `${JSON.stringify(entry)} has a * in it` : type.entryProblem(entry);
    return problem === undefined ? this.add({ list, value: entry }) : `${list}: ${problem}`;
  }

  #addAgentOf({ agent: written, params }: AgentPermission): string | undefined {
    const name = parseAgentName(written);
    if (name === undefined) return `ocf: ${JSON.stringify(written)} is not an agent name`;
    const agent = `${name.provider}:${name.type}`;
    this.add({ agent });
    for (const [parameter, value] of Object.entries(params)) {
      const problem = patternProblem(literalEntry(value));
      if (!isParameterName(parameter)) return `ocf: ${JSON.stringify(parameter)} cannot be the name of a parameter`;
      if (problem !== undefined) return `ocf: ${parameter}=${JSON.stringify(value)}: ${problem}`;
      this.add({ agent, parameter: { name: parameter, value: literalEntry(value) } });
    }
    return undefined;
  }

  /** The rules that a node reads from this text. */
  rules(): PolicyRules {
    return parsePolicy(['allow:', ...this.lines(), ...this.scriptLines()].join('\n'), 'policy.yaml');
  }

  /** The entries as arguments of `join --allow` and `holdfast policy allow`. */
  options(): string[] {
    const lists = [...this.#lists].flatMap(([list, values]) => [...values].map((value) => `${list}=${value}`));
    const agents = [...this.#agents].flatMap(([agent, params]) => {
      const each = [...params].flatMap(([name, values]) =>
        [...values].map((value) => `ocf=${agent}:${name}=${parameterWord(value)}`),
      );
      return each.length === 0 ? [`ocf=${agent}`] : each;
    });
    return [...lists, ...agents, ...[...this.#scripts].map(([name, command]) => `script=${name}=${command}`)];
  }

  /** The YAML of the top-level key `scripts`. Empty if there are no scripts. */
  scriptLines(): string[] {
    if (this.#scripts.size === 0) return [];
    return [
      'scripts:',
      ...[...this.#scripts].map(([name, command]) => `  ${scalar(name)}: ${JSON.stringify(command)}`),
    ];
  }

  /** The YAML below `allow:`. */
  lines(): string[] {
    return [...LISTS, 'ocf' as const].flatMap((list) => this.linesOf(list));
  }

  linesOf(list: ListName | 'ocf'): string[] {
    const flow = (values: Iterable<string>) => `[${[...values].map(scalar).join(', ')}]`;
    if (list === 'ocf' ? this.#agents.size === 0 : !this.#lists.has(list)) return [];
    if (list !== 'ocf') return [`  ${list}: ${flow(this.#lists.get(list) ?? [])}`];
    const agents = [...this.#agents].map(([agent, params]) => {
      const values = [...params].map(([name, allowed]) => `${name}: ${flow(allowed)}`);
      return `    ${JSON.stringify(agent)}: ${values.length === 0 ? '{}' : `{ ${values.join(', ')} }`}`;
    });
    return ['  ocf:', ...agents];
  }
}

const addValue = <Key>(map: Map<Key, Set<string>>, key: Key, value: string) =>
  map.set(key, (map.get(key) ?? new Set<string>()).add(value));

/** A placeholder that the administrator must replace. */
const COMMAND = 'COMMAND';

/** A YAML string, quoted unless every parser reads it as plain text. */
export function scalar(value: string): string {
  const word = /^[A-Za-z][A-Za-z0-9_.-]*$/.test(value) && !/^(?:true|false|null|yes|no|on|off|y|n)$/i.test(value);
  return word ? value : JSON.stringify(value);
}

type Described = Pick<AllowList, 'meaning' | 'example' | 'defaults'>;

const OCF: Described = {
  meaning:
    'OCF agents, with the values that each parameter may take. A parameter that is not listed is refused: some agents run parameter values as root.',
  example: 'ocf: { "heartbeat:nginx": { configfile: ["/etc/nginx/*"] } }',
};

/**
 * The commented policy file that `holdfast join` writes from its `--allow` options (`vip=192.0.2.0/24`,
 * `service=mariadb.service`, `ocf=heartbeat:nginx:configfile=/etc/nginx/*`).
 * @throws {PolicyError} naming the invalid option.
 */
export function renderPolicy(allow: readonly string[]): string {
  const text = new PolicyText();
  for (const option of allow) {
    const allowed = readAllowed(option);
    if ('problem' in allowed) throw new PolicyError(`--allow ${option}`, allowed.problem);
    // an entry adds to the fixed defaults
    if ('list' in allowed)
      for (const value of LIST_TYPES[allowed.list].defaults?.fixed ?? []) text.add({ ...allowed, value });
    text.add(allowed);
  }
  const body = ([...LISTS, 'ocf'] as const).flatMap((list) => {
    const { meaning, example, defaults }: Described = list === 'ocf' ? OCF : LIST_TYPES[list];
    const lines = text.linesOf(list);
    const defaultNote = defaults === undefined ? '' : ` Default: ${defaults.are}.`;
    return [`  # ${meaning}${defaultNote}`, ...(lines.length === 0 ? [`  # ${example}`] : lines)];
  });
  const scripts = text.scriptLines();
  return [
    '# What Holdfast may run on this node. Whatever the coordinator asks for, nothing else is executed.',
    '# Only root may write this file. holdfast doctor lists the entries that the current configuration still needs.',
    'allow:',
    ...body,
    '# Commands that the document may name, as `check: { script: replication }`. /bin/sh runs them, as root.',
    ...(scripts.length === 0 ? ['# scripts: { replication: "/usr/local/sbin/replicates" }'] : scripts),
    '',
  ].join('\n');
}
