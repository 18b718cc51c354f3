/** XML as a tree of elements that know their lines. */
import { SAXParser } from 'sax';
import { ImportError, type Place } from '../../../source.ts';
import { MAX_DEPTH } from '../limits.ts';
import { type Statements, USE_THE_CIB } from '../statements.ts';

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
export function parseXml(statements: Statements, text: string, start: Pick<Place, 'file' | 'line'>): Element[] {
  const { file } = start;
  const parser = new SAXParser(true, {
    strictEntities: true,
    multipleDocuments: true,
    locations: true,
    maxBufferLength: Infinity,
  });
  const line = () => start.line + parser.line;
  const token = (): Place => ({ file, line: start.line + (parser.tokenStart?.line ?? parser.line), lastLine: line() });
  const refuse = (reason: string, next: string): never => {
    throw new ImportError(reason, next, { file, line: line() });
  };
  const roots: Element[] = [];
  const open: Element[] = [];
  let skipped = 0;

  parser.onerror = ({ message }) =>
    refuse(
      `this is not well-formed XML: ${message.split('\n', 1)[0]?.slice(0, 100)}`,
      `Correct it, or ${USE_THE_CIB}.`,
    );
  parser.ondoctype = parser.onsgmldeclaration = () =>
    refuse('a CIB has no DOCTYPE and declares no entities', 'Remove the declaration.');
  parser.onprocessinginstruction = () => statements.frame(token(), '<?xml?>');
  parser.oncomment = () => statements.note(token(), '<!-- -->', 'not needed', 'it is a comment');
  parser.ontext = parser.oncdata = (content) => {
    if (skipped === 0 && content.trim() !== '' && open.at(-1)?.tag !== 'status')
      statements.note(token(), 'text', 'not needed', 'Pacemaker ignores text between elements');
  };
  parser.onopentag = ({ name, attributes, start: from }) => {
    if (open.length + skipped >= MAX_DEPTH)
      refuse(`the elements are nested more than ${MAX_DEPTH} deep`, 'Check that this is a CIB.');
    const parent = open.at(-1);
    if (parent?.tag === 'status') {
      skipped++;
      return;
    }
    const at = { file, line: start.line + (from?.line ?? parser.line), lastLine: line() };
    const element: Element = { tag: name, attributes, children: [], at, opened: at.lastLine };
    (parent?.children ?? roots).push(element);
    open.push(element);
  };
  parser.onclosetag = () => {
    if (skipped > 0) {
      skipped--;
      return;
    }
    const element = open.pop();
    if (element !== undefined) element.at.lastLine = line();
  };
  parser.write(text).close();
  return roots;
}
