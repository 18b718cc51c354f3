/** From a draft to the document, the policies and the report. */
export { NOT_UNDERSTOOD } from './lines.ts';
export { type Output, outputOf } from './output.ts';
export { reportText } from './report.ts';
