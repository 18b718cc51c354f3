/** Builds the resource tree and expands templates. */
import { isFalse, isTrue } from '../../../resources/index.ts';
import type { Span } from '../../../source.ts';
import type { Group, Operation, Primitive, Resource } from '../../model.ts';
import { OBJECT_STEPS } from '../limits.ts';
import type { Statements } from '../statements.ts';
import { type Agent, encloses, newResource, type PairSet, type WrittenResource } from '../written.ts';
import { flatten, modernised } from './pairs.ts';

/** A placeholder for a resource that is referenced but not declared, so that its group cannot start without it. */
const UNKNOWN_AGENT: Agent = { standard: 'unknown', type: 'undeclared' };

function reportMissing(statements: Statements, owner: WrittenResource, id: string): void {
  const what = `\`${id}\` is not declared, or cannot be used here: add the file that declares it`;
  statements.unsupported(owner.at, `${owner.kind} ${owner.id}`, what);
}

function size(sets: readonly PairSet[]): number {
  return sets.reduce((sum, set) => sum + 1 + set.pairs.length, 0);
}

function operationsOf(statements: Statements, written: WrittenResource, at: Span): Operation[] {
  const { operationsRef: ref } = written;
  const shared = ref === undefined ? undefined : statements.named.operations.get(ref);
  if (ref !== undefined && shared === undefined) reportMissing(statements, written, ref);
  return [...written.operations, ...(shared?.operations ?? [])].map((operation) => {
    if (at !== written.at || shared !== undefined) statements.spend(OBJECT_STEPS * (1 + size(operation.values)), at);
    return { name: operation.name, values: flatten(statements, operation.values).map(modernised), at: operation.at };
  });
}

/** An operation of the resource replaces those of the template with the same name and role. */
function operationKey({ name, values }: Operation): string {
  return `${name} ${values.some((pair) => pair.name === 'role' && pair.value === 'Promoted')}`;
}

function primitiveOf(statements: Statements, written: WrittenResource): Primitive {
  const found = written.template === undefined ? undefined : statements.resources.get(written.template);
  const template = found?.kind === 'template' ? found : undefined;
  if (written.template !== undefined && template === undefined) reportMissing(statements, written, written.template);
  const inherited = (part: 'params' | 'meta' | 'utilization') => {
    if (template === undefined) return flatten(statements, written[part]);
    statements.spend(OBJECT_STEPS * size(template[part]), written.at);
    return flatten(statements, [...template[part], ...written[part]]);
  };
  let operations = operationsOf(statements, written, written.at);
  if (template !== undefined) {
    const own = new Set(operations.map(operationKey));
    const more = operationsOf(statements, template, written.at).filter((one) => !own.has(operationKey(one)));
    operations = [...operations, ...more];
  }
  return {
    kind: 'primitive',
    id: written.id,
    ...(template?.agent ?? written.agent ?? UNKNOWN_AGENT),
    params: inherited('params'),
    meta: inherited('meta').map(modernised),
    utilization: inherited('utilization'),
    operations,
    ...(written.advisedOperations === true && { advisedOperations: true }),
    at: written.at,
  };
}

function mayHold(parent: WrittenResource, child: WrittenResource): boolean {
  return (
    child.kind === 'primitive' || (child.kind === 'group' && (parent.kind === 'clone' || parent.kind === 'master'))
  );
}

export function resolveResources(statements: Statements): Resource[] {
  const owners = new Map<string, WrittenResource>();
  for (const parent of statements.resources.values())
    for (const id of parent.members) {
      const child = statements.resources.get(id);
      if (child !== undefined && mayHold(parent, child) && !owners.has(id)) owners.set(id, parent);
    }

  const membersOf = (parent: WrittenResource): WrittenResource[] =>
    [...new Set(parent.members)].map((id) => {
      const member = owners.get(id) === parent ? statements.resources.get(id) : undefined;
      if (member !== undefined) return member;
      statements.spend(10 * OBJECT_STEPS, parent.at);
      reportMissing(statements, parent, id);
      return newResource('primitive', statements.resources.has(id) ? `${parent.id}:${id}` : id, parent.at);
    });
  const declared = ({ id, at, meta, params }: WrittenResource) => ({
    id,
    meta: flatten(statements, meta).map(modernised),
    params: flatten(statements, params),
    at,
  });
  const childOf = (written: WrittenResource): Primitive | Group =>
    written.kind === 'group'
      ? { kind: 'group', ...declared(written), members: membersOf(written).map((one) => primitiveOf(statements, one)) }
      : primitiveOf(statements, written);

  const resources: Resource[] = [];
  for (const written of statements.resources.values()) {
    const old = `${written.kind} ${written.id}`;
    const asPart = `as a part of ${old}: line ${written.at.line} has the verdict`;
    for (const change of written.changes) statements.note(change.at, change.old, 'over', asPart);
    if (owners.has(written.id)) continue;
    if (written.kind === 'template') {
      statements.note(written.at, old, 'not needed', 'each resource that uses it gets its values');
    } else if (written.kind === 'primitive' || written.kind === 'group') {
      resources.push(childOf(written));
    } else {
      const [child] = membersOf(written);
      const common = declared(written);
      if (written.kind === 'bundle') {
        resources.push({ kind: 'bundle', ...common, ...(child && { child: primitiveOf(statements, child) }) });
      } else if (child === undefined) {
        statements.note(written.at, old, 'not needed', 'it has no resource');
      } else {
        const flag = [...common.meta, ...common.params].find(({ name }) => name === 'promotable');
        if (flag !== undefined && !isTrue(flag.value) && !isFalse(flag.value))
          statements.unknown(flag.at, 'option’s value', flag.name);
        if (flag !== undefined && !encloses(written.at, flag.at))
          statements.note(flag.at, 'promotable', 'over', asPart);
        resources.push({
          kind: 'clone',
          ...common,
          meta: common.meta.filter((pair) => pair !== flag),
          params: common.params.filter((pair) => pair !== flag).map(modernised),
          promotable: written.kind === 'master' || isTrue(flag?.value),
          child: childOf(child),
        });
      }
    }
  }
  return resources;
}
