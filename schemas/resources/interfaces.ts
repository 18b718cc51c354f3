/** Network interfaces as a document names them: one name for all nodes, or one for each. */
import * as z from 'zod';
import { nameSchema } from '../names.ts';
import { line, type ProblemAt } from './kind.ts';

const interfaceLine = line('the interface').max(127);
export const interfaceSchema = z.union([interfaceLine, z.record(nameSchema, interfaceLine)]);

export function checkInterface(name: string, part: Parameters<ProblemAt>[0], problem: ProblemAt): void {
  if (!/^[A-Za-z0-9._@-]+$/.test(name) || /^(-|\.{1,2}$)/.test(name))
    problem(part, `“${name}” is not the name of a network interface; \`ip -br link\` lists them`);
}

/** @param on the nodes that may run the group, if known. */
export function checkInterfaces(
  interfaces: Readonly<Record<string, string>>,
  on: readonly string[] | undefined,
  problem: ProblemAt,
): void {
  for (const [node, name] of Object.entries(interfaces)) {
    checkInterface(name, ['interface', node], problem);
    if (on?.includes(node) === false)
      problem(['interface', node], `the group does not run on \`${node}\`; its nodes: ${on.join(', ')}`);
  }
  const missing = on?.filter((node) => interfaces[node] === undefined) ?? [];
  if (missing.length > 0)
    problem('interface', `it names no interface for ${missing.join(', ')}, where the group may run too`);
}
