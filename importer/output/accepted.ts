/** Leaves groups out of a draft until `apply` accepts its document and a policy can allow it. */

import type { ProblemError } from '../../schemas/api/api.ts';
import type { Config } from '../../schemas/document/config.ts';
import { parseDocument } from '../../schemas/document/document.ts';
import { property } from '../../schemas/document/source.ts';
import { MAX_BODY_BYTES, MAX_GROUPS, MAX_RESOURCES_PER_GROUP } from '../../schemas/limits.ts';
import { distinctBy, memoized } from '../collections.ts';
import type { DraftGroup, Finding } from '../draft.ts';
import { ImportError, type Span } from '../source.ts';
import { documentText, groupText, type Head } from './document.ts';
import { policyRejection, type Scripts } from './policy.ts';
import { flow } from './yaml.ts';

export interface Accepted {
  readonly text: string;
  readonly config: Config;
  /** All groups of the draft. */
  readonly groups: readonly DraftGroup[];
  /** Findings about the groups and rules that were left out here. */
  readonly findings: readonly Finding[];
}

/** The other half is reserved for the header and for commented-out groups. */
const MAX_BYTES_OF_GROUPS = MAX_BODY_BYTES / 2;
const DIVIDE = 'divide the groups among several clusters';
const CORRECT = 'correct the group and add it to the document';
const RELATIONS = ['with', 'after', 'near', 'apart'];

/** @throws {ImportError} if the names of the cluster or its nodes are refused. */
export function accepted(head: Head, drafted: readonly DraftGroup[], scripts: Scripts): Accepted {
  const bare = parseDocument(documentText(head, []).text);
  if (!bare.ok)
    throw new ImportError(
      `no document can be written: ${distinctBy(bare.errors, ({ detail }) => detail)
        .map(({ path, detail }) => `${path}: ${detail}`)
        .join('; ')}`,
      'name the nodes with --nodes, and the cluster with --cluster',
    );
  const groups = new Groups(drafted);
  groups.keepWithinLimits();
  for (;;) {
    const all = groups.withoutDanglingRules();
    const { text, origins } = documentText(head, all);
    const parsed = parseDocument(text);
    const before = groups.findings.length;
    if (parsed.ok) {
      for (const group of groups.kept()) {
        const config = parsed.config.groups[group.name];
        const refused = config && policyRejection(config, scripts);
        if (refused === undefined) continue;
        const at = group.resources[refused.resource ?? -1]?.at;
        groups.leaveOut(group.name, `no policy can allow it: ${refused.reason}`, CORRECT, at);
      }
      if (groups.findings.length === before)
        return { text, config: parsed.config, groups: all, findings: groups.findings };
      continue;
    }
    for (const error of parsed.errors) {
      const origin = origins.get(error.line ?? 0);
      if (origin !== undefined) groups.leaveOut(origin.group.name, rejectionText(error), CORRECT, origin.resource?.at);
    }
    if (groups.findings.length > before) continue;
    // no single group is to blame, so the document is too large
    const kept = groups.kept();
    const detail = parsed.errors[0]?.detail;
    if (kept.length === 0) throw new ImportError(`no document can be written: ${detail}`, DIVIDE);
    for (const { name } of kept.slice(Math.floor(0.75 * kept.length))) groups.leaveOut(name, detail ?? '', DIVIDE);
  }
}

function rejectionText({ path, detail }: ProblemError): string {
  const key = /([A-Za-z]\w*)(?:\[\d+\])?$/.exec(path.slice(-100))?.[1];
  return `\`apply\` would refuse ${key === undefined || key === 'resources' ? 'it' : `its \`${key}\``}: ${detail}`;
}

/** The group that an entry of `with`, `after`, `near` or `apart` names. */
const named = (entry: unknown) =>
  typeof entry === 'string' ? entry : (property(entry, 'group') ?? property(entry, 'not'));

const entriesIn = ({ rules }: DraftGroup, relation: string): unknown[] => [property(rules, relation) ?? []].flat();

/** The groups without which this one cannot start. */
function needed(group: DraftGroup): unknown[] {
  const isWaitedFor = (entry: unknown) => property(entry, 'optional') !== true && property(entry, 'only') !== 'stop';
  return [
    ...[...entriesIn(group, 'with'), ...entriesIn(group, 'after').filter(isWaitedFor)].map(named),
    ...group.resources.flatMap(({ written }) => property(written, 'promote') ?? []),
  ];
}

class Groups {
  readonly findings: Finding[] = [];
  readonly #groups = new Map<string, DraftGroup>();
  /** The dependents of each group. */
  readonly #dependents = memoized<unknown, string[]>(() => []);

  constructor(drafted: readonly DraftGroup[]) {
    for (const group of drafted) {
      if (this.#groups.has(group.name)) throw new Error(`the draft has two groups named ${group.name}`);
      this.#groups.set(group.name, group);
      for (const other of needed(group)) this.#dependents(other).push(group.name);
    }
    for (const { name, leftOut } of drafted) if (leftOut !== undefined) this.#leaveOutDependents(name);
  }

  kept(): DraftGroup[] {
    return [...this.#groups.values()].filter(({ leftOut }) => leftOut === undefined);
  }

  /** Leaves out groups beyond the limits, because the parser would reject the whole document. */
  keepWithinLimits(): void {
    let [groups, bytes] = [0, 0];
    for (const group of this.#groups.values()) {
      const { name, resources, leftOut } = group;
      if (leftOut !== undefined) continue;
      if (resources.length > MAX_RESOURCES_PER_GROUP) {
        const reason = `it has ${resources.length} resources, and a group has at most ${MAX_RESOURCES_PER_GROUP}`;
        this.leaveOut(name, reason, 'divide it into groups that are `with` and `after` each other');
      } else if (groups === MAX_GROUPS) this.leaveOut(name, `a cluster has at most ${MAX_GROUPS} groups`, DIVIDE);
      else {
        if (bytes <= MAX_BYTES_OF_GROUPS) bytes += Buffer.byteLength(groupText(group));
        if (bytes <= MAX_BYTES_OF_GROUPS) groups += 1;
        else this.leaveOut(name, `an import writes at most ${MAX_BYTES_OF_GROUPS / 1024} KiB of groups`, DIVIDE);
      }
    }
  }

  /** Leaves out the group and all that need it. Does nothing if it is left out already. */
  leaveOut(name: string, reason: string, next: string, at?: Span): void {
    if (this.#mark(name, reason, next, at)) this.#leaveOutDependents(name);
  }

  #leaveOutDependents(first: string): void {
    const gone = [first];
    for (const name of gone)
      for (const other of this.#dependents(name))
        if (this.#mark(other, `it needs ${first}, which is left out`, 'add them to the document together'))
          gone.push(other);
  }

  #mark(name: string, reason: string, next: string, at?: Span): boolean {
    const group = this.#groups.get(name);
    if (group === undefined || group.leftOut !== undefined) return false;
    this.#groups.set(name, { ...group, leftOut: reason });
    const what = `left out, because ${reason}; ${next}`;
    this.findings.push({ at: at ?? group.at, old: `group ${name}`, verdict: 'not possible', what, group: name });
    return true;
  }

  /** Drops optional rules that refer to a left-out group. @returns all groups. */
  withoutDanglingRules(): DraftGroup[] {
    const dangles = (entry: unknown) => this.#groups.get(String(named(entry)))?.leftOut !== undefined;
    for (const { name, at } of this.kept())
      for (const relation of RELATIONS) {
        const group = this.#groups.get(name);
        const entries = group === undefined ? [] : entriesIn(group, relation);
        if (group === undefined || !entries.some(dangles)) continue;
        for (const entry of entries.filter(dangles)) {
          const what = `dropped, because ${named(entry)} is left out; write it again when you add that group`;
          this.findings.push({ at, old: `${relation}: ${flow(entry)} of ${name}`, verdict: 'not possible', what });
        }
        const rest = entries.filter((entry) => !dangles(entry));
        const rules = { ...group.rules, [relation]: rest.length === 0 ? undefined : rest };
        this.#groups.set(name, { ...group, rules });
      }
    return [...this.#groups.values()];
  }
}
