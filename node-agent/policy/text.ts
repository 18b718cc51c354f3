import { type BareDeclaration, type Condition, scriptNames } from '../../schemas/resources/index.ts';
import { isParameterName, parseAgentName } from '../resources/index.ts';
import { ASKED_BY_DEFAULT } from './asked.ts';
import { PolicyError, type PolicyRules, parsePolicy } from './file.ts';
import { parameterWord, readAllowed } from './option.ts';
import { literalEntry, patternProblem } from './rules.ts';
import { LIST_TYPES, LISTS, type Listed, type ListName, type ListType } from './types.ts';
import { WAYS_BY_DEFAULT, waysOf } from './ways.ts';

/** Collects entries for a policy file, in order and without duplicates. */
export class PolicyText {
  readonly #lists = new Map<ListName, Set<string>>();
  readonly #agents = new Map<string, Map<string, Set<string>>>();
  readonly #scripts = new Map<string, string>();

  addEntry(list: ListName, value: string): void {
    this.#lists.set(list, (this.#lists.get(list) ?? new Set()).add(value));
  }

  addAgent(agent: string): void {
    if (!this.#agents.has(agent)) this.#agents.set(agent, new Map());
  }

  addParameter(agent: string, name: string, values: readonly string[]): void {
    this.addAgent(agent);
    const params = this.#agents.get(agent);
    params?.set(name, new Set([...(params.get(name) ?? []), ...values]));
  }

  addScript(name: string, command: string): void {
    this.#scripts.set(name, command);
  }

  /** Adds the narrowest entries that allow the declaration, without its check. @returns why none can. */
  addDeclaration(declaration: BareDeclaration): string | undefined {
    if (declaration.type === 'script') {
      for (const name of scriptNames(declaration)) this.addScript(name, COMMAND);
      return undefined;
    }
    if (declaration.type === 'ocf') {
      if (declaration.replicationScript !== undefined) this.addScript(declaration.replicationScript, COMMAND);
      return this.#addAgentOf(declaration);
    }
    if (declaration.type === 'promote') return undefined;
    for (const way of waysOf(declaration)) this.addListed(way);
    return this.addListed(declaration);
  }

  /** The same for what is looked at. */
  addCondition(condition: Condition): string | undefined {
    if (condition.kind === 'http' || condition.kind === 'tcp')
      return this.addListed({ type: 'check', target: condition, own: [] });
    if (condition.kind === 'script') this.addScript(condition.name, COMMAND);
    return undefined;
  }

  /** The same for what a list decides about. */
  addListed(declaration: Listed): string | undefined {
    const { type: list } = declaration;
    const type: ListType<Listed> = LIST_TYPES[list];
    const entry = type.entryFor(declaration);
    const problem = entry.includes('*') ? `${JSON.stringify(entry)} has a * in it` : type.entryProblem(entry);
    if (problem === undefined) this.addEntry(list, entry);
    return problem === undefined ? undefined : `${list}: ${problem}`;
  }

  #addAgentOf({ agent: written, params }: Extract<BareDeclaration, { type: 'ocf' }>): string | undefined {
    const name = parseAgentName(written);
    if (name === undefined) return `ocf: ${JSON.stringify(written)} is not an agent name`;
    const agent = `${name.provider}:${name.type}`;
    this.addAgent(agent);
    for (const [parameter, value] of Object.entries(params)) {
      const problem = patternProblem(literalEntry(value));
      if (!isParameterName(parameter)) return `ocf: ${JSON.stringify(parameter)} cannot be the name of a parameter`;
      if (problem !== undefined) return `ocf: ${parameter}=${JSON.stringify(value)}: ${problem}`;
      this.addParameter(agent, parameter, [literalEntry(value)]);
    }
    return undefined;
  }

  /** The rules that a node reads from this text. */
  rules(): PolicyRules {
    return parsePolicy(['allow:', ...this.lines(), ...this.scriptLines()].join('\n'), 'policy.yaml');
  }

  has(list: ListName | 'ocf'): boolean {
    return list === 'ocf' ? this.#agents.size > 0 : this.#lists.has(list);
  }

  /** What `--allow` of `join` and `holdfast policy allow` take. */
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

  /** The YAML of `scripts`, beside `allow`. Empty: there are none. */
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
    if (!this.has(list)) return [];
    if (list !== 'ocf') return [`  ${list}: ${flow(this.#lists.get(list) ?? [])}`];
    const agents = [...this.#agents].map(([agent, params]) => {
      const values = [...params].map(([name, allowed]) => `${name}: ${flow(allowed)}`);
      return `    ${JSON.stringify(agent)}: ${values.length === 0 ? '{}' : `{ ${values.join(', ')} }`}`;
    });
    return ['  ocf:', ...agents];
  }
}

/** Stands where only the administrator knows what to write. */
const COMMAND = 'COMMAND';

/** A string in YAML, quoted unless every reader takes it for a plain word. */
export function scalar(value: string): string {
  const word = /^[A-Za-z][A-Za-z0-9_.-]*$/.test(value) && !/^(?:true|false|null|yes|no|on|off|y|n)$/i.test(value);
  return word ? value : JSON.stringify(value);
}

type Described = Pick<ListType<never>, 'meaning' | 'example' | 'defaults'>;

const OCF: Described = {
  meaning:
    'OCF agents, with the values that each parameter may take. A parameter that is not listed is refused: some run what they are given as root.',
  example: 'ocf: { "heartbeat:nginx": { configfile: ["/etc/nginx/*"] } }',
};

/**
 * The policy file that `holdfast join` writes from its `--allow` options (`vip=192.0.2.0/24`, `service=mariadb.service`,
 * `ocf=heartbeat:nginx:configfile=/etc/nginx/*`), commented for the administrator who edits it next.
 * @throws {PolicyError} naming the option that cannot be taken.
 */
export function renderPolicy(allow: readonly string[]): string {
  const text = new PolicyText();
  for (const option of allow) {
    const problem = addOption(text, option);
    if (problem !== undefined) throw new PolicyError(`--allow ${option}`, problem);
  }
  const body = ([...LISTS, 'ocf'] as const).flatMap((list) => {
    const { meaning, example, defaults }: Described = list === 'ocf' ? OCF : LIST_TYPES[list];
    const lines = text.linesOf(list);
    const leftOut = defaults === undefined ? '' : ` Left out: ${defaults.are}.`;
    return [`  # ${meaning}${leftOut}`, ...(lines.length === 0 ? [`  # ${example}`] : lines)];
  });
  const scripts = text.scriptLines();
  return [
    '# What Holdfast may run on this node. Whatever the coordinator asks for, nothing else is executed.',
    '# Only root may write this file. What the present configuration would need and is not allowed here: holdfast doctor.',
    'allow:',
    ...body,
    '# Commands that the document may name, as `check: { script: replication }`. /bin/sh runs them, as root.',
    ...(scripts.length === 0 ? ['# scripts: { replication: "/usr/local/sbin/replicates" }'] : scripts),
    '',
  ].join('\n');
}

function addOption(text: PolicyText, option: string): string | undefined {
  const allowed = readAllowed(option);
  if ('problem' in allowed) return allowed.problem;
  if ('script' in allowed) text.addScript(allowed.script, allowed.command);
  else if ('list' in allowed) {
    // what is asked at another address is asked besides
    if (allowed.list === 'check') for (const usual of ASKED_BY_DEFAULT) text.addEntry('check', usual);
    if (allowed.list === 'route') for (const usual of WAYS_BY_DEFAULT) text.addEntry('route', usual);
    text.addEntry(allowed.list, allowed.value);
  } else if (allowed.parameter === undefined) text.addAgent(allowed.agent);
  else text.addParameter(allowed.agent, allowed.parameter.name, [allowed.parameter.value]);
  return undefined;
}
