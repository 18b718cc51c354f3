/** The resources in `pcs config`. */
import type { Statements } from '../statements.ts';
import { newResource, Unreadable, type WrittenOperation, type WrittenResource } from '../written.ts';
import { annotated, descendants, type Entry, pairsIn } from './outline.ts';
import { readSet } from './values.ts';

const KINDS = new Map<string, WrittenResource['kind']>([
  ['Resource', 'primitive'],
  ['Group', 'group'],
  ['Clone', 'clone'],
  ['Master', 'master'],
  ['Bundle', 'bundle'],
]);
const SETS = new Map<string, 'params' | 'meta' | 'utilization'>([
  ['Attributes', 'params'],
  ['Meta Attrs', 'meta'],
  ['Meta Attributes', 'meta'],
  ['Utilization', 'utilization'],
]);

/** Among the locations, too, a line begins with `Resource:`. */
export function isResource({ label, text }: Entry): boolean {
  return KINDS.has(label) && (label !== 'Resource' || text.endsWith(')'));
}

/** `monitor interval=10s (ID)` up to pcs 0.10; since 0.11 `monitor: ID` with the values on further lines. */
function readOperations(entry: Entry): WrittenOperation[] {
  const operations: (WrittenOperation & { at: { lastLine: number } })[] = [];
  for (const { label, text, line } of [{ ...entry, label: '' }, ...descendants(entry)]) {
    const [first = ''] = text.split(' ', 1);
    const begins = label === '' && first !== '' && !first.includes('=') && !first.startsWith('(');
    if (begins) operations.push({ name: first.replace(/:$/, ''), values: [{ pairs: [], at: line }], at: { ...line } });
    const operation = operations.at(-1);
    if (text === '' || (label !== '' && !first.includes('='))) continue;
    if (operation === undefined) throw new Unreadable(`line ${line.line} names no operation`);
    operation.at.lastLine = line.line;
    if (begins && first.endsWith(':')) continue;
    for (const pair of pairsIn(annotated(begins ? text.slice(first.length).trim() : text).text, line))
      operation.values[0]?.pairs.push(pair);
  }
  return operations;
}

function read(statements: Statements, entry: Entry): void {
  const { text: id, notes } = annotated(entry.text);
  const resource = newResource(KINDS.get(entry.label) ?? 'primitive', id, entry.at);
  if (resource.kind === 'primitive') {
    const [standard, provider, type] = ['class', 'provider', 'type'].map((name) => notes.get(name));
    if (standard === undefined || type === undefined)
      throw new Unreadable('it lacks the class or the type of its agent');
    resource.agent = { standard, ...(standard === 'ocf' && provider && { provider }), type };
  }
  for (const child of entry.children) {
    const part = SETS.get(child.label);
    if (part !== undefined) resource[part].push(readSet(child));
    else if (child.label === 'Operations') resource.operations = resource.operations.concat(readOperations(child));
    else if (child.label === 'Description')
      resource.meta.push({ pairs: [{ name: 'description', value: child.text, at: child.at }], at: child.at });
    else if (isResource(child) && resource.kind !== 'primitive') {
      resource.members.push(annotated(child.text).text);
      readResource(statements, child);
    } else if (resource.kind !== 'bundle') throw new Unreadable(`line ${child.line.line} is no part of a resource`);
    statements.spend(resource.operations.length, child.line);
  }
  if (resource.members.length === 0 && resource.kind !== 'primitive' && resource.kind !== 'bundle')
    throw new Unreadable('no resource is indented below it');
  statements.declare(resource);
}

export function readResource(statements: Statements, entry: Entry): void {
  statements.attempt(entry.at, `${entry.label} ${entry.text.slice(0, 60).split(' ', 1)[0]}`, () =>
    read(statements, entry),
  );
}
