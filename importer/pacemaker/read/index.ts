/** Reads a Pacemaker configuration in any of its four notations. Several files are combined in the order given. */

import type { Finding } from '../../draft.ts';
import type { Source } from '../../source.ts';
import type { Configuration, Node } from '../model.ts';
import { baseName, Changes } from './changes.ts';
import { readCib } from './cib/index.ts';
import { unfolded } from './folded.ts';
import { cibStart, pacemakerKind, withoutColours } from './kind.ts';
import { readPcsConfig } from './pcs-config/index.ts';
import { resolveConstraints } from './resolve/constraints.ts';
import { flatten, modernised } from './resolve/pairs.ts';
import { resolveResources } from './resolve/resources.ts';
import { readScript } from './script/index.ts';
import { promptLength } from './script/steps.ts';
import { isHostName, lineKey, Statements } from './statements.ts';

export interface Reading extends Configuration {
  /** Replaces the reason of a follow-up error, such as an invalid address, by its cause, such as an unknown variable. */
  readonly explained: (finding: Finding) => Finding;
}

function readXmlFile(statements: Statements, file: string, text: string): void {
  const start = cibStart(text) ?? 0;
  const end = text.lastIndexOf('>') + 1;
  const before = text.slice(0, start).split('\n');
  // A prompt may follow the XML; a tag that is cut off may not.
  const after = text.includes('<', end) ? [] : text.slice(end).split('\n');
  const outside = (lines: readonly string[], first: number) => {
    for (const [index, content] of lines.entries()) {
      const at = { file, line: first + index, lastLine: first + index };
      if (content.trim() !== '') {
        if (promptLength(content) !== undefined || /^\s*(?:#|```)|\b(?:cibadmin|cib|xml)\b/.test(content))
          statements.note(at, 'text', 'not needed', 'it is outside the XML');
        else
          statements.reject(
            { old: 'text', what: 'it is outside the XML: remove it, or pass it as a file of its own' },
            at,
          );
      }
    }
  };
  outside(before, 1);
  readCib(statements, text.slice(start, after.length === 0 ? undefined : end), { file, line: before.length });
  if (after.some((line) => line.trim() !== '')) outside(after, text.slice(0, end).split('\n').length);
}

/** @throws ImportError if a file is XML that is not well-formed, or exceeds a limit. */
export function readPacemaker(sources: readonly Source[], hasGivenNodes = false): Reading {
  const statements = new Statements();
  const changes = new Changes(statements);
  for (const { name } of sources) statements.files.add(baseName(name));
  for (const source of sources) {
    const kind = pacemakerKind(source.text);
    const text = unfolded(statements, source.name, withoutColours(source.text), kind);
    // With `--kind pacemaker` the notation may be unrecognised. Every line still gets a verdict.
    if (kind === 'cib' || (kind === undefined && /^\s*</.test(text))) readXmlFile(statements, source.name, text);
    else if (kind === 'pcs-config') readPcsConfig(statements, source.name, text);
    else readScript({ statements, changes, hasGivenNodes }, source.name, text);
  }
  changes.finish();
  const explained = (finding: Finding): Finding => {
    const cause = finding.verdict === 'not possible' && finding.at && statements.causes.get(lineKey(finding.at));
    return cause ? { ...finding, what: cause.what } : finding;
  };
  return {
    ...resolve(statements),
    explained,
    mayBeFenced: sources.some((source) => hasUnreadFencing(statements, source)),
  };
}

const FENCING = /\bstonith[ :"]|\bsbd\b|cluster[ -]init|(?:stonith|fencing)-enabled=["']?(?:[ty1$]|on)/i;

function hasUnreadFencing({ findings }: Statements, { name, text }: Source): boolean {
  // For each line, how many lines up to it mention fencing.
  let count = 0;
  const counts = [0, ...text.split('\n').map((line) => (FENCING.test(line) ? ++count : count))];
  return findings.some(
    ({ verdict, at }) => verdict === 'not possible' && at?.file === name && counts[at.lastLine] !== counts[at.line - 1],
  );
}

/** Builds the model from the collected statements. */
function resolve(statements: Statements): Configuration {
  const nodes = [...statements.nodes.values()].flatMap(({ name, type, declared, at, ...sets }): Node[] => {
    if (!isHostName(name)) {
      if (!name.includes('$')) statements.unknown(at, 'node name', name);
      return [];
    }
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
    levels: statements.levels,
    others: statements.others,
    findings: statements.findings,
  };
}
