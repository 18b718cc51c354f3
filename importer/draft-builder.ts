/** Collects the parts of a draft while a translator works. */

import { MAX_GROUPS, MAX_NODES } from '../schemas/limits.ts';
import type { Draft, DraftFile, DraftGroup, DraftNode, DraftScript, Finding, Step, Verdict } from './draft.ts';
import { Names } from './names.ts';
import { ImportError, type Span } from './source.ts';

/** A text for each node, by the node's name. */
export type ByNode = ReadonlyMap<string, string>;

/** The longest `old` of a finding. */
const MAX_OLD_LENGTH = 120;

export class DraftBuilder {
  readonly nodes: readonly DraftNode[];
  readonly groupNames = new Names();
  readonly unitNames = new Names();
  readonly #groups: DraftGroup[] = [];
  readonly #scripts: DraftScript[] = [];
  readonly #scriptNames = new Names();
  /** Script names by content, so that groups share identical scripts. */
  readonly #scriptsByContent = new Map<string, string>();
  readonly #files: DraftFile[] = [];
  readonly #steps = new Map<string, Step>();
  /** Keyed by content, because a file that several nodes share is read once per node. */
  readonly #findings = new Map<string, Finding>();

  /** @param nodes the old node names. @throws {ImportError} if there are too many nodes. */
  constructor(nodes: readonly string[]) {
    if (nodes.length > MAX_NODES)
      throw new ImportError(
        `there are ${nodes.length} nodes, and a cluster has at most ${MAX_NODES}`,
        'import the files of one cluster at a time',
      );
    const names = new Names();
    this.nodes = nodes.map((old) => ({ name: names.take(old), old }));
  }

  note(at: Span | undefined, old: string, verdict: Verdict, what: string, group?: string): void {
    const short = old.length > MAX_OLD_LENGTH ? `${old.slice(0, MAX_OLD_LENGTH - 1)}…` : old;
    const key = [at?.file, at?.line, at?.lastLine, short, what, group].join('\n');
    if (!this.#findings.has(key)) this.#findings.set(key, { at, old: short, verdict, what, group });
  }

  /** Records a difference in behaviour that belongs to no line. */
  differs(old: string, what: string): void {
    this.note(undefined, old, 'differently', what);
  }

  add(findings: readonly Finding[], group?: string): void {
    for (const { at, old, verdict, what } of findings) this.note(at, old, verdict, what, group);
  }

  /** @throws {ImportError} if there are too many groups. */
  group(group: DraftGroup): void {
    if (this.#groups.length === MAX_GROUPS)
      throw new ImportError(
        `this would be group ${MAX_GROUPS + 1}, and a cluster has at most ${MAX_GROUPS}`,
        'merge groups that move together, or split the configuration into several clusters',
        group.at,
      );
    this.#groups.push(group);
  }

  step(why: string, command?: string): void {
    this.#steps.set(`${why}\n${command}`, { why, command });
  }

  /** Adds a script to the nodes' policies. @returns the script's name in the document. */
  script(wanted: string, commands: ByNode): string {
    const content = JSON.stringify([wanted, ...[...commands].sort()]);
    const known = this.#scriptsByContent.get(content);
    if (known !== undefined) return known;
    const name = this.#scriptNames.take(wanted);
    this.#scriptsByContent.set(content, name);
    for (const { text, ...node } of this.#spread(commands)) this.#scripts.push({ name, command: text, ...node });
    return name;
  }

  file(path: string, texts: ByNode): void {
    for (const one of this.#spread(texts)) this.#files.push({ path, ...one });
  }

  onEveryNode(text: string): ByNode {
    return new Map(this.nodes.map(({ name }) => [name, text]));
  }

  /** One entry if all nodes have the same text, otherwise one entry per node. */
  #spread(texts: ByNode): { text: string; node?: string }[] {
    const [text, other] = new Set(texts.values());
    if (text !== undefined && other === undefined && texts.size === this.nodes.length) return [{ text }];
    return [...texts].map(([node, text]) => ({ text, node }));
  }

  build(cluster?: string): Draft {
    return {
      cluster,
      nodes: this.nodes,
      groups: this.#groups,
      scripts: this.#scripts,
      files: this.#files,
      steps: [...this.#steps.values()],
      findings: [...this.#findings.values()],
    };
  }
}
