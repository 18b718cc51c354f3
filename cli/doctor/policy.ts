/** Checks that the node's policy allows the declared resources. The fix is the command that allows them. */
import { dirname } from 'node:path';
import { allowCommand, type Policy, type PolicyError } from '../../node-agent/policy/index.ts';
import { shellWord } from '../../schemas/phrases.ts';
import { conditionText } from '../../schemas/resources/index.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import type { Declared } from './declared.ts';
import { type Finding, findingMaker } from './finding.ts';

export type PolicyFacts = {
  readonly path: string;
  /** `join` writes the policy, so a machine that has not joined has none. */
  readonly joined: boolean;
} & ({ readonly policy: Policy } | { readonly problem: string });

const { ok, warning, error } = findingMaker('policy');

export function policyFindings(facts: PolicyFacts, declared: Declared): Finding[] {
  const { path } = facts;
  if ('problem' in facts) return error(path, facts.problem, `fix ${path}; until then this node runs nothing`);
  const { policy } = facts;
  const fileErrors = policy.fileError === undefined ? [] : fileErrorFinding(path, policy, policy.fileError);
  const needed = declared.groups.flatMap(({ resources }) => policy.optionsNeeded(resources, resources));
  const fix = fixOf(facts, [...new Set(needed)]);
  const refused: Finding[] = [];
  for (const { name, resources } of declared.groups)
    for (const resource of resources) {
      const verdict = policy.checkWhole(resource, resources);
      if (verdict.allowed) continue;
      const where = verdict.line === undefined ? policy.path : `${policy.path}:${verdict.line}`;
      const detail = facts.joined ? `${where}: ${verdict.reason}` : verdict.reason;
      refused.push(...error(`${name}/${resource.id}`, detail, policy.isAllowable(resource, resources) ? fix : NEVER));
    }
  refused.push(...declared.groups.flatMap((group) => refusedNeeds(facts, policy, group)));
  if (refused.length > 0) return [...fileErrors, ...refused];
  const isEmpty = declared.groups.every(({ resources }) => resources.length === 0);
  const detail = isEmpty ? 'nothing is declared for this node' : 'allows everything that is declared here';
  return [...fileErrors, ...ok(policy.path, detail)];
}

/** Reports `needs` that the policy forbids this node to probe, so that it never meets them. */
function refusedNeeds(facts: PolicyFacts, policy: Policy, { name, needs = [], resources }: NodeGroup): Finding[] {
  return needs.flatMap((need) => {
    const verdict = policy.checkCondition(need, resources);
    if (verdict.allowed) return [];
    const options = policy.optionsToProbe([need], resources);
    const detail = `${name} does not start here, as it needs ${conditionText(need)}: ${verdict.reason}`;
    return warning(name, detail, options.length === 0 ? NEVER : fixOf(facts, options));
  });
}

function fileErrorFinding(path: string, { path: copy }: Policy, { line, problem }: PolicyError): Finding[] {
  const what = line === undefined ? problem : `line ${line}: ${problem}`;
  return warning(path, what, `fix ${path}; until then ${copy} applies, the last valid policy`);
}

const NEVER = 'no policy can allow this: change the document';

function fixOf({ path, joined }: PolicyFacts, options: readonly string[]): string {
  if (joined) return allowCommand(options, dirname(path));
  return `join with ${options.map((option) => `--allow ${shellWord(option)}`).join(' ')}`;
}
