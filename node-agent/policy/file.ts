import { constants } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import {
  Document,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  type Pair,
  parseAllDocuments,
  type YAMLMap,
  type YAMLParseError,
} from 'yaml';
import {
  booleanOf,
  isBlank,
  isExtension,
  isUnset,
  trimParameter,
  withPlainStructure,
} from '../../schemas/document/lenient-yaml.ts';
import { expandAliases } from '../../schemas/document/yaml-aliases.ts';
import { nameSchema } from '../../schemas/names.ts';
import { nearest } from '../../schemas/spelling.ts';
import { plainValue, readText, withPlainLines } from '../../schemas/text.ts';
import { isParameterName, type ListName, parseAgentName, patternProblem } from '../resources/index.ts';
import { errnoOf } from '../system/index.ts';
import { isSecretParameter, type PowerRule, readPower } from './power.ts';
import { LIST_TYPES, LISTS } from './types.ts';

/** One entry of a list, and its line in the file. */
export interface Entry {
  readonly value: string;
  readonly line: number;
}

/** An OCF agent with the values that its parameters may take. */
export interface AgentEntry {
  readonly line: number;
  readonly params: ReadonlyMap<string, { readonly line: number; readonly values: readonly Entry[] }>;
}

/** The parsed policy. An absent list has its defaults. */
export interface PolicyRules {
  /** Whether the file has the key `allow`. */
  readonly hasAllowKey: boolean;
  readonly lists: Readonly<Partial<Record<ListName, readonly Entry[]>>>;
  /** By `provider:type`. */
  readonly agents: ReadonlyMap<string, AgentEntry>;
  /** Command lines by script name. */
  readonly scripts: ReadonlyMap<string, Entry>;
  /** If false, peers may not redirect this node to another coordinator. */
  readonly followsCoordinator?: boolean;
  /** Absent without the key `power`. */
  readonly power?: readonly PowerRule[];
}

/** The file is unusable until an administrator fixes it. */
export class PolicyError extends Error {
  readonly line: number | undefined;
  /** Without path and line. */
  readonly problem: string;

  constructor(path: string, problem: string, line?: number) {
    super(`${path}${line === undefined ? '' : `:${line}`}: ${problem}`);
    this.name = 'PolicyError';
    this.line = line;
    this.problem = problem;
  }
}

const MAX_POLICY_BYTES = 256 * 1024;

/**
 * Reads the file if only root (or the user that runs this) can have written it.
 * @returns undefined if there is none.
 * @throws {PolicyError}
 */
export async function readPolicyFile(path: string): Promise<string | undefined> {
  await using file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK).catch(
    (error: unknown) => {
      if (errnoOf(error) === 'ENOENT') return undefined;
      if (errnoOf(error) === 'ELOOP') throw new PolicyError(path, 'is a symbolic link; put the file itself there');
      throw new PolicyError(path, `cannot be read (${errnoOf(error)})`);
    },
  );
  if (file === undefined) return undefined;
  const foreign = (why: string) => new PolicyError(path, `refused: ${why}`);
  // stat the open file, so that it cannot be replaced between check and read
  const found = await file.stat();
  if (!found.isFile()) throw new PolicyError(path, 'is not a regular file');
  for (const [what, stats] of [[path, found] as const, [dirname(path), await stat(dirname(path))] as const]) {
    if (stats.uid !== 0 && stats.uid !== process.geteuid?.())
      throw foreign(`${what} belongs to uid ${stats.uid}; chown root ${what}`);
    // mutant: policy/foreign
    if ((stats.mode & 0o022) !== 0) throw foreign(`${what} can be written by group or others; chmod go-w ${what}`);
  }
  if (found.size > MAX_POLICY_BYTES) throw new PolicyError(path, `is larger than ${MAX_POLICY_BYTES} bytes`);
  const read = readText(await file.readFile());
  if (!read.ok) throw new PolicyError(path, `is ${read.detail}`, read.line);
  return withPlainLines(read.text);
}

/** True if a key has no value. */
export const isEmptyNode = (node: unknown): boolean => node === null || (isScalar(node) && node.value === null);

/** @returns undefined if the text is invalid. */
export function rulesIn(text: string, path: string): PolicyRules | undefined {
  try {
    return parsePolicy(text, path);
  } catch (error) {
    if (error instanceof PolicyError) return undefined;
    throw error;
  }
}

/** Reads YAML as leniently as a cluster document. @throws {PolicyError} for the first syntax error. */
export function readYaml(text: string, path: string, problemOf = ({ message }: YAMLParseError) => message) {
  const lineCounter = new LineCounter();
  const all = parseAllDocuments(withPlainStructure(text), { lineCounter, uniqueKeys: true, prettyErrors: false });
  const [document = new Document(null), second]: Document[] = all.filter((one) => !isBlank(one));
  const [error] = document.errors;
  if (error !== undefined) throw new PolicyError(path, problemOf(error), lineCounter.linePos(error.pos[0]).line);
  const lineOf = (node: unknown) => (isNode(node) && node.range ? lineCounter.linePos(node.range[0]).line : undefined);
  if (second !== undefined)
    throw new PolicyError(
      path,
      'a second document begins here; merge it into the first one',
      lineCounter.linePos(second.range?.[0] ?? 0).line,
    );
  const aliasError = expandAliases(document);
  if (aliasError !== undefined) throw new PolicyError(path, aliasError.detail, lineOf(aliasError.node));
  const { contents } = document;
  if (isMap(contents)) contents.items = contents.items.filter(({ key }) => !isExtension(String(key)));
  return { document, lineOf };
}

export function unknownKeyText(key: string, known: readonly string[], separator = ', '): string {
  const near = nearest(key, known);
  return `unknown key ${key}; ${near === undefined ? `known are ${known.join(separator)}` : `did you mean ${near}?`}`;
}

const DUPLICATE_KEY = 'duplicate key; merge its entries into the first one';

function yamlProblem({ code, message }: YAMLParseError): string {
  return code === 'DUPLICATE_KEY' ? DUPLICATE_KEY : message;
}

/** The parser's messages can quote the source, so one about a line with a secret is replaced. */
function readPolicyYaml(text: string, path: string) {
  try {
    return readYaml(text, path, yamlProblem);
  } catch (error) {
    if (!(error instanceof PolicyError) || error.line === undefined || error.problem === DUPLICATE_KEY) throw error;
    // a value may be on the line after its key
    const source = text.split('\n').slice(0, error.line).slice(-2).join(' ');
    if (!source.split(/[^\w-]+/).some(isSecretParameter)) throw error;
    throw new PolicyError(path, 'invalid YAML near a secret; check the quotes, brackets and indentation', error.line);
  }
}

/**
 * Unknown keys are errors: a misspelt one would silently allow or refuse something else.
 * @param path for messages.
 * @throws {PolicyError} with the line.
 */
export function parsePolicy(text: string, path: string): PolicyRules {
  const { document, lineOf } = readPolicyYaml(text, path);
  const fail = (problem: string, node: unknown): never => {
    throw new PolicyError(path, problem, lineOf(node));
  };

  /** The source text of a scalar, so that `1` or `true` among a parameter's values matches literally. */
  const textOf = (node: unknown): string => {
    if (!isScalar(node) || node.value === null) return fail('a single value was expected', node);
    return typeof node.value === 'string' ? node.value : (node.source ?? String(node.value));
  };
  const entryOf = (node: unknown): Entry => ({ value: textOf(node), line: lineOf(node) ?? 0 });
  const listOf = (node: unknown): Entry[] => (isSeq(node) ? node.items.map(entryOf) : [entryOf(node)]);
  const mapOf = (node: unknown, what: string): YAMLMap =>
    isMap(node) ? node : fail(`${what} must be a map of names to values`, node);
  const keyOf = ({ key }: Pair) => plainValue(textOf(key));
  const pairsOf = (node: unknown, what: string) => {
    const pairs = isEmptyNode(node) ? [] : mapOf(node, what).items;
    for (const [, repeated] of Map.groupBy(pairs, keyOf).values())
      if (repeated !== undefined) fail(DUPLICATE_KEY, repeated.key);
    return pairs;
  };
  const isSet = ({ value }: Pair) => !isUnset(value);
  const knownKey = (pair: Pair, known: readonly string[]): string => {
    const key = keyOf(pair);
    if (known.includes(key)) return key;
    return fail(unknownKeyText(key, known), pair.key);
  };

  const lists: Partial<Record<ListName, readonly Entry[]>> = {};
  const agents = new Map<string, AgentEntry>();
  const readAgent = (pair: Pair) => {
    const written = keyOf(pair);
    const name = parseAgentName(written);
    if (name === undefined)
      return fail(`${JSON.stringify(written)} is not an agent name such as heartbeat:nginx`, pair.key);
    const key = `${name.provider}:${name.type}`;
    if (agents.has(key)) fail(`${key} is listed twice`, pair.key);
    const params = new Map<string, { line: number; values: readonly Entry[] }>();
    for (const parameter of pairsOf(pair.value, key).filter(isSet)) {
      const parameterName = keyOf(parameter);
      if (!isParameterName(parameterName))
        fail(`${JSON.stringify(parameterName)} cannot be the name of a parameter`, parameter.key);
      if (isEmptyNode(parameter.value)) fail('a single value was expected', parameter.key);
      for (const value of isSeq(parameter.value) ? parameter.value.items : [parameter.value]) trimParameter(value);
      const values = listOf(parameter.value);
      for (const entry of values) {
        const problem = patternProblem(entry.value);
        if (problem !== undefined) throw new PolicyError(path, problem, entry.line);
      }
      params.set(parameterName, { line: lineOf(parameter.key) ?? 0, values });
    }
    agents.set(key, { line: lineOf(pair.key) ?? 0, params });
    return undefined;
  };

  const scripts = new Map<string, Entry>();
  let hasAllowKey = false;
  let power: PowerRule[] | undefined;
  let followsCoordinator = true;
  for (const top of pairsOf(document.contents, 'the policy')) {
    const key = knownKey(top, ['allow', 'scripts', 'followCoordinator', 'power']);
    if (key === 'power') {
      power = isEmptyNode(top.value)
        ? []
        : readPower(top.value, (node) => `${path}:${lineOf(node) ?? lineOf(top.key)}`);
      continue;
    }
    if (key === 'followCoordinator') {
      const value = isScalar(top.value) ? booleanOf(plainValue(String(top.value.value))) : undefined;
      followsCoordinator = value ?? fail('followCoordinator is true or false', top.key);
      continue;
    }
    if (key === 'scripts') {
      for (const { key, value } of pairsOf(top.value, 'scripts').filter(isSet)) {
        const name = plainValue(textOf(key));
        const entry = isEmptyNode(value) ? fail(`${name} has no command`, key) : entryOf(value);
        const problem = scriptProblem(name, entry.value);
        if (problem !== undefined) fail(problem, key);
        scripts.set(name, entry);
      }
      continue;
    }
    hasAllowKey = true;
    for (const pair of pairsOf(top.value, 'allow')) {
      const key = knownKey(pair, [...LISTS, 'ocf']);
      const list = LISTS.find((name) => name === key);
      if (list === undefined) {
        for (const agent of pairsOf(pair.value, 'ocf')) readAgent(agent);
        continue;
      }
      // `null` means absent, as in the document, unless that would allow the list's defaults.
      if (!isSet(pair) && LIST_TYPES[list].defaults === undefined) continue;
      if (isEmptyNode(pair.value))
        return fail(`${list} is empty; write \`${list}: []\` to allow none, or leave it out`, pair.key);
      const entries = listOf(pair.value).map((entry) => ({ ...entry, value: plainValue(entry.value) }));
      for (const entry of entries) {
        const problem = LIST_TYPES[list].entryProblem(entry.value);
        if (problem !== undefined) throw new PolicyError(path, problem, entry.line);
      }
      lists[list] = entries;
    }
  }
  return {
    hasAllowKey,
    lists,
    agents,
    scripts,
    ...(power && { power }),
    ...(followsCoordinator ? {} : { followsCoordinator }),
  };
}

/** @returns why the name or the command is invalid. */
export function scriptProblem(name: string, command: string): string | undefined {
  if (!nameSchema.safeParse(name).success)
    return `${JSON.stringify(name)} cannot be the name of a script: lower-case letters, digits, and . _ - between them`;
  if (command.trim() === '') return `${name} has no command`;
  return command.includes('\0') ? 'a NUL cannot be in a command' : undefined;
}
