/** Turns a draft into the complete result of an import. */

import { riskText } from '../../messages/warnings.ts';
import type { Config } from '../../schemas/document/config.ts';
import { riskOf } from '../../schemas/document/risk.ts';
import type { Draft, DraftFile, DraftGroup, DraftNode, DraftSecret, Finding, Verdict } from '../draft.ts';
import type { Source } from '../source.ts';
import { accepted } from './accepted.ts';
import { type JudgedFile, judged } from './lines.ts';
import { policiesOf } from './policy.ts';
import { secretsOf } from './power.ts';
import { type Instructions, instructionsOf } from './steps.ts';

/** The name of a cluster that the files do not name. */
const DEFAULT_CLUSTER = 'cluster';

export interface Output {
  /** True if no verdict is `not possible`. */
  readonly whole: boolean;
  /** Passes the validation of `apply`. */
  readonly document: string;
  /** The parsed document. */
  readonly config: Config;
  readonly nodes: readonly DraftNode[];
  /** Includes left-out groups. */
  readonly groups: readonly DraftGroup[];
  /** By node. */
  readonly policies: ReadonlyMap<string, string>;
  readonly files: readonly DraftFile[];
  /** Never printed: only `filesOf` reads them. */
  readonly secrets: readonly DraftSecret[];
  /** All findings, including `general`. */
  readonly findings: readonly Finding[];
  readonly sources: readonly JudgedFile[];
  /** Findings that belong to no line of `sources`. */
  readonly general: readonly Finding[];
  /** How many lines have each verdict. */
  readonly lines: Readonly<Record<Verdict, number>>;
  readonly steps: Instructions;
}

/**
 * @param consulted files that `Given.find` has found. Only their lines with a finding are judged.
 * @throws {ImportError} if the names of the cluster or its nodes are refused.
 */
export function outputOf(draft: Draft, sources: readonly Source[], consulted: readonly Source[] = []): Output {
  const { cluster = DEFAULT_CLUSTER, nodes, files, power = [] } = draft;
  const scripts = Map.groupBy(draft.scripts, ({ name }) => name);
  const head = { cluster, nodes, files: [...new Set(sources.map(({ name }) => name))] };
  const { text: document, config, groups, findings: rejections } = accepted(head, draft.groups, scripts);
  const findings = withLeftOut([...draft.findings, ...rejections, ...risksOf(groups, config)], groups).map(
    withoutSecrets,
  );
  const byFile = Map.groupBy(findings, ({ at }) => at?.file);
  const judgedFiles = new Map<string | undefined, JudgedFile>();
  for (const source of [...sources, ...consulted.filter(({ name }) => byFile.has(name))])
    if (!judgedFiles.has(source.name))
      judgedFiles.set(source.name, judged(source, byFile.get(source.name) ?? [], sources.includes(source)));
  const lines = { over: 0, differently: 0, 'not needed': 0, 'not possible': 0 };
  for (const { passages } of judgedFiles.values()) for (const one of passages) lines[one.verdict] += one.lines.length;
  return {
    whole: lines['not possible'] === 0 && findings.every(({ verdict }) => verdict !== 'not possible'),
    document,
    config,
    nodes,
    groups,
    policies: policiesOf(config, scripts, power),
    secrets: secretsOf(power),
    files,
    findings,
    sources: [...judgedFiles.values()],
    general: [...byFile].flatMap(([file, own]) => (judgedFiles.has(file) ? [] : own)),
    lines,
    steps: instructionsOf(draft, groups, config),
  };
}

function risksOf(groups: readonly DraftGroup[], config: Config): Finding[] {
  return groups.flatMap(({ name, at, leftOut }) => {
    const group = leftOut === undefined ? config.groups[name] : undefined;
    const risk = group && riskOf(group);
    if (risk === undefined) return [];
    const { what, fix } = riskText(risk);
    return {
      at,
      old: `group ${name}`,
      verdict: 'differently',
      what: `it ${what}. To prevent that, ${fix}`,
      group: name,
    };
  });
}

/** Downgrades the findings of left-out groups to `not possible`, and ensures that one finding gives the reason. */
function withLeftOut(findings: readonly Finding[], groups: readonly DraftGroup[]): Finding[] {
  const gone = new Map(groups.filter(({ leftOut }) => leftOut !== undefined).map((group) => [group.name, group]));
  const unexplained = new Map(gone);
  const marked = findings.map((finding): Finding => {
    const { group, verdict, what } = finding;
    if (group === undefined || verdict === 'not needed' || !gone.has(group)) return finding;
    if (verdict !== 'not possible')
      return {
        ...finding,
        verdict: 'not possible',
        what: `left out with the group ${group}; otherwise: ${what}`,
        secondary: true,
      };
    if (finding.secondary === undefined) unexplained.delete(group);
    return finding;
  });
  for (const { name, at, leftOut } of unexplained.values())
    marked.push({ at, old: `group ${name}`, verdict: 'not possible', what: `left out: ${leftOut}`, group: name });
  return marked;
}

const MAY_BE_SECRET = /pass|secret|token|key/i;
const SECRET =
  /(auth_pass[ \t]+(?=\S+$)|(?:pass(?:wd|word|phrase)?|secret|token|(?:api|access|secret)_?key)=)(?:"[^"]*"?|'[^']*'?|\S+)/gi;

/** Masks secrets. The translators omit them, but a validation error may quote one. */
export function redacted(text: string): string {
  return MAY_BE_SECRET.test(text) ? text.replace(SECRET, '$1***') : text;
}

function withoutSecrets(finding: Finding): Finding {
  const old = redacted(finding.old);
  // `auth_pass` in a sentence is followed by a word, not by the password
  const what = finding.what.includes('=') ? redacted(finding.what) : finding.what;
  return old === finding.old && what === finding.what ? finding : { ...finding, old, what };
}
