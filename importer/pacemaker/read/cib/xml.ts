/** Parses XML into a tree with line numbers. */
import { SAXParser } from 'sax';
import { ImportError, type Span } from '../../../source.ts';
import { MAX_ATTRIBUTES, MAX_DEPTH, OBJECT_STEPS } from '../limits.ts';
import { type Statements, USE_THE_CIB } from '../statements.ts';

/** For each tag the parser searches the rest of its chunk for the end of the line, and a whole CIB may be one line. */
const CHUNK_LENGTH = 4_096;

export interface Element {
  readonly tag: string;
  readonly attributes: Readonly<Record<string, string>>;
  readonly children: Element[];
  /** From the opening tag to the closing tag. */
  readonly at: { readonly file: string; readonly line: number; lastLine: number };
  /** The last line of the opening tag. */
  readonly opened: number;
}

/**
 * The elements at the top of the text. The content of `<status>` is checked but not kept.
 * @param start where the text begins.
 * @throws ImportError if it is not well-formed, has a DOCTYPE, or is too deep.
 */
export function parseXml(statements: Statements, text: string, start: Pick<Span, 'file' | 'line'>): Element[] {
  const { file } = start;
  const parser = new SAXParser(true, {
    strictEntities: true,
    multipleDocuments: true,
    locations: true,
    maxBufferLength: Infinity,
  });
  const line = () => start.line + parser.line;
  const token = (): Span => ({ file, line: start.line + (parser.tokenStart?.line ?? parser.line), lastLine: line() });
  const refuse = (reason: string, next: string): never => {
    throw new ImportError(reason, next, { file, line: line() });
  };
  const roots: Element[] = [];
  const open: Element[] = [];
  let skipped = 0;
  let attributeCount = 0;
  /** The line in which the latest tag or comment ended. */
  let reached = start.line;

  parser.onerror = ({ message }) =>
    refuse(`this is not well-formed XML: ${message.split('\n', 1)[0]?.slice(0, 100)}`, `correct it, or ${USE_THE_CIB}`);
  parser.ondoctype = parser.onsgmldeclaration = () =>
    refuse('a CIB has no DOCTYPE and declares no entities', 'remove the declaration');
  parser.onprocessinginstruction = () => statements.frame(token(), '<?xml?>');
  parser.oncomment = () => {
    statements.note(token(), '<!-- -->', 'not needed', 'it is a comment');
    reached = line();
  };
  parser.ontext = parser.oncdata = (content) => {
    const blank = content.length - content.trimStart().length;
    if (skipped > 0 || blank === content.length || open.at(-1)?.tag === 'status') return;
    const lineAt = (index: number) => Math.min(line(), reached + content.slice(0, index).split('\n').length - 1);
    const at = { file, line: lineAt(blank), lastLine: lineAt(content.trimEnd().length) };
    statements.unsupported(at, 'text', 'it is outside any tag, perhaps because a tag is broken: correct it');
  };
  parser.onattribute = () => {
    statements.spend(OBJECT_STEPS / 2, open.at(-1)?.at ?? token());
    if (++attributeCount > MAX_ATTRIBUTES)
      refuse(`an element has more than ${MAX_ATTRIBUTES} attributes`, 'check that this is a CIB');
  };
  parser.onopentag = ({ name, attributes, start: from }) => {
    if (open.length + skipped >= MAX_DEPTH)
      refuse(`the elements are nested more than ${MAX_DEPTH} deep`, 'check that this is a CIB');
    attributeCount = 0;
    reached = line();
    const parent = open.at(-1);
    statements.spend(OBJECT_STEPS, parent?.at ?? token());
    if (parent?.tag === 'status') {
      skipped++;
      return;
    }
    const at = { file, line: start.line + (from?.line ?? parser.line), lastLine: line() };
    statements.spend(3 * OBJECT_STEPS, at);
    const element: Element = { tag: name, attributes, children: [], at, opened: at.lastLine };
    (parent?.children ?? roots).push(element);
    open.push(element);
  };
  parser.onclosetag = () => {
    reached = line();
    if (skipped > 0) {
      skipped--;
      return;
    }
    const element = open.pop();
    if (element !== undefined) element.at.lastLine = line();
  };
  for (let index = 0; index < text.length; index += CHUNK_LENGTH) parser.write(text.slice(index, index + CHUNK_LENGTH));
  parser.close();
  return roots;
}
