/** From a draft to the document, the policies and the report. */
export { filesOf, jsonOf, type OutputFile } from './files.ts';
export { NOT_UNDERSTOOD } from './lines.ts';
export { type Output, outputOf } from './output.ts';
export { reportText, summaryText } from './report.ts';
