/** A mutable XML tree. Text and comments are dropped, because a CIB uses only elements and attributes. */
import { parser } from 'sax';

export interface Element {
  readonly name: string;
  readonly attributes: Record<string, string>;
  children: Element[];
}

/** A CIB has about a dozen levels. */
const MAX_DEPTH = 100;

export const element = (name: string, attributes: Element['attributes'] = {}, children: Element[] = []): Element => ({
  name,
  attributes,
  children,
});

/** @returns undefined unless the text is well formed, without a DOCTYPE, and at most `MAX_DEPTH` deep. */
export function parseXml(text: string): Element | undefined {
  const open = [element('')];
  const reader = parser(true, { strictEntities: true });
  const malformed = new Error('malformed');
  const refuse = () => {
    throw malformed;
  };
  reader.onerror = refuse;
  reader.ondoctype = refuse;
  reader.onopentag = ({ name, attributes }) => {
    const opened = element(name, { ...attributes });
    open.at(-1)?.children.push(opened);
    if (open.push(opened) > MAX_DEPTH) refuse();
  };
  reader.onclosetag = () => void open.pop();
  try {
    reader.write(text).close();
  } catch (error) {
    if (error === malformed) return undefined;
    throw error;
  }
  return open[0]?.children[0];
}

export function xmlText({ name, attributes, children }: Element): string {
  const escaped = (value: string) => value.replace(/[<>&"\n\t]/g, (one) => `&#${one.charCodeAt(0)};`);
  const pairs = Object.entries(attributes).map(([key, value]) => ` ${key}="${escaped(value)}"`);
  return `<${name}${pairs.join('')}>${children.map(xmlText).join('')}</${name}>`;
}

/** The elements with these names, at any depth below `root`. */
export function below(root: Element, ...names: string[]): Element[] {
  return root.children.flatMap((one) => [...(names.includes(one.name) ? [one] : []), ...below(one, ...names)]);
}

/** Adds the child if there is none of this name. */
export function child(parent: Element, name: string): Element {
  const found = parent.children.find((one) => one.name === name);
  if (found !== undefined) return found;
  const added = element(name);
  parent.children.push(added);
  return added;
}
