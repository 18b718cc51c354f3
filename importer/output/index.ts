/** From a draft to the document, the policies and the report. */

import type { Finding } from '../draft.ts';
import type { Passage } from './lines.ts';
import { type Output, redacted } from './output.ts';
import { secretName } from './power.ts';
import { reportText } from './report.ts';
import { DOCUMENT_NAME, fileName, policyName } from './steps.ts';

export { NOT_UNDERSTOOD } from './lines.ts';
export { type Output, outputOf } from './output.ts';
export { reportText, summaryText } from './report.ts';

export interface OutputFile {
  /** Relative to the directory. */
  readonly name: string;
  readonly text: string;
}

export function filesOf(output: Output): OutputFile[] {
  return [
    { name: DOCUMENT_NAME, text: output.document },
    ...[...output.policies].map(([node, text]) => ({ name: policyName(node), text })),
    ...output.files.map((file) => ({ name: fileName(file), text: file.text })),
    ...output.secrets.flatMap((one) =>
      one.value === undefined ? [] : { name: secretName(one), text: `${one.value}\n` },
    ),
    { name: 'report.txt', text: reportText(output) },
  ];
}

/** Each line names its findings by their index in `findings`. */
export function jsonOf(output: Output): object {
  const indexes = new Map<Finding, number>();
  const indexOf = (finding: Finding) => indexes.get(finding) ?? indexes.set(finding, indexes.size).size - 1;
  for (const finding of output.findings) indexOf(finding);
  const linesOf = ({ lines, verdict, findings: own }: Passage) => {
    const findings = own.map(indexOf);
    return lines.map((line) => ({ line, verdict, findings }));
  };
  const sources = output.sources.map(({ name, passages }) => ({ file: name, lines: passages.flatMap(linesOf) }));
  return {
    whole: output.whole,
    cluster: output.config.cluster,
    counts: output.lines,
    nodes: output.nodes,
    groups: output.groups.map(({ name, state, leftOut }) => ({ name, state, leftOut: leftOut && redacted(leftOut) })),
    document: output.document,
    policies: Object.fromEntries(output.policies),
    files: output.files.map((file) => ({ name: fileName(file), ...file })),
    steps: output.steps,
    findings: [...indexes.keys()],
    sources,
  };
}
