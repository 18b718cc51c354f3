/** Imports a crmsh configuration for the translator's tests. */
import { ok } from 'node:assert/strict';
import { parse } from 'yaml';
import type { Finding, WrittenResource, WrittenRules } from '../../draft.ts';
import { type Output, outputOf } from '../../output/index.ts';
import { importPacemaker } from '../index.ts';

export interface Imported extends Output {
  /** The groups as written in the document. */
  readonly written: Record<string, WrittenRules & { resources: WrittenResource[] }>;
  /** By group, the ids of its resources. */
  readonly members: Record<string, string[]>;
  /** `verdict: what` of the findings about a statement. */
  readonly verdictOn: (old: string) => string;
}

/** @param nodes null: the text declares none. */
export function imported(statements: string, nodes: readonly string[] | null = ['alice', 'bob']): Imported {
  const lines = [...(nodes ?? []).map((node) => `node ${node}`), ...statements.split('\n').map((line) => line.trim())];
  const sources = [{ name: 'cluster.crm', text: `${lines.join('\n')}\n` }];
  const output = outputOf(importPacemaker(sources, { find: () => [] }), sources);
  const verdictOn = (old: string) => {
    const findings: Finding[] = output.findings.filter((finding) => finding.old === old);
    ok(findings.length > 0, `no finding about ${old}`);
    return findings.map(({ verdict, what }) => `${verdict}: ${what}`).join('\n');
  };
  const groups = Object.values(output.config.groups);
  const members = Object.fromEntries(groups.map(({ name, resources }) => [name, resources.map(({ id }) => id)]));
  return {
    ...output,
    members,
    verdictOn,
    get written() {
      return parse(output.document).groups ?? {};
    },
  };
}

/** Primitives that are systemd units of the same names. */
export const units = (...names: string[]) => names.map((name) => `primitive ${name} systemd:${name}`).join('\n');

export const drbd = (name: string, meta = '') =>
  `primitive p_${name} ocf:linbit:drbd params drbd_resource=${name}\nms ms_${name} p_${name} meta notify=true ${meta}`;
