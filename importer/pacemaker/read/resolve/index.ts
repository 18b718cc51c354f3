/** Makes the model of what the readers collected. */
import type { Configuration, Node } from '../../model.ts';
import type { Statements } from '../statements.ts';
import { resolveConstraints } from './constraints.ts';
import { flatten, present } from './pairs.ts';
import { resolveResources } from './resources.ts';

export function resolve(statements: Statements): Configuration {
  const nodes = [...statements.nodes.values()].flatMap(({ name, type, declared, at, ...sets }): Node[] => {
    const attributes = flatten(statements, sets.attributes);
    const utilization = flatten(statements, sets.utilization);
    return declared || attributes.length + utilization.length > 0 ? [{ name, type, attributes, utilization, at }] : [];
  });
  const resources = resolveResources(statements);
  const top = resources.map(({ id }) => id);
  return {
    ...(statements.name !== undefined && { name: statements.name }),
    nodes,
    properties: flatten(statements, statements.properties),
    resourceDefaults: flatten(statements, statements.resourceDefaults).map(present),
    operationDefaults: flatten(statements, statements.operationDefaults).map(present),
    resources,
    constraints: resolveConstraints(statements, top),
    others: statements.others,
    findings: statements.findings,
  };
}
