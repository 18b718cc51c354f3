/** Test helpers that build drafts and check the generated policies. */
import { parsePolicy } from '../../../node-agent/policy/file.ts';
import { Policy } from '../../../node-agent/policy/index.ts';
import type { Draft, DraftGroup, WrittenResource } from '../../draft.ts';
import type { Span } from '../../source.ts';
import { type Output, outputOf } from '../output.ts';
import { rejectionBy } from '../policy.ts';

export const at = (line: number, lastLine = line): Span => ({ file: 'old.conf', line, lastLine });

/** The resources are on lines 11, 12 and so on. */
export function group(name: string, written: readonly WrittenResource[], more: Partial<DraftGroup> = {}): DraftGroup {
  const resources = written.map((one, index) => ({ written: one, old: [], at: at(11 + index) }));
  return { name, rules: {}, comments: {}, resources, at: at(10), ...more };
}

/** The output for a cluster of alice and bob. @param text the source file. */
export function written(draft: Partial<Draft>, text = '\n'.repeat(20)): Output {
  const nodes = ['alice', 'bob'].map((name) => ({ name, old: name }));
  const empty = { cluster: 'shop', nodes, groups: [], scripts: [], files: [], steps: [], findings: [] };
  return outputOf({ ...empty, ...draft }, [{ name: 'old.conf', text }]);
}

/** The policies' rejections, assuming each node has all DRBD resources and the subnets of interface-less addresses. */
export function rejections({ config, policies }: Output): string[] {
  const groups = Object.values(config.groups);
  const resources = groups.flatMap((one) => one.resources);
  const defaults = {
    drbd: resources.flatMap((one) => (one.type === 'drbd' ? [one.resource] : [])),
    vip: resources.flatMap((one) => (one.type === 'vip' && one.interface === undefined ? [one.address] : [])),
  };
  return config.nodes.flatMap((node) => {
    const rules = parsePolicy(policies.get(node) ?? '', `${node}.yaml`);
    const policy = new Policy(rules, defaults);
    const own = groups.filter(({ on }) => on.includes(node));
    return [
      ...own.flatMap((one) => rejectionBy(policy, one)?.reason ?? []),
      ...(rules.power ?? []).flatMap(({ problem }) => problem ?? []),
    ];
  });
}
