/** Needs that say the same of several groups, as one of all of them. */
import { saidTogether } from '../../../messages/together.ts';
import { names } from './names.ts';

interface Told {
  readonly tone: string;
  readonly title: string;
  readonly lines: readonly string[];
  readonly note: { readonly kind: string; readonly subject?: string | undefined };
}

export function together<Need extends Told>(needs: readonly Need[], groups: Readonly<Record<string, unknown>>): Need[] {
  const about = ({ tone, title, lines, note: { kind, subject } }: Need) => ({
    subject,
    kind: `${tone} ${kind}`,
    texts: [title, ...lines],
  });
  return saidTogether(needs, about, groups, names).map(({ item, texts: [title = '', ...lines] }) => ({
    ...item,
    title,
    lines,
  }));
}
