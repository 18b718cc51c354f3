/** Reads a Pacemaker configuration in any of its four notations. Several files are combined in the order given. */

import type { Source } from '../../source.ts';
import type { Configuration, Node } from '../model.ts';
import { readCib } from './cib/index.ts';
import { cibStart, pacemakerKind, withoutColours } from './kind.ts';
import { readPcsConfig } from './pcs-config/index.ts';
import { resolveConstraints } from './resolve/constraints.ts';
import { flatten, modernised } from './resolve/pairs.ts';
import { resolveResources } from './resolve/resources.ts';
import { readScript } from './script/index.ts';
import { Statements } from './statements.ts';

function readXmlFile(statements: Statements, file: string, text: string): void {
  const start = cibStart(text) ?? 0;
  const end = text.lastIndexOf('>') + 1;
  const before = text.slice(0, start).split('\n');
  // A prompt may follow the XML; a tag that is cut off may not.
  const after = text.includes('<', end) ? [] : text.slice(end).split('\n');
  const outside = (lines: readonly string[], first: number) => {
    for (const [index, content] of lines.entries()) {
      const at = { file, line: first + index, lastLine: first + index };
      if (content.trim() !== '') statements.note(at, 'text', 'not needed', 'it is outside the XML');
    }
  };
  outside(before, 1);
  readCib(statements, text.slice(start, after.length === 0 ? undefined : end), { file, line: before.length });
  if (after.some((line) => line.trim() !== '')) outside(after, text.slice(0, end).split('\n').length);
}

/** @throws ImportError if a file is XML that is not well-formed, or exceeds a limit. */
export function readPacemaker(sources: readonly Source[]): Configuration {
  const statements = new Statements();
  const names = sources.map(({ name }) => name);
  for (const source of sources) {
    const text = withoutColours(source.text);
    const kind = pacemakerKind(text);
    // With `--kind pacemaker` the notation may be unrecognised. Every line still gets a verdict.
    if (kind === 'cib' || (kind === undefined && /^\s*</.test(text))) readXmlFile(statements, source.name, text);
    else if (kind === 'pcs-config') readPcsConfig(statements, source.name, text);
    else readScript(statements, source.name, text, names);
  }
  return resolve(statements);
}

/** Builds the model from the collected statements. */
function resolve(statements: Statements): Configuration {
  const nodes = [...statements.nodes.values()].flatMap(({ name, type, declared, at, ...sets }): Node[] => {
    const attributes = flatten(statements, sets.attributes);
    const utilization = flatten(statements, sets.utilization);
    return declared || attributes.length + utilization.length > 0 ? [{ name, type, attributes, utilization, at }] : [];
  });
  const resources = resolveResources(statements);
  const top = resources.map(({ id }) => id);
  return {
    name: statements.name,
    nodes,
    properties: flatten(statements, statements.properties),
    resourceDefaults: flatten(statements, statements.resourceDefaults).map(modernised),
    operationDefaults: flatten(statements, statements.operationDefaults).map(modernised),
    resources,
    constraints: resolveConstraints(statements, top),
    others: statements.others,
    findings: statements.findings,
  };
}
